using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// An IPv4 /16 or IPv6 /32 address block. One operator can easily control many addresses within such a block. Loopback, private and link-local addresses are
/// not assigned to a block, because all peers of a network may share a few such addresses.
/// </summary>
/// <param name="Prefix">The leading 16 or 32 bits.</param>
/// <param name="Family">The IP version: 4 or 6.</param>
internal readonly record struct AddressBlock(uint Prefix, int Family)
{
    /// <summary>Returns the IPv4 /16 or IPv6 /32 block that contains an IP address, or null if the address is loopback, private or link-local.</summary>
    public static AddressBlock? From(IPAddress ip)
    {
        if (ip.IsIPv4MappedToIPv6)
        {
            ip = ip.MapToIPv4();
        }

        if (IPAddress.IsLoopback(ip))
        {
            return null;
        }

        var bytes = ip.GetAddressBytes();
        if (ip.AddressFamily == AddressFamily.InterNetwork)
        {
            if (IsPrivate(bytes))
            {
                return null;
            }

            return new AddressBlock(BinaryPrimitives.ReadUInt16BigEndian(bytes), 4);
        }

        if (ip.IsIPv6LinkLocal || ip.IsIPv6UniqueLocal)
        {
            return null;
        }

        return new AddressBlock(BinaryPrimitives.ReadUInt32BigEndian(bytes), 6);
    }

    // RFC 1918 and RFC 3927.
    private static bool IsPrivate(byte[] ip) => ip is [10, ..] or [172, >= 16 and <= 31, ..] or [192, 168, ..] or [169, 254, ..];
}
