using System.Text;
using System.Text.Json;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Tests.Libp2p.Kademlia;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests the DHT against the kad-dht of js-libp2p 2 and 3: peers, providers and records, in both directions.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public sealed class KademliaInteropTests(JsLibp2pFixture js) : IAsyncLifetime
{
    private readonly List<IAsyncDisposable> _running = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        for (var i = _running.Count - 1; i >= 0; i--)
        {
            await _running[i].DisposeAsync();
        }
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Local_and_js_peers_find_each_other_through_another_js_peer(int line)
    {
        var (near, far) = (await StartJsAsync(line), await StartJsAsync(line));
        var (us, dht) = await StartLocalAsync();
        await near.DialAsync(far.Addresses[0]);
        await WaitForJsTableSizeAsync(near, 1);
        await ConnectAsync(us, dht, near);

        var found = await dht.FindPeerAsync(far.PeerId);
        Assert.Contains(far.Addresses[0].WithoutPeer(), found!.Addresses);

        // Our lookup may have just dialed this peer. Until Identify completes, js-libp2p responds from its peer store without addresses.
        await Eventually.TrueAsync(() => JsFindsAsync(far, us));
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Js_peer_finds_another_js_peer_through_the_local_peer(int line)
    {
        var (one, two) = (await StartJsAsync(line), await StartJsAsync(line));
        var (us, dht) = await StartLocalAsync();
        await ConnectAsync(us, dht, one);
        await ConnectAsync(us, dht, two);
        var reply = await one.CallAsync("dhtFindPeer", new { peer = two.PeerId.ToString() });
        Assert.Equal(two.PeerId.ToString(), reply.GetProperty("peer").GetString());
        Assert.Contains(JsPeer.Strings(reply, "addrs"), a => a.StartsWith(two.Addresses[0].WithoutPeer().ToString(), StringComparison.Ordinal));
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Providers_are_found_in_both_directions(int line)
    {
        var (near, far) = (await StartJsAsync(line), await StartJsAsync(line));
        var (us, dht) = await StartLocalAsync();
        await near.DialAsync(far.Addresses[0]);
        await WaitForJsTableSizeAsync(near, 1);
        await ConnectAsync(us, dht, near);

        var ours = DhtTestPeers.Multihash("ours");
        Assert.Equal(2, await dht.ProvideAsync(ours));
        foreach (var peer in (JsPeer[])[near, far])
        {
            var reply = await peer.CallAsync("dhtFindProviders", new { key = Convert.ToBase64String(ours) });
            var provider = Assert.Single(reply.GetProperty("providers").EnumerateArray());
            Assert.Equal(us.PeerId.ToString(), provider.GetProperty("peer").GetString());
            Assert.NotEmpty(JsPeer.Strings(provider, "addrs"));
        }

        var theirs = DhtTestPeers.Multihash("theirs");
        await far.CallAsync("dhtProvide", new { key = Convert.ToBase64String(theirs) });
        await Eventually.TrueAsync(async () => (await ProvidersAsync(dht, theirs)).Any(p => p.Peer == far.PeerId && p.Addresses.Count > 0));
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Records_are_stored_and_retrieved_in_both_directions(int line)
    {
        var (near, far) = (await StartJsAsync(line), await StartJsAsync(line));
        var (us, dht) = await StartLocalAsync();
        await near.DialAsync(far.Addresses[0]);
        await WaitForJsTableSizeAsync(near, 1);
        await ConnectAsync(us, dht, near);

        var key = "/hyperspace/peer/ours"u8.ToArray();
        Assert.Equal(2, await dht.PutValueAsync(key, "+from us"u8.ToArray()));
        foreach (var peer in (JsPeer[])[near, far])
        {
            var reply = await peer.CallAsync("dhtGet", new { key = Convert.ToBase64String(key) });
            Assert.Equal("+from us", Text(reply));
        }

        key = "/hyperspace/peer/theirs"u8.ToArray();
        await far.CallAsync("dhtPut", new { key = Convert.ToBase64String(key), value = Convert.ToBase64String("+from js"u8) });
        var value = await dht.GetValueAsync(key);
        Assert.Equal("+from js", Encoding.UTF8.GetString(value!.Value.Span));
    }

    [ThoroughFact]
    public async Task Record_from_js_is_stored_only_if_it_passes_validation()
    {
        var peer = await StartJsAsync(3);
        var (us, dht) = await StartLocalAsync();
        await ConnectAsync(us, dht, peer);
        await PutAsync("/hyperspace/peer/good", "+good");
        await PutAsync("/hyperspace/peer/bad", "bad");
        _running.Remove(peer);
        await peer.DisposeAsync();
        Assert.Equal("+good", Encoding.UTF8.GetString((await dht.GetValueAsync("/hyperspace/peer/good"u8.ToArray()))!.Value.Span));
        Assert.Null(await dht.GetValueAsync("/hyperspace/peer/bad"u8.ToArray()));

        Task PutAsync(string key, string value) =>
            peer.CallAsync(
                "dhtPut",
                new { key = Convert.ToBase64String(Encoding.UTF8.GetBytes(key)), value = Convert.ToBase64String(Encoding.UTF8.GetBytes(value)) }
            );
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Newer_local_record_replaces_the_record_stored_by_js(int line)
    {
        var peer = await StartJsAsync(line, new { records = "plus" });
        var (us, dht) = await StartLocalAsync();
        await ConnectAsync(us, dht, peer);
        var key = "/hyperspace/peer/x"u8.ToArray();
        Assert.Equal(1, await dht.PutValueAsync(key, "+1"u8.ToArray()));
        Assert.Equal(1, await dht.PutValueAsync(key, "+2"u8.ToArray()));
        await dht.DisposeAsync();
        await us.DisposeAsync();
        Assert.Equal("+2", Text(await peer.CallAsync("dhtGet", new { key = Convert.ToBase64String(key) })));
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Newer_record_from_js_replaces_the_local_record_but_an_older_one_does_not(int line)
    {
        var (near, far) = (await StartJsAsync(line, new { records = "plus" }), await StartJsAsync(line, new { records = "plus" }));
        var (us, dht) = await StartLocalAsync();
        await ConnectAsync(us, dht, near);
        await ConnectAsync(us, dht, far);
        await PutAsync(near, "+1");
        await PutAsync(far, "+2");
        Assert.Equal("+2", await HeldAsync());
        var key = "/hyperspace/peer/x"u8.ToArray();
        await dht.PutValueAsync(key, "+9"u8.ToArray());

        // js-libp2p 3.6 refuses to put a record that is worse than its own, so a newcomer sends it. Our lookup repairs the newcomer's copy.
        var newcomer = await StartJsAsync(line, new { records = "plus" });
        await ConnectAsync(us, dht, newcomer);
        await PutAsync(newcomer, "+3");
        Assert.Equal("+9", await HeldAsync());
        await Eventually.TrueAsync(async () => Text(await newcomer.CallAsync("dhtGet", new { key = Convert.ToBase64String(key) })) == "+9");

        async Task<string> HeldAsync() => Encoding.UTF8.GetString((await dht.GetValueAsync("/hyperspace/peer/x"u8.ToArray()))!.Value.Span);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Record_rejected_by_js_is_not_stored_there(int line)
    {
        var peer = await StartJsAsync(line, new { records = "plus" });
        var (us, dht) = await StartLocalAsync(validator: new AcceptAllValidator());
        await ConnectAsync(us, dht, peer);
        var taken = await dht.PutValueAsync("/hyperspace/peer/bad"u8.ToArray(), "bad"u8.ToArray());

        // Version 2 echoes a record even if it does not store it.
        Assert.Equal(line == 2 ? 1 : 0, taken);
        Assert.Equal(1, await dht.PutValueAsync("/hyperspace/peer/good"u8.ToArray(), "+good"u8.ToArray()));
        await dht.DisposeAsync();
        await us.DisposeAsync();

        var (later, laterDht) = await StartLocalAsync(validator: new AcceptAllValidator());
        await ConnectAsync(later, laterDht, peer);
        Assert.Equal("+good", Encoding.UTF8.GetString((await laterDht.GetValueAsync("/hyperspace/peer/good"u8.ToArray()))!.Value.Span));
        Assert.Null(await laterDht.GetValueAsync("/hyperspace/peer/bad"u8.ToArray()));
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Invalid_record_stored_by_js_is_not_returned(int line)
    {
        var peer = await StartJsAsync(line);
        var (us, dht) = await StartLocalAsync();
        await ConnectAsync(us, dht, peer);
        await PutAsync(peer, "bad");
        Assert.Null(await dht.GetValueAsync("/hyperspace/peer/x"u8.ToArray()));
        Assert.Equal("bad", Text(await peer.CallAsync("dhtGet", new { key = Convert.ToBase64String("/hyperspace/peer/x"u8) })));
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Client_mode_withdraws_the_DHT_protocol_from_js_and_server_mode_restores_it(int line)
    {
        var peer = await StartJsAsync(line);
        var (us, dht) = await StartLocalAsync();
        await ConnectAsync(us, dht, peer);
        dht.Mode = KademliaMode.Client;

        // js-libp2p also lists the protocols of streams that a peer has opened, such as for an in-flight lookup, until that peer's next Identify push.
        var changes = 0;
        await Eventually.TrueAsync(async () =>
        {
            us.Switch.Handle($"/hyperspace/change/{changes++}", TestSwitch.EchoAsync);
            return !(await peer.ProtocolsAsync(us.PeerId)).Contains("/hyperspace/kad/1.0.0");
        });
        Assert.Equal(1, await dht.PutValueAsync("/hyperspace/peer/client"u8.ToArray(), "+1"u8.ToArray()));
        dht.Mode = KademliaMode.Server;
        await Eventually.TrueAsync(async () => (await peer.ProtocolsAsync(us.PeerId)).Contains("/hyperspace/kad/1.0.0"));
    }

    [ThoroughFact]
    public async Task Five_js_and_five_local_peers_form_one_network_on_a_custom_protocol()
    {
        const string Protocol = "/other/kad/1.0.0";
        var theirs = await Task.WhenAll(((int[])[2, 3, 3, 2, 3]).Select(line => StartJsAsync(line, new { records = "plus", kadProtocol = Protocol })));
        var ours = new List<(TestSwitch Switch, KademliaService Dht)>();
        for (var i = 0; i < 5; i++)
        {
            ours.Add(await StartLocalAsync(Protocol));
        }

        // Build a chain of alternating implementations. Each peer connects to its two neighbors and finds the rest through them.
        for (var i = 0; i < 5; i++)
        {
            await ConnectAsync(ours[i].Switch, ours[i].Dht, theirs[i]);
            if (i > 0)
            {
                await ConnectAsync(ours[i].Switch, ours[i].Dht, theirs[i - 1]);
            }
        }

        var (key, provided) = ("/hyperspace/peer/ten"u8.ToArray(), DhtTestPeers.Multihash("ten"));
        Assert.InRange(await ours[0].Dht.PutValueAsync(key, "+ours"u8.ToArray()), 5, 9);
        Assert.InRange(await ours[4].Dht.ProvideAsync(provided), 5, 9);
        await theirs[4].CallAsync("dhtProvide", new { key = Convert.ToBase64String(provided) });
        foreach (var peer in theirs)
        {
            Assert.Equal("+ours", Text(await peer.CallAsync("dhtGet", new { key = Convert.ToBase64String(key) })));
            var found = (await peer.CallAsync("dhtFindProviders", new { key = Convert.ToBase64String(provided) }))
                .GetProperty("providers")
                .EnumerateArray()
                .Select(p => p.GetProperty("peer").GetString());
            Assert.Contains(ours[4].Switch.PeerId.ToString(), found);
        }

        foreach (var (_, dht) in ours)
        {
            Assert.Equal("+ours", Encoding.UTF8.GetString((await dht.GetValueAsync(key))!.Value.Span));
            await Eventually.TrueAsync(async () =>
                (await ProvidersAsync(dht, provided)).Select(p => p.Peer).ToHashSet().IsSupersetOf([ours[4].Switch.PeerId, theirs[4].PeerId])
            );
        }

        var sought = await ours[0].Dht.FindPeerAsync(theirs[4].PeerId);
        Assert.Contains(theirs[4].Addresses[0].WithoutPeer(), sought!.Addresses);
    }

    [ThoroughFact]
    public async Task Both_js_versions_share_records_through_the_local_peer()
    {
        var (older, newer) = (await StartJsAsync(2), await StartJsAsync(3));
        var (us, dht) = await StartLocalAsync();
        await ConnectAsync(us, dht, older);
        await ConnectAsync(us, dht, newer);
        var key = "/hyperspace/peer/older"u8.ToArray();
        await older.CallAsync("dhtPut", new { key = Convert.ToBase64String(key), value = Convert.ToBase64String("+across"u8) });
        Assert.Equal("+across", Text(await newer.CallAsync("dhtGet", new { key = Convert.ToBase64String(key) })));
    }

    private static async Task<bool> JsFindsAsync(JsPeer peer, TestSwitch us)
    {
        var reply = await peer.CallAsync("dhtFindPeer", new { peer = us.PeerId.ToString() });
        Assert.Equal(us.PeerId.ToString(), reply.GetProperty("peer").GetString());
        return JsPeer.Strings(reply, "addrs").Any(a => a.StartsWith(us.Switch.ListenAddresses[0].ToString(), StringComparison.Ordinal));
    }

    private static string Text(JsonElement reply) => Encoding.UTF8.GetString(reply.GetProperty("value").GetBytesFromBase64());

    private static Task PutAsync(JsPeer peer, string value) =>
        peer.CallAsync("dhtPut", new { key = Convert.ToBase64String("/hyperspace/peer/x"u8), value = Convert.ToBase64String(Encoding.UTF8.GetBytes(value)) });

    private async Task<JsPeer> StartJsAsync(int line, object? options = null)
    {
        var peer = await js.StartAsync(line, options);
        lock (_running)
        {
            _running.Add(peer);
        }

        return peer;
    }

    private async Task<(TestSwitch Switch, KademliaService Dht)> StartLocalAsync(string protocol = "/hyperspace/kad/1.0.0", IRecordValidator? validator = null)
    {
        var node = await TestSwitch.StartAsync();
        _running.Add(node);
        var dht = new KademliaService(
            node.Switch,
            new KademliaOptions
            {
                ProtocolId = protocol,
                Validators = new Dictionary<string, IRecordValidator> { ["hyperspace"] = validator ?? new PlusValidator() },
            }
        );
        _running.Add(dht);
        return (node, dht);
    }

    /// <summary>
    /// Dials a js peer and waits until each side is in the other's routing table. js-libp2p adds a peer only after a ping over the DHT protocol.
    /// </summary>
    private static async Task ConnectAsync(TestSwitch us, KademliaService dht, JsPeer peer)
    {
        var (ourSize, theirSize) = (dht.RoutingTableSize, await SizeAsync(peer));
        await us.Switch.DialAsync(peer.Addresses[0]);
        await Eventually.TrueAsync(() => dht.RoutingTableSize > ourSize);
        await WaitForJsTableSizeAsync(peer, theirSize + 1);
    }

    private static Task WaitForJsTableSizeAsync(JsPeer peer, int count) => Eventually.TrueAsync(async () => await SizeAsync(peer) >= count);

    private static async Task<int> SizeAsync(JsPeer peer) => (await peer.CallAsync("dhtRoutingTable")).GetProperty("size").GetInt32();

    private static async Task<List<PeerAddresses>> ProvidersAsync(KademliaService dht, byte[] key)
    {
        var list = new List<PeerAddresses>();
        await foreach (var provider in dht.FindProvidersAsync(key, 10))
        {
            list.Add(provider);
        }

        return list;
    }

    /// <summary>A validator that accepts every record, including those that the js peer rejects.</summary>
    private sealed class AcceptAllValidator : IRecordValidator
    {
        public bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => true;

        public int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values) => 0;
    }
}
