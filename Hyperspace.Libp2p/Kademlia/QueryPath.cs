namespace Hyperspace.Libp2p.Kademlia;

/// <summary>A peer that a query has contacted or may contact. If several search paths discover the same peer, they share one instance.</summary>
internal sealed class QueryCandidate(PeerId peer)
{
    public PeerId Peer { get; } = peer;

    public QueryCandidateState State { get; set; }

    /// <summary>The search path that sent the request to this candidate peer, or null if no request was sent.</summary>
    public QueryPath? Owner { get; set; }

    /// <summary>
    /// The number of hops that the query took to reach this peer. If several search paths found the peer, the count comes from the path that contacted it.
    /// </summary>
    public int Hops { get; set; }

    public DateTimeOffset QueriedAt { get; set; }
}

/// <summary>The state of a query candidate.</summary>
internal enum QueryCandidateState
{
    /// <summary>The candidate has not been queried yet.</summary>
    Heard,

    /// <summary>A request to the candidate is in flight.</summary>
    Waiting,

    /// <summary>The candidate responded.</summary>
    Queried,

    /// <summary>The candidate was unreachable or returned an invalid response.</summary>
    Failed,
}

/// <summary>
/// One of a query's independent search paths. It holds the candidate peers that this path has discovered, closest to the target first. The path is complete
/// when its k closest candidates have responded. Candidates whose request failed are ignored. A candidate counts as having responded even if it was queried by
/// another path.
/// </summary>
/// <param name="k">The number of closest candidates that must respond.</param>
/// <param name="maxPeers">The maximum number of candidates. The farthest unqueried candidate is evicted first.</param>
internal sealed class QueryPath(int k, int maxPeers)
{
    private readonly SortedList<DhtKey, (QueryCandidate Candidate, int Hops)> _candidates = [];

    /// <summary>The number of requests sent by this path.</summary>
    public int Requests { get; set; }

    /// <summary>The number of in-flight requests on this path.</summary>
    public int Waiting { get; set; }

    /// <summary>Adds a candidate at the given distance from the target. Duplicates are ignored.</summary>
    public void AddCandidate(DhtKey distance, QueryCandidate candidate, int hops)
    {
        if (_candidates.ContainsKey(distance))
        {
            return;
        }

        if (_candidates.Count >= maxPeers && !TryEvictFarther(distance))
        {
            return;
        }

        _candidates.Add(distance, (candidate, hops));
    }

    /// <summary>
    /// Returns the next candidate to query and its hop count, or null if there is none. Only the k closest candidates that have not failed are considered.
    /// </summary>
    public (QueryCandidate Candidate, int Hops)? GetNextCandidate()
    {
        var alive = 0;
        for (var i = 0; i < _candidates.Count && alive < k; i++)
        {
            var entry = _candidates.GetValueAtIndex(i);
            if (entry.Candidate.State == QueryCandidateState.Heard)
            {
                return entry;
            }

            if (entry.Candidate.State != QueryCandidateState.Failed)
            {
                alive++;
            }
        }

        return null;
    }

    private bool TryEvictFarther(DhtKey distance)
    {
        for (var i = _candidates.Count - 1; i >= 0 && _candidates.GetKeyAtIndex(i).CompareTo(distance) > 0; i--)
        {
            if (_candidates.GetValueAtIndex(i).Candidate.State == QueryCandidateState.Heard)
            {
                _candidates.RemoveAt(i);
                return true;
            }
        }

        return false;
    }
}
