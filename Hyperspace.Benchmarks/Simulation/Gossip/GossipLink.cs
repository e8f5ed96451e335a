namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>A connection between two simulated nodes. Reconnecting creates a new link.</summary>
internal sealed class GossipLink(GossipNode dialer, GossipNode listener, double latency)
{
    private long _lastToDialer;
    private long _lastToListener;

    public GossipNode Dialer { get; } = dialer;

    public GossipNode Listener { get; } = listener;

    /// <summary>The median one-way latency, in milliseconds.</summary>
    public double Latency { get; } = latency;

    /// <summary>Whether neither end has closed the link.</summary>
    public bool IsOpen { get; set; } = true;

    public GossipNode GetOtherEnd(GossipNode end) => ReferenceEquals(end, Dialer) ? Listener : Dialer;

    /// <summary>
    /// Returns the actual arrival time of a packet that is due at <paramref name="at"/>. Packets in one direction arrive in order, as on TCP.
    /// </summary>
    public long ScheduleArrival(GossipNode to, long at)
    {
        ref var last = ref ReferenceEquals(to, Dialer) ? ref _lastToDialer : ref _lastToListener;
        return last = Math.Max(last, at);
    }
}
