using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>The peers on which this peer places its own records. An instance is replaced only when its members change.</summary>
/// <param name="Ring">The ring for public notes, and for private notes if there are too few trusted peers.</param>
/// <param name="Trusted">
/// The ring of the other trusted storage peers. Address ranges and reputation do not affect this ring, because they are safeguards against strangers.
/// </param>
internal sealed record ReplicaPlacement(PlacementRing Ring, PlacementRing Trusted);

/// <summary>
/// Maintains this peer's own ring. The members are chosen from this peer's neighbors and from the index peers that are closest to its key. This type is
/// thread-safe.
/// </summary>
/// <param name="network">The switch.</param>
/// <param name="index">The index, which finds the closest peers.</param>
/// <param name="directory">The user's circles and trust settings.</param>
/// <param name="getReputation">Returns a peer's reputation, from 0 to 1.</param>
/// <param name="time">The time source.</param>
/// <param name="maxAbsence">The time for which a disconnected neighbor remains a member.</param>
/// <param name="hostsReplicas">Whether this peer is a storage peer.</param>
internal sealed class LocalRing(
    ISwitch network,
    IIndex index,
    IPeerDirectory directory,
    Func<string, double> getReputation,
    TimeProvider time,
    TimeSpan maxAbsence,
    bool hostsReplicas
)
{
    /// <summary>
    /// The protocol ID that a storage peer advertises through libp2p Identify, so that its neighbors recognize it without an extra request. No data is sent
    /// over this protocol.
    /// </summary>
    public const string StorageProtocol = "/hyperspace/memory/1.0.0";

    private const int LookupCount = 2 * MemoryLimits.RingSize;

    // Sixteen peers within an eighth of the key space indicate more than a hundred index peers.
    private const uint LargeNetworkDistance = uint.MaxValue / 8;

    // Three failed calls with no successes fall below this threshold, and so does a peer caught forging runs. Unknown peers have a reputation of 0.5.
    private const double MinReputation = 0.25;

    private readonly Lock _gate = new();
    private IReadOnlyList<RingCandidate> _retained = [];
    private ReplicaPlacement _placement = new(new PlacementRing([]), new PlacementRing([]));
    private long? _directoryVersion;
    private DateTimeOffset _nextLookup;

    /// <summary>The current placement.</summary>
    public ReplicaPlacement Placement
    {
        get
        {
            lock (_gate)
            {
                return _directoryVersion == directory.Version ? _placement : Refresh();
            }
        }
    }

    /// <summary>The index peers that were closest to this peer's key at the last lookup.</summary>
    public IReadOnlyList<PeerId> Closest { get; private set; } = [];

    /// <summary>
    /// Whether the last lookup indicated a large network. In a large network, an untrusted neighbor is unlikely to store any particular note.
    /// </summary>
    public bool IsLargeNetwork { get; private set; }

    /// <summary>Returns whether requests can be sent to a peer. Returns false for this peer, a blocked peer or a peer known to be unresponsive.</summary>
    public bool IsUsable(PeerId peer) =>
        peer != network.LocalPeer && !network.IsUnresponsive(peer) && directory.GetRelation(peer.ToString()) != PeerRelation.Blocked;

    /// <summary>Returns the usable storage neighbors, trusted peers first. In a large network, only trusted peers are returned.</summary>
    public IReadOnlyList<PeerId> GetNeighbors() =>
        [
            .. GetStorageNeighbors()
                .Where(peer => IsUsable(peer) && (!IsLargeNetwork || IsTrusted(peer)))
                .OrderByDescending(IsTrusted)
                .Take(MemoryLimits.MaxQueriedNeighbors),
        ];

    /// <summary>
    /// Returns the peers that should store this peer's records. Also includes the neighbors, which may still store records from an earlier ring.
    /// </summary>
    public IEnumerable<PeerId> GetPossibleReplicas(ReplicaPlacement placement) =>
        placement.Ring.Members.Concat(placement.Trusted.Members).Concat(GetNeighbors());

    /// <summary>Looks up the closest index peers, unless the last lookup is newer than <paramref name="maxAge"/>.</summary>
    public async Task LookUpAsync(TimeSpan maxAge, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (maxAge > TimeSpan.Zero && !time.GetUtcNow().HasReached(_nextLookup, maxAge))
            {
                return;
            }

            _nextLookup = time.GetUtcNow() + maxAge;
        }

        var key = RingRecords.GetKey(network.LocalPeer);
        var found = await index.FindPeersAsync(key, LookupCount, cancellationToken).ConfigureAwait(false);
        lock (_gate)
        {
            // An empty result means that this peer is offline, which must not dissolve the ring.
            if (found.Count > 0)
            {
                Closest = found;
            }
            else
            {
                _nextLookup = default;
            }

            IsLargeNetwork = Closest.Count == LookupCount && Closest.All(peer => (peer.DhtPosition ^ key.Value) < LargeNetworkDistance);
            Refresh();
        }
    }

    /// <summary>Recomputes the placement from the current connections. Sends nothing.</summary>
    public ReplicaPlacement Refresh()
    {
        lock (_gate)
        {
            _directoryVersion = directory.Version;
            var candidates = GetCandidates();
            var reputable = candidates.Where(candidate => getReputation(candidate.Peer.ToString()) >= MinReputation);
            var ring = Reuse(_placement.Ring, RingCandidate.SelectMembers(network.LocalPeer, reputable, hostsReplicas));
            var trusted = Reuse(_placement.Trusted, candidates.Select(candidate => candidate.Peer).Where(IsTrusted));
            _retained = candidates.FindAll(candidate => candidate.IsIndexPeer || ring.Members.Contains(candidate.Peer) || IsTrusted(candidate.Peer));
            if (ring != _placement.Ring || trusted != _placement.Trusted)
            {
                _placement = new ReplicaPlacement(ring, trusted);
            }

            return _placement;
        }
    }

    private static PlacementRing Reuse(PlacementRing ring, IEnumerable<PeerId> members)
    {
        var ordered = members.Order().ToList();
        return ordered.SequenceEqual(ring.Members) ? ring : new PlacementRing(ordered);
    }

    private List<RingCandidate> GetCandidates()
    {
        var now = time.GetUtcNow();
        var known = _retained.ToDictionary(candidate => candidate.Peer);
        var indexPeers = Closest.Where(MayBeStoragePeer).ToHashSet();
        var connected = GetStorageNeighbors().ToHashSet();
        var recent = _retained.Where(candidate => now - candidate.LastSeen <= maxAbsence).Select(candidate => candidate.Peer);
        var peers = connected.Union(indexPeers).Union(recent);
        return [.. peers.Where(peer => directory.GetRelation(peer.ToString()) != PeerRelation.Blocked).Select(ToCandidate)];

        RingCandidate ToCandidate(PeerId peer)
        {
            var earlier = known.GetValueOrDefault(peer);
            var lastSeen = connected.Contains(peer) ? now : earlier?.LastSeen;
            return new RingCandidate(peer, GetRange(peer) ?? earlier?.Range, indexPeers.Contains(peer)) { LastSeen = lastSeen ?? default };
        }
    }

    // A peer's protocols are unknown until it has been identified.
    private bool MayBeStoragePeer(PeerId peer) => network.Find(peer) is not { Protocols.Count: > 0 } record || record.Protocols.Contains(StorageProtocol);

    private bool IsStoragePeer(PeerId peer) => network.Find(peer) is { } record && record.Protocols.Contains(StorageProtocol);

    private IEnumerable<PeerId> GetStorageNeighbors() => network.ConnectedPeers.Union(network.LimitedPeers.Where(IsTrusted)).Where(IsStoragePeer);

    private string? GetRange(PeerId peer) => network.GetRemoteIps(peer).Select(RingCandidate.GetAddressRange).OfType<string>().Min(StringComparer.Ordinal);

    private bool IsTrusted(PeerId peer) => directory.IsTrusted(peer.ToString());
}
