using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Libp2p.GossipSub;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests GossipSub v1.1 and v1.2 features against js-libp2p 3: IDONTWANT, peer exchange, and many js peers connected to one local peer.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class GossipSubV12InteropTests(JsLibp2pFixture js)
{
    private const string Topic = "hyperspace/tasks/interop";
    private const string Other = "hyperspace/tasks/other";
    private static readonly byte[] Large = new byte[1000];

    // js-libp2p drops IDONTWANT entries after mcacheLength heartbeats. A large value gives the test time to read them.
    private static readonly object Options = new { gossip = new { mcacheLength = 60, mcacheGossip = 3 } };

    [ThoroughFact]
    public async Task IDONTWANT_for_a_large_message_is_sent_before_validation_completes()
    {
        await using var publisher = await js.StartAsync(3, Options);
        await using var other = await js.StartAsync(3, Options);
        await using var us = await GossipPeer.StartAsync();
        var verdict = new TaskCompletionSource<Validation>();
        us.Gossip.RegisterValidator(Topic, async (_, cancellationToken) => await verdict.Task.WaitAsync(cancellationToken));
        us.Subscribe(Topic);
        foreach (var peer in (JsPeer[])[publisher, other])
        {
            await JoinAsync(us, peer, Topic);
        }

        await publisher.PublishAsync(Topic, Large);
        await Eventually.TrueAsync(async () => await CountIDontWantsAsync(other, us) == 1, what: "the js peer has received our IDONTWANT");
        Assert.Equal((0, 0), (us.Gossip.Counters.Delivered, await CountIDontWantsAsync(publisher, us)));
        verdict.SetResult(Validation.Accept);
        Assert.Equal(Large, (await GossipPeer.NextAsync(other.Messages)).Data);
    }

    [ThoroughFact]
    public async Task Message_is_not_forwarded_to_a_js_peer_that_sent_IDONTWANT()
    {
        await using var author = await js.StartAsync(3, Options);
        await using var refuser = await js.StartAsync(3, Options);
        await using var us = await GossipPeer.StartAsync();
        var verdict = new TaskCompletionSource<Validation>();
        us.Gossip.RegisterValidator(Topic, async (_, cancellationToken) => await verdict.Task.WaitAsync(cancellationToken));
        us.Subscribe(Topic);
        var (others, _) = us.Subscribe(Other);
        await JoinAsync(us, author, Topic);
        await JoinAsync(us, refuser, Topic);
        await author.DialAsync(refuser.Addresses[0]);
        await Eventually.TrueAsync(
            async () => JsPeer.Strings(await author.CallAsync("subscribers", new { topic = Topic }), "peers").Count == 2,
            what: "the js peers have received each other's subscriptions"
        );

        // The author flood-publishes, so both peers receive the message. The refuser then sends IDONTWANT, followed by the second message on the same stream.
        await author.PublishAsync(Topic, Large);
        Assert.Equal(author.PeerId.ToString(), (await GossipPeer.NextAsync(refuser.Messages)).From);
        await refuser.PublishAsync(Other, "later"u8.ToArray());
        Assert.Equal(refuser.PeerId, (await GossipPeer.NextAsync(others)).Author);
        verdict.SetResult(Validation.Accept);
        await Eventually.TrueAsync(() => us.Gossip.Counters.Delivered == 2, what: "both messages are delivered");
        Assert.Equal(1, us.Gossip.Counters.Suppressed);
    }

    [ThoroughFact]
    public async Task Prune_with_peer_exchange_from_js_connects_us_to_the_suggested_peer()
    {
        var full = new
        {
            gossip = new
            {
                doPX = true,
                D = 1,
                Dlo = 1,
                Dhi = 1,
                Dscore = 1,
                Dout = 0,
            },
        };
        await using var pruner = await js.StartAsync(3, full);
        await using var introduced = await js.StartAsync(3);
        await pruner.SubscribeAsync(Topic);
        await introduced.SubscribeAsync(Topic);
        await introduced.DialAsync(pruner.Addresses[0]);
        await Eventually.TrueAsync(
            async () => JsPeer.Strings(await pruner.CallAsync("mesh", new { topic = Topic }), "peers").Count == 1,
            what: "the mesh is full"
        );

        var parameters = new GossipSubParameters { Score = new PeerScoreParameters { AcceptPxThreshold = 0 } };
        await using var us = await GossipPeer.StartAsync(new GossipSubOptions { Parameters = parameters });
        us.Subscribe(Topic);
        await us.Network.Switch.DialAsync(pruner.Addresses[0]);
        await Eventually.TrueAsync(
            () => us.Network.Switch.ConnectedPeers.Contains(introduced.PeerId),
            what: "we have dialed the peer that the js peer suggested"
        );
        Assert.DoesNotContain(pruner.PeerId, us.Gossip.GetMesh(Topic));
    }

    [ThoroughFact]
    public async Task Twenty_js_peers_connected_to_one_local_peer_receive_every_message()
    {
        const int Count = 20;
        await using var host = await js.StartAsync(3);
        await using var us = await GossipPeer.StartAsync();
        var (messages, _) = us.Subscribe(Topic);
        var peers = JsPeer.Strings(
            await host.CallAsync(
                "swarmJoin",
                new
                {
                    count = Count,
                    ma = us.Network.Address.ToString(),
                    topic = Topic,
                }
            ),
            "peers"
        );
        await Eventually.TrueAsync(() => us.Gossip.GetSubscribers(Topic).Count == Count, what: "all 20 js peers have subscribed");
        await Eventually.TrueAsync(() => us.Gossip.GetMesh(Topic).Count > 0, what: "a mesh has formed");
        await us.Gossip.PublishAsync(Topic, "ours"u8.ToArray());
        await host.CallAsync("swarmPublish", new { topic = Topic });
        var authors = new HashSet<string>();
        while (authors.Count < Count)
        {
            Assert.True(authors.Add((await GossipPeer.NextAsync(messages)).Author.ToString()));
        }

        Assert.Equal(peers.ToHashSet(), authors);
        await Eventually.TrueAsync(
            async () => (await host.CallAsync("swarmReceived")).GetProperty("counts").EnumerateArray().All(c => c.GetInt32() == Count),
            what: "each js peer has received the messages of the other 19 and ours"
        );
        var scores = (await host.CallAsync("swarmScores", new { peer = us.PeerId.ToString() })).GetProperty("scores").EnumerateArray();
        Assert.All(scores, s => Assert.True(s.GetDouble() >= 0));
        Assert.All(us.Gossip.GetScores(), s => Assert.Equal(0, s.Colocation));
    }

    private static async Task JoinAsync(GossipPeer us, JsPeer peer, string topic)
    {
        await peer.SubscribeAsync(topic);
        await us.Network.Switch.DialAsync(peer.Addresses[0]);
        await Eventually.TrueAsync(
            async () =>
                us.Gossip.GetMesh(topic).Contains(peer.PeerId)
                && JsPeer.Strings(await peer.CallAsync("mesh", new { topic }), "peers").Contains(us.PeerId.ToString()),
            what: "each peer is in the other's mesh"
        );
    }

    private static async Task<int> CountIDontWantsAsync(JsPeer peer, GossipPeer us) =>
        (await peer.CallAsync("idontwants", new { peer = us.PeerId.ToString() })).GetProperty("count").GetInt32();
}
