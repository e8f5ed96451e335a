using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>The classes of peers that this peer follows, in order of preference. Each class has its own byte budget.</summary>
internal enum FollowPriority
{
    /// <summary>A circle member or trusted peer, which has no budget.</summary>
    Trusted,

    /// <summary>A provider in use, a bootstrap peer or a peer on a limited circuit.</summary>
    Preferred,

    /// <summary>Any other connected peer.</summary>
    Neighbor,
}

/// <summary>
/// Selects the peers whose public records this peer follows, and schedules the requests for those records. A record is requested on connection, on first
/// use, after a change, and when this peer renews its registration as a follower. This type does no I/O and is not thread-safe.
/// </summary>
/// <param name="getPriority">Returns a peer's priority by its relation to this peer.</param>
internal sealed class FollowList(Func<PeerId, FollowPriority> getPriority)
{
    /// <summary>The estimated cost of a request and its response without a record, in bytes.</summary>
    public const int RequestBytes = 1000;

    private const int MaxFailures = 3;
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan UseRecordingInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan NewConnectionPeriod = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PeerId, Entry> _peers = [];
    private readonly ExchangeBudget _preferredBytes = new(DiscoveryLimits.PreferredBytesPerDay);
    private readonly ExchangeBudget _neighborBytes = new(DiscoveryLimits.NeighborBytesPerDay);

    /// <summary>The providers in use, most recently used first.</summary>
    public IEnumerable<PeerId> InUse => _peers.Where(p => p.Value.UsedAt is not null).OrderByDescending(p => p.Value.UsedAt).Select(p => p.Key);

    /// <summary>Returns whether this peer is registered for a peer's change notifications and has fetched that peer's latest record.</summary>
    public bool IsCurrent(PeerId peer, DateTimeOffset now) => _peers.GetValueOrDefault(peer) is { IsFollowed: true, IsInFlight: false } e && e.DueAt > now;

    /// <summary>Records a connection. The renewal of a limited circuit is not a new connection.</summary>
    public void OnConnected(PeerId peer, bool isLimited, DateTimeOffset now)
    {
        var entry = GetOrAdd(peer);
        var isRenewal = isLimited && entry.IsConnected;
        if (!isRenewal)
        {
            entry.Restart();
            entry.ConnectedAt = now;
        }

        entry.IsConnected = true;
        entry.LimitedAt = isLimited ? now : null;
    }

    /// <summary>Records that the last connection to a peer has closed.</summary>
    public void OnDisconnected(PeerId peer)
    {
        if (_peers.GetValueOrDefault(peer) is { UsedAt: not null } entry)
        {
            entry.IsConnected = false;
            entry.LimitedAt = null;
        }
        else
        {
            _peers.Remove(peer);
        }
    }

    /// <summary>Records a call to a provider. Returns false, and changes nothing, if a call to that provider was recorded within the last minute.</summary>
    public bool OnUsed(PeerId peer, DateTimeOffset now)
    {
        var entry = GetOrAdd(peer);
        if (now - entry.UsedAt < UseRecordingInterval)
        {
            return false;
        }

        if (entry.UsedAt is null || entry.Failures > 0)
        {
            entry.Restart();
        }

        entry.UsedAt = now;
        foreach (var excess in InUse.Skip(DiscoveryLimits.MaxProvidersInUse).ToList())
        {
            EndUse(excess);
        }

        return true;
    }

    /// <summary>Records that a peer's record has a new sequence number. Returns false if the number was already known, or the peer is not listed.</summary>
    public bool OnChanged(PeerId peer, ulong sequence)
    {
        if (_peers.GetValueOrDefault(peer) is not { } entry || sequence <= entry.Announced)
        {
            return false;
        }

        entry.Announced = sequence;
        entry.DueAt = default;
        return true;
    }

    /// <summary>Requests a followed peer's record again, because the cached record was wrong.</summary>
    public void OnInvalidated(PeerId peer)
    {
        if (_peers.GetValueOrDefault(peer) is { IsFollowed: true } entry)
        {
            entry.DueAt = default;
        }
    }

    /// <summary>Removes the providers that are no longer in use, and the limited circuits that have closed.</summary>
    public void Expire(IEnumerable<PeerId> limitedPeers, DateTimeOffset now)
    {
        // A circuit that has just opened may be missing from the caller's snapshot.
        var circuits = _peers.Where(p => now - p.Value.LimitedAt >= NewConnectionPeriod).Select(p => p.Key);
        foreach (var closed in circuits.Except(limitedPeers).ToList())
        {
            OnDisconnected(closed);
        }

        var unused = _peers.Where(p => now - p.Value.UsedAt >= DiscoveryLimits.InUseDuration).ToList();
        foreach (var (peer, _) in unused)
        {
            EndUse(peer);
        }
    }

    /// <summary>Returns the requests that are due and within the budgets. Report the result of each with <see cref="OnCompleted"/>.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="isTrafficExhausted">Whether <c>--max-traffic</c> is reached. Ordinary neighbors are then not followed.</param>
    public IReadOnlyList<(PeerId Peer, FollowMode Mode)> TakeDue(DateTimeOffset now, bool isTrafficExhausted)
    {
        var requests = new List<(PeerId, FollowMode)>();
        var neighbors = _peers.Values.Count(entry => entry.Priority == FollowPriority.Neighbor && (entry.IsFollowed || entry.IsInFlight));
        foreach (var (peer, entry) in _peers.Where(p => IsDue(p.Value, now)))
        {
            entry.Priority = GetEffectivePriority(peer, entry);
            var isNeighbor = entry.Priority == FollowPriority.Neighbor;
            var exceedsLimit = !entry.IsFollowed && neighbors >= GetMaxNeighbors(entry, now);
            var isRefused = isNeighbor && (isTrafficExhausted || exceedsLimit);
            if (isRefused || !CanAffordRequest(entry, now))
            {
                continue;
            }

            if (isNeighbor && !entry.IsFollowed)
            {
                neighbors++;
            }

            GetAllowance(entry)?.Spend(RequestBytes, now);
            entry.IsInFlight = true;
            entry.DueAt = now + DiscoveryLimits.FollowInterval;
            requests.Add((peer, entry.UsedAt is null ? FollowMode.WhileConnected : FollowMode.InUse));
        }

        return requests;
    }

    private FollowPriority GetEffectivePriority(PeerId peer, Entry entry)
    {
        var priority = getPriority(peer);
        var isPreferred = entry.UsedAt is not null || entry.LimitedAt is not null;
        return priority == FollowPriority.Neighbor && isPreferred ? FollowPriority.Preferred : priority;
    }

    private bool CanAffordRequest(Entry entry, DateTimeOffset now) => GetAllowance(entry) is not { } allowance || allowance.Covers(RequestBytes, now);

    private static bool IsDue(Entry entry, DateTimeOffset now) =>
        now.HasReached(entry.DueAt, DiscoveryLimits.FollowInterval) && !entry.IsInFlight && (entry.IsConnected || entry.Failures < MaxFailures);

    /// <summary>Records the result of a request.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="bytes">The size of the response.</param>
    /// <param name="isFollowed">Whether the response was valid. If not, the request is repeated with backoff.</param>
    /// <param name="now">The current time.</param>
    public void OnCompleted(PeerId peer, int bytes, bool isFollowed, DateTimeOffset now)
    {
        var entry = _peers.GetValueOrDefault(peer);

        // One oversized response must not use up the budget.
        var allowance = entry is null ? _neighborBytes : GetAllowance(entry);
        allowance?.Spend(Math.Min(bytes, CapabilityRecords.MaxBytes), now);
        if (entry is null)
        {
            return;
        }

        entry.IsInFlight = false;
        entry.IsFollowed = isFollowed;
        entry.Failures = isFollowed ? 0 : entry.Failures + 1;
        if (entry.Failures is > 0 and < MaxFailures && entry.DueAt > now)
        {
            entry.DueAt = now + (InitialBackoff * entry.Failures * entry.Failures);
        }
    }

    // In a large network, most new connections belong to an index lookup and close within a minute.
    private static int GetMaxNeighbors(Entry entry, DateTimeOffset now) =>
        now - entry.ConnectedAt < NewConnectionPeriod ? DiscoveryLimits.MaxImmediateNeighbors : DiscoveryLimits.MaxFollowedNeighbors;

    private ExchangeBudget? GetAllowance(Entry entry) =>
        entry.Priority switch
        {
            FollowPriority.Trusted => null,
            FollowPriority.Preferred => _preferredBytes,
            _ => _neighborBytes,
        };

    private Entry GetOrAdd(PeerId peer)
    {
        if (!_peers.TryGetValue(peer, out var entry))
        {
            entry = new Entry();
            _peers[peer] = entry;
        }

        return entry;
    }

    private void EndUse(PeerId peer)
    {
        _peers[peer].UsedAt = null;
        if (!_peers[peer].IsConnected)
        {
            _peers.Remove(peer);
        }
    }

    private sealed class Entry
    {
        public bool IsConnected { get; set; }

        public DateTimeOffset ConnectedAt { get; set; }

        public DateTimeOffset? LimitedAt { get; set; }

        public bool IsFollowed { get; set; }

        public bool IsInFlight { get; set; }

        public FollowPriority Priority { get; set; } = FollowPriority.Neighbor;

        public DateTimeOffset? UsedAt { get; set; }

        public DateTimeOffset DueAt { get; set; }

        public ulong Announced { get; set; }

        public int Failures { get; set; }

        public void Restart()
        {
            DueAt = default;
            Failures = 0;
        }
    }
}
