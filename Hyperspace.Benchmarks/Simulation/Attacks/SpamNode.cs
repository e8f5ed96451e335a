using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>An attacker that behaves like a normal router and also sends spam to every neighbor on each heartbeat.</summary>
internal sealed class SpamNode(GossipSimulation network, int number, Action<SpamNode, IReadOnlyCollection<PeerId>> spam) : RouterNode(network, number)
{
    private const int MaxRecentMessages = 20;
    private readonly Queue<SignedMessage> _received = new();

    /// <inheritdoc/>
    public override bool IsHonest => false;

    /// <summary>The most recently received messages.</summary>
    public IReadOnlyCollection<SignedMessage> Received => _received;

    public Random Random { get; } = new(network.NextSeed());

    /// <summary>
    /// A callback that runs for each new message before the router receives it. If the callback returns false, the router does not receive the message.
    /// </summary>
    public Func<SpamNode, SignedMessage, bool>? OnMessage { get; init; }

    public override void Heartbeat()
    {
        base.Heartbeat();
        spam(this, [.. Links.Values.Select(l => l.GetOtherEnd(this)).Where(static n => n.IsHonest).Select(static n => n.Id)]);
    }

    public override void Receive(GossipLink link, SignedMessage message, int hops)
    {
        if (!_received.Contains(message))
        {
            _received.Enqueue(message);
            if (_received.Count > MaxRecentMessages)
            {
                _received.Dequeue();
            }

            if (OnMessage?.Invoke(this, message) == false)
            {
                return;
            }
        }

        base.Receive(link, message, hops);
    }

    public void Send(IReadOnlyCollection<PeerId> to, GossipRpc control) => Network.SendForged(this, to, control);

    public void Send(IReadOnlyCollection<PeerId> to, SignedMessage message)
    {
        foreach (var peer in to)
        {
            Network.Send(this, peer, message);
        }
    }

    /// <summary>Creates random IDs for messages that were never published.</summary>
    public List<ReadOnlyMemory<byte>> CreateFakeIds(int count)
    {
        var ids = new List<ReadOnlyMemory<byte>>(count);
        for (var i = 0; i < count; i++)
        {
            var id = new byte[44];
            Random.NextBytes(id);
            ids.Add(id);
        }

        return ids;
    }
}
