namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Remembers the round-trip times of disconnected peers, and which of these peers are unresponsive. At capacity, the least recently updated peer is evicted.
/// This type is thread-safe.
/// </summary>
internal sealed class PeerResponsiveness(int capacity, TimeProvider time)
{
    private const int RoundTripsUntilUnresponsive = 4;

    // A dial must not look late on a slow link that was never measured.
    private static readonly TimeSpan UnknownRoundTrip = TimeSpan.FromMilliseconds(750);

    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, LinkedListNode<Entry>> _index = [];
    private readonly LinkedList<Entry> _byAge = new();

    /// <summary>Returns the time without a response after which a peer counts as unresponsive.</summary>
    public static TimeSpan GetTimeout(TimeSpan roundTrip, bool isLoopback) =>
        TimeSpan.FromTicks(
            Math.Max(
                RoundTripsUntilUnresponsive * roundTrip.Ticks,
                (isLoopback ? SwitchLimits.MinLoopbackUnresponsiveTime : SwitchLimits.MinUnresponsiveTime).Ticks
            )
        );

    /// <summary>Returns the time without a response after which a new call to a peer fails.</summary>
    public static TimeSpan GetLostTimeout(TimeSpan roundTrip) => TimeSpan.FromTicks(Math.Max(10 * roundTrip.Ticks, SwitchLimits.MinLostPeerTimeout.Ticks));

    public static IOException CreateLostException(PeerId peer, TimeSpan waited) => new($"Peer {peer} has not responded for {waited.TotalSeconds:0.#} s.");

    /// <summary>Returns the round-trip time of the peer's last connection, or null if it is unknown.</summary>
    public TimeSpan? GetRoundTrip(PeerId peer)
    {
        lock (_gate)
        {
            return Find(peer)?.RoundTrip;
        }
    }

    /// <summary>Returns whether the peer has timed out since its last connection, or a dial to it is late.</summary>
    public bool IsUnresponsive(PeerId peer)
    {
        lock (_gate)
        {
            return Find(peer) is { } entry && (entry.NextProbe is not null || HasPassed(entry.DialDeadline));
        }
    }

    /// <summary>Returns whether a peer that has timed out should be dialed now. If so, doubles the delay until the next probe.</summary>
    public bool TryStartProbe(PeerId peer)
    {
        lock (_gate)
        {
            if (Find(peer) is not { NextProbe: { } due } entry || !HasPassed(due))
            {
                return false;
            }

            entry.NextProbe = After(ExponentialBackoff.GetNext(due.Delay, SwitchLimits.MaxProbeBackoff));
            return true;
        }
    }

    /// <summary>Records the start of a dial. A dial through a relay gets twice the time, because it first connects to the relay.</summary>
    public void OnDialStarted(PeerId peer, bool isLoopback, bool isRelayed)
    {
        lock (_gate)
        {
            var entry = Touch(peer);
            entry.DialDeadline = After(GetTimeout(entry.RoundTrip ?? UnknownRoundTrip, isLoopback) * (isRelayed ? 2 : 1));
        }
    }

    /// <summary>Records the end of a dial, whatever its outcome.</summary>
    public void OnDialEnded(PeerId peer)
    {
        lock (_gate)
        {
            Find(peer)?.DialDeadline = null;
        }
    }

    /// <summary>Records that a dial or the peer's last connection timed out.</summary>
    public void OnTimedOut(PeerId peer)
    {
        lock (_gate)
        {
            Touch(peer).NextProbe ??= After(SwitchLimits.InitialProbeBackoff);
        }
    }

    /// <summary>Records the round-trip time of a connection that has opened or closed, and forgets earlier timeouts.</summary>
    public void OnMeasured(PeerId peer, TimeSpan roundTrip)
    {
        lock (_gate)
        {
            var entry = Touch(peer);
            entry.RoundTrip = roundTrip;
            entry.NextProbe = null;
        }
    }

    /// <summary>Forgets all timeouts. Used after a network change, because this peer may have been the one that was offline.</summary>
    public void ForgetTimeouts()
    {
        lock (_gate)
        {
            foreach (var entry in _byAge)
            {
                entry.NextProbe = null;
            }
        }
    }

    private Entry? Find(PeerId peer) => _index.GetValueOrDefault(peer)?.Value;

    private Entry Touch(PeerId peer)
    {
        if (_index.TryGetValue(peer, out var node))
        {
            _byAge.Remove(node);
        }
        else
        {
            if (_index.Count >= capacity)
            {
                _index.Remove(_byAge.First!.Value.Peer);
                _byAge.RemoveFirst();
            }

            _index.Add(peer, node = new LinkedListNode<Entry>(new Entry(peer)));
        }

        _byAge.AddLast(node);
        return node.Value;
    }

    private (long From, TimeSpan Delay) After(TimeSpan delay) => (time.GetTimestamp(), delay);

    private bool HasPassed((long From, TimeSpan Delay)? deadline) => deadline is var (from, delay) && time.GetElapsedTime(from) >= delay;

    private sealed class Entry(PeerId peer)
    {
        public PeerId Peer { get; } = peer;

        public TimeSpan? RoundTrip { get; set; }

        public (long From, TimeSpan Delay)? DialDeadline { get; set; }

        public (long From, TimeSpan Delay)? NextProbe { get; set; }
    }
}
