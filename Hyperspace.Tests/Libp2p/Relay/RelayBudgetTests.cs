using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Relay;

public class RelayBudgetTests
{
    private const int Share = 20_000_000;
    private static readonly DateTimeOffset Noon = new(2100, 1, 1, 12, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Address_that_spent_its_share_does_not_affect_other_addresses_and_recovers_the_next_day()
    {
        var budget = new RelayBudget(Share * RelayServiceLimits.BudgetShares, new());
        Assert.NotNull(budget.Charge(Ip(1), Share - 100, Noon));
        Assert.False(budget.AllowsUnlimited(Ip(1), Noon));
        Assert.NotNull(budget.Charge(Ip(1), 100, Noon));
        Assert.Null(budget.Charge(Ip(1), 1, Noon));
        Assert.True(budget.AllowsUnlimited(Ip(2), Noon));
        Assert.True(budget.AllowsUnlimited(Ip(1), Noon.AddHours(12)));
    }

    [Fact]
    public void Many_addresses_cannot_spend_more_than_the_budget()
    {
        var budget = new RelayBudget(Share * RelayServiceLimits.BudgetShares, new());
        Assert.Equal(RelayServiceLimits.BudgetShares, Enumerable.Range(1, 50).Count(n => budget.Charge(Ip(n), Share, Noon) is not null));
        Assert.False(budget.AllowsUnlimited(Ip(99), Noon));
    }

    [Fact]
    public void One_stranger_leaves_relay_cap_for_others_and_many_leave_it_for_own_calls()
    {
        var cap = new RelayCap(new FakeTimeProvider(Noon));
        Flood();
        Assert.True(cap.GetRoom(NewStranger()) > TrafficLimits.RelayCapHeadroom);
        Flood();
        Flood();
        Assert.Equal((0, TrafficLimits.OwnCallsRelayBytes), (cap.GetRoom(NewStranger()), cap.GetRoom(NewStranger() with { IsOwnCall = true })));

        void Flood() => Assert.Contains(false, Enumerable.Repeat(NewStranger(), 100).Select(party => cap.Spend(party, 100_000)).ToList());

        static RelayParty NewStranger() => new(KeyPair.Generate().PeerId, IsStranger: true, IsOwnCall: false);
    }

    [Fact]
    public void IPv6_subnets_of_one_site_have_one_share()
    {
        var budget = new RelayBudget(Share * RelayServiceLimits.BudgetShares, new());
        budget.Charge(IPAddress.Parse("2606:4700:1:1::"), Share, Noon);
        Assert.False(budget.AllowsUnlimited(IPAddress.Parse("2606:4700:1:2::"), Noon));
        Assert.True(budget.AllowsUnlimited(IPAddress.Parse("2606:4700:2:1::"), Noon));
    }

    [Fact]
    public void Bytes_beyond_the_burst_are_delayed_per_address_and_in_total()
    {
        const int Second = RelayServiceLimits.BytesPerSecondPerIp;
        var budget = new RelayBudget(RelayServiceLimits.DailyBudget, new());
        Assert.Equal(TimeSpan.Zero, budget.Charge(Ip(1), Second, Noon));
        Assert.Equal(TimeSpan.FromSeconds(1), budget.Charge(Ip(1), Second, Noon));
        Assert.Equal(TimeSpan.FromSeconds(0.5), budget.Charge(Ip(2), Second, Noon));
        Assert.Equal(TimeSpan.Zero, budget.Charge(Ip(1), Second, Noon.AddSeconds(2)));
    }

    [Fact]
    public async Task Circuit_has_no_limit_until_the_share_is_nearly_spent_and_later_circuits_are_limited()
    {
        var options = RelayPeer.HighLimits with { DailyBudget = 500_000 * RelayServiceLimits.BudgetShares };
        var (relay, _) = await RelayPeer.StartRelayAsync(options, new FakeTimeProvider(Noon));
        await using var __ = relay;
        await using var target = await RelayPeer.StartAsync();
        await using var first = await RelayPeer.StartAsync();
        await using var second = await RelayPeer.StartAsync();
        var address = await target.ListenAtAsync(relay.Address);

        await first.Switch.DialAsync(address);
        Assert.False(first.ConnectionTo(target.PeerId).Limited);
        Assert.Equal(150_000, (await first.EchoAsync(target.PeerId, new byte[150_000])).Length);
        await Assert.ThrowsAnyAsync<IOException>(() => first.EchoAsync(target.PeerId, new byte[150_000]));

        await second.Switch.DialAsync(address);
        Assert.True(second.ConnectionTo(target.PeerId).Limited);
        Assert.Equal([1], await second.EchoLimitedAsync(target.PeerId, [1]));
    }

    [Fact]
    public async Task Allowance_is_stated_again_on_the_next_day()
    {
        var time = new FakeTimeProvider(Noon.AddHours(12).AddSeconds(-1));
        await using var relay = (await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { DailyBudget = 4_000_000 }, time)).Peer;
        await using var target = await RelayPeer.StartWithChainsAsync();
        await using var dialer = await RelayPeer.StartWithChainsAsync();
        await dialer.Switch.DialAsync(await target.ListenAtAsync(relay.Address));
        await dialer.EchoAsync(target.PeerId, new byte[150_000]);

        time.Advance(TimeSpan.FromSeconds(2));
        await dialer.EchoAsync(target.PeerId, [1]);

        // Yesterday's allowance had room for about 100 kB. Today's also pays for the unacknowledged segments, which are sent again.
        var chain = target.ConnectionTo(dialer.PeerId).Chain!;
        Assert.Null(chain.Reserve(200_000));
        Assert.NotNull(chain.Reserve(200_000));
    }

    [Fact]
    public async Task Connection_moves_to_another_relay_after_a_message_exceeds_the_allowance()
    {
        await using var small = (await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { DailyBudget = 4_000_000 })).Peer;
        await using var large = (await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { DailyBudget = 400_000_000 })).Peer;
        await using var target = await RelayPeer.StartWithChainsAsync();
        await using var dialer = await RelayPeer.StartWithChainsAsync();
        await dialer.Switch.DialAsync(await target.ListenAtAsync(small.Address));
        dialer.Switch.AddAddresses(target.PeerId, [await target.ListenAtAsync(large.Address)]);
        await dialer.EchoAsync(target.PeerId, [1]);
        var chain = target.ConnectionTo(dialer.PeerId).Chain!;

        Assert.NotNull(chain.Reserve(3_000_000));
        await dialer.EchoAsync(target.PeerId, [1]);

        await Eventually.TrueAsync(() => chain.Reserve(3_000_000) is null);
    }

    [Fact]
    public async Task Relay_with_a_spent_budget_refuses_the_reservations_of_strangers()
    {
        await using var relay = (await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { DailyBudget = 0 })).Peer;
        await using var stranger = await RelayPeer.StartAsync();
        await Assert.ThrowsAnyAsync<IOException>(() => stranger.ListenAtAsync(relay.Address));
    }

    [Fact]
    public async Task Circuit_to_a_member_is_not_limited_paced_or_charged_until_the_member_is_removed()
    {
        await using var member = await RelayPeer.StartAsync();
        await using var stranger = await RelayPeer.StartAsync();
        var removed = new TaskCompletionSource();
        var options = RelayPeer.HighLimits with { IsMember = peer => peer == member.PeerId && !removed.Task.IsCompleted };

        // The clock stands still, so a paced circuit would stall after its burst.
        var (relay, _) = await RelayPeer.StartRelayAsync(options, new FakeTimeProvider(Noon));
        await using var __ = relay;
        await stranger.Switch.DialAsync(await member.ListenAtAsync(relay.Address));
        Assert.False(stranger.ConnectionTo(member.PeerId).Limited);
        Assert.Equal(1_500_000, (await stranger.EchoAsync(member.PeerId, new byte[1_500_000])).Length);

        removed.SetResult();
        await Assert.ThrowsAnyAsync<IOException>(() => stranger.EchoAsync(member.PeerId, new byte[200_000]));
    }

    [Fact]
    public async Task Relay_does_not_dial_an_address_in_a_connect_request_or_in_its_peer_store()
    {
        using var internalService = new TcpListener(IPAddress.Loopback, 0);
        internalService.Start();
        var address = Multiaddr.FromTcp((IPEndPoint)internalService.LocalEndpoint);
        var (relay, _) = await RelayPeer.StartRelayAsync();
        await using var __ = relay;
        await using var attacker = await RelayPeer.StartAsync();
        await using var target = await RelayPeer.StartAsync();
        relay.Switch.AddAddresses(target.PeerId, [address]);
        await attacker.Switch.DialAsync(relay.Address);

        await using var hop = await attacker.Switch.OpenStreamAsync(relay.PeerId, [RelayMessages.HopProtocol]);
        var peer = new Peer { Id = ByteString.CopyFrom(target.PeerId.Bytes.Span), Addrs = { ByteString.CopyFrom(address.Bytes.Span) } };
        await RelayMessages.WriteAsync(hop, new HopMessage { Type = HopMessage.Types.Type.Connect, Peer = peer }, CancellationToken.None);

        Assert.Equal(RelayStatus.NoReservation, (RelayStatus)(await RelayMessages.ReadAsync(hop, HopMessage.Parser, CancellationToken.None)).Status);
        Assert.False(internalService.Pending());
    }

    private static IPAddress Ip(int n) => IPAddress.Parse($"11.{n}.0.2");
}
