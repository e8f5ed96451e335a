using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests resistance to spam from a peer. Modeled on the spam tests of go-libp2p-pubsub.</summary>
public class GossipSubSpamTests : RouterFixture
{
    [Fact]
    public void GRAFT_during_backoff_is_rejected_and_penalized_twice_if_sent_right_after_the_PRUNE()
    {
        AddSubscribers(1);
        Subscribe();
        Receive(1, new GossipRpc { Prune = [new(Topic, 60)] });
        Now += 2000;
        var answer = Assert.Single(Receive(1, new GossipRpc { Graft = [Topic] }));
        Assert.Equal([new Prune(Topic, 60)], answer.Control!.Prune);
        Assert.Equal(-10 * 2 * 2, ScoreOf(1));

        Now += 30_000;
        Receive(1, new GossipRpc { Graft = [Topic] });
        Assert.Equal(-10 * 3 * 3, ScoreOf(1));
    }

    [Fact]
    public void GRAFT_flood_graylists_the_peer_until_its_penalty_decays()
    {
        AddSubscribers(1);
        Subscribe();
        Receive(1, new GossipRpc { Prune = [new(Topic, 60)] });
        for (var i = 0; i < 10; i++)
        {
            Receive(1, new GossipRpc { Graft = [Topic] });
        }

        Assert.True(ScoreOf(1) < -80);
        Assert.Empty(Receive(1, new GossipRpc { Graft = [Topic] }));
        Assert.Empty(Message(1, GossipKeys.Message(5, Topic, 1)));
        for (var i = 0; i < 5; i++)
        {
            Heartbeat();
        }

        Assert.Equal(0, ScoreOf(1));
        Assert.Contains(Message(1, GossipKeys.Message(5, Topic, 1)), e => e.Kind == GossipEffectKind.Deliver);
    }

    [Fact]
    public void GRAFT_for_an_unknown_topic_is_ignored()
    {
        Add(1);
        Assert.Empty(Receive(1, new GossipRpc { Graft = ["unknown", "another"], Prune = [new("unknown", 1)] }));
        Assert.Empty(Router.GetMesh("unknown"));
    }

    [Fact]
    public void IHAVE_spam_triggers_a_limited_number_of_requests_per_heartbeat()
    {
        AddSubscribers(1);
        Subscribe();
        var number = 0;
        int Ask(int ids) => Receive(1, new GossipRpc { IHave = [new(Topic, Ids(ids))] }).Sum(e => e.Control!.IWant!.Count);
        List<ReadOnlyMemory<byte>> Ids(int count) => [.. Enumerable.Range(0, count).Select(_ => (ReadOnlyMemory<byte>)BitConverter.GetBytes(number++))];

        Assert.Equal(5000, Ask(4000) + Ask(4000) + Ask(4000));
        Heartbeat();
        Assert.Equal(10, Enumerable.Range(0, 30).Sum(_ => Ask(1)));
        Heartbeat();
        Assert.Equal(1, Ask(1));
    }

    [Fact]
    public void IHAVE_spam_with_broken_promises_drops_the_score_below_the_gossip_threshold()
    {
        AddSubscribers(1);
        Subscribe();
        for (byte i = 0; i < 10; i++)
        {
            Receive(1, new GossipRpc { IHave = [new(Topic, [new byte[] { i }])] });
        }

        Now += 3000;
        Heartbeat();
        Assert.True(ScoreOf(1) < Parameters.Score.GossipThreshold);
        Assert.Empty(Receive(1, new GossipRpc { IHave = [new(Topic, [new byte[] { 99 }])] }));
    }

    [Fact]
    public void IWANT_spam_is_served_only_up_to_the_retransmission_limit()
    {
        AddSubscribers(1);
        Subscribe();
        var message = GossipKeys.Message(0, Topic, 1, "x"u8);
        Publish(message);
        var answers = Enumerable.Range(0, 1000).Sum(_ => Receive(1, new GossipRpc { IWant = [message.Id, message.Id] }).Count);
        Assert.Equal(Parameters.GossipRetransmission, answers);
    }

    [Fact]
    public void IWANT_spam_for_unknown_messages_gets_no_response()
    {
        AddSubscribers(1);
        Subscribe();
        Assert.Empty(Receive(1, new GossipRpc { IWant = [.. Enumerable.Range(0, 5000).Select(i => (ReadOnlyMemory<byte>)BitConverter.GetBytes(i))] }));
    }

    [Fact]
    public void Forged_message_spam_graylists_the_sender_but_not_the_claimed_author()
    {
        AddSubscribers(2);
        Subscribe();
        for (ulong i = 0; i < 20; i++)
        {
            Assert.Empty(Message(1, GossipKeys.Forged(GossipKeys.Message(2, Topic, i, "x"u8))));
        }

        Assert.True(ScoreOf(1) < Parameters.Score.GraylistThreshold);
        // The tenth and later messages were dropped without validation.
        Assert.Equal((9, 0), (Router.Rejected, ScoreOf(2)));
        Heartbeat();
        Assert.Equal([Peer(2)], Router.GetMesh(Topic));
    }

    [Fact]
    public void Every_copy_of_a_message_rejected_by_a_validator_is_penalized()
    {
        Use(Parameters, topic => topic == Topic);
        AddSubscribers(2);
        Subscribe();
        var message = GossipKeys.Message(9, Topic, 1);
        var asked = Assert.Single(Message(1, message));
        Message(2, message);
        Do((r, e) => r.OnValidated(asked.Peer, asked.Message!, Hyperspace.Libp2p.PubSub.Validation.Reject, Now, e));
        Assert.Equal((-1, -1), (ScoreOf(1), ScoreOf(2)));
        Message(1, message);
        Assert.Equal((-4, -1), (ScoreOf(1), ScoreOf(2)));
    }

    [Fact]
    public void IDONTWANT_ids_are_limited_per_heartbeat_and_peer()
    {
        AddSubscribers(2, version: GossipSubVersion.V12);
        Subscribe();
        var last = GossipKeys.Message(9, Topic, 1, "x"u8);
        var junk = Enumerable.Range(0, GossipSubLimits.MaxIDontWantIds).Select(i => (ReadOnlyMemory<byte>)BitConverter.GetBytes(i));
        foreach (var id in junk.Append(last.Id))
        {
            Receive(1, new GossipRpc { IDontWant = [id] });
        }

        // The message is still forwarded, because its IDONTWANT arrived after the limit was reached.
        Assert.Contains(Message(2, last), e => e.Kind == GossipEffectKind.SendMessage && e.Peer == Peer(1));
        Heartbeat();
        var next = GossipKeys.Message(9, Topic, 2, "x"u8);
        Receive(1, new GossipRpc { IDontWant = [next.Id] });
        Assert.DoesNotContain(Message(2, next), e => e.Kind == GossipEffectKind.SendMessage);
    }

    [Fact]
    public void Large_IDONTWANT_is_truncated_at_the_limit()
    {
        AddSubscribers(2, version: GossipSubVersion.V12);
        Subscribe();
        var (first, last) = (GossipKeys.Message(9, Topic, 1, "x"u8), GossipKeys.Message(9, Topic, 2, "x"u8));
        var junk = Enumerable.Range(0, 4000).Select(i => (ReadOnlyMemory<byte>)BitConverter.GetBytes(i));
        Receive(1, new GossipRpc { IDontWant = [first.Id, .. junk, last.Id] });
        Assert.DoesNotContain(Message(2, first), e => e.Kind == GossipEffectKind.SendMessage);
        Assert.Contains(Message(2, last), e => e.Kind == GossipEffectKind.SendMessage && e.Peer == Peer(1));
    }

    [Fact]
    public void Forged_message_does_not_trigger_an_IDONTWANT()
    {
        AddSubscribers(3, version: GossipSubVersion.V12);
        Subscribe();
        Assert.Empty(Message(1, GossipKeys.Forged(GossipKeys.Message(9, Topic, 1, new byte[600]))));
    }

    [Fact]
    public void PX_spam_triggers_a_limited_number_of_dials_per_heartbeat()
    {
        Use(Parameters with { Score = new PeerScoreParameters { AppSpecificScore = _ => 10 } });
        AddSubscribers(20);
        Subscribe();
        var dialled = 0;
        for (var i = 1; i <= 20; i++)
        {
            var strangers = Enumerable.Range(100 + (i * 50), 50).Select(n => new PxPeer(Peer(n), null)).ToList();
            dialled += Receive(i, new GossipRpc { Prune = [new(Topic, 60, strangers)] }).Count(e => e.Kind == GossipEffectKind.Connect);
        }

        Assert.Equal(GossipSubLimits.MaxPxConnects, dialled);
    }
}
