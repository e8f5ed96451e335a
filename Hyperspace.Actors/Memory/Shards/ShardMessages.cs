using Hyperspace.Actors.Memory.Records;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>The messages handled by <see cref="ReplicaHostActor"/> and its <see cref="MemoryShardActor"/> children.</summary>
internal static class ShardMessages
{
    /// <summary>
    /// A message that stores records in one vnode (storage partition). The reply is either <c>Done</c>, sent once the records are on disk, or a refusal.
    /// </summary>
    public sealed record Put(int Vnode, IReadOnlyList<MemoryRecord> Records);

    /// <summary>
    /// A message that tells a shard to delete records after a handoff: this peer has left the author's ring, and the ring's members have the records.
    /// </summary>
    public sealed record Drop(IReadOnlyList<string> Ids);

    /// <summary>Reports that an author has checked its records on this peer, so this peer does not need to repair them.</summary>
    public sealed record AuthorSeen(string Author);
}
