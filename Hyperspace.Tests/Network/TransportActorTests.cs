using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;

namespace Hyperspace.Tests.Network;

[ThoroughClass]
public sealed class TransportActorTests : VirtualTimeTest
{
    [Fact]
    public async Task Lessons_and_queries_continue_after_both_transport_actors_crash()
    {
        var peers = await Network.StartStrangersAsync(2);
        var (reader, author) = (peers[0], peers[1]);
        await reader.CallAsync(new LearningFollow("support", author.Id));
        foreach (var registry in peers.Select(peer => peer.Get<ActorRegistry>()))
        {
            registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Subscribe(null!));
            registry.Get<DhtActor>().Tell(new DhtCommands.Publish(null!));
        }

        await Network.PollAsync(() => reader.CallAsync(new NodeHealth()), health => health.Parts!["transport"].Status == "degraded");
        await author.CallAsPersonAsync(new LessonsAdd("Greet each customer.", "support", Audience: "public"));

        await Network.PollAsync(() => reader.CallAsync(new PlaybookList(Subscriptions: true)), status => status.Subscriptions is [{ Lessons: 1 }]);
        var newcomer = await Network.StartNeighborAsync("newcomer");
        Assert.Equal(1, Assert.Single((await newcomer.CallAsync(new LearningFollow("support", author.Id))).Subscriptions).Lessons);
    }

    [Fact]
    public async Task Full_mailbox_refuses_queries_at_once_and_degrades_the_transport()
    {
        var peer = await Network.StartAsync("peer");
        var dht = (IInternalActorRef)peer.Get<ActorRegistry>().Get<DhtActor>();
        var query = new IndexQuery([IndexKey.For("runs", "general")], 1000);
        dht.Suspend();
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        for (var i = 0; i < TransportLimits.MaxQueuedMessages; i++)
        {
            dht.Tell(new DhtCommands.Get(query, default), ActorRefs.NoSender);
        }

        Assert.Equal(ErrorCodes.RateLimited, (await peer.AskAsync<DhtActor, Refusal>(new DhtCommands.Get(query, default))).Code);
        Assert.False((await Network.RunAsync(peer.Get<IIndex>().GetAsync(query, default))).IsComplete);

        dht.Resume();
        var health = await Network.PollAsync(() => peer.CallAsync(new NodeHealth()), found => found.Parts!["transport"].Status == "degraded");
        Assert.Contains("were refused", health.Parts!["transport"].Reason, StringComparison.Ordinal);
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        Assert.Equal("ok", (await peer.CallAsync(new NodeHealth())).Parts!["transport"].Status);
    }
}
