using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests lazy pull: IHAVE, IWANT and promise tracking.</summary>
public class GossipSubGossipTests : RouterFixture
{
    [Fact]
    public void IHAVE_goes_to_peers_outside_the_mesh_and_IWANT_is_served_three_times()
    {
        AddSubscribers(20);
        Subscribe();
        var message = GossipKeys.Message(0, Topic, 1, "x"u8);
        Publish(message);
        var announced = Heartbeat().Where(e => e.Control?.IHave is not null).ToList();
        Assert.Equal(Parameters.Dlazy, announced.Count);
        Assert.All(announced, e => Assert.Equal(message.Id.ToArray(), Assert.Single(Assert.Single(e.Control!.IHave!).Ids).ToArray()));
        Assert.DoesNotContain(announced, e => Router.GetMesh(Topic).Contains(e.Peer));

        var requester = announced[0].Peer;
        var answers = 0;
        for (var i = 0; i < 10; i++)
        {
            answers += Do((r, e) => r.Receive(requester, new GossipRpc { IWant = [message.Id] }, Now, e)).Count(e => e.Message == message);
        }

        Assert.Equal(Parameters.GossipRetransmission, answers);
    }

    [Fact]
    public void Message_is_announced_for_three_heartbeats_and_cached_for_five()
    {
        AddSubscribers(20);
        Subscribe();
        var message = GossipKeys.Message(0, Topic, 1);
        Publish(message);
        for (var beat = 1; beat <= 6; beat++)
        {
            Assert.Equal(beat <= 3, Heartbeat().Any(e => e.Control?.IHave is not null));
            var requester = Peer(beat);
            Assert.Equal(beat < 5, Do((r, e) => r.Receive(requester, new GossipRpc { IWant = [message.Id] }, Now, e)).Any(e => e.Message == message));
        }
    }

    [Fact]
    public void Cached_message_is_announced_again_when_a_broken_stream_is_reopened()
    {
        AddSubscribers(1);
        Subscribe();
        var message = GossipKeys.Message(0, Topic, 1);
        Assert.Equal(message, Assert.Single(Publish(message)).Message);
        for (var beat = 1; beat <= 6; beat++)
        {
            Heartbeat();
            var control = Assert.Single(Do((r, e) => r.OnStreamReopened(Peer(1), e))).Control!;
            Assert.Equal([Topic], control.Graft!);
            Assert.Equal(beat < 5 ? [message.Id.ToArray()] : [], (control.IHave ?? []).SelectMany(h => h.Ids).Select(id => id.ToArray()));
        }
    }

    [Fact]
    public void Announced_message_is_requested_once_and_a_broken_promise_lowers_the_score()
    {
        AddSubscribers(2);
        Subscribe();
        var message = GossipKeys.Message(9, Topic, 1);
        var asked = Assert.Single(Receive(1, new GossipRpc { IHave = [new(Topic, [message.Id, message.Id])] }));
        Assert.Equal(message.Id.ToArray(), Assert.Single(asked.Control!.IWant!).ToArray());
        Receive(2, new GossipRpc { IHave = [new(Topic, [GossipKeys.Message(9, Topic, 2).Id])] });

        // The message that peer 1 promised arrives from another peer. The message that peer 2 promised never arrives.
        Message(2, message);
        Assert.Empty(Receive(1, new GossipRpc { IHave = [new(Topic, [message.Id])] }));
        Now += 3000;
        Heartbeat();
        Assert.Equal(0, ScoreOf(1));
        Assert.True(ScoreOf(2) < 0);
    }

    [Fact]
    public void IHAVE_for_an_unknown_topic_is_ignored()
    {
        AddSubscribers(1);
        Assert.Empty(Receive(1, new GossipRpc { IHave = [new(Topic, [new byte[44]])] }));
    }
}
