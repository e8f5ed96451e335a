using System.Net;

namespace Hyperspace.Libp2p.Multiformats;

/// <summary>
/// A network range, ordered from narrowest to widest. It describes both where an address is valid (its scope) and how far away a peer is (its distance).
/// Two peers exchange an address only if its scope is at least as wide as the distance between them.
/// </summary>
public enum AddressScope
{
    /// <summary>This machine.</summary>
    Loopback,

    /// <summary>A private network. Includes every other special-purpose range, such as link-local and carrier-grade NAT addresses.</summary>
    Private,

    /// <summary>The internet.</summary>
    Public,
}

/// <summary>Classifies addresses by <see cref="AddressScope"/>.</summary>
public static class AddressScopes
{
    private static readonly IPNetwork Nat64 = IPNetwork.Parse("64:ff9b::/96");

    /// <summary>Returns the scope of an IP address.</summary>
    public static AddressScope GetScope(this IPAddress ip)
    {
        ArgumentNullException.ThrowIfNull(ip);
        if (ip.IsIPv4MappedToIPv6 || Nat64.Contains(ip))
        {
            ip = new IPAddress(ip.GetAddressBytes().AsSpan(12));
        }

        // A connection to the unspecified address arrives at this machine.
        if (IPAddress.IsLoopback(ip) || ip.Equals(IPAddress.Any) || ip.Equals(IPAddress.IPv6Any))
        {
            return AddressScope.Loopback;
        }

        if (PublicAddress.IsPublic(ip))
        {
            return AddressScope.Public;
        }

        return AddressScope.Private;
    }

    /// <summary>
    /// Returns the scope of a multiaddr's host, which is the relay for a relayed address. A name other than <c>localhost</c> counts as public.
    /// </summary>
    public static AddressScope GetScope(this Multiaddr address)
    {
        ArgumentNullException.ThrowIfNull(address);
        var host = address.Components[0].Value ?? "";

        // A DNS component can hold an IP address, too.
        if (IPAddress.TryParse(host, out var ip))
        {
            return ip.GetScope();
        }

        if ($".{host.TrimEnd('.')}".EndsWith(".localhost", StringComparison.OrdinalIgnoreCase))
        {
            return AddressScope.Loopback;
        }

        return AddressScope.Public;
    }

    /// <summary>Returns the addresses whose scope is wide enough for a peer at the given distance.</summary>
    public static IEnumerable<Multiaddr> VisibleFrom(this IEnumerable<Multiaddr> addresses, AddressScope distance) =>
        addresses.Where(address => address.GetScope() >= distance);
}
