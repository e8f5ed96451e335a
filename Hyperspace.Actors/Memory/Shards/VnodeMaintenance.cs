using System.Collections.Immutable;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>
/// Tracks the content of each vnode (storage partition) that this peer hosts. Decides which vnodes to fetch from other replicas and which to delete. This type
/// is not thread-safe and does no I/O.
/// </summary>
/// <param name="self">The id of this peer.</param>
/// <param name="random">The random source that samples which busy vnodes are synchronized.</param>
internal sealed class VnodeMaintenance(PeerId self, Random random)
{
    // A vnode that changed within the quiet period is synchronized on only one in this many announcements.
    private const int BusySyncSampleRate = 64;
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(10);

    private readonly Dictionary<int, DateTimeOffset> _lastChanged = [];

    /// <summary>
    /// The record count and fingerprint of each vnode (storage partition) that this peer hosts. The same instance is returned until the content changes.
    /// </summary>
    public ImmutableDictionary<int, VnodeContent> Contents { get; private set; } = ImmutableDictionary<int, VnodeContent>.Empty;

    /// <summary>Updates the summary of a storage partition (vnode) after it is loaded or changed.</summary>
    public void Set(int vnode, VnodeContent content, bool hasChanged, DateTimeOffset now)
    {
        Contents = content.Count == 0 ? Contents.Remove(vnode) : Contents.SetItem(vnode, content);
        if (hasChanged)
        {
            _lastChanged[vnode] = now;
        }
    }

    /// <summary>
    /// Returns the vnodes (storage partitions) on this peer whose content differs from what another replica announced. A vnode that is currently being written
    /// to is returned only occasionally. Its copies always differ while writes are in transit, and most of the missing notes will arrive without being fetched.
    /// </summary>
    public IReadOnlyList<int> GetVnodesToFetch(ReplicaPeer other, PlacementRing ring, DateTimeOffset now) =>
        [
            .. other
                .Vnodes.Where(vnode => vnode.Value.Count > 0 && ShouldSync(vnode.Key, ring) && Contents.GetValueOrDefault(vnode.Key) != vnode.Value)
                .Select(vnode => vnode.Key)
                .Where(vnode => !_lastChanged.TryGetValue(vnode, out var changed) || now - changed > QuietPeriod || random.Next(BusySyncSampleRate) == 0),
        ];

    /// <summary>
    /// Returns the storage partitions (vnodes) that this peer can delete. A partition qualifies if every peer assigned to host it has the same content as this
    /// peer. Partitions for which this peer is an assigned host or a fallback host are always kept. Otherwise, a fallback host would have to fetch the
    /// partition again whenever an assigned host went offline.
    /// </summary>
    public IReadOnlyList<(int Vnode, VnodeContent Content)> GetVnodesToDrop(PlacementRing ring, ReplicaTable table) =>
        [
            .. Contents
                .Where(vnode =>
                    ring.PreferenceList(vnode.Key) is var preferenceList
                    && preferenceList.Count >= MemoryLimits.ReplicationFactor
                    && !preferenceList.Contains(self)
                    && preferenceList
                        .Take(MemoryLimits.ReplicationFactor)
                        .All(peer => table.Replicas.GetValueOrDefault(peer)?.GetContent(vnode.Key) == vnode.Value)
                )
                .Select(vnode => (vnode.Key, vnode.Value)),
        ];

    /// <summary>
    /// Returns whether a vnode (a storage partition) should be synchronized with its replicas. Even a vnode that this peer hosts only temporarily is
    /// synchronized, because it would otherwise keep records that were deleted elsewhere.
    /// </summary>
    private bool ShouldSync(int vnode, PlacementRing ring) => ring.IsReplica(self, vnode) || Contents.ContainsKey(vnode);
}
