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
internal sealed record ReplicaQuery(PeerId Peer, IReadOnlyList<int> Vnodes, IReadOnlyList<int> Uncounted, IReadOnlyList<ulong> Searched);

/// <summary>
/// Plans which peers a search queries, so that each partition (vnode) of the distributed memory is read from two replicas. Any two are enough, because a write
/// is acknowledged only when two of the three replicas have the note. If this peer is one of the two replicas, the other one skips any partition whose content
/// is identical on both. When a query fails, another replica is queried instead. This type does no I/O.
/// </summary>
/// <param name="placement">The current replica placement.</param>
internal sealed class RecallPlan(ReplicaPlacement placement)
{
    private const int ReadQuorum = MemoryLimits.ReplicationFactor - MemoryLimits.WriteQuorum + 1;

    private readonly HashSet<PeerId> _failed = [];
    private readonly HashSet<PeerId> _queried = [];
    private readonly List<ReplicaQuery> _completed = [];

    /// <summary>Returns the next round of queries to send concurrently, or an empty list if the plan is complete.</summary>
    public IReadOnlyList<ReplicaQuery> Next()
    {
        if (_failed.Count > 0)
        {
            return Plan();
        }

        if (_queried.Count > 0)
        {
            // All peers responded, so there is no failed query to reassign.
            return [];
        }

        var first = placement.GetInitialQueries(Plan);
        _queried.UnionWith(first.Select(replicaQuery => replicaQuery.Peer));
        return first;
    }

    private List<ReplicaQuery> Plan()
    {
        var vnodes = Enumerable.Range(0, MemoryLimits.VnodeCount).ToList();
        var counted = _completed.SelectMany(completed => completed.Vnodes).ToHashSet();
        var responders = _completed
            .SelectMany(completed => completed.Vnodes.Concat(completed.Uncounted).Select(vnode => (Vnode: vnode, completed.Peer)))
            .ToLookup(answer => answer.Vnode, answer => answer.Peer);
        var counting = Cover([.. vnodes.Where(vnode => !counted.Contains(vnode))], _ => [], []);
        var asked = counting.SelectMany(part => part.Value.Select(vnode => (vnode, part.Key))).ToDictionary(part => part.vnode, part => part.Key);
        var others = Cover(
            [.. vnodes.Where(vnode => responders[vnode].Count() + (asked.ContainsKey(vnode) ? 1 : 0) < ReadQuorum)],
            vnode => asked.TryGetValue(vnode, out var peer) ? responders[vnode].Append(peer) : responders[vnode],
            counting.Keys
        );
        var localVnodes = counting.GetValueOrDefault(placement.LocalPeerId)?.ToHashSet() ?? [];
        return [.. counting.Keys.Union(others.Keys).Select(peer => Query(peer, counting.GetValueOrDefault(peer) ?? [], others.GetValueOrDefault(peer) ?? []))];

        // Only vnodes that this peer searches itself may be skipped. Two remote replicas must both search, so that each finds notes that the other lost or
        // omitted.
        ReplicaQuery Query(PeerId peer, List<int> toCount, List<int> uncounted)
        {
            var searchedLocally = uncounted.FindAll(localVnodes.Contains);
            return new ReplicaQuery(
                peer,
                toCount,
                [.. searchedLocally, .. uncounted.Except(searchedLocally)],
                searchedLocally.ConvertAll(vnode => GetContent(placement.LocalPeerId, vnode).Fingerprint)
            );
        }
    }

    /// <summary>Records that a peer responded to its query.</summary>
    public void MarkCompleted(ReplicaQuery replicaQuery) => _completed.Add(replicaQuery);

    /// <summary>Records that a query to a peer failed.</summary>
    public void MarkFailed(PeerId peer) => _failed.Add(peer);

    /// <summary>
    /// Chooses as few peers as possible that together host the given partitions (vnodes). The local peer is preferred, followed by peers that are already being
    /// queried.
    /// </summary>
    private Dictionary<PeerId, List<int>> Cover(IReadOnlyList<int> vnodes, Func<int, IEnumerable<PeerId>> excluded, IReadOnlyCollection<PeerId> alreadyQueried)
    {
        var eligible = new Dictionary<PeerId, List<int>>();
        foreach (var vnode in vnodes)
        {
            foreach (var peer in GetEligibleReplicas(vnode, [.. excluded(vnode)]))
            {
                (eligible.TryGetValue(peer, out var peerVnodes) ? peerVnodes : eligible[peer] = []).Add(vnode);
            }
        }

        var (cover, covered) = (new Dictionary<PeerId, List<int>>(), new HashSet<int>());
        while (eligible.Count > 0)
        {
            var next = eligible.ContainsKey(placement.LocalPeerId)
                ? placement.LocalPeerId
                : eligible.MaxBy(peer => (alreadyQueried.Contains(peer.Key), peer.Value.Count(vnode => !covered.Contains(vnode)))).Key;
            eligible.Remove(next, out var held);
            if (!_queried.Contains(next) && _queried.Count >= MemoryLimits.MaxQueriedPeers)
            {
                // Leave this peer's vnodes for peers that can still be queried within the limit.
                continue;
            }

            var peerVnodes = held!.Where(covered.Add).ToList();
            if (peerVnodes.Count > 0)
            {
                _queried.Add(next);
                cover.Add(next, peerVnodes);
            }
        }

        return cover;
    }

    /// <summary>
    /// Returns the replicas to query for a partition (vnode). The candidates are the first three responsive peers in the partition's ranked list of hosts,
    /// because new notes are written to those peers. Of these, only the ones that announced the most records are returned, because a newly joined peer may lack
    /// records. Peers further down the list are considered only if the first three have no records.
    /// </summary>
    private List<PeerId> GetEligibleReplicas(int vnode, HashSet<PeerId> excluded)
    {
        var preferenceList = placement.Ring.PreferenceList(vnode).Where(peer => !_failed.Contains(peer)).ToList();
        var first = preferenceList.Take(MemoryLimits.ReplicationFactor).ToList();
        var eligible = (
            first.TrueForAll(peer => GetRecordCount(peer, vnode) == 0) && preferenceList.Exists(peer => GetRecordCount(peer, vnode) > 0)
                ? preferenceList
                : first
        ).FindAll(peer => !excluded.Contains(peer));
        var maxCount = eligible.Select(peer => GetRecordCount(peer, vnode)).DefaultIfEmpty().Max();
        return eligible.FindAll(peer => GetRecordCount(peer, vnode) == maxCount);
    }

    private int GetRecordCount(PeerId peer, int vnode) => GetContent(peer, vnode).Count;

    private VnodeContent GetContent(PeerId peer, int vnode) => placement.Table.Replicas.GetValueOrDefault(peer)?.GetContent(vnode) ?? default;
}
