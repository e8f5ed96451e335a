using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>An immutable snapshot of replica placement.</summary>
/// <param name="Self">The id of this peer.</param>
/// <param name="Ring">The ring that assigns vnodes to peers.</param>
/// <param name="Table">The latest announcement of each replica peer.</param>
internal sealed record Placement(PeerId Self, PlacementRing Ring, HolderTable Table)
{
    private IReadOnlyList<HolderQuery>? _first;

    /// <summary>
    /// Returns the first-round queries of every <see cref="RecallPlan"/>. The queries cover all vnodes, so they are computed once and cached.
    /// </summary>
    public IReadOnlyList<HolderQuery> FirstQuestions(Func<IReadOnlyList<HolderQuery>> make) => _first ??= make();
}

/// <summary>Holds the current replica placement. This type is thread-safe.</summary>
internal sealed class CurrentPlacement(PeerId self)
{
    private volatile Placement _placement = new(self, PlacementRing.Empty, HolderTable.Empty);

    /// <summary>The current replica placement snapshot.</summary>
    public Placement Value
    {
        get => _placement;
        set => _placement = value;
    }
}
