using System.Globalization;
using System.Net;
using Google.Protobuf;
using Hyperspace.Libp2p.AutoNat.Wire;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.AutoNat;

/// <summary>Builds and reads AutoNAT messages, and selects the addresses to dial back.</summary>
internal static class AutoNatMessages
{
    /// <summary>The protocol id.</summary>
    public const string Protocol = "/libp2p/autonat/1.0.0";

    public static Message CreateRequest(PeerId local, IEnumerable<Multiaddr> addresses)
    {
        var peer = new Message.Types.PeerInfo { Id = ByteString.CopyFrom(local.Bytes.Span) };
        peer.Addrs.AddRange(addresses.Take(AutoNatLimits.MaxAddresses).Select(a => ByteString.CopyFrom(a.Bytes.Span)));
        return new Message
        {
            Type = Message.Types.MessageType.Dial,
            Dial = new Message.Types.Dial { Peer = peer },
        };
    }

    public static Message CreateResponse(DialBackStatus status, string text = "", Multiaddr? address = null)
    {
        var response = new Message.Types.DialResponse { Status = (uint)status };
        if (text.Length > 0)
        {
            response.StatusText = text;
        }

        if (address is not null)
        {
            response.Addr = ByteString.CopyFrom(address.Bytes.Span);
        }

        return new Message { Type = Message.Types.MessageType.DialResponse, DialResponse = response };
    }

    /// <summary>Reads the next AutoNAT message from a stream.</summary>
    /// <exception cref="AutoNatException">The message is too large, truncated or not an AutoNAT message.</exception>
    public static async Task<Message> ReadAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        try
        {
            return Message.Parser.ParseFrom(
                await stream.ReadMessageAsync(AutoNatLimits.MaxMessageBytes, cancellationToken).ConfigureAwait(false)
                    ?? throw new EndOfStreamException("The remote peer closed the stream without sending a message.")
            );
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or MessageFramingException or EndOfStreamException)
        {
            throw new AutoNatException($"Invalid AutoNAT message: {e.Message}", e);
        }
    }

    /// <summary>
    /// Returns the requested addresses that the server will dial back. An address qualifies only if it has the IP address that the request came from. This
    /// prevents a requester from making the server dial a third party (libp2p/specs autonat). Relay addresses are excluded.
    /// </summary>
    /// <param name="requested">The addresses in the request.</param>
    /// <param name="observed">The requester's IP address as observed by the server.</param>
    /// <param name="options">The AutoNAT options.</param>
    public static IReadOnlyList<Multiaddr> SelectDialBackAddresses(IEnumerable<ByteString> requested, IPAddress observed, AutoNatOptions options) =>
        !options.PrivateNetwork && !PublicAddress.IsPublic(observed)
            ? []
            :
            [
                .. requested
                    .Take(AutoNatLimits.MaxAddresses)
                    .Select(ParseAddress)
                    .OfType<Multiaddr>()
                    .Where(a => IpGroup.GetIpAddress(a)?.Equals(observed) == true && !a.IsRelayed)
                    .Select(a => a.WithoutPeer())
                    .Distinct()
                    .Take(options.MaxDials),
            ];

    /// <summary>
    /// Returns the addresses at which this peer may be reachable, including its listen addresses. Other peers report the IP addresses that they see this peer
    /// connect from. The result also combines each of those IP addresses with each listen port. Such combinations often work, because a router that forwards a
    /// port usually keeps the port number.
    /// </summary>
    public static IReadOnlyList<Multiaddr> GetCandidateAddresses(IReadOnlyList<Multiaddr> listening, IEnumerable<IPAddress> observed, bool privateNetwork)
    {
        Multiaddr[] direct = [.. listening.Where(a => IpGroup.GetIpAddress(a) is not null && !a.IsRelayed)];
        return
        [
            .. direct
                .Concat(observed.SelectMany(ip => direct.Select(a => WithIp(a, ip)).OfType<Multiaddr>()))
                .Where(a => privateNetwork || PublicAddress.IsPublic(IpGroup.GetIpAddress(a)!))
                .Distinct()
                .Take(AutoNatLimits.MaxAddresses),
        ];
    }

    private static Multiaddr? WithIp(Multiaddr listening, IPAddress ip)
    {
        var protocol = ip.AddressFamily == System.Net.Sockets.AddressFamily.InterNetwork ? "ip4" : "ip6";
        if (listening.Components[0].Protocol != protocol)
        {
            return null;
        }

        var rest = listening.Components.Skip(1).Select(c => c.Value is null ? $"/{c.Protocol}" : $"/{c.Protocol}/{c.Value}");
        return Multiaddr.Parse($"/{protocol}/{ip}{string.Concat(rest)}");
    }

    public static Multiaddr? ParseAddress(ByteString bytes)
    {
        try
        {
            return Multiaddr.FromBytes(bytes.Span);
        }
        catch (FormatException)
        {
            return null;
        }
    }
}
