using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Libp2p.Multiformats;

/// <summary>
/// Groups addresses for per-IP limits. A group is one IPv4 address or one IPv6 /64, because a single IPv6 host can choose any address in its /64.
/// </summary>
public static class IpGroup
{
    private const int HostBytes = 8;

    /// <summary>
    /// Returns the IP group of a multiaddr: its IPv4 address or its IPv6 /64 prefix. Returns null for DNS and relay addresses, because they do not reveal the
    /// remote peer's IP address.
    /// </summary>
    public static IPAddress? From(Multiaddr address) => !address.IsRelayed && GetIpAddress(address) is { } ip ? From(ip) : null;

    /// <summary>Returns the group that an IP address belongs to for per-IP limits: the address itself for IPv4, or its /64 prefix for IPv6.</summary>
    public static IPAddress From(IPAddress ip)
    {
        if (ip.IsIPv4MappedToIPv6)
        {
            ip = ip.MapToIPv4();
        }

        if (ip.AddressFamily != AddressFamily.InterNetworkV6)
        {
            return ip;
        }

        var bytes = ip.GetAddressBytes();
        bytes.AsSpan(HostBytes).Clear();
        return new IPAddress(bytes);
    }

    /// <summary>Returns the IP address at the start of a multiaddr, or null if there is none. For a relay address, this is the relay's IP address.</summary>
    public static IPAddress? GetIpAddress(Multiaddr address)
    {
        if (address.Components is [{ Protocol: "ip4" or "ip6", Value: { } text }, ..] && IPAddress.TryParse(text, out var ip))
        {
            if (ip.IsIPv4MappedToIPv6)
            {
                return ip.MapToIPv4();
            }

            return ip;
        }

        return null;
    }
}
