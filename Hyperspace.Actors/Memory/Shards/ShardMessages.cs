using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>The messages handled by <see cref="ReplicaHostActor"/> and its <see cref="MemoryShardActor"/> children.</summary>
internal static class ShardMessages
{
    /// <summary>Stores records of one vnode. The reply is <c>Done</c> once they are on disk, or a refusal.</summary>
    public sealed record Put(int Vnode, IReadOnlyList<MemoryRecord> Records);

    /// <summary>Compares a vnode with a neighbor's replica of it. The reply is <see cref="SetSyncReply"/>.</summary>
    public sealed record Compare(int Vnode, SetSyncRequest Request);

    /// <summary>Asks which of the given record ids are missing from a vnode. The reply is <see cref="MemoryMissingReply"/>.</summary>
    public sealed record FindMissing(int Vnode, MemoryMissingRequest Request);

    /// <summary>Instructs a shard to fetch its missing records from another replica.</summary>
    public sealed record Pull(PeerId Peer);

    /// <summary>Instructs a shard to delete its records, because the peers that now host the vnode have all of them.</summary>
    /// <param name="Content">The content that the replicas have. The shard deletes nothing if its own content now differs.</param>
    public sealed record Drop(VnodeContent Content);

    /// <summary>Reports that a shard's content has changed.</summary>
    /// <param name="Vnode">The shard's vnode.</param>
    /// <param name="Content">The shard's current content.</param>
    /// <param name="Bytes">The change in stored bytes, by author.</param>
    public sealed record Changed(int Vnode, VnodeContent Content, IReadOnlyDictionary<string, long> Bytes);

    /// <summary>A message with another peer's verified announcement of the vnodes that it hosts.</summary>
    /// <param name="Replica">The announcing peer and the vnodes that it hosts.</param>
    /// <param name="IsLeaving">Whether the peer has stopped hosting vnodes.</param>
    public sealed record Announced(ReplicaPeer Replica, bool IsLeaving);

    /// <summary>Requests this peer's current announcement of the vnodes that it hosts. The reply is the serialized envelope.</summary>
    public sealed record GetAnnouncement
    {
        /// <summary>The singleton instance.</summary>
        public static GetAnnouncement Instance { get; } = new();
    }
}
