using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests Circuit Relay v2 against js-libp2p 2 and 3, mixing the implementations in the roles of relay, listener and dialer.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class RelayInteropTests(JsLibp2pFixture js)
{
    /// <summary>Options for a js-libp2p peer that is reachable only through a relay. With a listen address, the peers would connect directly.</summary>
    private static readonly object RelayOnly = new { relays = true, listen = Array.Empty<string>() };

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Dotnet_peers_connect_through_a_js_relay(int line)
    {
        await using var relay = await js.StartAsync(line, new { relays = true, relayServer = new { } });
        await using var target = await RelayPeer.StartAsync();
        await using var dialer = await RelayPeer.StartAsync();
        var address = await target.ListenAtAsync(relay.Addresses[0]);
        Assert.Equal(target.PeerId, await dialer.Switch.DialAsync(address));
        var data = Bytes(10_000);
        Assert.Equal(data, await dialer.EchoLimitedAsync(target.PeerId, data));
        await Eventually.TrueAsync(() => target.Switch.GetConnections(dialer.PeerId).Count > 0);
        Assert.Equal(data, await target.EchoLimitedAsync(dialer.PeerId, data));
        Assert.True(dialer.ConnectionTo(target.PeerId).Limited);
        Assert.True(target.ConnectionTo(dialer.PeerId).Limited);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Js_peers_connect_through_a_dotnet_relay(int line)
    {
        var (relay, service) = await RelayPeer.StartRelayAsync();
        await using var _ = relay;
        await using var target = await ListeningAtAsync(line, relay.Address);
        await using var dialer = await js.StartAsync(line, RelayOnly);
        Assert.Equal(1, service.ReservationCount);
        Assert.Equal(target.PeerId, await dialer.DialAsync(RelayPeer.Through(relay.Address, target.PeerId)));
        var data = Bytes(10_000);
        Assert.Equal(data, await dialer.EchoAsync(target.PeerId, data));
        Assert.Equal(data, await target.EchoAsync(dialer.PeerId, data));
        Assert.Equal(1, service.CircuitCount);
        Assert.True(await IsLimitedAsync(dialer, target.PeerId));
        Assert.True(await IsLimitedAsync(target, dialer.PeerId));
    }

    [ThoroughTheory]
    [InlineData(2, true)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    [InlineData(3, false)]
    public async Task Dotnet_peer_dials_a_js_peer_behind_a_relay(int line, bool jsRelay)
    {
        await using var relay = await RelayAsync(line, jsRelay);
        await using var target = await ListeningAtAsync(line, relay.Address);
        await using var us = await RelayPeer.StartAsync();
        Assert.Equal(target.PeerId, await us.Switch.DialAsync(RelayPeer.Through(relay.Address, target.PeerId)));
        await ExchangeAsync(us, target);
    }

    [ThoroughTheory]
    [InlineData(2, true)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    [InlineData(3, false)]
    public async Task Js_peer_dials_a_dotnet_peer_behind_a_relay(int line, bool jsRelay)
    {
        await using var relay = await RelayAsync(line, jsRelay);
        await using var us = await RelayPeer.StartAsync();
        var address = await us.ListenAtAsync(relay.Address);
        await using var dialer = await js.StartAsync(line, RelayOnly);
        Assert.Equal(us.PeerId, await dialer.DialAsync(address));
        await ExchangeAsync(us, dialer);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Both_js_versions_and_a_dotnet_peer_connect_through_an_unlimited_dotnet_relay(int line)
    {
        var (relay, _) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = default });
        await using var __ = relay;
        await using var target = await ListeningAtAsync(line, relay.Address);
        await using var dialer = await js.StartAsync(line == 2 ? 3 : 2, RelayOnly);
        await using var us = await RelayPeer.StartAsync();
        await dialer.DialAsync(RelayPeer.Through(relay.Address, target.PeerId));
        await us.Switch.DialAsync(RelayPeer.Through(relay.Address, target.PeerId));
        var data = Bytes(1_000_000);
        Assert.Equal(data, await dialer.EchoAsync(target.PeerId, data));
        Assert.Equal(data, await us.EchoAsync(target.PeerId, data));
        Assert.False(await IsLimitedAsync(dialer, target.PeerId));
        Assert.False(us.ConnectionTo(target.PeerId).Limited);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Js_relay_byte_limit_closes_a_circuit_between_dotnet_peers(int line)
    {
        await using var relay = await js.StartAsync(line, new { relays = true, relayServer = new { defaultDataLimit = 65_536 } });
        await using var target = await RelayPeer.StartAsync();
        await using var dialer = await RelayPeer.StartAsync();
        await dialer.Switch.DialAsync(await target.ListenAtAsync(relay.Addresses[0]));
        Assert.Equal(10_000, (await dialer.EchoLimitedAsync(target.PeerId, Bytes(10_000))).Length);
        await Assert.ThrowsAnyAsync<IOException>(() => dialer.EchoLimitedAsync(target.PeerId, Bytes(100_000)));
        await Eventually.TrueAsync(() => dialer.Switch.GetConnections(target.PeerId).Count == 0 && target.Switch.GetConnections(dialer.PeerId).Count == 0);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Dotnet_relay_byte_limit_closes_a_circuit_between_js_peers(int line)
    {
        var (relay, service) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = new RelayLimit(TimeSpan.FromMinutes(2), 65_536) });
        await using var _ = relay;
        await using var target = await ListeningAtAsync(line, relay.Address);
        await using var dialer = await js.StartAsync(line, RelayOnly);
        await dialer.DialAsync(RelayPeer.Through(relay.Address, target.PeerId));
        Assert.Equal(10_000, (await dialer.EchoAsync(target.PeerId, Bytes(10_000))).Length);
        Assert.NotEqual(100_000, await EchoedAsync(dialer, target.PeerId, Bytes(100_000)));
        await Eventually.TrueAsync(async () =>
            service.CircuitCount == 0 && !await IsConnectedAsync(dialer, target.PeerId) && !await IsConnectedAsync(target, dialer.PeerId)
        );
        Assert.Equal(1, service.ReservationCount);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Js_relay_time_limit_closes_a_circuit_between_dotnet_peers(int line)
    {
        // js-libp2p enforces this limit in milliseconds but advertises the same number as seconds.
        await using var relay = await js.StartAsync(line, new { relays = true, relayServer = new { defaultDurationLimit = 2000 } });
        await using var target = await RelayPeer.StartAsync();
        await using var dialer = await RelayPeer.StartAsync();
        var address = await target.ListenAtAsync(relay.Addresses[0]);

        // On a busy machine, the limit can end a circuit during its handshake.
        await Eventually.PollAsync(() => Record.ExceptionAsync(() => dialer.Switch.DialAsync(address)), failure => failure is null);
        await Eventually.TrueAsync(() => dialer.Switch.GetConnections(target.PeerId).Count == 0 && target.Switch.GetConnections(dialer.PeerId).Count == 0);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Dotnet_relay_time_limit_closes_a_circuit_between_js_peers(int line)
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var limit = new RelayLimit(TimeSpan.FromMinutes(10), 0);
        var (relay, service) = await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = limit }, time);
        await using var _ = relay;
        await using var target = await ListeningAtAsync(line, relay.Address);
        await using var dialer = await js.StartAsync(line, RelayOnly);
        await dialer.DialAsync(RelayPeer.Through(relay.Address, target.PeerId));
        Assert.Equal(1, service.CircuitCount);
        time.Advance(limit.Duration);
        await Eventually.TrueAsync(async () =>
            service.CircuitCount == 0 && !await IsConnectedAsync(dialer, target.PeerId) && !await IsConnectedAsync(target, dialer.PeerId)
        );
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Full_js_relay_rejects_a_new_reservation_and_a_short_reservation_is_refreshed(int line)
    {
        await using var relay = await js.StartAsync(line, new { relays = true, relayServer = new { maxReservations = 1, reservationTtl = 4000 } });
        await using var first = await RelayPeer.StartAsync();
        await using var second = await RelayPeer.StartAsync();
        await using var listener = await first.Switch.ListenAsync(Multiaddr.Parse($"{relay.Addresses[0]}/p2p-circuit"));
        var refused = await Assert.ThrowsAsync<RelayRefusedException>(() => second.ListenAtAsync(relay.Addresses[0]));
        Assert.Equal(RelayStatus.ReservationRefused, refused.Status);
        var circuit = Assert.IsType<CircuitListener>(listener);
        var expires = circuit.Reservation!.Expires;
        Assert.NotNull(circuit.Reservation.Voucher);
        await Eventually.TrueAsync(() => circuit.Reservation.Expires > expires);
    }

    private async Task<Partner> RelayAsync(int line, bool jsRelay)
    {
        if (jsRelay)
        {
            var peer = await js.StartAsync(line, new { relays = true, relayServer = new { } });
            return new Partner(peer.Addresses[0], peer);
        }

        var (relay, _) = await RelayPeer.StartRelayAsync();
        return new Partner(relay.Address, relay);
    }

    /// <summary>Starts a js-libp2p peer and waits until it has a reservation at the relay.</summary>
    private async Task<JsPeer> ListeningAtAsync(int line, Multiaddr relay)
    {
        var peer = await js.StartAsync(line, new { relays = true, listen = new[] { $"{relay}/p2p-circuit" } });
        await Eventually.TrueAsync(async () =>
            JsPeer.Strings(await peer.CallAsync("addrs"), "addrs").Any(a => a.Contains("/p2p-circuit", StringComparison.Ordinal))
        );
        return peer;
    }

    private static async Task ExchangeAsync(TestSwitch us, JsPeer peer)
    {
        await Eventually.TrueAsync(() => us.Switch.GetConnections(peer.PeerId).Count > 0);
        var data = Bytes(10_000);
        Assert.Equal(data, await us.EchoLimitedAsync(peer.PeerId, data));
        Assert.Equal(data, await peer.EchoAsync(us.PeerId, data));
        Assert.True(us.ConnectionTo(peer.PeerId).Limited);
        Assert.True(await IsLimitedAsync(peer, us.PeerId));
    }

    private static async Task<bool> IsLimitedAsync(JsPeer peer, PeerId remote) =>
        (await peer.CallAsync("connections"))
            .GetProperty("connections")
            .EnumerateArray()
            .Single(c => c.GetProperty("peer").GetString() == remote.ToString())
            .GetProperty("limited")
            .GetBoolean();

    /// <summary>
    /// Returns the number of bytes echoed before the stream ended, or -1 if the echo failed. js-libp2p 3 treats a broken connection as the end of the stream.
    /// </summary>
    private static async Task<int> EchoedAsync(JsPeer peer, PeerId remote, byte[] data)
    {
        try
        {
            return (await peer.EchoAsync(remote, data)).Length;
        }
        catch (InvalidOperationException)
        {
            return -1;
        }
    }

    private static async Task<bool> IsConnectedAsync(JsPeer peer, PeerId remote) =>
        JsPeer.Strings(await peer.CallAsync("peers"), "peers").Contains(remote.ToString());

    private static byte[] Bytes(int count)
    {
        var bytes = new byte[count];
        new Random(count).NextBytes(bytes);
        return bytes;
    }

    private sealed record Partner(Multiaddr Address, IAsyncDisposable Owner) : IAsyncDisposable
    {
        public ValueTask DisposeAsync() => Owner.DisposeAsync();
    }
}
