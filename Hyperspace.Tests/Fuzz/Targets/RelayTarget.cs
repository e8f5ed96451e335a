using Google.Protobuf;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Relay.Wire;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes Circuit Relay v2. The first byte selects the input: a stream of messages between client and relay (0), a stream of messages between relay and target
/// (1), a raw response to RESERVE (2), a response to RESERVE with a correctly signed voucher built from the input (3), or an address (4).
/// </summary>
internal static class RelayTarget
{
    private static readonly KeyPair RelayKeys = KeyPair.FromSeed(Enumerable.Repeat((byte)11, 32).ToArray());
    private static readonly PeerId Local = KeyPair.FromSeed(Enumerable.Repeat((byte)12, 32).ToArray()).PeerId;
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public static FuzzTarget Create() =>
        new("relay", Run, Seeds)
        {
            IsExpectedException = e => e is RelayProtocolException or RelayRefusedException or FormatException,

            // One byte can be a complete empty message, which allocates a reader, its task and the objects for the checks.
            AllocationPerByte = 4096,
            Dictionary =
            [
                [0x08, 0x00],
                [0x08, 0x01],
                [0x08, 0x02],
                [0x12, 0x28, 0x0a, 0x26, 0x00, 0x24],
                [0x1a],
                [0x22],
                [0x28, 0x64],
                [0x03, 0x02],
                "/p2p-circuit"u8.ToArray(),
                "/p2p/"u8.ToArray(),
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var mode = reader.ReadByte() % 5;
        var bytes = reader.Rest.ToArray();
        switch (mode)
        {
            case 0:
                ReadAll(new ByteStream(bytes, 100), HopMessage.Parser, m => (m.Peer, m.Limit));
                break;
            case 1:
                ReadAll(new ByteStream(bytes, 100), StopMessage.Parser, m => (m.Peer, m.Limit));
                break;
            case 2:
                CheckReservation(new ByteStream(bytes, int.MaxValue));
                break;
            case 3:
                var seconds = reader.ReadUInt32();
                var voucher = new ReservationVoucher(RelayKeys.PeerId, Local, DateTimeOffset.FromUnixTimeSeconds(seconds)).Seal(RelayKeys);
                var response = new HopMessage
                {
                    Type = HopMessage.Types.Type.Status,
                    Status = (uint)RelayStatus.Ok,
                    Reservation = new Reservation { Expire = reader.ReadUInt32() + (ulong)Now.ToUnixTimeSeconds(), Voucher = ByteString.CopyFrom(voucher) },
                };
                byte[] merged = [.. response.ToByteArray(), .. reader.Rest];
                CheckReservation(new ByteStream([.. EncodeLength(merged.Length), .. merged], int.MaxValue));
                break;
            default:
                var address = Multiaddr.FromBytes(bytes);
                if (CircuitAddress.TryParse(address, out var circuit))
                {
                    Invariant.Assert(address.Components.Any(c => c.Protocol == "p2p-circuit"), "An address without a relay was parsed as a circuit address.");
                    Invariant.Assert(
                        circuit.RelayAddress is null || circuit.RelayAddress.PeerId == circuit.Relay,
                        "The relay address contains a different peer ID."
                    );
                }

                break;
        }
    }

    private static void ReadAll<T>(ByteStream stream, MessageParser<T> parser, Func<T, (Peer? Peer, Limit? Limit)> parts)
        where T : IMessage<T>
    {
        while (stream.Remaining > 0)
        {
            var message = RelayMessages.ReadAsync(stream, parser, default).GetCompletedResult();
            var (peer, limit) = parts(message);
            _ = RelayMessages.ParsePeerId(peer);
            Invariant.Assert(
                RelayMessages.ParseAddresses(peer?.Addrs ?? []).Count <= RelayServiceLimits.MaxAddresses,
                "The number of decoded addresses exceeds the limit."
            );
            var read = RelayLimit.FromWire(limit);
            Invariant.Assert(read.Duration >= TimeSpan.Zero, "A circuit's duration limit is negative.");
            Invariant.Assert(!read.IsLimited || RelayLimit.FromWire(read.ToWire()) == read, "A limit changed in a serialization round trip.");
            Invariant.Assert(parser.ParseFrom(message.ToByteArray()).Equals(message), "A message changed in a serialization round trip.");
        }
    }

    private static void CheckReservation(ByteStream stream)
    {
        var reservation = RelayReservation.FromResponse(
            RelayMessages.ReadAsync(stream, HopMessage.Parser, default).GetCompletedResult(),
            RelayKeys.PeerId,
            Local,
            Now
        );
        Invariant.Assert(reservation.Expires > Now, "An expired reservation was accepted.");
        Invariant.Assert(reservation.Addresses.All(a => a.PeerId == RelayKeys.PeerId), "A reservation contains the address of a peer other than the relay.");
        Invariant.Assert(
            reservation.Voucher is null || (reservation.Voucher.Relay == RelayKeys.PeerId && reservation.Voucher.Peer == Local),
            "A voucher for a different peer or relay was accepted."
        );
        var wait = RelayReservation.GetRefreshDelay(Now, reservation.Expires);
        Invariant.Assert(
            wait >= TimeSpan.FromSeconds(1) && wait < TimeSpan.FromDays(1),
            "A relay set the reservation's refresh delay outside the allowed range."
        );
    }

    private static byte[] EncodeLength(int length)
    {
        var bytes = new byte[Varint.SizeOf((ulong)length)];
        Varint.Write(bytes, (ulong)length);
        return bytes;
    }

    private static IEnumerable<byte[]> Seeds()
    {
        var address = ByteString.CopyFrom(Multiaddr.Parse("/ip4/10.0.0.1/tcp/4001").Bytes.Span);
        var peer = new Peer { Id = ByteString.CopyFrom(Local.Bytes.Span), Addrs = { address } };
        var response = new HopMessage
        {
            Type = HopMessage.Types.Type.Status,
            Status = (uint)RelayStatus.Ok,
            Reservation = new Reservation
            {
                Expire = (ulong)Now.AddHours(1).ToUnixTimeSeconds(),
                Addrs = { address },
                Voucher = ByteString.CopyFrom(new ReservationVoucher(RelayKeys.PeerId, Local, Now.AddHours(1)).Seal(RelayKeys)),
            },
            Limit = new Limit { Duration = 120, Data = 131072 },
        };
        yield return
        [
            0,
            .. new HopMessage { Type = HopMessage.Types.Type.Reserve }.ToLengthPrefixed(),
            .. new HopMessage { Type = HopMessage.Types.Type.Connect, Peer = peer }.ToLengthPrefixed(),
        ];
        yield return
        [
            1,
            .. new StopMessage
            {
                Type = StopMessage.Types.Type.Connect,
                Peer = peer,
                Limit = response.Limit,
            }.ToLengthPrefixed(),
            .. RelayMessages.CreateStopStatus(RelayStatus.Ok).ToLengthPrefixed(),
        ];
        yield return [2, .. response.ToLengthPrefixed()];
        yield return [3, 0, 0, 0, 0, 0, 0, 14, 16];
        yield return [4, .. Multiaddr.Parse($"/ip4/10.0.0.1/tcp/4001/p2p/{RelayKeys.PeerId}/p2p-circuit/p2p/{Local}").Bytes.Span];
    }
}
