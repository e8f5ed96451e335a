using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>One request of a lookup.</summary>
/// <param name="Peer">The recipient.</param>
/// <param name="Keys">The keys that the recipient is asked about.</param>
internal sealed record IndexStep(PeerId Peer, IReadOnlyList<IndexKey> Keys);

/// <summary>
/// An iterative Kademlia lookup of several keys, as a sans-I/O state machine. For each key, the lookup queries two peers at a time until it is near the
/// key, and then queries the closest peers concurrently. Keys with the same next peer share a request. If a request is slow, the next peer is queried
/// without canceling that request.
/// </summary>
/// <param name="self">The local peer, which is never asked.</param>
/// <param name="quorum">The number of closest peers that must respond for each key.</param>
/// <param name="hitsToFinish">The number of responses with results after which a key's lookup ends early, without a quorum.</param>
/// <param name="maxInFlight">The maximum number of concurrent requests, excluding slow ones.</param>
internal sealed class IndexLookup(PeerId self, int quorum, int hitsToFinish, int maxInFlight)
{
    private const int Alpha = 2;
    private const int MaxCandidates = 48;

    private readonly Dictionary<IndexKey, Target> _targets = [];
    private readonly HashSet<PeerId> _failed = [];
    private readonly HashSet<IndexStep> _inFlight = new(ReferenceEqualityComparer.Instance);

    private enum Status
    {
        Unasked,
        Pending,
        Slow,
        Responded,
    }

    public bool IsFinished => _targets.Values.All(target => target.IsFinished);

    /// <summary>Whether a peer responded for every key.</summary>
    public bool IsComplete => _targets.Values.All(target => target.Responses > 0);

    /// <summary>Adds a key with the known peers that are closest to it.</summary>
    /// <param name="key">The key.</param>
    /// <param name="seeds">The peers to start with.</param>
    /// <param name="nearDistance">
    /// The distance within which a peer is probably a replica. Once such a peer is known, the closest peers are queried concurrently.
    /// </param>
    public void AddKey(IndexKey key, IEnumerable<IndexContact> seeds, ulong nearDistance)
    {
        var target = new Target(key, nearDistance);
        _targets[key] = target;
        AddCandidates(target, seeds);
    }

    /// <summary>Returns the peers that responded for a key, closest first.</summary>
    public IEnumerable<PeerId> GetResponders(IndexKey key) => _targets[key].Candidates.Where(c => c.Status == Status.Responded).Select(c => c.Peer);

    /// <summary>Returns the number of responses with results for a key.</summary>
    public int GetHits(IndexKey key) => _targets[key].Hits;

    /// <summary>Returns the requests to send now. Call this method after every event, and before reading <see cref="IsFinished"/>.</summary>
    public IReadOnlyList<IndexStep> Next()
    {
        var requests = new Dictionary<PeerId, List<IndexKey>>();
        foreach (var target in _targets.Values.Where(target => !target.IsFinished))
        {
            foreach (var candidate in Advance(target))
            {
                if (!requests.TryGetValue(candidate.Peer, out var keys) && _inFlight.Count + requests.Count >= maxInFlight)
                {
                    continue;
                }

                keys ??= [];
                keys.Add(target.Key);
                requests[candidate.Peer] = keys;
                candidate.Status = Status.Pending;
                target.Requests++;
            }
        }

        List<IndexStep> steps = [.. requests.Select(request => new IndexStep(request.Key, request.Value))];
        _inFlight.UnionWith(steps);
        return steps;
    }

    /// <summary>Records a response with the peers that it listed and the keys for which it had results.</summary>
    public void OnResponse(IndexStep step, IReadOnlyList<IndexContact> closer, IReadOnlyCollection<IndexKey> hits)
    {
        SetStatus(step, Status.Responded);
        foreach (var target in step.Keys.Select(key => _targets[key]))
        {
            target.Responses++;
            if (hits.Contains(target.Key))
            {
                target.Hits++;
            }

            AddCandidates(target, closer);
        }
    }

    /// <summary>Records that a request has taken longer than expected. Has no effect if the request has ended.</summary>
    public void OnSlow(IndexStep step)
    {
        if (_inFlight.Contains(step))
        {
            SetStatus(step, Status.Slow);
        }
    }

    /// <summary>Records that a request failed. The peer is not asked again.</summary>
    public void OnFailure(IndexStep step)
    {
        _inFlight.Remove(step);
        _failed.Add(step.Peer);
        foreach (var target in _targets.Values)
        {
            target.Candidates.RemoveAll(c => c.Peer == step.Peer && (c.Status == Status.Unasked || step.Keys.Contains(target.Key)));
        }
    }

    // Finishes the key, or returns the peers to ask about it.
    private List<Candidate> Advance(Target target)
    {
        var canAsk = target.Requests < IndexLimits.MaxRequestsPerKey;
        var closest = target.Candidates.Where(IsViable).Take(quorum + 1).ToList();
        var responded = closest.Count(c => c.Status == Status.Responded);

        // A slow peer is awaited only while nobody has responded.
        var awaitsSlowPeer = target.Responses == 0 && target.Candidates.Exists(c => c.Status == Status.Slow);
        var isExhausted = responded == closest.Count && !awaitsSlowPeer;
        target.IsFinished = target.Hits >= hitsToFinish || responded >= quorum || isExhausted;
        if (closest.Count > 0 && IsNear(closest[0]))
        {
            target.IsNear = true;
        }

        if (target.IsFinished)
        {
            return [];
        }

        var width = target.IsNear ? quorum + 1 : Alpha;
        return [.. closest.Take(width).Where(c => c.Status == Status.Unasked)];

        bool IsViable(Candidate candidate) => candidate.Status == Status.Unasked ? canAsk : candidate.Status != Status.Slow;

        bool IsNear(Candidate candidate) => candidate.Status == Status.Responded || candidate.Distance <= target.NearDistance;
    }

    private void AddCandidates(Target target, IEnumerable<IndexContact> contacts)
    {
        var candidates = target.Candidates;
        foreach (var contact in contacts)
        {
            if (contact.Peer != self && !_failed.Contains(contact.Peer) && !candidates.Exists(c => c.Peer == contact.Peer))
            {
                var distance = contact.DistanceTo(target.Key);
                var at = candidates.FindIndex(c => c.Distance > distance);
                candidates.Insert(at < 0 ? candidates.Count : at, new Candidate(contact.Peer, distance));
            }
        }

        while (candidates.Count > MaxCandidates)
        {
            var farthest = candidates.FindLastIndex(c => c.Status == Status.Unasked);
            if (farthest < 0)
            {
                break;
            }

            candidates.RemoveAt(farthest);
        }
    }

    private void SetStatus(IndexStep step, Status status)
    {
        _inFlight.Remove(step);
        foreach (var key in step.Keys)
        {
            _targets[key].Candidates.Find(c => c.Peer == step.Peer)?.Status = status;
        }
    }

    private sealed class Candidate(PeerId peer, ulong distance)
    {
        public PeerId Peer => peer;

        public ulong Distance => distance;

        public Status Status { get; set; }
    }

    private sealed class Target(IndexKey key, ulong nearDistance)
    {
        public IndexKey Key => key;

        public ulong NearDistance => nearDistance;

        public List<Candidate> Candidates { get; } = [];

        public bool IsNear { get; set; }

        public bool IsFinished { get; set; }

        public int Requests { get; set; }

        public int Responses { get; set; }

        public int Hits { get; set; }
    }
}
