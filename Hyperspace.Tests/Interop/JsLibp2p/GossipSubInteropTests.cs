using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Tests.Libp2p.GossipSub;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests GossipSub against js-libp2p 2 and 3 in both directions.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class GossipSubInteropTests(JsLibp2pFixture js)
{
    private const string Topic = "hyperspace/tasks/interop";
    private static readonly int[] Sizes = [0, 1, 511, 512, 64 << 10, 1 << 20];

    [ThoroughTheory]
    [InlineData(2, true)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    [InlineData(3, false)]
    public async Task Messages_of_every_size_are_delivered_both_ways_regardless_of_which_side_dials(int line, bool weDial)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await GossipPeer.StartAsync();
        var (messages, _) = us.Subscribe(Topic);
        await peer.SubscribeAsync(Topic);
        await ConnectAsync(us, peer, weDial);
        await UntilMeshedAsync(us, peer);

        foreach (var size in Sizes)
        {
            var data = new byte[size];
            new Random(size + line).NextBytes(data);

            await us.Gossip.PublishAsync(Topic, data);
            var atJs = await GossipPeer.NextAsync(peer.Messages);
            Assert.Equal((Topic, us.PeerId.ToString()), (atJs.Topic, atJs.From));
            Assert.Equal(data, atJs.Data);

            await peer.PublishAsync(Topic, data);
            var atUs = await GossipPeer.NextAsync(messages);
            Assert.Equal((Topic, peer.PeerId, peer.PeerId), (atUs.Topic, atUs.Author, atUs.ReceivedFrom));
            Assert.Equal(data, atUs.Data.ToArray());
        }

        Assert.Equal((0, 0), (us.Gossip.Counters.Rejected, us.Gossip.Dropped));
        Assert.True(await ScoreAtAsync(peer, us) >= 0);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Js_peer_subscribes_late_unsubscribes_and_resubscribes(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await GossipPeer.StartAsync();
        var (_, subscription) = us.Subscribe(Topic);
        await ConnectAsync(us, peer, weDial: true);
        await peer.SubscribeAsync(Topic);
        await UntilMeshedAsync(us, peer);
        await us.Gossip.PublishAsync(Topic, "late"u8.ToArray());
        Assert.Equal("late"u8.ToArray(), (await GossipPeer.NextAsync(peer.Messages)).Data);

        await peer.CallAsync("unsubscribe", new { topic = Topic });
        await Eventually.TrueAsync(
            () => us.Gossip.GetSubscribers(Topic).Count == 0 && us.Gossip.GetMesh(Topic).Count == 0,
            what: "the js peer has unsubscribed"
        );
        await peer.SubscribeAsync(Topic);
        await Eventually.TrueAsync(() => us.Gossip.GetSubscribers(Topic).Count == 1, what: "the js peer has resubscribed");
        await us.Gossip.PublishAsync(Topic, "back"u8.ToArray());
        Assert.Equal("back"u8.ToArray(), (await GossipPeer.NextAsync(peer.Messages)).Data);

        subscription.Dispose();
        await Eventually.TrueAsync(async () => !await SubscribesAtAsync(peer, us), what: "the js peer has received our unsubscription");
        Assert.True(await ScoreAtAsync(peer, us) >= 0);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Messages_of_every_size_are_pulled_by_id_both_ways_without_a_mesh(int line)
    {
        // With flood publishing off and a mesh size of zero, messages can travel only by IHAVE and IWANT.
        await using var peer = await js.StartAsync(
            line,
            new
            {
                gossip = new
                {
                    floodPublish = false,
                    D = 0,
                    Dlo = 0,
                    Dhi = 0,
                    Dscore = 0,
                    Dout = 0,
                },
            }
        );
        var parameters = new GossipSubParameters
        {
            FloodPublish = false,
            D = 0,
            Dlo = 0,
            Dhi = 0,
            Dscore = 0,
            Dout = 0,
        };
        await using var us = await GossipPeer.StartAsync(new GossipSubOptions { Parameters = parameters });
        var (messages, _) = us.Subscribe(Topic);
        await peer.SubscribeAsync(Topic);
        await ConnectAsync(us, peer, weDial: true);
        await Eventually.TrueAsync(
            async () => us.Gossip.GetSubscribers(Topic).Count == 1 && await SubscribesAtAsync(peer, us),
            what: "each peer has received the other's subscription"
        );
        Assert.Empty(us.Gossip.GetMesh(Topic));

        foreach (var size in Sizes)
        {
            var data = new byte[size];
            new Random(size + line).NextBytes(data);
            await us.Gossip.PublishAsync(Topic, data);
            Assert.Equal(data, (await GossipPeer.NextAsync(peer.Messages)).Data);
            await peer.PublishAsync(Topic, data);
            Assert.Equal(data, (await GossipPeer.NextAsync(messages)).Data.ToArray());
        }

        Assert.Empty(us.Gossip.GetMesh(Topic));
        Assert.Empty(JsPeer.Strings(await peer.CallAsync("mesh", new { topic = Topic }), "peers"));
        Assert.True(await ScoreAtAsync(peer, us) >= 0);
        Assert.True(us.Gossip.GetScore(peer.PeerId) >= 0);
    }

    [ThoroughFact]
    public async Task Messages_are_forwarded_between_both_js_versions()
    {
        await using var older = await js.StartAsync(2);
        await using var newer = await js.StartAsync(3);
        await using var us = await GossipPeer.StartAsync();
        us.Subscribe(Topic);
        foreach (var peer in (JsPeer[])[older, newer])
        {
            await peer.SubscribeAsync(Topic);
            await ConnectAsync(us, peer, weDial: true);
            await UntilMeshedAsync(us, peer);
        }

        await older.PublishAsync(Topic, "from 2"u8.ToArray());
        var atNewer = await GossipPeer.NextAsync(newer.Messages);
        Assert.Equal(older.PeerId.ToString(), atNewer.From);
        await newer.PublishAsync(Topic, "from 3"u8.ToArray());
        Assert.Equal(newer.PeerId.ToString(), (await GossipPeer.NextAsync(older.Messages)).From);
        Assert.Equal(0, us.Gossip.Counters.Rejected);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Thousand_messages_reach_a_js_peer_once_each_without_a_score_penalty(int line)
    {
        const int Count = 1000;
        await using var peer = await js.StartAsync(line);
        await using var us = await GossipPeer.StartAsync();
        us.Subscribe(Topic);
        await peer.SubscribeAsync(Topic);
        await ConnectAsync(us, peer, weDial: true);
        await UntilMeshedAsync(us, peer);
        for (var i = 0; i < Count; i++)
        {
            await us.Gossip.PublishAsync(Topic, BitConverter.GetBytes(i));
        }

        var got = new HashSet<int>();
        while (got.Count < Count)
        {
            Assert.True(got.Add(BitConverter.ToInt32((await GossipPeer.NextAsync(peer.Messages)).Data)));
        }

        Assert.Equal(0, us.Gossip.Dropped);
        Assert.True(await ScoreAtAsync(peer, us) >= 0);
    }

    private static async Task ConnectAsync(GossipPeer us, JsPeer peer, bool weDial)
    {
        if (weDial)
        {
            await us.Network.Switch.DialAsync(peer.Addresses[0]);
        }
        else
        {
            await peer.DialAsync(us.Network.Address);
        }
    }

    private static Task UntilMeshedAsync(GossipPeer us, JsPeer peer) =>
        Eventually.TrueAsync(
            async () =>
                us.Gossip.GetMesh(Topic).Contains(peer.PeerId)
                && JsPeer.Strings(await peer.CallAsync("mesh", new { topic = Topic }), "peers").Contains(us.PeerId.ToString()),
            what: "each peer is in the other's mesh"
        );

    private static async Task<bool> SubscribesAtAsync(JsPeer peer, GossipPeer us) =>
        JsPeer.Strings(await peer.CallAsync("subscribers", new { topic = Topic }), "peers").Contains(us.PeerId.ToString());

    private static async Task<double> ScoreAtAsync(JsPeer peer, GossipPeer us) =>
        (await peer.CallAsync("score", new { peer = us.PeerId.ToString() })).GetProperty("score").GetDouble();
}
