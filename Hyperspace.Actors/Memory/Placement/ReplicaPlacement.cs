using Hyperspace.Actors.Access;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>An immutable snapshot of which peers host which vnodes.</summary>
/// <param name="LocalPeerId">The id of this peer.</param>
/// <param name="Ring">The ring that assigns vnodes to peers.</param>
/// <param name="Table">The latest announcement of each replica peer.</param>
internal sealed record ReplicaPlacement(PeerId LocalPeerId, PlacementRing Ring, ReplicaTable Table)
{
    private IReadOnlyList<ReplicaQuery>? _initialQueries;

    /// <summary>
    /// Returns the first round of queries for a <see cref="RecallPlan"/>. Each query names a peer and the partitions to search on that peer. The first round is
    /// the same for every search, so it is computed once and cached.
    /// </summary>
    public IReadOnlyList<ReplicaQuery> GetInitialQueries(Func<IReadOnlyList<ReplicaQuery>> create) => _initialQueries ??= create();
}

/// <summary>Holds the current assignment of the distributed memory's replicas to peers. This type is thread-safe.</summary>
internal sealed class CurrentPlacement(PeerId self)
{
    private volatile ReplicaPlacement _placement = new(self, PlacementRing.Empty, ReplicaTable.Empty);
    private volatile TrustedRing _trusted = new(ReplicaTable.Empty, 0, PlacementRing.Empty);

    /// <summary>The current replica placement snapshot.</summary>
    public ReplicaPlacement Value
    {
        get => _placement;
        set => _placement = value;
    }

    /// <summary>
    /// Returns the ring of the other trusted peers that host replicas. It ignores address ranges, uptime and reputation, which only guard against strangers.
    /// </summary>
    public PlacementRing GetTrustedRing(IPeerDirectory directory)
    {
        var (cached, table, version) = (_trusted, _placement.Table, directory.Version);
        if (!ReferenceEquals(cached.Table, table) || cached.DirectoryVersion != version)
        {
            var members = table
                .Replicas.Keys.Where(peer => peer != self && directory.IsTrusted(peer.ToString()))
                .Order()
                .Select(peer => new RingMember(peer, null))
                .ToList();
            _trusted = cached = new TrustedRing(table, version, members.SequenceEqual(cached.Ring.Members) ? cached.Ring : PlacementRing.Create(members));
        }

        return cached.Ring;
    }

    private sealed record TrustedRing(ReplicaTable Table, long DirectoryVersion, PlacementRing Ring);
}
