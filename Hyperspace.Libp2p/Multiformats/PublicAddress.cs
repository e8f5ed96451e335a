using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Libp2p.Multiformats;

/// <summary>Distinguishes public internet addresses from special-purpose addresses (IANA special-purpose address registries).</summary>
public static class PublicAddress
{
    private static readonly IPNetwork[] SpecialPurposeNetworks =
    [
        IPNetwork.Parse("0.0.0.0/8"),
        IPNetwork.Parse("10.0.0.0/8"),
        IPNetwork.Parse("100.64.0.0/10"),
        IPNetwork.Parse("127.0.0.0/8"),
        IPNetwork.Parse("169.254.0.0/16"),
        IPNetwork.Parse("172.16.0.0/12"),
        IPNetwork.Parse("192.0.0.0/24"),
        IPNetwork.Parse("192.0.2.0/24"),
        IPNetwork.Parse("192.168.0.0/16"),
        IPNetwork.Parse("198.18.0.0/15"),
        IPNetwork.Parse("198.51.100.0/24"),
        IPNetwork.Parse("203.0.113.0/24"),
        IPNetwork.Parse("224.0.0.0/3"),
    ];

    // All global IPv6 addresses allocated so far are in 2000::/3.
    private static readonly IPNetwork Global6 = IPNetwork.Parse("2000::/3");
    private static readonly IPNetwork Documentation6 = IPNetwork.Parse("2001:db8::/32");

    /// <summary>Returns whether a multiaddr starts with a publicly routable IP address. For a relayed address, this is the relay's address.</summary>
    public static bool IsPublic(Multiaddr address) => IpGroup.GetIpAddress(address) is { } ip && IsPublic(ip);

    /// <summary>Returns whether a multiaddr starts with a loopback IP address.</summary>
    public static bool IsLoopback(Multiaddr address) => IpGroup.GetIpAddress(address) is { } ip && IPAddress.IsLoopback(ip);

    /// <summary>Returns whether the address is publicly routable.</summary>
    public static bool IsPublic(IPAddress ip) =>
        ip.AddressFamily == AddressFamily.InterNetworkV6
            ? Global6.Contains(ip) && !Documentation6.Contains(ip)
            : !Array.Exists(SpecialPurposeNetworks, n => n.Contains(ip));
}
