using Google.Protobuf;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Relay;

/// <summary>Tests the relay protocol at the byte level with misbehaving clients.</summary>
public class RelayServiceTests
{
    private static readonly byte[] Reserve = new HopMessage { Type = HopMessage.Types.Type.Reserve }.ToLengthPrefixed();

    [Fact]
    public async Task Malformed_request_gets_an_error_status()
    {
        var (relay, _) = await RelayPeer.StartRelayAsync();
        await using var __ = relay;
        await using var client = await TestSwitch.StartAsync();
        await client.Switch.DialAsync(relay.Address);
        (byte[] Sent, RelayStatus Expected)[] cases =
        [
            ([], RelayStatus.MalformedMessage),
            ([0], RelayStatus.MalformedMessage),
            ([10, 8], RelayStatus.MalformedMessage),
            ([3, 0xff, 0xff, 0xff], RelayStatus.MalformedMessage),
            ([0xff, 0xff, 0xff, 0xff, 0x7f], RelayStatus.MalformedMessage),
            ([0x81, 0x20, 8, 0], RelayStatus.MalformedMessage),
            (new HopMessage { Type = HopMessage.Types.Type.Connect }.ToLengthPrefixed(), RelayStatus.MalformedMessage),
            (
                new HopMessage
                {
                    Type = HopMessage.Types.Type.Connect,
                    Peer = new Peer { Id = ByteString.CopyFromUtf8("nobody") },
                }.ToLengthPrefixed(),
                RelayStatus.MalformedMessage
            ),
            (new HopMessage { Type = HopMessage.Types.Type.Status, Status = 100 }.ToLengthPrefixed(), RelayStatus.UnexpectedMessage),
        ];
        foreach (var (sent, expected) in cases)
        {
            Assert.Equal((Convert.ToHexString(sent), expected), (Convert.ToHexString(sent), await SendHopAsync(client, relay, sent)));
        }

        Assert.Equal(RelayStatus.Ok, await SendHopAsync(client, relay, Reserve));
    }

    [Fact]
    public async Task Reservation_flood_is_rate_limited_and_leaves_one_reservation()
    {
        var (relay, service) = await RelayPeer.StartRelayAsync(new RelayServiceOptions { RequestsPerMinutePerIp = 20 });
        await using var _ = relay;
        await using var client = await TestSwitch.StartAsync();
        await client.Switch.DialAsync(relay.Address);
        var answers = new List<RelayStatus>();
        for (var i = 0; i < 60; i++)
        {
            answers.Add(await SendHopAsync(client, relay, Reserve));
        }

        Assert.Equal(RelayStatus.ReservationRefused, answers[^1]);
        Assert.True(answers.Count(a => a == RelayStatus.Ok) < 40);
        Assert.Equal(1, service.ReservationCount);
    }

    [Fact]
    public async Task Circuit_to_an_absent_rejecting_or_failing_target_fails_without_leaking()
    {
        var (relay, service) = await RelayPeer.StartRelayAsync();
        await using var _ = relay;
        await using var client = await TestSwitch.StartAsync();
        await using var target = await TestSwitch.StartAsync();
        await client.Switch.DialAsync(relay.Address);
        await target.Switch.DialAsync(relay.Address);
        var connect = new HopMessage
        {
            Type = HopMessage.Types.Type.Connect,
            Peer = new Peer { Id = ByteString.CopyFrom(target.PeerId.Bytes.Span) },
        }.ToLengthPrefixed();
        Assert.Equal(RelayStatus.NoReservation, await SendHopAsync(client, relay, connect));

        // The target makes a reservation but does not support the stop protocol.
        Assert.Equal(RelayStatus.Ok, await SendHopAsync(target, relay, Reserve));
        Assert.Equal(RelayStatus.ConnectionFailed, await SendHopAsync(client, relay, connect));
        foreach (
            var answer in (StreamHandler[])
                [
                    (stop, ct) => stop.WriteAsync(RelayMessages.CreateStopStatus(RelayStatus.PermissionDenied).ToLengthPrefixed(), ct).AsTask(),
                    (stop, ct) => stop.WriteAsync(new StopMessage().ToLengthPrefixed(), ct).AsTask(),
                    (stop, ct) => stop.WriteAsync(new byte[] { 9, 9, 9 }, ct).AsTask(),
                    (stop, ct) => Task.CompletedTask,
                    (stop, ct) => throw new IOException("no"),
                ]
        )
        {
            target.Switch.Handle(RelayMessages.StopProtocol, answer);
            Assert.Equal(RelayStatus.ConnectionFailed, await SendHopAsync(client, relay, connect));
        }

        await Eventually.TrueAsync(() => service.CircuitCount == 0);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(50_000)]
    public async Task Byte_limit_is_exact_even_for_a_larger_single_write(int limit)
    {
        var (relay, service) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = new RelayLimit(default, (ulong)limit) });
        await using var _ = relay;
        await using var client = await TestSwitch.StartAsync();
        await using var target = await TestSwitch.StartAsync();
        await client.Switch.DialAsync(relay.Address);
        await target.Switch.DialAsync(relay.Address);
        var arrived = new TaskCompletionSource<long>();
        target.Switch.Handle(RelayMessages.StopProtocol, async (stop, ct) =>
        {
            await RelayMessages.ReadAsync(stop, StopMessage.Parser, ct);
            await stop.WriteAsync(RelayMessages.CreateStopStatus(RelayStatus.Ok).ToLengthPrefixed(), ct);
            arrived.SetResult(await CountUntilBrokenAsync(stop));
        });
        Assert.Equal(RelayStatus.Ok, await SendHopAsync(target, relay, Reserve));

        var (stream, advertised) = await RelayClient.ConnectAsync(client.ConnectionTo(relay.PeerId), target.PeerId, CancellationToken.None);
        Assert.Equal((ulong)limit, advertised.Bytes);
        await stream.WriteAsync(new byte[limit + 100_000]);
        Assert.Equal(limit, await arrived.Task.WaitAsync(TestSwitch.Timeout));
        Assert.Equal(0, await CountUntilBrokenAsync(stream));
        await Eventually.TrueAsync(() => service.CircuitCount == 0);
    }

    [Fact]
    public async Task Target_that_does_not_read_blocks_the_sender_but_not_the_relay()
    {
        const int Offered = 64 * 1024 * 1024;
        var (relay, service) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = default });
        await using var _ = relay;
        await using var client = await TestSwitch.StartAsync();
        await using var target = await TestSwitch.StartAsync();
        await client.Switch.DialAsync(relay.Address);
        await target.Switch.DialAsync(relay.Address);
        var release = new TaskCompletionSource();
        target.Switch.Handle(RelayMessages.StopProtocol, async (stop, ct) =>
        {
            await RelayMessages.ReadAsync(stop, StopMessage.Parser, ct);
            await stop.WriteAsync(RelayMessages.CreateStopStatus(RelayStatus.Ok).ToLengthPrefixed(), ct);
            await release.Task.WaitAsync(ct);
        });
        Assert.Equal(RelayStatus.Ok, await SendHopAsync(target, relay, Reserve));
        var (stream, _) = await RelayClient.ConnectAsync(client.ConnectionTo(relay.PeerId), target.PeerId, CancellationToken.None);
        var written = 0L;
        var writing = Task.Run(async () =>
        {
            var chunk = new byte[64 * 1024];
            while (written < Offered)
            {
                await stream.WriteAsync(chunk);
                written += chunk.Length;
            }
        });

        // The relay keeps serving other requests. It holds at most two stream windows and one buffer of data.
        for (var i = 0; i < 20; i++)
        {
            Assert.Equal(RelayStatus.Ok, await SendHopAsync(target, relay, Reserve));
        }

        Assert.False(writing.IsCompleted);
        Assert.True(Volatile.Read(ref written) < 8 * 1024 * 1024, $"{written} bytes were written to a circuit whose target does not read.");
        release.SetException(new IOException("The test aborted the stream."));
        await Assert.ThrowsAnyAsync<IOException>(() => writing.WaitAsync(TestSwitch.Timeout));
        await Eventually.TrueAsync(() => service.CircuitCount == 0);
    }

    [Fact]
    public async Task Stop_request_that_is_malformed_or_from_a_relay_without_a_reservation_is_rejected()
    {
        await using var peer = await RelayPeer.StartAsync();
        await using var stranger = await TestSwitch.StartAsync();
        await peer.Switch.DialAsync(stranger.Address);
        await stranger.UntilIdentifiedAsync(peer.PeerId);
        var connect = new StopMessage
        {
            Type = StopMessage.Types.Type.Connect,
            Peer = new Peer { Id = ByteString.CopyFrom(stranger.PeerId.Bytes.Span) },
        };
        Assert.Equal(RelayStatus.PermissionDenied, await SendStopAsync(stranger, peer, connect.ToLengthPrefixed()));
        Assert.Equal(RelayStatus.MalformedMessage, await SendStopAsync(stranger, peer, [1]));
        Assert.Equal(
            RelayStatus.MalformedMessage,
            await SendStopAsync(stranger, peer, new StopMessage { Type = StopMessage.Types.Type.Connect }.ToLengthPrefixed())
        );
        Assert.Equal(
            RelayStatus.UnexpectedMessage,
            await SendStopAsync(stranger, peer, new StopMessage { Type = StopMessage.Types.Type.Status }.ToLengthPrefixed())
        );
    }

    [Fact]
    public async Task Listening_fails_if_the_reservation_voucher_is_for_another_peer()
    {
        await using var relay = await TestSwitch.StartAsync();
        await using var peer = await RelayPeer.StartAsync();
        relay.Switch.Handle(RelayMessages.HopProtocol, async (hop, ct) =>
        {
            await RelayMessages.ReadAsync(hop, HopMessage.Parser, ct);
            var answer = RelayMessages.CreateHopStatus(RelayStatus.Ok);
            var expires = DateTimeOffset.UtcNow.AddHours(1);
            answer.Reservation = new Reservation
            {
                Expire = (ulong)expires.ToUnixTimeSeconds(),
                Voucher = ByteString.CopyFrom(new ReservationVoucher(relay.PeerId, relay.PeerId, expires).Seal(relay.Keys)),
            };
            await hop.WriteAsync(answer.ToLengthPrefixed(), ct);
        });
        await Assert.ThrowsAsync<RelayProtocolException>(() => peer.ListenAtAsync(relay.Address));
        Assert.Empty(peer.Switch.ListenAddresses);
        await Assert.ThrowsAsync<RelayProtocolException>(() => peer.ListenAtAsync(relay.Address));
    }

    private static async Task<long> CountUntilBrokenAsync(IPeerStream stream)
    {
        var buffer = new byte[16 * 1024];
        var count = 0L;
        try
        {
            int read;
            while ((read = await stream.ReadAsync(buffer)) > 0)
            {
                count += read;
            }

            Assert.Fail("The stream was closed gracefully; expected a reset.");
        }
        catch (IOException)
        {
            // Expected: the stream is reset after the bytes within the limit.
        }

        return count;
    }

    private static async Task<RelayStatus> SendHopAsync(TestSwitch client, TestSwitch relay, byte[] bytes)
    {
        await using var hop = await client.Switch.OpenStreamAsync(relay.PeerId, [RelayMessages.HopProtocol]);
        await hop.WriteAsync(bytes);
        await hop.CloseWriteAsync();
        using var timeout = new CancellationTokenSource(TestSwitch.Timeout);
        return (RelayStatus)(await RelayMessages.ReadAsync(hop, HopMessage.Parser, timeout.Token)).Status;
    }

    private static async Task<RelayStatus> SendStopAsync(TestSwitch from, TestSwitch to, byte[] bytes)
    {
        await using var stop = await from.Switch.OpenStreamAsync(to.PeerId, [RelayMessages.StopProtocol]);
        await stop.WriteAsync(bytes);
        await stop.CloseWriteAsync();
        using var timeout = new CancellationTokenSource(TestSwitch.Timeout);
        return (RelayStatus)(await RelayMessages.ReadAsync(stop, StopMessage.Parser, timeout.Token)).Status;
    }
}
