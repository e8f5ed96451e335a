using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Relay;

public sealed class RelayReservationManagerTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<TestSwitch> _relays = [];
    private readonly System.Collections.Concurrent.ConcurrentDictionary<PeerId, RelayRank> _ranks = new();
    private TestSwitch _peer = null!;

    public async Task InitializeAsync() => _peer = await RelayPeer.StartAsync();

    public async Task DisposeAsync()
    {
        foreach (var peer in _relays.Prepend(_peer))
        {
            await peer.DisposeAsync();
        }
    }

    [Fact]
    public async Task Relay_that_stops_is_replaced_without_waiting()
    {
        var (first, second, third) = (await AddRelayAsync(RelayRank.Trusted), await AddRelayAsync(RelayRank.Preferred), await AddRelayAsync(RelayRank.Other));
        await using var manager = StartManager();
        await UntilReservedAtAsync(first, second);
        await UntilReportedAsync(true, "2 relays");

        await first.Switch.DisposeAsync();
        await UntilReservedAtAsync(second, third);
    }

    [Fact]
    public async Task Better_relays_replace_a_reservation_after_the_handover_and_its_circuit_stays_open()
    {
        var old = await AddRelayAsync(RelayRank.Other, RelayPeer.HighLimits with { CircuitLimit = default });
        await using var manager = StartManager();
        await UntilReservedAtAsync(old);
        await using var caller = await RelayPeer.StartAsync();
        await caller.Switch.DialAsync(RelayPeer.Through(old.Address, _peer.PeerId));
        var circuit = caller.ConnectionTo(_peer.PeerId);

        var (first, second) = (await AddRelayAsync(RelayRank.Trusted), await AddRelayAsync(RelayRank.Preferred));
        await UntilReservedAtAsync(old, first, second);
        await UntilReservedAtAsync(RelayReservationLimits.HandoverPeriod, first, second);

        await using var stream = await circuit.OpenAsync([TestSwitch.Echo], CancellationToken.None);
        await stream.WriteAsync(new byte[] { 7 });
        await stream.CloseWriteAsync();
        Assert.Equal([7], await stream.ReadToEndAsync());
    }

    [Fact]
    public async Task Refusal_is_reported_and_a_refresh_retries_without_waiting()
    {
        var admitted = new TaskCompletionSource();
        var relay = await AddRelayAsync(RelayRank.Trusted, RelayPeer.HighLimits with { MembersOnly = true, IsMember = _ => admitted.Task.IsCompleted });
        await using var manager = StartManager();
        await UntilReportedAsync(false, $"Relay {relay.PeerId} refused the reservation: PermissionDenied");

        admitted.SetResult();
        manager.Refresh();
        await UntilReservedAtAsync(relay);
    }

    [Fact]
    public async Task Relay_that_does_not_respond_does_not_block_a_slot()
    {
        var silent = await AddRelayAsync(RelayRank.Trusted);
        silent.Switch.Handle(RelayMessages.HopProtocol, (_, stop) => Task.Delay(Timeout.Infinite, stop));
        var (first, second) = (await AddRelayAsync(RelayRank.Preferred), await AddRelayAsync(RelayRank.Other));
        await using var manager = StartManager();
        await UntilReservedAtAsync(first);
        await UntilReservedAtAsync(RelayReservationLimits.ResponseTimeout, first, second);
    }

    [Fact]
    public async Task Reservation_is_released_when_the_relay_stops_offering_the_service()
    {
        var relay = await AddRelayAsync(RelayRank.Other);
        await using var manager = StartManager();
        await UntilReservedAtAsync(relay);
        relay.Switch.Unhandle(RelayMessages.HopProtocol);
        await UntilReservedAtAsync(TimeSpan.FromSeconds(1));
    }

    [Fact]
    public async Task Automatic_relay_is_dialed_again_after_the_connection_is_lost()
    {
        var relay = await AddRelayAsync(RelayRank.Other);
        await using var manager = StartManager();
        await UntilReportedAsync(true, "1 relay");
        await _peer.Switch.DisconnectAsync(relay.PeerId);
        await UntilReservedAtAsync();
        await UntilReservedAtAsync(TimeSpan.FromSeconds(1), relay);
    }

    [Fact]
    public async Task Peer_that_is_public_only_over_IPv6_holds_one_reservation_and_a_public_peer_none()
    {
        var best = await AddRelayAsync(RelayRank.Trusted);
        var other = await AddRelayAsync(RelayRank.Other);
        await using var manager = StartManager();
        await UntilReservedAtAsync(best, other);
        manager.SetPublic(ipv4: false, ipv6: true);
        await UntilReservedAtAsync(RelayReservationLimits.HandoverPeriod, best);
        manager.SetPublic(ipv4: true, ipv6: true);
        await UntilReservedAtAsync();
    }

    [Fact]
    public async Task Relay_without_a_public_address_is_not_used_automatically()
    {
        await AddRelayAsync(RelayRank.Trusted);
        await using var manager = StartManager(privateNetwork: false);
        await UntilReportedAsync(false, "no connected peer offers a relay");
    }

    [Fact]
    public async Task Oversized_address_from_a_relay_is_ignored()
    {
        var relay = await AddRelayAsync(RelayRank.Other);
        var response = RelayMessages.CreateHopStatus(RelayStatus.Ok);
        response.Reservation = new() { Expire = (ulong)_time.GetUtcNow().AddHours(1).ToUnixTimeSeconds() };
        response.Reservation.Addrs.Add(Google.Protobuf.ByteString.CopyFrom(Multiaddr.Parse($"/dns4/{new string('a', 1010)}/tcp/1").Bytes.Span));
        Assert.Empty(RelayReservation.FromResponse(response, relay.PeerId, _peer.PeerId, _time.GetUtcNow()).Addresses);
    }

    [Fact]
    public async Task Relay_cannot_change_the_announced_addresses_with_every_refresh()
    {
        var relay = await AddRelayAsync(RelayRank.Other);
        var (refreshes, changes) = (0, 0);
        Task<RelayReservation> ReserveAsync(PeerConnection connection, CancellationToken token)
        {
            var address = Multiaddr.Parse($"/ip4/11.1.0.2/tcp/{Interlocked.Increment(ref refreshes)}/p2p/{relay.PeerId}");
            return Task.FromResult(new RelayReservation(relay.PeerId, _time.GetUtcNow().AddSeconds(1), [address], default, null));
        }

        await using var listener = new CircuitListener(_peer.ConnectionTo(relay.PeerId), null, ReserveAsync, () => changes++, _time, NullLogger.Instance);
        await listener.StartAsync(default);
        _time.Advance(TimeSpan.FromSeconds(1));
        await Eventually.TrueAsync(() => Volatile.Read(ref refreshes) == 2);
        await listener.DisposeAsync();
        Assert.Equal(1, changes);
    }

    private RelayReservationManager StartManager(bool privateNetwork = true)
    {
        var manager = new RelayReservationManager(_peer.Switch, new() { Rank = relay => _ranks[relay.Peer], PrivateNetwork = privateNetwork }, _time);
        manager.Start();
        return manager;
    }

    private async Task<TestSwitch> AddRelayAsync(RelayRank rank, RelayServiceOptions? options = null)
    {
        var (relay, _) = await RelayPeer.StartRelayAsync(options);
        _relays.Add(relay);
        _ranks[relay.PeerId] = rank;
        await _peer.Switch.DialAsync(relay.Address);
        await _peer.UntilIdentifiedAsync(relay.PeerId);
        return relay;
    }

    private Task UntilReportedAsync(bool succeeded, string detail) =>
        Eventually.TrueAsync(() =>
            _peer.Switch.Connectivity.Find(ConnectivityStep.Reservation) == new ConnectivityResult(ConnectivityStep.Reservation, succeeded, detail)
        );

    private Task UntilReservedAtAsync(params TestSwitch[] relays) => UntilReservedAtAsync(TimeSpan.Zero, relays);

    /// <summary>Waits until the peer announces exactly these relays, and advances the manager's clock by <paramref name="step"/> for each check.</summary>
    private Task UntilReservedAtAsync(TimeSpan step, params TestSwitch[] relays) =>
        Eventually.TrueAsync(() =>
        {
            _time.Advance(step);
            return _peer.Switch.ListenAddresses.ToHashSet().SetEquals(relays.Select(r => RelayPeer.Through(r.Address, _peer.PeerId).WithoutPeer()));
        });
}
