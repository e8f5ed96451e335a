using Akka.Actor;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Transport;

public class GossipActorTests : LongTimeoutTestKit
{
    [Fact]
    public async Task Restarted_gossip_actor_keeps_its_subscriptions()
    {
        await using var peer = await TestSwitch.StartAsync();
        await using var pubSub = new GossipSubService(peer.Switch, peer.Keys, new GossipSubOptions());
        var gossip = Sys.ActorOf(GossipActor.CreateProps(pubSub), "gossip");
        gossip.Tell(new GossipCommands.Subscribe("kept"));
        await ExpectMsgAsync<GossipSubscribed>(m => Assert.Equal("kept", m.Topic));
        gossip.Tell(new GossipCommands.Subscribe("left"));
        await ExpectMsgAsync<GossipSubscribed>();
        gossip.Tell(new GossipCommands.Unsubscribe("left"));
        gossip.Tell(new GossipCommands.Publish("kept", [1]));
        await ExpectMsgAsync<GossipPublished>();

        gossip.Tell(new GossipCommands.Subscribe(null!));
        gossip.Tell(new GossipCommands.Publish("kept", [2]));
        await ExpectMsgAsync<GossipPublished>();
        Assert.Equal(["kept"], pubSub.Topics);
    }

    [ThoroughFact]
    public async Task Subscriptions_of_a_stopped_subscriber_are_removed()
    {
        await using var peer = await TestSwitch.StartAsync();
        await using var pubSub = new GossipSubService(peer.Switch, peer.Keys, new GossipSubOptions());
        var gossip = Sys.ActorOf(GossipActor.CreateProps(pubSub), "gossip");
        var subscriber = CreateTestProbe();
        gossip.Tell(new GossipCommands.Subscribe("topic"), subscriber);
        await subscriber.ExpectMsgAsync<GossipSubscribed>();
        Sys.Stop(subscriber);
        await AwaitConditionAsync(() => Task.FromResult(pubSub.Topics.Count == 0), HangGuard.Timeout);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(257)]
    public async Task Empty_or_overlong_topic_name_is_rejected(int length)
    {
        await using var peer = await TestSwitch.StartAsync();
        await using var pubSub = new GossipSubService(peer.Switch, peer.Keys, new GossipSubOptions());
        var gossip = Sys.ActorOf(GossipActor.CreateProps(pubSub));
        gossip.Tell(new GossipCommands.Subscribe(new string('t', length)));
        await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.InvalidParams, m.Code));
    }
}
