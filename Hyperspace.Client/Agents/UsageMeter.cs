using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>Counts a model's usage, and enforces the last limits that the peer returned. This type is thread-safe.</summary>
internal sealed class UsageMeter(MiddlewareOptions options)
{
    private readonly Lock _gate = new();
    private long _tokens;
    private decimal _microUnits;
    private decimal? _maxCost = options.Budget;
    private long? _maxTokens = options.MaxTokens;

    public string Id { get; } = Guid.NewGuid().ToString("N");

    public bool HasLimit => options is not { Budget: null, MaxTokens: null, SessionId: null };

    private decimal? Cost => options.Price is null ? null : Math.Ceiling(_microUnits) / 1_000_000;

    /// <summary>Returns the totals to report, or null if there is no limit.</summary>
    public AgentUsage? GetUsage()
    {
        lock (_gate)
        {
            return HasLimit ? new(Id, _tokens, Cost, options.Budget is { } budget ? Math.Round(budget, 6) : null, options.MaxTokens, options.SessionId) : null;
        }
    }

    /// <summary>Returns an error if the budget is spent, or else null.</summary>
    public HyperspaceException? Check()
    {
        lock (_gate)
        {
            return _tokens >= _maxTokens || Cost >= _maxCost
                ? new($"The budget is spent: this model used {_tokens} tokens and {Cost ?? 0} USDC. Set a larger budget.", "BUDGET_EXCEEDED")
                : null;
        }
    }

    public void Add(long inputTokens, long outputTokens)
    {
        var price = options.Price.GetValueOrDefault();
        lock (_gate)
        {
            _tokens += inputTokens + outputTokens;
            _microUnits += (inputTokens * price.Input) + (outputTokens * price.Output);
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
}
