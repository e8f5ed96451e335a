using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Relay;

/// <summary>Tests this library's relay and relay client together over real sockets.</summary>
public class RelayLoopbackTests
{
    [Fact]
    public async Task Two_peers_communicate_through_a_relay_with_end_to_end_encryption()
    {
        var (relay, service) = await RelayPeer.StartRelayAsync();
        await using var _ = relay;
        await using var target = await RelayPeer.StartAsync();
        await using var dialer = await RelayPeer.StartAsync();
        var address = await target.ListenAtAsync(relay.Address);
        Assert.Contains(address.WithoutPeer(), target.Switch.ListenAddresses);

        Assert.Equal(target.PeerId, await dialer.Switch.DialAsync(address));

        var data = Bytes(50_000);
        Assert.Equal(data, await dialer.EchoLimitedAsync(target.PeerId, data));
        Assert.True(dialer.ConnectionTo(target.PeerId).Limited);
        await Eventually.TrueAsync(() => target.Switch.GetConnections(dialer.PeerId) is [{ Limited: true, Inbound: true }]);
        Assert.Equal((1, 1), (service.ReservationCount, service.CircuitCount));

        await dialer.Switch.DisconnectAsync(target.PeerId);
        await Eventually.TrueAsync(() => service.CircuitCount == 0 && target.Switch.GetConnections(dialer.PeerId).Count == 0);
    }

    [Fact]
    public async Task Protocol_without_opt_in_runs_only_over_an_unlimited_circuit()
    {
        foreach (var (limit, runs) in ((RelayLimit, bool)[])[(new(TimeSpan.FromMinutes(1), 100_000), false), (default, true)])
        {
            var (relay, service) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = limit });
            await using var _ = relay;
            await using var target = await RelayPeer.StartAsync();
            await using var dialer = await RelayPeer.StartAsync();
            await dialer.Switch.DialAsync(await target.ListenAtAsync(relay.Address));
            if (runs)
            {
                var data = Bytes(3_000_000);
                Assert.Equal(data, await dialer.EchoAsync(target.PeerId, data));
            }
            else
            {
                await Assert.ThrowsAnyAsync<IOException>(() => dialer.EchoAsync(target.PeerId, Bytes(1)));
            }
        }
    }

    [Fact]
    public async Task Exceeding_the_byte_limit_closes_the_circuit_at_both_ends()
    {
        var (relay, service) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = new RelayLimit(TimeSpan.FromMinutes(5), 40_000) });
        await using var _ = relay;
        await using var target = await RelayPeer.StartAsync();
        await using var dialer = await RelayPeer.StartAsync();
        await dialer.Switch.DialAsync(await target.ListenAtAsync(relay.Address));
        Assert.Equal(20_000, (await dialer.EchoLimitedAsync(target.PeerId, Bytes(20_000))).Length);
        await Assert.ThrowsAnyAsync<IOException>(() => dialer.EchoLimitedAsync(target.PeerId, Bytes(40_000)));
        await Eventually.TrueAsync(() =>
            service.CircuitCount == 0 && dialer.Switch.GetConnections(target.PeerId).Count == 0 && target.Switch.GetConnections(dialer.PeerId).Count == 0
        );
        Assert.Equal(1, service.ReservationCount);
    }

    [Fact]
    public async Task Exceeding_the_time_limit_closes_the_circuit_at_both_ends()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var (relay, service) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = new RelayLimit(TimeSpan.FromSeconds(1), 0) }, time);
        await using var _ = relay;
        await using var target = await RelayPeer.StartAsync();
        await using var dialer = await RelayPeer.StartAsync();
        await dialer.Switch.DialAsync(await target.ListenAtAsync(relay.Address));
        Assert.Equal(1, service.CircuitCount);
        time.Advance(TimeSpan.FromSeconds(1));
        await Eventually.TrueAsync(() =>
            service.CircuitCount == 0 && dialer.Switch.GetConnections(target.PeerId).Count == 0 && target.Switch.GetConnections(dialer.PeerId).Count == 0
        );
    }

    [Fact]
    public async Task Dial_fails_if_the_target_has_no_reservation_or_has_disconnected()
    {
        var (relay, service) = await RelayPeer.StartRelayAsync();
        await using var _ = relay;
        await using var dialer = await RelayPeer.StartAsync();
        await using (var target = await RelayPeer.StartAsync())
        {
            await target.Switch.DialAsync(relay.Address);
            await AssertRefusedAsync(RelayStatus.NoReservation, dialer, RelayPeer.Through(relay.Address, target.PeerId));
            var address = await target.ListenAtAsync(relay.Address);
            Assert.Equal(1, service.ReservationCount);
            await target.Switch.DisposeAsync();
            await Eventually.TrueAsync(() => service.ReservationCount == 0);
            await AssertRefusedAsync(RelayStatus.NoReservation, dialer, address);
        }
    }

    [Fact]
    public async Task Circuit_listen_address_is_removed_when_the_relay_stops()
    {
        await using var target = await RelayPeer.StartAsync();
        var (relay, _) = await RelayPeer.StartRelayAsync();
        await using (relay)
        {
            await target.ListenAtAsync(relay.Address);
            Assert.Single(target.Switch.ListenAddresses);
        }

        await Eventually.TrueAsync(() => target.Switch.ListenAddresses.Count == 0);
    }

    [Fact]
    public async Task Circuit_to_self_to_or_from_the_relay_or_through_two_relays_fails()
    {
        var (relay, _) = await RelayPeer.StartRelayAsync();
        await using var __ = relay;
        await using var peer = await RelayPeer.StartAsync();
        await using var stranger = await RelayPeer.StartAsync();
        var address = await peer.ListenAtAsync(relay.Address);
        await Assert.ThrowsAnyAsync<IOException>(() => peer.Switch.DialAsync(address));
        await Assert.ThrowsAnyAsync<IOException>(() => stranger.Switch.DialAsync(RelayPeer.Through(relay.Address, relay.PeerId)));
        await Assert.ThrowsAnyAsync<IOException>(() => relay.Switch.DialAsync(RelayPeer.Through(relay.Address, stranger.PeerId)));
        await Assert.ThrowsAnyAsync<IOException>(() => peer.Switch.DialAsync(Multiaddr.Parse($"{address}/p2p-circuit/p2p/{stranger.PeerId}")));
        await Assert.ThrowsAnyAsync<IOException>(() => peer.ListenAtAsync(address));
    }

    [Fact]
    public async Task Reserve_and_connect_requests_over_a_relayed_connection_are_denied()
    {
        // Use unlimited circuits, because the hop protocol is not served over a limited circuit.
        var open = RelayPeer.HighLimits with { CircuitLimit = default };
        var (first, _) = await RelayPeer.StartRelayAsync(open);
        await using var __ = first;
        var (second, service) = await RelayPeer.StartRelayAsync(open);
        await using var ___ = second;
        await using var client = await RelayPeer.StartAsync();
        await client.Switch.DialAsync(await second.ListenAtAsync(first.Address));
        var circuit = client.ConnectionTo(second.PeerId);
        Assert.False(circuit.Limited);
        var refused = await Assert.ThrowsAsync<RelayRefusedException>(() =>
            RelayClient.ReserveAsync(circuit, client.PeerId, TimeProvider.System, CancellationToken.None)
        );
        Assert.Equal(RelayStatus.PermissionDenied, refused.Status);
        refused = await Assert.ThrowsAsync<RelayRefusedException>(() => RelayClient.ConnectAsync(circuit, first.PeerId, CancellationToken.None));
        Assert.Equal(RelayStatus.PermissionDenied, refused.Status);
        Assert.Equal(0, service.ReservationCount);
    }

    [Fact]
    public async Task Reservation_is_restored_after_a_disconnect_and_released_when_no_longer_needed()
    {
        var (first, service) = await RelayPeer.StartRelayAsync();
        await using var peer = await RelayPeer.StartAsync();
        await using var keeper = new RelayReservationManager(peer.Switch, new RelayReservationOptions { Relays = [first.Address] });
        keeper.Start();
        await Eventually.TrueAsync(() => service.ReservationCount == 1);
        await first.Switch.DisconnectAsync(peer.PeerId);
        await Eventually.TrueAsync(() => service.ReservationCount == 0);
        await Eventually.TrueAsync(() => service.ReservationCount == 1 && peer.Switch.ListenAddresses.Count == 1);
        keeper.SetPublic(ipv4: true, ipv6: false);
        await Eventually.TrueAsync(() => peer.Switch.ListenAddresses.Count == 0);
        keeper.SetPublic(ipv4: false, ipv6: false);
        await Eventually.TrueAsync(() => peer.Switch.ListenAddresses.Count == 1);
        await first.DisposeAsync();
        await Eventually.TrueAsync(() => peer.Switch.ListenAddresses.Count == 0);
    }

    private static async Task AssertRefusedAsync(RelayStatus expected, TestSwitch dialer, Multiaddr address) =>
        Assert.Equal(expected, (await Assert.ThrowsAsync<RelayRefusedException>(() => dialer.Switch.DialAsync(address))).Status);

    private static byte[] Bytes(int count)
    {
        var bytes = new byte[count];
        new Random(count).NextBytes(bytes);
        return bytes;
    }
}
