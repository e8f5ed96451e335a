using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>
/// Counts a model's usage, and enforces the last limits that the peer returned. A call reserves its highest cost first. If that cost does not fit, the call
/// runs alone, with the output that the remainder pays for. This type is thread-safe.
/// </summary>
internal sealed class UsageMeter(MiddlewareOptions options)
{
    // Providers reject a limit above the model's own, which is unknown.
    private const int DefaultMaxOutput = 4096;

    // An estimate assumes four characters per token, but each character can be a token.
    private const int InputMargin = 4;
    private const int CurrencyDecimals = 6;
    private const decimal MicroUnitsPerUnit = 1_000_000;
    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(2);

    private readonly Lock _gate = new();
    private readonly (decimal Input, decimal Output) _price = options.Price.GetValueOrDefault();
    private readonly HashSet<Reservation> _reservations = [];
    private TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _tokens;
    private decimal _microUnits;
    private decimal? _maxCost = options.Budget;
    private long? _maxTokens = options.MaxTokens;

    public string Id { get; } = Guid.NewGuid().ToString("N");

    public bool HasLimit => options is not { Budget: null, MaxTokens: null, SessionId: null };

    private decimal? Cost => options.Price is null ? null : Math.Ceiling(_microUnits) / MicroUnitsPerUnit;

    /// <summary>Returns the totals to report, or null if there is no limit.</summary>
    public AgentUsage? GetUsage()
    {
        lock (_gate)
        {
            if (!HasLimit)
            {
                return null;
            }

            decimal? roundedBudget = options.Budget is { } budget ? Math.Round(budget, CurrencyDecimals) : null;
            return new AgentUsage(Id, _tokens, Cost, roundedBudget, options.MaxTokens, options.SessionId);
        }
    }

    /// <summary>Returns whether a model call fits beside the calls in flight.</summary>
    public bool CanAfford(long input, int output) => Fits(Estimate(input, output));

    /// <summary>Reserves a model call's estimated input tokens and its limit of output tokens.</summary>
    /// <exception cref="HyperspaceException">The remainder does not pay for the input.</exception>
    public async Task<Reservation> ReserveAsync(long input, int? maxOutput, CancellationToken cancellationToken)
    {
        var wanted = maxOutput ?? DefaultMaxOutput;
        var reservation = await AdmitAsync(Estimate(input, wanted), cancellationToken).ConfigureAwait(false);
        var affordable = GetAffordableOutput(input);
        if (affordable < 1)
        {
            reservation.Dispose();
            throw CreateError($"The budget is spent, and the next call needs about {input} input tokens");
        }

        reservation.MaxOutput = affordable is null || affordable >= maxOutput ? null : (int)Math.Min(wanted, affordable.Value);
        return reservation;
    }

    /// <summary>Reserves a tool's price in USDC. The peer decides whether it is paid.</summary>
    public Task<Reservation> ReservePriceAsync(decimal price, CancellationToken cancellationToken) =>
        AdmitAsync(new Reservation(this, tokens: 0, price * MicroUnitsPerUnit), cancellationToken);

    public void Add(long input, long output)
    {
        lock (_gate)
        {
            _tokens += input + output;
            _microUnits += GetMicroUnits(input, output);
        }
    }

    public void Update(AgentGuidance guidance)
    {
        lock (_gate)
        {
            _maxCost = guidance.MaxCost ?? _maxCost;
            _maxTokens = guidance.MaxTokens ?? _maxTokens;
        }
    }

    private decimal GetMicroUnits(long input, long output) => (input * _price.Input) + (output * _price.Output);

    private Reservation Estimate(long input, int output) => new(this, (InputMargin * input) + output, GetMicroUnits(InputMargin * input, output));

    private HyperspaceException CreateError(string cause) =>
        new($"{cause}. This model used {_tokens} tokens and {Cost ?? 0} USDC. Set a larger budget.", "BUDGET_EXCEEDED");

    /// <summary>Returns the number of output tokens that the budget covers after the input, or null if no limit applies.</summary>
    private decimal? GetAffordableOutput(long input)
    {
        lock (_gate)
        {
            var remainingMicroUnits = (_maxCost * MicroUnitsPerUnit) - _microUnits - GetMicroUnits(input, output: 0);
            if (remainingMicroUnits < 0)
            {
                return 0;
            }

            var limitByTokens = _maxTokens - _tokens - input;
            var limitByCost = _price.Output > 0 ? remainingMicroUnits / _price.Output : null;
            decimal?[] limits = [limitByTokens, limitByCost];
            return limits.Min();
        }
    }

    private bool Fits(Reservation next)
    {
        lock (_gate)
        {
            var all = _reservations.Append(next);
            var exceedsTokens = _tokens + all.Sum(call => call.Tokens) > _maxTokens;
            var exceedsCost = next.MicroUnits > 0 && _microUnits + all.Sum(call => call.MicroUnits) > _maxCost * MicroUnitsPerUnit;
            return !exceedsTokens && !exceedsCost;
        }
    }

    private async Task<Reservation> AdmitAsync(Reservation next, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task released;
            lock (_gate)
            {
                if (_reservations.Count == 0 || Fits(next))
                {
                    _reservations.Add(next);
                    return next;
                }

                released = _released.Task;
            }

            try
            {
                await released.WaitAsync(MaxWait, options.Time, cancellationToken).ConfigureAwait(false);
            }
            catch (TimeoutException)
            {
                throw CreateError("Calls in flight have reserved the rest of the budget");
            }
        }
    }

    private void Release(Reservation reservation)
    {
        lock (_gate)
        {
            _reservations.Remove(reservation);
            _released.SetResult();
            _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    /// <summary>The highest cost of a call in flight. Dispose it after the real cost is counted.</summary>
    internal sealed class Reservation(UsageMeter meter, long tokens, decimal microUnits) : IDisposable
    {
        public long Tokens => tokens;

        public decimal MicroUnits => microUnits;

        /// <summary>The limit of output tokens to set, or null to leave the request unchanged.</summary>
        public int? MaxOutput { get; set; }

        public void Dispose() => meter.Release(this);
    }
}
