namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>Options for mDNS peer discovery on the local network.</summary>
public sealed record MdnsOptions
{
    /// <summary>The DNS-SD service name (libp2p/specs discovery/mdns). Peers with different service names do not discover each other.</summary>
    public string ServiceName { get; init; } = "_p2p._udp.local";

    /// <summary>The UDP port.</summary>
    public int Port { get; init; } = 5353;

    /// <summary>Whether to use only the loopback interface, so that no packet leaves this machine.</summary>
    public bool LoopbackOnly { get; init; }

    /// <summary>A protocol that a peer must support. A peer whose Identify message lacks it is not dialed again. If null, every peer is dialed.</summary>
    public string? RequiredProtocol { get; init; }

    /// <summary>
    /// The maximum interval between queries. A peer queries immediately when it starts or changes networks, so periodic queries only make up for lost
    /// packets.
    /// </summary>
    public TimeSpan QueryInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The interval between checks for interface changes that the system did not report.</summary>
    public TimeSpan InterfaceCheckInterval { get; init; } = TimeSpan.FromMinutes(1);

    /// <inheritdoc cref="MdnsLimits.MaxPeers"/>
    public int MaxPeers { get; init; } = MdnsLimits.MaxPeers;

    /// <summary>Lists the interfaces.</summary>
    internal Func<IReadOnlyList<MdnsInterface>> GetInterfaces { get; init; } = MdnsInterface.GetAll;
}
