using System.Net;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>One peer in a simulated network, from the time it joins until it leaves. A peer that rejoins is a new node with the same number.</summary>
internal abstract class GossipNode(GossipSimulation network, int number, IPAddress? address = null)
{
    /// <summary>The peer's index in the network.</summary>
    public int Number { get; } = number;

    public PeerId Id { get; } = SimulatedPeers.GetId(number);

    /// <summary>The source address of the node's connections.</summary>
    public IPAddress Address { get; } = address ?? new IPAddress([10, (byte)(number >> 16), (byte)(number >> 8), (byte)number]);

    /// <summary>Whether the node has joined and not left.</summary>
    public bool IsOnline { get; set; }

    /// <summary>The time at which the node joined, in virtual milliseconds.</summary>
    public long JoinedAt { get; set; }

    /// <summary>The node's open connections.</summary>
    public Dictionary<PeerId, GossipLink> Links { get; } = [];

    /// <summary>The number of outbound connections, including dials in flight.</summary>
    public int OutboundCount { get; set; }

    /// <summary>The target number of outbound connections. If the node has fewer, it dials on its next heartbeat.</summary>
    public int TargetOutboundCount { get; set; }

    /// <summary>Whether the node runs only the unmodified router. Attackers are excluded from all figures.</summary>
    public virtual bool IsHonest => false;

    protected GossipSimulation Network { get; } = network;

    public abstract void OnJoined();

    public abstract void OnConnected(GossipLink link);

    public abstract void OnDisconnected(GossipLink link);

    public abstract void Receive(GossipLink link, SignedMessage message, int hops);

    public abstract void Receive(GossipLink link, GossipRpc control);

    public abstract void Heartbeat();
}
