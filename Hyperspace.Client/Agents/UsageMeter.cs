using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>
/// Counts a model's usage, and enforces the last limits that the peer returned. A call reserves its highest cost first. If that cost does not fit, the call
/// runs alone, with the output that the remainder pays for. This type is thread-safe.
/// </summary>
internal sealed class UsageMeter(MiddlewareOptions options)
{
    // The most that a model writes in a call without a limit.
    private const int MaxModelOutput = 128_000;

    // Providers reject a limit above the model's own, which is unknown.
    private const int SafeMaxOutput = 4096;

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
    private string? _sessionError;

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
    public bool CanAfford(long input, long output) => Fits(Estimate(input, output));

    /// <summary>Reserves a model call's estimated input tokens and its output. Its limit changes only if the remainder does not pay for it.</summary>
    /// <exception cref="HyperspaceException">The remainder does not pay for the input.</exception>
    public Task<Reservation> ReserveAsync(long input, int? maxOutput, int choices, CancellationToken cancellationToken) =>
        AdmitAsync(() => Plan(input, maxOutput, choices), cancellationToken);

    /// <summary>Reserves a tool's price in USDC. The peer decides whether it is paid.</summary>
    public Task<Reservation> ReservePriceAsync(decimal price, CancellationToken cancellationToken) =>
        AdmitAsync(() => new Reservation(this, tokens: 0, price * MicroUnitsPerUnit), cancellationToken);

    /// <summary>Counts a call. The input tokens that were written to a cache cost up to twice their price.</summary>
    public void Add(long input, long output, long cacheWrite = 0)
    {
        lock (_gate)
        {
            _tokens += input + output;
            _microUnits += GetMicroUnits(input + cacheWrite, output);
        }
    }

    /// <summary>Waits a limited time until no call is in flight.</summary>
    public async Task WaitUntilIdleAsync()
    {
        using var timeout = new CancellationTokenSource(MaxWait, options.Time);
        while (!timeout.IsCancellationRequested && FindRelease() is { } release)
        {
            await release.Task.WaitAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        TaskCompletionSource? FindRelease()
        {
            lock (_gate)
            {
                return _reservations.Count > 0 ? _released : null;
            }
        }
    }

    public void Update(AgentGuidance guidance)
    {
        lock (_gate)
        {
            // Limits without a session mean that the peer rejected the session.
            if (guidance.MaxTokens is not null || guidance.SessionId is not null)
            {
                _sessionError = guidance is { SessionId: null, Warnings: [var cause, ..] } ? cause : null;
            }

            _maxCost = guidance.MaxCost ?? _maxCost;
            _maxTokens = guidance.MaxTokens ?? _maxTokens;
        }
    }

    private decimal GetMicroUnits(long input, long output) => (input * _price.Input) + (output * _price.Output);

    private Reservation Estimate(long input, long output) => new(this, (InputMargin * input) + output, GetMicroUnits(InputMargin * input, output));

    private Reservation Plan(long input, int? maxOutput, int choices)
    {
        var requested = maxOutput ?? MaxModelOutput;
        var affordable = (GetAffordableOutput(input) / choices) ?? requested;
        if (affordable < 1)
        {
            throw CreateError($"The budget is spent, and the next call needs about {input} tokens before its answer");
        }

        int? limit = affordable >= requested ? null : (int)Math.Min(maxOutput ?? SafeMaxOutput, affordable);
        var reservation = Estimate(input, (long)choices * (limit ?? requested));
        reservation.MaxOutput = limit;
        return reservation;
    }

    private HyperspaceException CreateError(string cause) =>
        new(_sessionError ?? $"{cause}. This model used {_tokens} tokens and {Cost ?? 0} USDC. Set a larger budget.", "BUDGET_EXCEEDED");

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

    // The remainder shrinks while a call waits, so each attempt plans it again.
    private async Task<Reservation> AdmitAsync(Func<Reservation> plan, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task released;
            lock (_gate)
            {
                var next = plan();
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
