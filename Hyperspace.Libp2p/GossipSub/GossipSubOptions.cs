using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Options for <see cref="GossipSubService"/>.</summary>
public sealed record GossipSubOptions
{
    /// <summary>The protocol parameters.</summary>
    public GossipSubParameters Parameters { get; init; } = new();

    /// <summary>The time provider.</summary>
    public TimeProvider TimeProvider { get; init; } = RealTime.Clock;

    /// <summary>The seed for the router's random choices, or null to use a seed from the operating system.</summary>
    public int? RandomSeed { get; init; }

    /// <summary>The logger, or null to disable logging.</summary>
    public ILogger? Logger { get; init; }

    /// <summary>A function that returns the label under which a topic's messages are counted. It must map all topics to a few labels.</summary>
    public Func<string, string> GetTrafficLabel { get; init; } = static _ => "gossip/other";

    /// <inheritdoc cref="GossipSubLimits.MaxControlRpcSize"/>
    public int MaxControlRpcSize { get; init; } = GossipSubLimits.MaxControlRpcSize;

    /// <inheritdoc cref="GossipSubLimits.MaxQueuedBytes"/>
    public int MaxQueuedBytes { get; init; } = GossipSubLimits.MaxQueuedBytes;

    /// <inheritdoc cref="GossipSubLimits.MaxQueuedDeliveries"/>
    public int MaxQueuedDeliveries { get; init; } = GossipSubLimits.MaxQueuedDeliveries;

    /// <inheritdoc cref="GossipSubLimits.QueueTimeout"/>
    public TimeSpan QueueTimeout { get; init; } = GossipSubLimits.QueueTimeout;

    /// <inheritdoc cref="GossipSubLimits.MaxConcurrentValidations"/>
    public int MaxConcurrentValidations { get; init; } = GossipSubLimits.MaxConcurrentValidations;

    /// <inheritdoc cref="GossipSubLimits.ValidationTimeout"/>
    public TimeSpan ValidationTimeout { get; init; } = GossipSubLimits.ValidationTimeout;

    /// <summary>The maximum number of threads that verify one peer's message signatures in parallel.</summary>
    public int MaxVerifyParallelism { get; init; } = Math.Min(8, Environment.ProcessorCount);

    /// <inheritdoc cref="GossipSubLimits.ConnectTimeout"/>
    public TimeSpan ConnectTimeout { get; init; } = GossipSubLimits.ConnectTimeout;

    /// <summary>The initial delay before reopening a failed outbound stream. The delay doubles after each failure, up to 32 times this value.</summary>
    public TimeSpan ReopenDelay { get; init; } = TimeSpan.FromMilliseconds(500);
}
