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
    /// Returns the queries that every <see cref="RecallPlan"/> sends first. They are the same for every search, so they are computed once and cached.
    /// </summary>
    public IReadOnlyList<ReplicaQuery> GetInitialQueries(Func<IReadOnlyList<ReplicaQuery>> create) => _initialQueries ??= create();
}

/// <summary>Holds the current replica placement. This type is thread-safe.</summary>
internal sealed class CurrentPlacement(PeerId self)
{
    private volatile ReplicaPlacement _placement = new(self, PlacementRing.Empty, ReplicaTable.Empty);

    /// <summary>The current replica placement snapshot.</summary>
    public ReplicaPlacement Value
    {
        get => _placement;
        set => _placement = value;
    }
}
