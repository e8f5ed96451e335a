using System.Net;

namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>Options for mDNS peer discovery on the local network.</summary>
public sealed record MdnsOptions
{
    /// <summary>The DNS-SD service name (libp2p/specs discovery/mdns). Peers with different service names do not discover each other.</summary>
    public string ServiceName { get; init; } = "_p2p._udp.local";

    /// <summary>The multicast group.</summary>
    public IPAddress Group { get; init; } = IPAddress.Parse("224.0.0.251");

    /// <summary>The UDP port.</summary>
    public int Port { get; init; } = 5353;

    /// <summary>The local IPv4 addresses of the interfaces to use. If empty, all active interfaces are used, including loopback.</summary>
    public IReadOnlyList<IPAddress> Interfaces { get; init; } = [];

    /// <summary>The interval between queries.</summary>
    public TimeSpan QueryInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <inheritdoc cref="MdnsLimits.MaxPeers"/>
    public int MaxPeers { get; init; } = MdnsLimits.MaxPeers;

    /// <inheritdoc cref="MdnsLimits.PacketsPerMinutePerHost"/>
    public int PacketsPerMinutePerHost { get; init; } = MdnsLimits.PacketsPerMinutePerHost;
}
