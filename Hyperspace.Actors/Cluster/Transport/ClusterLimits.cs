namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>Limits and timeouts for the cluster of processes that share a peer's work.</summary>
internal static class ClusterLimits
{
    /// <summary>The number of shards per region, which is also the maximum number of processes that can share a region.</summary>
    public const int ShardCount = 30;

    /// <summary>
    /// The maximum number of connections per cluster port that have not yet authenticated. Each has five seconds to do so, and further connections wait.
    /// </summary>
    public const int MaxPendingHandshakes = 16;

    /// <summary>The maximum size of a message between processes, in bytes. A session with its whole trace fits.</summary>
    public const int MaxMessageBytes = 64 * 1024 * 1024;

    /// <summary>
    /// The maximum time that a process may be unresponsive before its shards move to other processes. A process whose connection is lost is removed
    /// immediately.
    /// </summary>
    public static readonly TimeSpan HeartbeatTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The maximum time that new calls wait while a shard is drained for rebalancing. If its in-flight calls do not complete in time, the shard is not moved.
    /// </summary>
    public static readonly TimeSpan ShardDrainTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>The maximum time that a member waits for its read copy of the tool registry to catch up with the gateway.</summary>
    public static readonly TimeSpan ReadCopyTimeout = TimeSpan.FromSeconds(5);
}
