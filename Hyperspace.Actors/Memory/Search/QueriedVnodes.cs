namespace Hyperspace.Actors.Memory.Search;

/// <summary>The set of vnodes that a query covers.</summary>
internal sealed class QueriedVnodes
{
    private readonly bool[] _searched = new bool[MemoryLimits.VnodeCount + 1];
    private readonly bool[] _counted = new bool[MemoryLimits.VnodeCount + 1];

    /// <param name="counted">The vnodes that are searched and included in the document counts.</param>
    /// <param name="uncounted">The vnodes that are searched but counted by another replica.</param>
    public QueriedVnodes(IEnumerable<int> counted, IEnumerable<int> uncounted)
    {
        foreach (var vnode in counted)
        {
            _searched[vnode] = true;
            _counted[vnode] = true;
        }

        foreach (var vnode in uncounted)
        {
            _searched[vnode] = true;
        }
    }

    /// <summary>The set that covers every storage partition (vnode) of the memory.</summary>
    public static QueriedVnodes All { get; } = new(Enumerable.Range(0, MemoryLimits.VnodeCount), []);

    /// <summary>Returns whether a vnode is searched.</summary>
    public bool IsSearched(int vnode) => _searched[vnode];

    /// <summary>Returns whether the notes in a vnode (a storage partition) count toward the BM25 statistics of the search result.</summary>
    public bool IsCounted(int vnode) => _counted[vnode];
}
