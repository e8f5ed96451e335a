using System.Net;
using Google.Protobuf;
using Hyperspace.Libp2p.HolePunch.Wire;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.HolePunch;

/// <summary>Thrown when a DCUtR message is malformed or arrives out of order.</summary>
public sealed class HolePunchException(string message, Exception? inner = null) : ProtocolViolationException(message, inner);

/// <summary>The type of a DCUtR message.</summary>
internal enum PunchMessageType
{
    Connect = 100,
    Sync = 300,
}

/// <summary>Encodes and reads DCUtR messages, and selects the addresses to dial.</summary>
internal static class HolePunchMessages
{
    /// <summary>The protocol id.</summary>
    public const string Protocol = "/libp2p/dcutr";

    /// <summary>Returns a message with its length prefix.</summary>
    public static byte[] Encode(PunchMessageType type, IEnumerable<IPEndPoint> endpoints) =>
        new PunchMessage { Type = (uint)type, Addresses = { endpoints.Select(e => ByteString.CopyFrom(Multiaddr.FromTcp(e).Bytes.Span)) } }.ToLengthPrefixed();

    /// <summary>Reads a message and returns its plain TCP addresses. Skips all other addresses.</summary>
    /// <exception cref="HolePunchException">The message is missing, too large, malformed or of another type.</exception>
    public static async Task<IReadOnlyList<IPEndPoint>> ReadAsync(IPeerStream stream, PunchMessageType expected, CancellationToken cancellationToken)
    {
        PunchMessage message;
        try
        {
            message = PunchMessage.Parser.ParseFrom(
                await stream.ReadMessageAsync(HolePunchLimits.MaxMessageBytes, cancellationToken).ConfigureAwait(false)
                    ?? throw new EndOfStreamException("The remote peer closed the stream without sending a message.")
            );
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or MessageFramingException or EndOfStreamException)
        {
            throw new HolePunchException($"Invalid DCUtR message: {e.Message}", e);
        }

        if (message.Type != (uint)expected)
        {
            throw new HolePunchException($"Invalid DCUtR message: the type is {message.Type}; expected {(int)expected} ({expected}).");
        }

        return [.. message.Addresses.Select(ParseEndpoint).OfType<IPEndPoint>().Distinct()];
    }

    /// <summary>
    /// Returns the remote peer's endpoints that may be dialed. Only public endpoints qualify, because a relayed peer cannot prove that it is on the local
    /// network.
    /// </summary>
    public static IReadOnlyList<IPEndPoint> SelectTargets(IReadOnlyList<IPEndPoint> remote, Func<IPAddress, bool> isPublic) =>
        [.. remote.Where(e => isPublic(e.Address)).Take(HolePunchLimits.MaxAddresses)];

    private static IPEndPoint? ParseEndpoint(ByteString bytes)
    {
        try
        {
            return TcpSockets.ToEndpoint(Multiaddr.FromBytes(bytes.Span));
        }
        catch (FormatException)
        {
            return null;
        }
    }
}
