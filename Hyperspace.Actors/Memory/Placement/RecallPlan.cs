using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A search query for one replica peer.</summary>
/// <param name="Peer">The peer to query.</param>
/// <param name="Vnodes">The vnodes that the peer searches and reports term frequencies for. Only one replica reports the frequencies of each vnode.</param>
/// <param name="Uncounted">The vnodes that the peer searches while another replica reports their term frequencies.</param>
/// <param name="Searched">
/// The caller's own fingerprints for the leading entries of <paramref name="Uncounted"/>, which the caller has searched itself. The peer searches those vnodes
/// only if its records differ.
/// </param>
internal sealed record HolderQuery(PeerId Peer, IReadOnlyList<int> Vnodes, IReadOnlyList<int> Uncounted, IReadOnlyList<ulong> Searched);

/// <summary>
/// Plans which peers to query so that each vnode is read from two replicas. A note is acknowledged once two of its three replicas have it, so at least one
/// queried replica has the note. If this peer is one of the two, the other replica searches only the vnodes that differ. Failed peers are replaced with other
/// replicas. This type does no I/O.
/// </summary>
/// <param name="placement">The current replica placement.</param>
internal sealed class RecallPlan(Placement placement)
{
    private const int Readers = MemoryLimits.Copies - MemoryLimits.Acknowledgements + 1;

    private readonly HashSet<PeerId> _failed = [];
    private readonly HashSet<PeerId> _asked = [];
    private readonly List<HolderQuery> _answered = [];

    /// <summary>Returns the next round of queries to send concurrently, or an empty list if the plan is complete.</summary>
    public IReadOnlyList<HolderQuery> Next()
    {
        if (_failed.Count > 0)
        {
            return Plan();
        }

        if (_asked.Count > 0)
        {
            // All peers responded, so there is no failed query to reassign.
            return [];
        }

        var first = placement.FirstQuestions(Plan);
        _asked.UnionWith(first.Select(holderQuery => holderQuery.Peer));
        return first;
    }

    private List<HolderQuery> Plan()
    {
        var vnodes = Enumerable.Range(0, MemoryLimits.Vnodes).ToList();
        var counted = _answered.SelectMany(answered => answered.Vnodes).ToHashSet();
        var answers = _answered
            .SelectMany(answered => answered.Vnodes.Concat(answered.Uncounted).Select(vnode => (Vnode: vnode, answered.Peer)))
            .ToLookup(answer => answer.Vnode, answer => answer.Peer);
        var counting = Cover([.. vnodes.Where(vnode => !counted.Contains(vnode))], _ => [], []);
        var asked = counting.SelectMany(part => part.Value.Select(vnode => (vnode, part.Key))).ToDictionary(part => part.vnode, part => part.Key);
        var others = Cover(
            [.. vnodes.Where(vnode => answers[vnode].Count() + (asked.ContainsKey(vnode) ? 1 : 0) < Readers)],
            vnode => asked.TryGetValue(vnode, out var peer) ? answers[vnode].Append(peer) : answers[vnode],
            counting.Keys
        );
        var own = counting.GetValueOrDefault(placement.Self)?.ToHashSet() ?? [];
        return [.. counting.Keys.Union(others.Keys).Select(peer => Query(peer, counting.GetValueOrDefault(peer) ?? [], others.GetValueOrDefault(peer) ?? []))];

        // Only vnodes that this peer searches itself may be skipped. Two remote replicas must both search, so that each finds notes that the other lost or
        // omitted.
        HolderQuery Query(PeerId peer, List<int> toCount, List<int> uncounted)
        {
            var ofOwn = uncounted.FindAll(own.Contains);
            return new HolderQuery(
                peer,
                toCount,
                [.. ofOwn, .. uncounted.Except(ofOwn)],
                ofOwn.ConvertAll(vnode => ContentOf(placement.Self, vnode).Fingerprint)
            );
        }
    }

    /// <summary>Records that a peer responded to its query.</summary>
    public void Answered(HolderQuery holderQuery) => _answered.Add(holderQuery);

    /// <summary>Records that a query to a peer failed.</summary>
    public void Failed(PeerId peer) => _failed.Add(peer);

    /// <summary>Covers vnodes with as few peers as possible, preferring this peer and then peers that are already being queried.</summary>
    private Dictionary<PeerId, List<int>> Cover(IReadOnlyList<int> vnodes, Func<int, IEnumerable<PeerId>> besides, IReadOnlyCollection<PeerId> askedAnyway)
    {
        var able = new Dictionary<PeerId, List<int>>();
        foreach (var vnode in vnodes)
        {
            foreach (var peer in HoldersOf(vnode, [.. besides(vnode)]))
            {
                (able.TryGetValue(peer, out var its) ? its : able[peer] = []).Add(vnode);
            }
        }

        var (cover, covered) = (new Dictionary<PeerId, List<int>>(), new HashSet<int>());
        while (able.Count > 0)
        {
            var next = able.ContainsKey(placement.Self)
                ? placement.Self
                : able.MaxBy(peer => (askedAnyway.Contains(peer.Key), peer.Value.Count(vnode => !covered.Contains(vnode)))).Key;
            able.Remove(next, out var held);
            if (!_asked.Contains(next) && _asked.Count >= MemoryLimits.MaxAsked)
            {
                // Leave this peer's vnodes for peers that can still be queried within the limit.
                continue;
            }

            var its = held!.Where(covered.Add).ToList();
            if (its.Count > 0)
            {
                _asked.Add(next);
                cover.Add(next, its);
            }
        }

        return cover;
    }

    /// <summary>
    /// Returns the replicas to query for a vnode. The candidates are the first three responsive peers in the preference list, because they receive new notes.
    /// Among them, the peers that announced the most records are chosen, because a peer that has just joined is incomplete. Later peers are considered only
    /// while the first three have no records.
    /// </summary>
    private List<PeerId> HoldersOf(int vnode, HashSet<PeerId> besides)
    {
        var line = placement.Ring.LineOf(vnode).Where(peer => !_failed.Contains(peer)).ToList();
        var first = line.Take(MemoryLimits.Copies).ToList();
        var able = (first.TrueForAll(peer => CountOf(peer, vnode) == 0) && line.Exists(peer => CountOf(peer, vnode) > 0) ? line : first).FindAll(peer =>
            !besides.Contains(peer)
        );
        var most = able.Select(peer => CountOf(peer, vnode)).DefaultIfEmpty().Max();
        return able.FindAll(peer => CountOf(peer, vnode) == most);
    }

    private int CountOf(PeerId peer, int vnode) => ContentOf(peer, vnode).Count;

    private VnodeContent ContentOf(PeerId peer, int vnode) => placement.Table.Holders.GetValueOrDefault(peer)?.Of(vnode) ?? default;
}
