using System.Buffers.Binary;
using System.Net;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>A mapping that the router granted.</summary>
/// <param name="External">The router's address and the port that it forwards.</param>
/// <param name="Lifetime">The time until the router deletes the mapping.</param>
internal sealed record PortLease(IPEndPoint External, TimeSpan Lifetime);

/// <summary>
/// Builds and parses the TCP mapping messages of PCP (RFC 6887) and its predecessor NAT-PMP (RFC 6886), which share a port. A parser returns null if the
/// packet is not a response to the request, and throws <see cref="PortMappingException"/> if the response is an error.
/// </summary>
internal static class PcpMessages
{
    /// <summary>The router's UDP port.</summary>
    public const int ServerPort = 5351;

    /// <summary>The length of a PCP mapping nonce, in bytes.</summary>
    public const int NonceLength = 12;

    private const byte PmpVersion = 0;
    private const byte PcpVersion = 2;
    private const byte Response = 0x80;
    private const byte PcpMap = 1;
    private const byte PmpMapTcp = 2;
    private const byte Tcp = 6;
    private const byte UnsupportedVersion = 1;
    private const int PcpHeaderLength = 24;
    private const int PcpMapLength = 60;

    /// <summary>The multicast group in which a router announces a restart or a new external address.</summary>
    public static IPEndPoint AnnouncementGroup => new(IPAddress.Parse("224.0.0.1"), 5350);

    /// <summary>Creates a PCP MAP request. A zero lifetime deletes the mapping.</summary>
    public static byte[] CreatePcpRequest(IPEndPoint local, ReadOnlySpan<byte> nonce, int externalPort, TimeSpan lifetime)
    {
        var request = new byte[PcpMapLength];
        request[0] = PcpVersion;
        request[1] = PcpMap;
        request[36] = Tcp;
        BinaryPrimitives.WriteUInt32BigEndian(request.AsSpan(4), (uint)lifetime.TotalSeconds);
        local.Address.MapToIPv6().GetAddressBytes().CopyTo(request, 8);
        nonce.CopyTo(request.AsSpan(24, NonceLength));
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(40), (ushort)local.Port);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(42), (ushort)externalPort);
        IPAddress.Any.MapToIPv6().GetAddressBytes().CopyTo(request, 44);
        return request;
    }

    /// <summary>Parses the response to a PCP MAP request.</summary>
    public static PortLease? ParsePcpResponse(ReadOnlySpan<byte> packet, ReadOnlySpan<byte> nonce, int internalPort)
    {
        ThrowIfUnsupportedVersion(packet);
        if (packet.Length < PcpHeaderLength || packet is not [PcpVersion, Response | PcpMap, _, var result, ..])
        {
            return null;
        }

        // An error response may consist of the header alone.
        var hasPayload = packet.Length >= PcpMapLength;
        var answersRequest = hasPayload ? MatchesMapping(packet, nonce, internalPort) : result != 0;
        if (!answersRequest)
        {
            return null;
        }

        ThrowIfError(
            result,
            result switch
            {
                2 => "not authorized",
                7 => "no external address",
                8 => "out of resources",
                _ => null,
            }
        );
        var external = new IPAddress(packet.Slice(44, 16));
        if (!external.IsIPv4MappedToIPv6)
        {
            throw new PortMappingException(PortMappingFailure.Refused, "the external address is not an IPv4 address");
        }

        return CreateLease(external.MapToIPv4(), ReadUInt16(packet[42..]), BinaryPrimitives.ReadUInt32BigEndian(packet[4..]));
    }

    /// <summary>Creates a NAT-PMP request for the external address.</summary>
    public static byte[] CreatePmpAddressRequest() => [PmpVersion, 0];

    /// <summary>Parses the response to a NAT-PMP request for the external address.</summary>
    public static IPAddress? ParsePmpAddress(ReadOnlySpan<byte> packet) => IsPmpSuccess(packet, 0, 12) ? new IPAddress(packet.Slice(8, 4)) : null;

    /// <summary>Creates a NAT-PMP mapping request. A zero lifetime deletes the mapping.</summary>
    public static byte[] CreatePmpRequest(int internalPort, int externalPort, TimeSpan lifetime)
    {
        var request = new byte[12];
        request[1] = PmpMapTcp;
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(4), (ushort)internalPort);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(6), (ushort)externalPort);
        BinaryPrimitives.WriteUInt32BigEndian(request.AsSpan(8), (uint)lifetime.TotalSeconds);
        return request;
    }

    /// <summary>Parses the response to a NAT-PMP mapping request.</summary>
    public static PortLease? ParsePmpResponse(ReadOnlySpan<byte> packet, IPAddress external, int internalPort) =>
        IsPmpSuccess(packet, PmpMapTcp, 16) && ReadUInt16(packet[8..]) == internalPort
            ? CreateLease(external, ReadUInt16(packet[10..]), BinaryPrimitives.ReadUInt32BigEndian(packet[12..]))
            : null;

    /// <summary>Returns whether a packet announces a router restart or a new external address.</summary>
    public static bool IsAnnouncement(ReadOnlySpan<byte> packet) => packet is [PmpVersion or PcpVersion, Response, _, 0, ..];

    private static bool MatchesMapping(ReadOnlySpan<byte> packet, ReadOnlySpan<byte> nonce, int internalPort) =>
        packet.Slice(24, NonceLength).SequenceEqual(nonce) && packet[36] == Tcp && ReadUInt16(packet[40..]) == internalPort;

    private static bool IsPmpSuccess(ReadOnlySpan<byte> packet, byte opcode, int length)
    {
        ThrowIfUnsupportedVersion(packet);
        if (packet is not [PmpVersion, var responseOpcode, _, _, ..] || responseOpcode != (Response | opcode))
        {
            return false;
        }

        var result = ReadUInt16(packet[2..]);
        ThrowIfError(
            result,
            result switch
            {
                2 => "not authorized",
                3 => "no external address",
                4 => "out of resources",
                _ => null,
            }
        );
        return packet.Length >= length;
    }

    // Both protocols put this result in the same byte, so that each can reject the other's requests.
    private static void ThrowIfUnsupportedVersion(ReadOnlySpan<byte> packet)
    {
        if (packet is [_, >= Response, 0, UnsupportedVersion, ..])
        {
            throw new PortMappingException(PortMappingFailure.Unsupported, "unsupported version");
        }
    }

    private static void ThrowIfError(int result, string? name)
    {
        if (result != 0)
        {
            throw new PortMappingException(PortMappingFailure.Refused, name ?? $"result code {result}");
        }
    }

    private static PortLease CreateLease(IPAddress external, int port, uint seconds)
    {
        if (port == 0 || seconds == 0)
        {
            throw new PortMappingException(PortMappingFailure.Refused, "the granted port or lifetime is zero");
        }

        return new PortLease(new IPEndPoint(external, port), TimeSpan.FromSeconds(seconds));
    }

    private static ushort ReadUInt16(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt16BigEndian(bytes);
}
