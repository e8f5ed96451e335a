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

    /// <summary>Updates a vnode's content after it is loaded from disk or changed.</summary>
    public void Set(int vnode, VnodeContent content, bool hasChanged, DateTimeOffset now)
    {
        Contents = content.Count == 0 ? Contents.Remove(vnode) : Contents.SetItem(vnode, content);
        if (hasChanged)
        {
            _lastChanged[vnode] = now;
        }
    }

    /// <summary>
    /// Returns the vnodes (storage partitions) on this peer whose content differs from what another replica announced. A vnode that is receiving writes is
    /// returned only occasionally. The copies of such a vnode always differ, and most of the missing notes will arrive without a fetch.
    /// </summary>
    public IReadOnlyList<int> GetVnodesToFetch(ReplicaPeer other, PlacementRing ring, DateTimeOffset now) =>
        [
            .. other
                .Vnodes.Where(vnode => vnode.Value.Count > 0 && ShouldSync(vnode.Key, ring) && Contents.GetValueOrDefault(vnode.Key) != vnode.Value)
                .Select(vnode => vnode.Key)
                .Where(vnode => !_lastChanged.TryGetValue(vnode, out var changed) || now - changed > QuietPeriod || random.Next(BusySyncSampleRate) == 0),
        ];

    /// <summary>
    /// Returns the vnodes (storage partitions) that this peer can delete. A vnode qualifies if all peers assigned to host it have the same content as this
    /// peer. This peer must also be neither an assigned host nor a fallback host. A fallback host keeps the vnode to avoid fetching it again whenever an
    /// assigned host goes offline.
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
    /// Returns whether a vnode (a storage partition) should be synchronized with its replicas. This includes vnodes that this peer hosts only temporarily,
    /// because they would otherwise miss deletions.
    /// </summary>
    private bool ShouldSync(int vnode, PlacementRing ring) => ring.IsReplica(self, vnode) || Contents.ContainsKey(vnode);
}
