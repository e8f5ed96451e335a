using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests joining, maintaining and leaving a mesh.</summary>
public class GossipSubMeshTests : RouterFixture
{
    [Fact]
    public void Subscribing_grafts_up_to_D_peers_and_notifies_all_peers()
    {
        AddSubscribers(20);
        var effects = Subscribe();
        Assert.Equal(Parameters.D, Router.GetMesh(Topic).Count);
        Assert.Equal(20, effects.Count(e => e.Control!.Subscriptions!.Contains(new TopicSubscription(Topic, true))));
        Assert.Equal(Router.GetMesh(Topic).ToHashSet(), effects.Where(e => e.Control!.Graft is not null).Select(e => e.Peer).ToHashSet());
    }

    [Fact]
    public void Mesh_above_Dhi_is_pruned_to_D_and_keeps_Dout_outbound_peers()
    {
        for (var i = 1; i <= 20; i++)
        {
            Add(i, GossipSubVersion.V11, outbound: i > 17);
            Receive(i, new GossipRpc { Subscriptions = [new(Topic, true)] });
        }

        Subscribe();
        for (var i = 1; i <= 20; i++)
        {
            Receive(i, new GossipRpc { Graft = [Topic] });
        }

        Assert.InRange(Router.GetMesh(Topic).Count, Parameters.Dhi + 1, Parameters.Dhi + 3);
        var effects = Heartbeat();
        Assert.Equal(Parameters.D, Router.GetMesh(Topic).Count);
        Assert.InRange(Router.GetMesh(Topic).Count(p => Enumerable.Range(18, 3).Any(i => p == Peer(i))), Parameters.Dout, 3);
        Assert.All(effects.Where(e => e.Control?.Prune is not null), e => Assert.Equal([new Prune(Topic, 60)], e.Control!.Prune));
    }

    [Fact]
    public void Graft_into_a_full_mesh_is_pruned_with_backoff()
    {
        Subscribe();
        for (var i = 1; i <= Parameters.Dhi; i++)
        {
            Add(i);
            Assert.Empty(Receive(i, new GossipRpc { Graft = [Topic] }));
        }

        Add(50);
        var answer = Assert.Single(Receive(50, new GossipRpc { Graft = [Topic] }));
        Assert.Equal([new Prune(Topic, 60)], answer.Control!.Prune);
        Assert.DoesNotContain(Peer(50), Router.GetMesh(Topic));
        Assert.Equal(0, ScoreOf(50));
    }

    [Fact]
    public void Pruned_peer_is_not_grafted_until_the_backoff_expires()
    {
        AddSubscribers(1);
        Subscribe();
        Receive(1, new GossipRpc { Prune = [new(Topic, 30)] });
        Assert.Empty(Router.GetMesh(Topic));
        for (var second = 0; second < 30; second++)
        {
            Heartbeat();
            Assert.Empty(Router.GetMesh(Topic));
        }

        Heartbeat();
        Heartbeat();
        Assert.Single(Router.GetMesh(Topic));
    }

    [Fact]
    public void Remote_backoff_is_capped_at_one_hour()
    {
        AddSubscribers(1);
        Subscribe();
        Receive(1, new GossipRpc { Prune = [new(Topic, ulong.MaxValue)] });
        Now += 3_602_000;
        Heartbeat();
        Assert.Single(Router.GetMesh(Topic));
    }

    [Fact]
    public void Unsubscribing_prunes_with_the_short_backoff_and_resubscribing_respects_it()
    {
        AddSubscribers(3);
        Subscribe();
        var effects = Do((r, e) => r.Unsubscribe(Topic, Now, e));
        Assert.Equal(
            3,
            effects.Count(e => e.Control!.Prune!.Contains(new Prune(Topic, 10)) && e.Control.Subscriptions!.Contains(new TopicSubscription(Topic, false)))
        );
        Subscribe();
        Assert.Empty(Router.GetMesh(Topic));
        Now += 11_000;
        Heartbeat();
        Assert.Equal(3, Router.GetMesh(Topic).Count);
    }

    [Fact]
    public void Floodsub_peer_receives_messages_but_cannot_join_a_mesh()
    {
        Add(1, GossipSubVersion.Floodsub, outbound: false);
        Receive(1, new GossipRpc { Subscriptions = [new(Topic, true)] });
        AddSubscribers(1, from: 2);
        Subscribe();
        Receive(1, new GossipRpc { Graft = [Topic] });
        Heartbeat();
        Assert.Equal([Peer(2)], Router.GetMesh(Topic));
        Assert.Contains(Message(2, GossipKeys.Message(9, Topic, 1)), e => e.Kind == GossipEffectKind.SendMessage && e.Peer == Peer(1));
    }

    [Fact]
    public void V10_peer_is_pruned_without_a_backoff_field()
    {
        Add(1, GossipSubVersion.V10, outbound: false);
        Receive(1, new GossipRpc { Subscriptions = [new(Topic, true)] });
        Subscribe();
        var effects = Do((r, e) => r.Unsubscribe(Topic, Now, e));
        Assert.Equal([new Prune(Topic, null)], Assert.Single(effects).Control!.Prune);
    }

    [Fact]
    public void Peer_with_a_negative_score_is_pruned_and_high_scoring_peers_are_grafted_opportunistically()
    {
        var scores = new Dictionary<Hyperspace.Libp2p.PeerId, double>();
        var parameters = Parameters with { Score = new PeerScoreParameters { AppSpecificScore = p => scores.GetValueOrDefault(p) } };
        Use(parameters);
        AddSubscribers(20);
        Subscribe();
        var bad = Router.GetMesh(Topic).First();
        scores[bad] = -1;
        Heartbeat();
        Assert.DoesNotContain(bad, Router.GetMesh(Topic));

        var good = Enumerable.Range(1, 20).Select(Peer).Where(p => p != bad && !Router.GetMesh(Topic).Contains(p)).Take(2).ToList();
        good.ForEach(p => scores[p] = 1);
        for (var i = 0; i < 60; i++)
        {
            Heartbeat();
        }

        Assert.Superset(good.ToHashSet(), Router.GetMesh(Topic).ToHashSet());
    }
}
