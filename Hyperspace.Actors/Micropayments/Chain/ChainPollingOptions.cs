namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>The polling and retry settings of the chain actor.</summary>
internal sealed record ChainPollingOptions
{
    /// <summary>The polling interval for a chain that has in-flight transactions.</summary>
    public TimeSpan PollInterval { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The time after which an unmined transaction is resent, in case it was dropped.</summary>
    public TimeSpan ResendInterval { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The time to wait before an unmined transaction is replaced by one with higher fees. Only the pending transaction with the lowest nonce is replaced.
    /// </summary>
    public TimeSpan FeeBumpDelay { get; init; } = TimeSpan.FromSeconds(45);

    /// <summary>
    /// The time for which a nonce conflict must last before the pending transaction is rejected. A conflict means that an unknown transaction appears to have
    /// used the same nonce.
    /// </summary>
    public TimeSpan NonceConflictTime { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The time after a submission until a reverted estimate rejects it. A lagging server may not have the block on which the call depends.</summary>
    public TimeSpan RevertDelay { get; init; } = ChainLimits.MaxLag;
}
