using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests topic membership, delivery, forwarding and publishing.</summary>
public class GossipSubRouterTests : RouterFixture
{
    [Fact]
    public void Negative_score_is_retained_after_a_disconnect()
    {
        AddSubscribers(1);
        Subscribe();
        Message(1, GossipKeys.Forged(GossipKeys.Message(5, Topic, 1, "x"u8)));
        var score = ScoreOf(1);
        Assert.Equal(-1, score);
        Router.RemovePeer(Peer(1), Now);
        Now += 60_000;
        Heartbeat();
        Add(1);
        Assert.Equal(score, ScoreOf(1));

        Router.RemovePeer(Peer(1), Now);
        Now += 3_601_000;
        Heartbeat();
        Add(1);
        Assert.Equal(0, ScoreOf(1));
    }

    [Fact]
    public void New_message_is_delivered_once_and_forwarded_to_the_mesh_except_sender_and_author()
    {
        AddSubscribers(5);
        Subscribe();
        var message = GossipKeys.Message(2, Topic, 1, "x"u8);
        var effects = Message(1, message);
        Assert.Single(effects, e => e.Kind == GossipEffectKind.Deliver);
        Assert.Equal(new[] { 3, 4, 5 }.Select(Peer).ToHashSet(), effects.Where(e => e.Kind == GossipEffectKind.SendMessage).Select(e => e.Peer).ToHashSet());
        Assert.Empty(Message(3, message));
        Assert.Equal((1, 1), (Router.Delivered, Router.Duplicates));
    }

    [Fact]
    public void Seen_message_is_deduplicated_for_at_least_two_minutes()
    {
        AddSubscribers(1);
        Subscribe();
        var message = GossipKeys.Message(9, Topic, 1);
        Message(1, message);
        for (var i = 0; i < 119; i++)
        {
            Heartbeat();
        }

        Assert.Empty(Message(1, message));
        for (var i = 0; i < 90; i++)
        {
            Heartbeat();
        }

        Assert.NotEmpty(Message(1, message));
    }

    [Fact]
    public void Forged_message_is_rejected_and_does_not_block_the_authentic_message()
    {
        AddSubscribers(2);
        Subscribe();
        var message = GossipKeys.Message(9, Topic, 1, "real"u8);
        Assert.Empty(Message(1, GossipKeys.Forged(message)));
        Assert.Equal((1, -1), (Router.Rejected, ScoreOf(1)));
        Assert.Contains(Message(2, GossipKeys.Received(message)), e => e.Kind == GossipEffectKind.Deliver);
    }

    [Fact]
    public void Unsigned_oversized_and_self_authored_messages_are_dropped()
    {
        AddSubscribers(1);
        Subscribe();
        Assert.Empty(Message(1, SignedMessage.Parse([0x22, 1, (byte)'t'], new TopicTable(), 256, MessageIdForm.KeyAndSequence)!));
        Assert.Empty(Message(1, GossipKeys.Message(9, Topic, 1, new byte[GossipSubLimits.MaxMessageSize + 1])));
        Assert.Equal(2, Router.Rejected);
        Assert.Empty(Message(1, GossipKeys.Message(0, Topic, 1)));
        Assert.Equal(2, Router.Rejected);
    }

    [Fact]
    public void Message_for_an_unsubscribed_topic_is_ignored()
    {
        AddSubscribers(1);
        Assert.Empty(Message(1, GossipKeys.Message(9, Topic, 1)));
        Assert.Equal(0, Router.Rejected);
    }

    [Theory]
    [InlineData(Validation.Accept, 3, 0)]
    [InlineData(Validation.Ignore, 0, 0)]
    [InlineData(Validation.Reject, 0, -1)]
    public void Validator_verdict_determines_delivery_and_score(Validation verdict, int effectCount, double score)
    {
        Use(Parameters, topic => topic == Topic);
        AddSubscribers(3);
        Subscribe();
        var asked = Assert.Single(Message(1, GossipKeys.Message(9, Topic, 1)));
        Assert.Equal(GossipEffectKind.Validate, asked.Kind);
        var effects = Do((r, e) => r.OnValidated(asked.Peer, asked.Message!, verdict, Now, e));
        Assert.Equal(effectCount, effects.Count);
        Assert.Equal(score, ScoreOf(1));
    }

    [Theory]
    [InlineData(Validation.Accept, 3 * GossipSubLimits.MaxIgnoredMessages)]
    [InlineData(Validation.Ignore, GossipSubLimits.MaxIgnoredMessages)]
    public void Only_ignored_messages_limit_the_signature_checks_for_a_peer(Validation verdict, int expectedChecks)
    {
        Use(Parameters, topic => topic == Topic);
        AddSubscribers(1);
        Subscribe();
        var checks = 0;
        for (var i = 1UL; i <= 3 * GossipSubLimits.MaxIgnoredMessages; i++)
        {
            var message = GossipKeys.Message(9, Topic, i);
            foreach (var asked in Message(1, message).Where(effect => effect.Kind == GossipEffectKind.Validate))
            {
                checks++;
                Do((r, e) => r.OnValidated(asked.Peer, message, verdict, Now, e));
            }
        }

        Assert.Equal(expectedChecks, checks);
        Assert.True(ScoreOf(1) >= 0);
    }

    [Fact]
    public void Throttled_peer_earns_no_penalty_and_recovers_while_other_peers_deliver()
    {
        AddSubscribers(2);
        Subscribe();
        var dropped = GossipKeys.Message(9, Topic, 1);
        var unverified = GossipKeys.Forged(GossipKeys.Message(9, Topic, 2, "x"u8));
        var announcement = new GossipRpc { IHave = [new(Topic, [unverified.Id])] };
        Assert.NotEmpty(Receive(1, announcement));
        Router.CountIgnored(Peer(1), 2 * GossipSubLimits.MaxIgnoredMessages);

        Assert.Empty(Receive(1, announcement));
        Assert.Equal(0, Router.Sizes.Promises);
        Assert.Empty(Message(1, dropped));
        Assert.Contains(Message(2, dropped), effect => effect.Kind == GossipEffectKind.Deliver);
        Heartbeat();
        Assert.False(Router.NeedsSignatureCheck(Peer(1), unverified));
        Heartbeat();
        Assert.True(Router.NeedsSignatureCheck(Peer(1), unverified));
        Assert.True(ScoreOf(1) >= 0);
    }

    [Fact]
    public void Publishing_without_a_subscription_uses_a_fanout_that_expires_after_one_minute()
    {
        AddSubscribers(20);
        var first = Publish(GossipKeys.Message(0, Topic, 1)).Select(e => e.Peer).ToHashSet();
        Assert.Equal(Parameters.D, first.Count);
        Heartbeat();
        var second = Publish(GossipKeys.Message(0, Topic, 2)).Select(e => e.Peer).ToHashSet();
        Assert.Equal(first, second);
        for (var i = 0; i < 61; i++)
        {
            Heartbeat();
        }

        Assert.Empty(Router.GetFanout(Topic));
        Publish(GossipKeys.Message(0, Topic, 3));
        var fanout = Router.GetFanout(Topic).ToHashSet();
        Subscribe();
        Assert.Equal(fanout, Router.GetMesh(Topic).ToHashSet());
        Assert.Empty(Router.GetFanout(Topic));
    }

    [Fact]
    public void Flood_publish_reaches_every_subscriber()
    {
        Use(new GossipSubParameters());
        AddSubscribers(20);
        Subscribe();
        Assert.Equal(20, Publish(GossipKeys.Message(0, Topic, 1)).Count);
    }

    [Fact]
    public void Subscriptions_are_limited_per_peer_and_removed_on_disconnect()
    {
        Add(1);
        Receive(1, new GossipRpc { Subscriptions = [.. Enumerable.Range(0, 3000).Select(i => new TopicSubscription($"t{i}", true))] });
        Assert.Single(Router.GetSubscribers("t2047"));
        Assert.Empty(Router.GetSubscribers("t2048"));
        Router.RemovePeer(Peer(1), Now);
        Assert.Empty(Router.GetSubscribers("t1"));
    }

    [Fact]
    public void New_peer_receives_the_local_subscriptions()
    {
        Subscribe();
        var hello = Assert.Single(Do((r, e) => r.AddPeer(Peer(1), GossipSubVersion.V11, true, e)));
        Assert.Equal([new TopicSubscription(Topic, true)], hello.Control!.Subscriptions);
        Assert.Empty(Do((r, e) => r.AddPeer(Peer(1), GossipSubVersion.V11, true, e)));
    }
}
