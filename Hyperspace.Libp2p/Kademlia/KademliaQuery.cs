namespace Hyperspace.Libp2p.Kademlia;

/// <summary>An input to the query state machine.</summary>
internal abstract record QueryEvent
{
    /// <summary>A peer responded with a list of closer peers.</summary>
    public sealed record Responded(PeerId Peer, IReadOnlyList<PeerId> Closer) : QueryEvent;

    /// <summary>A peer was unreachable or returned an invalid response.</summary>
    public sealed record Failed(PeerId Peer) : QueryEvent;

    /// <summary>A timer fired.</summary>
    public sealed record Tick : QueryEvent;

    /// <summary>An event that stops the query because the caller has its result.</summary>
    public sealed record Stop : QueryEvent;
}

/// <summary>An action requested by the query state machine.</summary>
internal abstract record QueryEffect
{
    /// <summary>Send the request to a peer.</summary>
    public sealed record SendRequest(PeerId Peer) : QueryEffect;

    /// <summary>Stop waiting for a peer's response.</summary>
    public sealed record CancelRequest(PeerId Peer) : QueryEffect;

    /// <summary>The query has finished. Emitted once, as the last effect.</summary>
    public sealed record Finished(QueryEndReason Reason) : QueryEffect;
}

/// <summary>The reason that a query ended.</summary>
internal enum QueryEndReason
{
    /// <summary>The k closest reachable peers responded, or no peers are left to query.</summary>
    Converged,

    /// <summary>The caller stopped the query.</summary>
    Stopped,

    /// <summary>The query timed out.</summary>
    TimedOut,
}

/// <summary>The limits of a query. Where libp2p defines a default, the same value is used.</summary>
internal sealed record QueryLimits
{
    public int K { get; init; } = 20;

    public int Alpha { get; init; } = 10;

    /// <summary>d: the number of independent search paths. No peer is queried by more than one path (Baumgart, Mies: S/Kademlia, 2007).</summary>
    public int DisjointPaths { get; init; } = 3;

    public TimeSpan RpcTimeout { get; init; } = TimeSpan.FromSeconds(10);

    public TimeSpan QueryTimeout { get; init; } = TimeSpan.FromSeconds(180);

    /// <summary>
    /// The maximum number of requests per query, divided equally among its search paths. The limit prevents fake peers from prolonging the query indefinitely.
    /// </summary>
    public int MaxRequests { get; init; } = 256;

    /// <summary>The maximum number of candidate peers that a query tracks, divided equally among its search paths.</summary>
    public int MaxPeers { get; init; } = 1024;
}

/// <summary>
/// The state machine for an iterative Kademlia lookup along several independent paths. It does no I/O. The closest known peers are divided among the paths.
/// Each path then continues only with the peers that it learns about from its own responses. A malicious peer on one path therefore cannot misdirect the other
/// paths. Each peer is queried at most once. If several paths have the same peer as a candidate, that peer's response or failure counts for all those paths.
/// Kademlia's alpha parameter limits the number of concurrent requests across all paths. The query always terminates because requests, peers and time are
/// limited. This type is not thread-safe.
/// </summary>
internal sealed class KademliaQuery
{
    private readonly DhtKey _target;
    private readonly PeerId _self;
    private readonly QueryLimits _limits;
    private readonly DateTimeOffset _deadline;
    private readonly Dictionary<PeerId, QueryCandidate> _known = [];

    // Ordered by request time, so the first entry is the next to time out.
    private readonly LinkedList<QueryCandidate> _waiting = new();
    private QueryPath[] _paths = [];
    private int _turn;

    /// <summary>Creates a query for <paramref name="target"/> whose timeout starts at <paramref name="now"/>. Call <see cref="Start"/> to run it.</summary>
    public KademliaQuery(DhtKey target, PeerId self, QueryLimits limits, DateTimeOffset now)
    {
        _target = target;
        _self = self;
        _limits = limits;
        _deadline = now + limits.QueryTimeout;
    }

    /// <summary>The k closest peers that responded, closest first. There may be fewer than k.</summary>
    public IReadOnlyList<PeerId> Closest => [.. GetClosestResponders().Select(c => c.Peer)];

    /// <summary>Whether <see cref="QueryEffect.Finished"/> has been emitted.</summary>
    public bool IsFinished { get; private set; }

    /// <summary>The number of requests sent.</summary>
    public int Requests { get; private set; }

    /// <summary>
    /// The largest number of hops needed to reach a peer in <see cref="Closest"/>, or 0 if all of those peers were known when the query started.
    /// </summary>
    public int Hops => GetClosestResponders().Select(c => c.Hops).DefaultIfEmpty().Max();

    /// <summary>The time by which the caller must deliver the next <see cref="QueryEvent.Tick"/> event.</summary>
    public DateTimeOffset NextTick =>
        _waiting.First is { } first && first.Value.QueriedAt + _limits.RpcTimeout < _deadline ? first.Value.QueriedAt + _limits.RpcTimeout : _deadline;

    /// <summary>Starts the query. The initial peers are sorted by distance, closest first, and distributed round-robin among the search paths.</summary>
    public IReadOnlyList<QueryEffect> Start(IEnumerable<PeerId> seeds, DateTimeOffset now)
    {
        var nearest = seeds.Where(p => p != _self).Distinct().OrderBy(p => DhtKey.From(p).DistanceTo(_target)).ToList();
        var count = Math.Clamp(nearest.Count, 1, Math.Max(1, _limits.DisjointPaths));
        _paths = [.. Enumerable.Range(0, count).Select(_ => new QueryPath(_limits.K, _limits.MaxPeers / count))];
        for (var i = 0; i < nearest.Count; i++)
        {
            AddCandidate(_paths[i % count], nearest[i], 0);
        }

        return Advance(now, []);
    }

    /// <summary>Processes an event and returns the resulting effects.</summary>
    public IReadOnlyList<QueryEffect> Handle(QueryEvent e, DateTimeOffset now)
    {
        if (IsFinished)
        {
            return [];
        }

        switch (e)
        {
            case QueryEvent.Responded(var peer, var closer) when Complete(peer, QueryCandidateState.Queried) is { } candidate:
                foreach (var closerPeer in closer.Take(_limits.K))
                {
                    AddCandidate(candidate.Owner!, closerPeer, candidate.Hops + 1);
                }

                break;
            case QueryEvent.Failed(var peer):
                Complete(peer, QueryCandidateState.Failed);
                break;
            case QueryEvent.Stop:
                return Finish(QueryEndReason.Stopped, []);
        }

        return Advance(now, []);
    }

    private IEnumerable<QueryCandidate> GetClosestResponders() =>
        _known.Values.Where(c => c.State == QueryCandidateState.Queried).OrderBy(c => DhtKey.From(c.Peer).DistanceTo(_target)).Take(_limits.K);

    private void AddCandidate(QueryPath path, PeerId peer, int hops)
    {
        if (peer == _self)
        {
            return;
        }

        // A full path evicts only unqueried candidates. The request limit bounds the number of queried candidates.
        if (!_known.TryGetValue(peer, out var candidate))
        {
            candidate = new QueryCandidate(peer);
            if (_known.Count < 2 * _limits.MaxPeers)
            {
                _known.Add(peer, candidate);
            }
            else
            {
                return;
            }
        }

        path.AddCandidate(DhtKey.From(peer).DistanceTo(_target), candidate, hops);
    }

    private QueryCandidate? Complete(PeerId peer, QueryCandidateState state)
    {
        if (!_known.TryGetValue(peer, out var candidate) || candidate.State != QueryCandidateState.Waiting)
        {
            return null;
        }

        candidate.State = state;
        candidate.Owner!.Waiting--;
        _waiting.Remove(candidate);
        return candidate;
    }

    private List<QueryEffect> Advance(DateTimeOffset now, List<QueryEffect> effects)
    {
        if (now >= _deadline)
        {
            return Finish(QueryEndReason.TimedOut, effects);
        }

        while (_waiting.First is { } first && now - first.Value.QueriedAt >= _limits.RpcTimeout)
        {
            effects.Add(new QueryEffect.CancelRequest(first.Value.Peer));
            Complete(first.Value.Peer, QueryCandidateState.Failed);
        }

        // Serve the paths round-robin, each limited to its share of alpha, so that a path of unresponsive peers cannot block the other paths.
        var share = (_limits.Alpha + _paths.Length - 1) / _paths.Length;
        for (var idle = 0; idle < _paths.Length && _waiting.Count < _limits.Alpha; _turn++)
        {
            var path = _paths[_turn % _paths.Length];
            if (path.Waiting < share && path.Requests < _limits.MaxRequests / _paths.Length && path.GetNextCandidate() is var (candidate, hops))
            {
                StartRequest(path, candidate, hops, now, effects);
                idle = 0;
            }
            else
            {
                idle++;
            }
        }

        return _waiting.Count > 0 ? effects : Finish(QueryEndReason.Converged, effects);
    }

    private void StartRequest(QueryPath path, QueryCandidate candidate, int hops, DateTimeOffset now, List<QueryEffect> effects)
    {
        candidate.State = QueryCandidateState.Waiting;
        candidate.Owner = path;
        candidate.Hops = hops;
        candidate.QueriedAt = now;
        _waiting.AddLast(candidate);
        path.Requests++;
        path.Waiting++;
        Requests++;
        effects.Add(new QueryEffect.SendRequest(candidate.Peer));
    }

    private List<QueryEffect> Finish(QueryEndReason reason, List<QueryEffect> effects)
    {
        IsFinished = true;
        effects.AddRange(_waiting.Select(c => new QueryEffect.CancelRequest(c.Peer)));
        effects.Add(new QueryEffect.Finished(reason));
        return effects;
    }
}
