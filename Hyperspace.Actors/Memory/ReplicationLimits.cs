namespace Hyperspace.Actors.Memory;

/// <summary>The replication factor and write quorum of notes.</summary>
internal static class ReplicationLimits
{
    /// <summary>The number of replicas of each partition (vnode) of the distributed memory. Each replica is on a different peer.</summary>
    public const int ReplicationFactor = 3;

    /// <summary>
    /// The number of peers, other than the author, that must have a note on disk before the write is acknowledged. The note then survives the loss of one of
    /// those peers.
    /// </summary>
    public const int WriteQuorum = 2;
}
