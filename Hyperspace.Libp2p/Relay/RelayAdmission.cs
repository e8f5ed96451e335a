namespace Hyperspace.Libp2p.Relay;

/// <summary>A circuit through a relay.</summary>
/// <param name="Source">The peer that requested the circuit.</param>
/// <param name="Target">The destination peer, which holds the reservation.</param>
/// <param name="Ip">The source's IP address. An IPv6 address is truncated to its /64.</param>
internal sealed record Circuit(PeerId Source, PeerId Target, string Ip);

/// <summary>
/// Tracks a relay's reservations and circuits, and decides whether the limits allow new ones (libp2p/specs relay/circuit-v2). <see cref="RelayService"/> acts
/// on these decisions. The caller supplies the time. This type is not thread-safe.
/// </summary>
internal sealed class RelayAdmission(RelayServiceOptions options)
{
    private const int MaxRateKeys = 8192;

    private readonly Dictionary<PeerId, (string Ip, DateTimeOffset Expires)> _reservations = [];
    private readonly Dictionary<PeerId, int> _circuitsFrom = [];
    private readonly Dictionary<PeerId, int> _circuitsTo = [];
    private readonly Dictionary<string, int> _circuitsFromIp = [];
    private readonly Dictionary<(string Ip, PeerId Target), int> _circuitsFromIpTo = [];
    private readonly KeyedRateLimiter<string> _rateLimiter = new(options.RequestsPerMinutePerIp, MaxRateKeys);

    /// <summary>The number of open circuits.</summary>
    public int CircuitCount { get; private set; }

    /// <summary>Creates or refreshes a peer's reservation.</summary>
    /// <param name="peer">The peer that requests the reservation.</param>
    /// <param name="ip">The peer's remote IP address. An IPv6 address is truncated to its /64.</param>
    /// <param name="now">The current time.</param>
    /// <param name="expires">The reservation's expiry time in whole seconds, if the result is Ok.</param>
    public RelayStatus Reserve(PeerId peer, string ip, DateTimeOffset now, out DateTimeOffset expires)
    {
        expires = default;
        if (!options.IsMember(peer))
        {
            if (options.MembersOnly)
            {
                return RelayStatus.PermissionDenied;
            }

            if (!_rateLimiter.TryTake(ip, now) || !HasFreeSlot(peer, ip, now))
            {
                return RelayStatus.ReservationRefused;
            }
        }

        // Truncate to whole seconds to match the voucher, so that the reservation never expires earlier than the voucher states.
        expires = DateTimeOffset.FromUnixTimeSeconds((now + options.ReservationTtl).ToUnixTimeSeconds());
        _reservations[peer] = (ip, expires);
        return RelayStatus.Ok;
    }

    /// <summary>Returns the number of active reservations.</summary>
    public int CountReservations(DateTimeOffset now)
    {
        DropExpired(now);
        return _reservations.Count;
    }

    /// <summary>Returns whether the peer has an active reservation.</summary>
    public bool HasReservation(PeerId peer, DateTimeOffset now) => _reservations.TryGetValue(peer, out var r) && r.Expires > now;

    /// <summary>Opens a circuit. Pass the circuit to <see cref="CloseCircuit"/> when it closes.</summary>
    public RelayStatus OpenCircuit(PeerId source, PeerId target, string ip, DateTimeOffset now, out Circuit? circuit)
    {
        circuit = null;
        var fromMember = options.IsMember(source);
        var toMember = options.IsMember(target);
        if (!fromMember && !_rateLimiter.TryTake(ip, now))
        {
            return RelayStatus.ResourceLimitExceeded;
        }

        if (source == target || (options.MembersOnly && !fromMember && !toMember))
        {
            return RelayStatus.PermissionDenied;
        }

        if (!HasReservation(target, now))
        {
            return RelayStatus.NoReservation;
        }

        if (!fromMember && ExceedsStrangerLimits(source, target, ip, toMember))
        {
            return RelayStatus.ResourceLimitExceeded;
        }

        CircuitCount++;
        Increment(_circuitsFromIp, ip);
        Increment(_circuitsFromIpTo, (ip, target));
        Increment(_circuitsFrom, source);
        Increment(_circuitsTo, target);
        circuit = new Circuit(source, target, ip);
        return RelayStatus.Ok;
    }

    private bool ExceedsStrangerLimits(PeerId source, PeerId target, string ip, bool toMember)
    {
        // Strangers may use only half of the circuits that a member accepts, so that other members always get through.
        var maxToTarget = toMember ? Math.Max(options.MaxCircuitsPerPeer, RelayServiceLimits.MaxCircuitsPerRelay / 2) : options.MaxCircuitsPerPeer;
        if (
            (!toMember && CircuitCount >= options.MaxCircuits)
            || _circuitsFrom.GetValueOrDefault(source) >= options.MaxCircuitsPerPeer
            || _circuitsTo.GetValueOrDefault(target) >= maxToTarget
        )
        {
            return true;
        }

        // Circuits within the budget never expire, so one host with many peer ids must not hold all of them, or all of those to one peer.
        var holdsRelayShare = _circuitsFromIp.GetValueOrDefault(ip) * RelayServiceLimits.BudgetShares >= options.MaxCircuits;
        var holdsTargetShare = _circuitsFromIpTo.GetValueOrDefault((ip, target)) * 2 >= maxToTarget;
        return options.DailyBudget > 0 && (holdsRelayShare || holdsTargetShare);
    }

    /// <summary>Releases a closed circuit. Call this exactly once per circuit.</summary>
    public void CloseCircuit(Circuit circuit)
    {
        CircuitCount--;
        Decrement(_circuitsFrom, circuit.Source);
        Decrement(_circuitsTo, circuit.Target);
        Decrement(_circuitsFromIp, circuit.Ip);
        Decrement(_circuitsFromIpTo, (circuit.Ip, circuit.Target));
    }

    /// <summary>Removes a peer's reservation after its last connection closes.</summary>
    public void RemoveReservation(PeerId peer) => _reservations.Remove(peer);

    private static void Increment<TKey>(Dictionary<TKey, int> counts, TKey key)
        where TKey : notnull => counts[key] = counts.GetValueOrDefault(key) + 1;

    private static void Decrement<TKey>(Dictionary<TKey, int> counts, TKey key)
        where TKey : notnull
    {
        counts[key]--;
        if (counts[key] == 0)
        {
            counts.Remove(key);
        }
    }

    private bool HasFreeSlot(PeerId peer, string ip, DateTimeOffset now)
    {
        DropExpired(now);
        var others = _reservations.Count - (_reservations.ContainsKey(peer) ? 1 : 0);
        if (others >= options.MaxReservations)
        {
            return false;
        }

        var othersAtIp = _reservations.Count(r => r.Value.Ip == ip && r.Key != peer);
        return othersAtIp < options.MaxReservationsPerIp;
    }

    private void DropExpired(DateTimeOffset now)
    {
        foreach (var (peer, reservation) in _reservations)
        {
            if (reservation.Expires <= now)
            {
                _reservations.Remove(peer);
            }
        }
    }
}
