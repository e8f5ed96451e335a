using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>The messages handled by <see cref="ReplicaHostActor"/> and its <see cref="MemoryShardActor"/> children.</summary>
internal static class ShardMessages
{
    /// <summary>
    /// A message that stores records in one vnode (storage partition). The reply is either <c>Done</c>, sent once the records are on disk, or a refusal.
    /// </summary>
    public sealed record Put(int Vnode, IReadOnlyList<MemoryRecord> Records);

    /// <summary>
    /// A message that compares this peer's copy of a vnode (a storage partition) with a neighbor's copy. The reply is <see cref="SetSyncReply"/>.
    /// Only a trusted neighbor can request records that are not published.
    /// </summary>
    public sealed record Compare(int Vnode, SetSyncRequest Request, bool IsTrusted);

    /// <summary>
    /// A message that asks which of the given record ids are missing from a vnode (a storage partition). The reply is <see cref="MemoryMissingReply"/>.
    /// </summary>
    public sealed record FindMissing(int Vnode, MemoryMissingRequest Request);

    /// <summary>A message that tells a shard to fetch its missing records from another replica.</summary>
    public sealed record Pull(PeerId Peer);

    /// <summary>A message that tells a shard to delete its published records, because other peers now host them and have a complete copy.</summary>
    /// <param name="Content">The content that the replicas have. The shard deletes nothing if its own content now differs.</param>
    public sealed record Drop(VnodeContent Content);

    /// <summary>Reports that a shard's content has changed.</summary>
    /// <param name="Vnode">The shard's vnode.</param>
    /// <param name="Content">The shard's current content.</param>
    /// <param name="HasChanged">False if the shard has only loaded its records.</param>
    public sealed record Changed(int Vnode, VnodeContent Content, bool HasChanged);

    /// <summary>A message with another peer's verified announcement, which lists the vnodes (storage partitions) that the other peer hosts.</summary>
    /// <param name="Replica">The announcing peer and the vnodes that it hosts.</param>
    /// <param name="IsLeaving">Whether the peer has stopped hosting vnodes.</param>
    public sealed record Announced(ReplicaPeer Replica, bool IsLeaving);

    /// <summary>
    /// A message that requests this peer's current announcement, which lists the vnodes (storage partitions) that this peer hosts. The reply is the serialized
    /// envelope.
    /// </summary>
    public sealed record GetAnnouncement
    {
        /// <summary>The singleton instance.</summary>
        public static GetAnnouncement Instance { get; } = new();
    }
}
