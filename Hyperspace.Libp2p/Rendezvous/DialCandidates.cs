using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>
/// Decides which providers to dial. Anybody can provide a key, and records outlive their peers, so most dials may fail. Each lookup result causes at most one
/// dial. This type does no I/O and is not thread-safe.
/// </summary>
internal sealed class DialCandidates
{
    // Strangers leave some dials free, so that dead ones cannot delay a wanted peer.
    private const int MaxStrangerDials = RendezvousLimits.MaxConcurrentDials - 2;
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(30);
    private static readonly TimeSpan ImpostorBackoff = TimeSpan.FromHours(6);

    private readonly Dictionary<PeerId, Candidate> _candidates = [];
    private long _offers;
    private int _dials;

    /// <summary>The number of tracked providers.</summary>
    public int Count => _candidates.Count;

    /// <summary>
    /// Queues a provider for dialing unless it is in backoff. A provider that has a new address is queued despite the backoff from a failed dial.
    /// </summary>
    /// <param name="provider">The provider.</param>
    /// <param name="isWanted">Whether a topic lists the provider as a peer to look for. Such a provider has priority over strangers.</param>
    /// <param name="now">The current time.</param>
    public void Offer(PeerAddresses provider, bool isWanted, DateTimeOffset now)
    {
        if (!_candidates.TryGetValue(provider.Peer, out var candidate))
        {
            if (_candidates.Count >= RendezvousLimits.MaxCandidates)
            {
                _candidates.Remove(_candidates.Where(c => !c.Value.Retry.IsRunning).MinBy(c => (c.Value.IsWanted, c.Value.OfferedAt)).Key);
            }

            candidate = _candidates[provider.Peer] = new Candidate();
        }

        var isNew = !candidate.IsImpostor && !candidate.Addresses.IsSupersetOf(provider.Addresses);
        if (isNew)
        {
            // Servers disagree about a peer's addresses, so a few earlier ones are retained.
            candidate.Addresses = [.. provider.Addresses.Union(candidate.Addresses).Take(4 * RendezvousLimits.MaxAnnouncedAddresses)];
        }

        candidate.IsQueued |= isNew || (!candidate.Retry.IsRunning && candidate.Retry.GetWait(now) == TimeSpan.Zero);
        candidate.IsWanted |= isWanted;
        candidate.OfferedAt = ++_offers;
    }

    /// <summary>Returns the providers to dial now: wanted peers first, then those with the fewest failures. Call <see cref="Complete"/> for each.</summary>
    public IReadOnlyList<PeerId> Take(RendezvousView view)
    {
        var taken = new List<PeerId>();
        var queued = _candidates.Where(c => c.Value.IsQueued && !c.Value.Retry.IsRunning);
        foreach (var (peer, candidate) in queued.OrderBy(c => (!c.Value.IsWanted, c.Value.Failures, -c.Value.OfferedAt)))
        {
            if (view.Neighbors.Contains(peer) || (!candidate.IsWanted && view.HasEnoughNeighbors))
            {
                candidate.IsQueued = false;
            }
            else if (_dials < (candidate.IsWanted ? RendezvousLimits.MaxConcurrentDials : MaxStrangerDials))
            {
                _dials++;
                candidate.IsQueued = false;
                candidate.Retry.Start();
                taken.Add(peer);
            }
        }

        return taken;
    }

    /// <summary>Records the result of a dial.</summary>
    public void Complete(PeerId peer, CandidateOutcome outcome, DateTimeOffset now)
    {
        var candidate = _candidates[peer];
        _dials--;
        candidate.IsImpostor = outcome == CandidateOutcome.Impostor;
        candidate.IsQueued &= outcome == CandidateOutcome.Unreachable;
        candidate.Failures = outcome == CandidateOutcome.Neighbor ? 0 : candidate.Failures + 1;
        if (outcome == CandidateOutcome.Unreachable)
        {
            candidate.Retry.BackOff(now);
        }
        else
        {
            candidate.Retry.RepeatAfter(now, candidate.IsImpostor ? ImpostorBackoff : TimeSpan.Zero);
        }
    }

    /// <summary>Discards the backoff of unreachable providers.</summary>
    public void OnNetworkChanged(DateTimeOffset now)
    {
        foreach (var candidate in _candidates.Values.Where(candidate => !candidate.IsImpostor))
        {
            candidate.Retry.Restart(now);
        }
    }

    private sealed class Candidate
    {
        public RetrySchedule Retry { get; } = new(MaxBackoff);

        public HashSet<Multiaddr> Addresses { get; set; } = [];

        public long OfferedAt { get; set; }

        public int Failures { get; set; }

        public bool IsWanted { get; set; }

        public bool IsQueued { get; set; }

        public bool IsImpostor { get; set; }
    }
}

/// <summary>The result of dialing a provider.</summary>
internal enum CandidateOutcome
{
    /// <summary>The dial failed, or the peer did not complete Identify in time.</summary>
    Unreachable,

    /// <summary>The peer supports the neighbor protocol.</summary>
    Neighbor,

    /// <summary>The peer is reachable, but its Identify response does not list the protocol that neighbors must support.</summary>
    Impostor,
}
