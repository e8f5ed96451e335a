using Google.Protobuf;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay.Wire;

namespace Hyperspace.Libp2p.Relay;

/// <summary>Reads and writes circuit relay messages, which are uvarint length-prefixed protobuf.</summary>
internal static class RelayMessages
{
    /// <summary>The id of the HOP protocol, used between a client and a relay.</summary>
    public const string HopProtocol = "/libp2p/circuit/relay/0.2.0/hop";

    /// <summary>The id of the STOP protocol, used between a relay and a circuit's target.</summary>
    public const string StopProtocol = "/libp2p/circuit/relay/0.2.0/stop";

    /// <summary>Reads the next relay message from a stream.</summary>
    /// <exception cref="RelayProtocolException">The message is too large, truncated or not a relay message.</exception>
    public static async Task<T> ReadAsync<T>(IPeerStream stream, MessageParser<T> parser, CancellationToken cancellationToken)
        where T : IMessage<T>
    {
        try
        {
            var bytes = await stream.ReadMessageAsync(RelayServiceLimits.MaxMessageBytes, cancellationToken).ConfigureAwait(false)
                ?? throw new EndOfStreamException("The remote peer closed the stream without sending a message.");
            return parser.ParseFrom(bytes);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or MessageFramingException or EndOfStreamException)
        {
            throw new RelayProtocolException($"Invalid relay message: {e.Message}", e);
        }
    }

    public static ValueTask WriteAsync(IPeerStream stream, IMessage message, CancellationToken cancellationToken) =>
        stream.WriteAsync(message.ToLengthPrefixed(), cancellationToken);

    public static HopMessage CreateHopStatus(RelayStatus status, RelayLimit limit = default) =>
        new()
        {
            Type = HopMessage.Types.Type.Status,
            Status = (uint)status,
            Limit = limit.ToWire(),
            Allowance = limit.Allowance?.ToWire(),
        };

    public static StopMessage CreateStopStatus(RelayStatus status) => new() { Type = StopMessage.Types.Type.Status, Status = (uint)status };

    /// <summary>Returns the peer id in a message, or null if it is absent or invalid.</summary>
    public static PeerId? ParsePeerId(Peer? peer)
    {
        try
        {
            return peer is { HasId: true } ? PeerId.FromBytes(peer.Id.Span) : null;
        }
        catch (FormatException)
        {
            return null;
        }
    }

    /// <summary>Parses the addresses in a message, skipping those that are invalid or unsupported.</summary>
    public static IReadOnlyList<Multiaddr> ParseAddresses(IEnumerable<ByteString> addresses)
    {
        var read = new List<Multiaddr>();
        foreach (var bytes in addresses.Take(RelayServiceLimits.MaxAddresses))
        {
            try
            {
                read.Add(Multiaddr.FromBytes(bytes.Span));
            }
            catch (FormatException)
            {
                // Skip addresses of unsupported transports.
            }
        }

        return read;
    }
}
