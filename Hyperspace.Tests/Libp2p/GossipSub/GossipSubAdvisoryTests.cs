using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests for vulnerabilities described in the security advisories of other GossipSub implementations.</summary>
public class GossipSubAdvisoryTests : RouterFixture
{
    private const string Unique = "unique";

    /// <summary>In the advisory, a PRUNE with a very large backoff overflowed the expiry time and crashed the node.</summary>
    [Theory]
    [InlineData(ulong.MaxValue)]
    [InlineData(ulong.MaxValue / 1000)]
    [InlineData((ulong)long.MaxValue)]
    [InlineData((ulong)int.MaxValue + 1)]
    public void GHSA_gc42_3jg7_rxr2_huge_PRUNE_backoff_is_capped_at_one_hour(ulong backoff)
    {
        AddSubscribers(1);
        Subscribe();
        Receive(1, RoundTrip(new GossipRpc { Prune = [new(Topic, backoff)] }));
        Heartbeat(30);
        Assert.Empty(Router.GetMesh(Topic));
        Now += 3_602_000;
        Heartbeat();
        Assert.Single(Router.GetMesh(Topic));
    }

    /// <summary>In the advisory, the backoff expiry time overflowed in later heartbeats, when expired backoffs were repeatedly swept and renewed.</summary>
    [Fact]
    public void GHSA_xqmp_fxgv_xvq5_renewed_backoffs_do_not_overflow_or_accumulate()
    {
        AddSubscribers(1);
        Subscribe();
        for (var i = 0; i < 100; i++)
        {
            Receive(1, RoundTrip(new GossipRpc { Prune = [new(Topic, ulong.MaxValue - (ulong)i), new(Topic, 0), new(Topic, 1)] }));
            Heartbeat(16);
        }

        Now += 3_602_000;
        Heartbeat(16);
        Assert.Single(Router.GetMesh(Topic));
    }

    /// <summary>
    /// In the advisory, subscriptions to unique topics, several hundred thousand per RPC, exhausted memory and were not released on disconnect.
    /// </summary>
    [Fact]
    public void GHSA_4f8r_922h_2vgv_subscriptions_are_limited_per_RPC_and_peer_and_freed_on_disconnect()
    {
        Add(1);
        var flood = RoundTrip(new GossipRpc { Subscriptions = [.. Enumerable.Range(0, 300_000).Select(i => new TopicSubscription(Unique + i, true))] });
        Assert.Equal(GossipSubLimits.MaxItems, flood.Subscriptions!.Count);
        Assert.True(flood.ExceedsLimits);
        for (var i = 0; i < 20; i++)
        {
            Receive(1, flood);
            Receive(1, new GossipRpc { Subscriptions = [.. Enumerable.Range(i * 5000, 5000).Select(n => new TopicSubscription(Unique + n, true))] });
        }

        Assert.Equal(GossipSubLimits.MaxTopicsPerPeer, Router.KnownTopics);
        Assert.True(ScoreOf(1) < 0);
        Do((r, _) => r.RemovePeer(Peer(1), Now));
        Assert.Equal(0, Router.KnownTopics);
    }

    [Fact]
    public void GHSA_4f8r_922h_2vgv_subscription_filter_drops_unwanted_topics()
    {
        Use(Parameters with { SubscriptionFilter = static topic => topic == Topic });
        Add(1);
        Receive(1, new GossipRpc { Subscriptions = [new(Unique, true), new(Topic, true)] });
        Assert.Equal(1, Router.KnownTopics);
        Assert.Single(Router.GetSubscribers(Topic));
    }

    /// <summary>Encodes and decodes the RPC, so that the decoder's limits apply.</summary>
    private static GossipRpc RoundTrip(GossipRpc rpc)
    {
        var frame = Assert.Single(GossipRpcCodec.EncodeControl(rpc, 64 << 20)).AsSpan();
        Hyperspace.Libp2p.Multiformats.Varint.TryRead(frame, out _, out var prefix);
        return GossipRpcCodec.Decode(frame[prefix..], new TopicTable(), new GossipSubParameters())!;
    }
}
