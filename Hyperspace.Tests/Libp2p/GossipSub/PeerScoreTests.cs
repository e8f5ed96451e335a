using System.Net;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests each score component in isolation, and score retention after a disconnect.</summary>
public class PeerScoreTests
{
    private const string Topic = "t";
    private static readonly TopicScoreParameters ZeroWeights = new()
    {
        TopicWeight = 1,
        TimeInMeshWeight = 0,
        FirstDeliveriesWeight = 0,
        MeshDeliveriesWeight = 0,
        MeshFailureWeight = 0,
        InvalidMessagesWeight = 0,
    };

    private long _now = 1000;

    [Fact]
    public void P1_time_in_mesh_accrues_in_quanta_up_to_the_cap_and_resets_on_prune()
    {
        var (score, peer) = Start(ZeroWeights with { TimeInMeshWeight = 0.5, TimeInMeshQuantum = TimeSpan.FromSeconds(1), TimeInMeshCap = 5 });
        score.OnGraft(peer, Topic, _now);
        Beat(score, 3);
        Assert.Equal(1.5, peer.Value);
        Beat(score, 100);
        Assert.Equal(2.5, peer.Value);
        score.OnPrune(peer, Topic);
        Assert.Equal(0, peer.Value);
    }

    [Fact]
    public void P2_first_deliveries_raise_the_score_up_to_the_cap()
    {
        var (score, peer) = Start(ZeroWeights with { FirstDeliveriesWeight = 2, FirstDeliveriesCap = 3, FirstDeliveriesDecay = 0.5 });
        for (var i = 0; i < 5; i++)
        {
            Accept(score, peer, i);
        }

        Assert.Equal(6, peer.Value);
        Beat(score, 1);
        Assert.Equal(3, peer.Value);
    }

    [Fact]
    public void P3_mesh_delivery_deficit_is_squared_after_the_activation_time()
    {
        var (score, peer) = Start(
            ZeroWeights with
            {
                MeshDeliveriesWeight = -1,
                MeshDeliveriesThreshold = 4,
                MeshDeliveriesDecay = 1,
                MeshDeliveriesActivation = TimeSpan.FromSeconds(5),
            }
        );
        score.OnGraft(peer, Topic, _now);
        Beat(score, 5);
        Assert.Equal(0, peer.Value);
        Beat(score, 1);
        Assert.Equal(-16, peer.Value);
        Accept(score, peer, 1);
        Assert.Equal(-9, peer.Value);
        Accept(score, peer, 2);
        Accept(score, peer, 3);
        Accept(score, peer, 4);
        Accept(score, peer, 5);
        Assert.Equal(0, peer.Value);
    }

    [Fact]
    public void P3_duplicate_counts_once_per_peer_during_validation_or_within_the_delivery_window()
    {
        var weights = ZeroWeights with { MeshDeliveriesWeight = -1, MeshDeliveriesDecay = 1, MeshDeliveriesWindow = TimeSpan.FromMilliseconds(10) };
        var score = new PeerScore(Of(weights));
        var peers = Enumerable.Range(1, 4).Select(i => score.Connect(GossipKeys.Peer(i), null)).ToArray();
        Array.ForEach(peers, p => score.OnGraft(p, Topic, _now));
        var key = Key(1);
        score.OnValidationStarted(peers[0], key);
        score.OnDuplicate(peers[1], Topic, key, _now);
        score.OnDuplicate(peers[1], Topic, key, _now);
        score.OnAccepted(peers[0], Topic, key, _now);
        score.OnDuplicate(peers[2], Topic, key, _now + 10);
        score.OnDuplicate(peers[2], Topic, key, _now + 10);
        score.OnDuplicate(peers[3], Topic, key, _now + 11);
        Assert.Equal([1.0, 1, 1, 0], peers.Select(p => Assert.Single(Assert.Single(score.Inspect(), s => s.Peer == p.Peer).Topics).MeshDeliveries));
    }

    [Fact]
    public void P3b_deficit_persists_after_a_prune_and_decays()
    {
        var (score, peer) = Start(
            ZeroWeights with
            {
                MeshFailureWeight = -1,
                MeshFailureDecay = 0.5,
                MeshDeliveriesThreshold = 4,
                MeshDeliveriesActivation = TimeSpan.Zero,
            }
        );
        score.OnGraft(peer, Topic, _now);
        Beat(score, 1);
        Assert.Equal(0, peer.Value);
        score.OnPrune(peer, Topic);
        score.OnPrune(peer, Topic);
        Assert.Equal(-16, peer.Value);
        Beat(score, 1);
        Assert.Equal(-8, peer.Value);
    }

    [Fact]
    public void P4_invalid_message_count_is_squared_for_every_sender_including_during_validation()
    {
        var score = new PeerScore(new PeerScoreParameters());
        var (first, second) = (score.Connect(GossipKeys.Peer(1), null), score.Connect(GossipKeys.Peer(2), null));
        foreach (var number in (int[])[1, 2])
        {
            score.OnValidationStarted(first, Key(number));
            score.OnDuplicate(second, Topic, Key(number), _now);
            score.OnRejected(Topic, Key(number), _now);
        }

        Assert.Equal((-4, -4), (first.Value, second.Value));
    }

    [Fact]
    public void Ignored_message_does_not_affect_the_score()
    {
        var (score, peer) = Start(ZeroWeights with { FirstDeliveriesWeight = 1, InvalidMessagesWeight = -1 });
        score.OnValidationStarted(peer, Key(1));
        score.OnIgnored(Key(1));
        score.OnDuplicate(peer, Topic, Key(1), _now);
        Assert.Equal(0, peer.Value);
    }

    [Fact]
    public void P5_application_score_is_refreshed_at_each_decay()
    {
        var appScore = 2.0;
        var score = new PeerScore(new PeerScoreParameters { AppSpecificScore = _ => appScore });
        var peer = score.Connect(GossipKeys.Peer(1), null);
        Assert.Equal(20, peer.Value);
        appScore = -1;
        Beat(score, 1);
        Assert.Equal(-10, peer.Value);
    }

    [Theory]
    [InlineData("203.0.113.7", -5 * 2 * 2)]
    [InlineData("::ffff:203.0.113.7", -5 * 2 * 2)]
    [InlineData("127.0.0.1", 0)]
    [InlineData("::1", 0)]
    [InlineData("198.51.100.9", 0)]
    public void P6_colocation_above_the_threshold_penalizes_all_peers_unless_the_IP_is_whitelisted(string address, double expected)
    {
        var defaults = new PeerScoreParameters();
        var score = new PeerScore(defaults with { ColocationWhitelist = [.. defaults.ColocationWhitelist, IPNetwork.Parse("198.51.100.0/24")] });
        var peers = Enumerable.Range(1, 12).Select(i => score.Connect(GossipKeys.Peer(i), IPAddress.Parse(address))).ToArray();
        Assert.All(peers, p => Assert.Equal(expected, p.Value));
        score.Disconnect(peers[0], _now);
        score.SetAddresses(peers[1], [IPAddress.Parse("192.0.2.1")]);
        Assert.Equal(0, peers[1].Value);
        Assert.Equal(0, peers[2].Value);
    }

    [Fact]
    public void P6_addresses_in_one_IPv6_network_count_as_one_address()
    {
        var score = new PeerScore(new PeerScoreParameters());
        var peers = Enumerable.Range(1, 11).Select(i => score.Connect(GossipKeys.Peer(i), IPAddress.Parse($"2001:db8:0:1::{i}"))).ToArray();
        Assert.All(peers, p => Assert.Equal(-5, p.Value));
    }

    [Fact]
    public void P6_disconnected_peer_with_a_negative_score_still_counts_toward_colocation()
    {
        var score = new PeerScore(new PeerScoreParameters());
        var address = IPAddress.Parse("203.0.113.7");
        for (var i = 1; i <= 30; i++)
        {
            var peer = score.Connect(GossipKeys.Peer(i), address);
            score.AddPenalty(peer);
            score.Disconnect(peer, _now);
        }

        Assert.Equal(-5 * 21 * 21, score.Connect(GossipKeys.Peer(31), address).Value);
    }

    [Fact]
    public void P7_behavior_penalty_above_the_threshold_is_squared()
    {
        var score = new PeerScore(new PeerScoreParameters { BehaviourThreshold = 2 });
        var peer = score.Connect(GossipKeys.Peer(1), null);
        score.AddPenalty(peer, 2);
        Assert.Equal(0, peer.Value);
        score.AddPenalty(peer);
        score.AddPenalty(peer.Peer);
        Assert.Equal(-40, peer.Value);
    }

    [Fact]
    public void Topic_score_cap_limits_gains_but_not_penalties()
    {
        var parameters = new PeerScoreParameters
        {
            TopicScoreCap = 10,
            DefaultTopic = ZeroWeights with { FirstDeliveriesWeight = 100, InvalidMessagesWeight = -100 },
        };
        var score = new PeerScore(parameters);
        var peer = score.Connect(GossipKeys.Peer(1), null);
        score.OnAccepted(peer, "a", Key(1), _now);
        score.OnAccepted(peer, "b", Key(2), _now);
        Assert.Equal(10, peer.Value);
        score.OnInvalidMessage(peer, "b");
        score.OnInvalidMessage(peer, "c");
        score.OnInvalidMessage(peer, "c");
        Assert.Equal(200 - 100 - 400, peer.Value);
    }

    [Fact]
    public void Penalties_are_retained_after_a_disconnect_and_rewards_are_not()
    {
        var (score, peer) = Start(ZeroWeights with { FirstDeliveriesWeight = 1, InvalidMessagesWeight = -1 });
        Accept(score, peer, 1);
        Accept(score, peer, 2);
        score.OnInvalidMessage(peer, Topic);
        Assert.Equal(1, peer.Value);
        score.Disconnect(peer, _now);
        Beat(score, 60);
        Assert.Equal(-1, score.Connect(peer.Peer, null).Value);
    }

    [Fact]
    public void Retained_penalties_expire_and_are_limited_in_number()
    {
        var score = new PeerScore(new PeerScoreParameters { MaxRetained = 5 });
        for (var i = 1; i <= 8; i++)
        {
            var peer = score.Connect(GossipKeys.Peer(i), null);
            score.AddPenalty(peer);
            score.Disconnect(peer, _now);
        }

        Assert.Equal(0, score.Connect(GossipKeys.Peer(3), null).Value);
        Assert.Equal(-10, score.Connect(GossipKeys.Peer(4), null).Value);
        _now += 3_600_001;
        Beat(score, 1);
        Assert.Equal(0, score.Connect(GossipKeys.Peer(5), null).Value);
    }

    [Fact]
    public void Peer_that_disconnects_during_validation_is_still_penalized()
    {
        var score = new PeerScore(new PeerScoreParameters());
        var peer = score.Connect(GossipKeys.Peer(1), null);
        score.OnValidationStarted(peer, Key(1));
        score.Disconnect(peer, _now);
        score.OnRejected(Topic, Key(1), _now);
        Assert.Equal(-1, score.Connect(GossipKeys.Peer(1), null).Value);
    }

    private static PeerScoreParameters Of(TopicScoreParameters topic) =>
        new()
        {
            Topics = new Dictionary<string, TopicScoreParameters> { [Topic] = topic },
            TopicScoreCap = 0,
        };

    private static MessageKey Key(int number) => new(1, (ulong)number);

    private static (PeerScore Score, PeerScoreRecord Peer) Start(TopicScoreParameters topic)
    {
        var score = new PeerScore(Of(topic));
        return (score, score.Connect(GossipKeys.Peer(1), null));
    }

    private void Accept(PeerScore score, PeerScoreRecord peer, int number) => score.OnAccepted(peer, Topic, Key(number), _now);

    private void Beat(PeerScore score, int times)
    {
        for (var i = 0; i < times; i++)
        {
            _now += 1000;
            score.Decay(_now);
        }
    }
}
