using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>Tracks the propagation of one message through the network.</summary>
internal sealed class MessageTrack(SignedMessage message, GossipNode author, long publishedAt, int peers, int frameSize)
{
    private readonly int[] _latencies = NewArray(peers);
    private readonly byte[] _hops = new byte[peers];

    public SignedMessage Message { get; } = message;

    public GossipNode Author { get; } = author;

    public long PublishedAt { get; } = publishedAt;

    /// <summary>The size of the RPC that carries the message, in bytes, including the length prefix.</summary>
    public int FrameSize { get; } = frameSize;

    /// <summary>Returns the number of links that the message crossed to reach a peer, or 0 for the author and for peers that it did not reach.</summary>
    public int GetHops(int peer) => _hops[peer];

    /// <summary>Returns the milliseconds from publication to delivery at a peer, or null if the message was not delivered.</summary>
    public int? GetLatency(int peer) => _latencies[peer] < 0 ? null : _latencies[peer];

    public void RecordArrival(int peer, long now, int hops)
    {
        if (_latencies[peer] < 0)
        {
            _latencies[peer] = (int)(now - PublishedAt);
            _hops[peer] = (byte)Math.Min(hops, byte.MaxValue);
        }
    }

    private static int[] NewArray(int peers)
    {
        var array = new int[peers];
        Array.Fill(array, -1);
        return array;
    }
}
