namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>Limits and timeouts for the cluster of processes that share a peer's work.</summary>
internal static class ClusterLimits
{
    /// <summary>The number of shards per region, which is also the maximum number of processes that can share a region.</summary>
    public const int ShardCount = 30;

    /// <summary>
    /// The maximum number of unauthenticated connections on the cluster port. Each connection has five seconds to authenticate. Connections beyond the limit
    /// wait.
    /// </summary>
    public const int MaxPendingHandshakes = 16;

    /// <summary>
    /// The maximum size of a message between processes, in bytes. The limit is large enough to send a session together with its complete trace of operations.
    /// </summary>
    public const int MaxMessageBytes = 64 * 1024 * 1024;

    /// <summary>
    /// How long a process may be unresponsive before its shards move to other processes. If its connection is lost, the process is removed from the cluster
    /// without this wait.
    /// </summary>
    public static readonly TimeSpan HeartbeatTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The number of followers from which the leader passes on all work that a follower can do.</summary>
    public const int FollowersForDedicatedLeader = 2;

    /// <summary>
    /// How long a follower may sell without contact to the leader. A change of tools or circles waits this long for a follower that is cut off.
    /// </summary>
    public static readonly TimeSpan SalesLeaseDuration = TimeSpan.FromSeconds(4);

    /// <summary>How long a buyer uses a follower before one of its calls involves the leader again.</summary>
    public static readonly TimeSpan ReferralLifetime = TimeSpan.FromMinutes(1);

    /// <summary>The maximum number of referrals that a buyer remembers. Without a referral, it calls the seller's leader.</summary>
    public const int MaxReferrals = 1024;

    /// <summary>The maximum number of addresses in a referral.</summary>
    public const int MaxReferralAddresses = 4;
}
