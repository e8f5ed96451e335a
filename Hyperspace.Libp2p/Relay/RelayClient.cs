using Google.Protobuf;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Relay;

/// <summary>Sends HOP requests to a connected relay (libp2p/specs relay/circuit-v2).</summary>
internal static class RelayClient
{
    private static readonly string[] HopProtocolIds = [RelayMessages.HopProtocol];

    /// <summary>Makes or refreshes this peer's reservation.</summary>
    /// <exception cref="RelayRefusedException">The relay refused the reservation.</exception>
    /// <exception cref="IOException">The relay does not support the protocol, violated it, or disconnected.</exception>
    public static async Task<RelayReservation> ReserveAsync(PeerConnection relay, PeerId local, TimeProvider time, CancellationToken cancellationToken)
    {
        await using var stream = await relay.OpenAsync(HopProtocolIds, cancellationToken).ConfigureAwait(false);
        await RelayMessages.WriteAsync(stream, new HopMessage { Type = HopMessage.Types.Type.Reserve }, cancellationToken).ConfigureAwait(false);
        var response = await RelayMessages.ReadAsync(stream, HopMessage.Parser, cancellationToken).ConfigureAwait(false);
        return RelayReservation.FromResponse(response, relay.RemotePeer, local, time.GetUtcNow());
    }

    /// <summary>Opens a circuit and returns a stream that is connected to the target.</summary>
    /// <exception cref="RelayRefusedException">The relay or the target refused the circuit.</exception>
    /// <exception cref="IOException">The relay does not support the protocol, violated it, or disconnected.</exception>
    public static async Task<(PeerStream Stream, RelayLimit Limit)> ConnectAsync(PeerConnection relay, PeerId target, CancellationToken cancellationToken)
    {
        var stream = await relay.OpenAsync(HopProtocolIds, cancellationToken).ConfigureAwait(false);
        try
        {
            var request = new HopMessage
            {
                Type = HopMessage.Types.Type.Connect,
                Peer = new Peer { Id = ByteString.CopyFrom(target.Bytes.Span) },
            };
            await RelayMessages.WriteAsync(stream, request, cancellationToken).ConfigureAwait(false);
            var response = await RelayMessages.ReadAsync(stream, HopMessage.Parser, cancellationToken).ConfigureAwait(false);
            if (response is not { HasType: true, Type: HopMessage.Types.Type.Status, HasStatus: true })
            {
                throw new RelayProtocolException($"Invalid CONNECT response from relay {relay.RemotePeer}: expected a STATUS message.");
            }

            var status = (RelayStatus)response.Status;
            if (status != RelayStatus.Ok)
            {
                throw new RelayRefusedException($"Relay {relay.RemotePeer} refused a circuit to {target}: {status}.", status);
            }

            return (stream, RelayLimit.FromWire(response.Limit, response.Allowance));
        }
        catch
        {
            stream.Reset();
            await stream.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }
}
