using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>A network interface as used for mDNS over one IP version. The interface determines which addresses are advertised and accepted.</summary>
/// <param name="Name">The interface's name.</param>
/// <param name="Index">The operating system's index of the interface for <paramref name="Family"/>.</param>
/// <param name="Family">The IP version of the mDNS packets.</param>
/// <param name="Addresses">The interface's addresses of both IP versions.</param>
internal sealed record MdnsInterface(string Name, int Index, AddressFamily Family, IReadOnlyList<(IPAddress Ip, int PrefixLength)> Addresses)
{
    // DHCPv6 assigns single addresses (/128), although the link is a /64.
    private const int LinkPrefixLength = 64;

    /// <summary>Whether this is the loopback interface.</summary>
    public bool IsLoopback => Addresses.Any(a => IPAddress.IsLoopback(a.Ip));

    /// <summary>A value that changes when the interface is recreated or its addresses change.</summary>
    public string Key => $"{Name} {Index} {Family} {string.Join(' ', Addresses)}";

    /// <summary>Lists the active interfaces that have a dialable address.</summary>
    /// <exception cref="NetworkInformationException">The operating system did not list the interfaces.</exception>
    public static IReadOnlyList<MdnsInterface> GetAll()
    {
        var all = new List<MdnsInterface>();
        foreach (var adapter in NetworkInterface.GetAllNetworkInterfaces().Where(i => i.OperationalStatus is OperationalStatus.Up or OperationalStatus.Unknown))
        {
            var properties = adapter.GetIPProperties();
            (IPAddress Ip, int PrefixLength)[] addresses = [.. properties.UnicastAddresses.Select(a => (a.Address, a.PrefixLength))];
            if (addresses.Any(a => a.Ip.AddressFamily == AddressFamily.InterNetwork))
            {
                all.Add(new MdnsInterface(adapter.Name, properties.GetIPv4Properties().Index, AddressFamily.InterNetwork, addresses));
            }

            if (addresses.Any(a => a.Ip is { AddressFamily: AddressFamily.InterNetworkV6, IsIPv6LinkLocal: false } && !IPAddress.IsLoopback(a.Ip)))
            {
                all.Add(new MdnsInterface(adapter.Name, properties.GetIPv6Properties().Index, AddressFamily.InterNetworkV6, addresses));
            }
        }

        return all;
    }

    /// <summary>Returns whether an address belongs to this interface.</summary>
    public bool Owns(IPAddress ip) => Addresses.Any(a => a.Ip.GetAddressBytes().AsSpan().SequenceEqual(ip.GetAddressBytes()));

    /// <summary>Returns whether an address is in one of this interface's subnets.</summary>
    public bool IsOnLink(IPAddress ip) =>
        Addresses.Any(a => a.PrefixLength > 0 && new IPNetwork(a.Ip, Math.Min(a.PrefixLength, LinkPrefixLength)).Contains(ip));

    /// <summary>
    /// Returns whether an advertised address may be dialed. This check prevents another host from making this peer dial a host on the internet or this
    /// machine's loopback address.
    /// </summary>
    /// <param name="ip">The advertised address.</param>
    /// <param name="source">The sender of the packet.</param>
    public bool Accepts(IPAddress ip, IPAddress source)
    {
        if (IPAddress.IsLoopback(ip))
        {
            return IsLoopback || Owns(source);
        }

        // A link-local IPv6 address cannot be dialed without a zone, and the unspecified address reaches loopback.
        if (ip.IsIPv6LinkLocal || ip.Equals(IPAddress.Any) || ip.Equals(IPAddress.IPv6Any))
        {
            return false;
        }

        return !PublicAddress.IsPublic(ip) || ip.Equals(source) || IsOnLink(ip);
    }
}
