using Google.Protobuf;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Records;
using Hyperspace.Libp2p.Relay.Wire;

namespace Hyperspace.Libp2p.Relay;

/// <summary>A relay's signed statement that it relays traffic for a peer until a given time (libp2p/specs relay/circuit-v2, reservation vouchers).</summary>
/// <param name="Relay">The relay that issued the voucher.</param>
/// <param name="Peer">The peer that holds the reservation.</param>
/// <param name="Expires">The expiry time, in whole seconds.</param>
public sealed record ReservationVoucher(PeerId Relay, PeerId Peer, DateTimeOffset Expires)
{
    private static readonly RecordEnvelope VoucherEnvelope = new("libp2p-relay-rsvp", new byte[] { 0x03, 0x02 });

    /// <summary>Returns the voucher in an envelope signed with the relay's key.</summary>
    public byte[] Seal(KeyPair relayKeys) =>
        VoucherEnvelope.Seal(
            relayKeys,
            new Voucher
            {
                Relay = ByteString.CopyFrom(Relay.Bytes.Span),
                Peer = ByteString.CopyFrom(Peer.Bytes.Span),
                Expiration = (ulong)Expires.ToUnixTimeSeconds(),
            }.ToByteArray()
        );

    /// <summary>
    /// Reads a voucher signed by <paramref name="relay"/>. Returns null if the envelope is malformed or was signed by someone else, or if the voucher names a
    /// different relay.
    /// </summary>
    public static ReservationVoucher? TryOpen(ReadOnlySpan<byte> envelope, PeerId relay)
    {
        if (!VoucherEnvelope.TryOpen(envelope, relay, out var payload))
        {
            return null;
        }

        try
        {
            var voucher = Voucher.Parser.ParseFrom(payload);
            return voucher.Relay.Span.SequenceEqual(relay.Bytes.Span) && UnixSeconds.TryRead(voucher.Expiration, out var expires)
                ? new ReservationVoucher(relay, PeerId.FromBytes(voucher.Peer.Span), expires)
                : null;
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException)
        {
            return null;
        }
    }
}
