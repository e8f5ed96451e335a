using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Transport;

/// <summary>Tests the meter and the cap over real loopback connections.</summary>
public sealed class TrafficCapTests
{
    private static readonly RpcOptions Options = new() { GetTrafficKind = (peer, method, isInbound) => TrafficPolicy.GetKind(null, peer, method, isInbound) };

    [Fact]
    public async Task Rpc_bytes_are_counted_by_family_and_only_background_methods_are_rejected_at_the_cap()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        await using var caller = new RpcService(alice.Switch, Options);
        await using var server = new RpcService(bob.Switch, Options);
        server.Handle("tool.invoke", (call, _) => AsyncEnumerable.Repeat(call.Payload[..1000], 1));
        server.Handle("index.get", (call, _) => AsyncEnumerable.Repeat(call.Payload, 1));
        bob.Switch.Traffic.Budget.SetCap(400_000);
        await alice.Switch.DialAsync(bob.Address);

        await CallAsync("tool.invoke", 500_000);
        Assert.InRange(Find(alice, "rpc/tool").Sent, 500_000, 500_200);
        Assert.InRange(Find(alice, "rpc/tool").Received, 1000, 1200);
        Assert.InRange(Find(bob, "rpc/tool").Received, 500_000, 500_200);
        Assert.InRange(Find(bob, "connection").Received, 500_000 * 0.03, 500_000 * 0.06);
        Assert.False(bob.Switch.Traffic.Budget.State.IsServingPaused);

        await CallAsync("index.get", 70_000);
        Assert.Equal(RpcStatus.ResourceExhausted, (await Assert.ThrowsAsync<RpcException>(() => CallAsync("index.get", 1))).Status);
        await CallAsync("tool.invoke", 1000);
        Assert.False(bob.Switch.Traffic.Budget.State.IsOwnPaused);

        await Assert.ThrowsAsync<RpcException>(() => CallAsync("invented.method", 1));
        Assert.DoesNotContain(bob.Switch.Traffic.Accounts, account => account.Label == "rpc/invented");

        Task CallAsync(string method, int bytes) => caller.CallUnaryAsync(bob.PeerId, method, new byte[bytes], TestSwitch.Timeout);
    }

    [Fact]
    public async Task Capped_peer_receives_and_publishes_gossip_but_does_not_forward_it()
    {
        const string topic = "hyperspace/tasks/any";
        var options = new GossipSubOptions
        {
            GetTrafficLabel = TrafficPolicy.GetTopicLabel,
            Parameters = new GossipSubParameters { HeartbeatInterval = TimeSpan.FromMilliseconds(20) },
        };
        await using var author = await TestSwitch.StartAsync();
        await using var capped = await TestSwitch.StartAsync();
        await using var reader = await TestSwitch.StartAsync();
        Exhaust(capped.Switch);
        await using var first = new GossipSubService(author.Switch, author.Keys, options);
        await using var middle = new GossipSubService(capped.Switch, capped.Keys, options);
        await using var last = new GossipSubService(reader.Switch, reader.Keys, options);
        ConcurrentQueue<int> atMiddle = [],
            atLast = [];
        using var middleSubscription = middle.Subscribe(topic, message => atMiddle.Enqueue(message.Data.Length));
        using var lastSubscription = last.Subscribe(topic, message => atLast.Enqueue(message.Data.Length));
        await author.Switch.DialAsync(capped.Address);
        await reader.Switch.DialAsync(capped.Address);
        await Eventually.TrueAsync(() => first.GetSubscribers(topic).Count == 1 && middle.GetMesh(topic).Count == 1 && middle.IsForwardingPaused);

        await first.PublishAsync(topic, new byte[5000]);
        await Eventually.TrueAsync(() => atMiddle.Contains(5000));
        await middle.PublishAsync(topic, new byte[1]);
        await Eventually.TrueAsync(() => !atLast.IsEmpty);

        Assert.Equal([1], atLast);
        Assert.InRange(Find(capped, "gossip/tasks").Received, 5000, 5300);
        Assert.InRange(Find(capped, "gossip/tasks").Sent, 1, 300);
    }

    [Fact]
    public async Task Capped_relay_serves_only_members()
    {
        await using var relay = await TestSwitch.StartAsync();
        await using var member = await TestSwitch.StartAsync();
        await using var stranger = await TestSwitch.StartAsync();
        _ = new RelayService(relay.Switch, relay.Keys, new RelayServiceOptions { IsMember = peer => peer == member.PeerId });
        Exhaust(relay.Switch);

        await ReserveAsync(member);
        await Assert.ThrowsAsync<RelayRefusedException>(() => ReserveAsync(stranger));

        async Task ReserveAsync(TestSwitch client)
        {
            await client.Switch.DialAsync(relay.Address);
            await RelayClient.ReserveAsync(client.Switch.GetConnections(relay.PeerId)[0], client.PeerId, TimeProvider.System, CancellationToken.None);
        }
    }

    private static void Exhaust(Libp2pSwitch peer)
    {
        peer.Traffic.Budget.SetCap(1000);
        peer.Traffic.Budget.Charge(TrafficKind.Served, 1000);
    }

    private static TrafficAccount Find(TestSwitch peer, string label) => peer.Switch.Traffic.Accounts.Single(account => account.Label == label);
}
