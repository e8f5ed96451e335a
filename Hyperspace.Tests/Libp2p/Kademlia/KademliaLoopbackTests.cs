using System.Text;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Kademlia;

/// <summary>Tests the DHT over real switches that use TCP, Noise and Yamux on loopback.</summary>
public sealed class KademliaLoopbackTests : IAsyncLifetime
{
    private readonly List<(TestSwitch Switch, KademliaService Dht)> _peers = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var (node, dht) in _peers)
        {
            await dht.DisposeAsync();
            await node.DisposeAsync();
        }
    }

    [Fact]
    public async Task Every_peer_in_a_chain_of_ten_finds_providers_records_and_peers()
    {
        await ChainAsync(10);
        var key = DhtTestPeers.Multihash("hyperspace/cap/search");

        // Each peer connected to only one or two neighbors, but announcements reach the other peers through lookups.
        Assert.Equal(9, await _peers[0].Dht.ProvideAsync(key));
        Assert.Equal(9, await _peers[9].Dht.ProvideAsync(key));
        Assert.Equal(9, await _peers[3].Dht.PutValueAsync("/t/record"u8.ToArray(), "+value"u8.ToArray()));
        foreach (var (node, dht) in _peers)
        {
            var found = await ProvidersAsync(dht, key, 5);
            Assert.Equal(new[] { _peers[0].Switch.PeerId, _peers[9].Switch.PeerId }.Order(), found.Select(p => p.Peer).Order());
            Assert.All(found, p => Assert.NotEmpty(p.Addresses));
            Assert.Single(await ProvidersAsync(dht, key, 1));
            Assert.Equal("+value", await GetAsync(dht, "/t/record"));
        }

        var sought = await _peers[0].Dht.FindPeerAsync(_peers[9].Switch.PeerId);
        Assert.Contains(_peers[9].Switch.Switch.ListenAddresses[0], sought!.Addresses);
    }

    [Fact]
    public async Task Record_is_available_after_its_publisher_stops()
    {
        await ChainAsync(4);
        await _peers[0].Dht.PutValueAsync("/t/x"u8.ToArray(), "+1"u8.ToArray());
        await _peers[0].Dht.DisposeAsync();
        await _peers[0].Switch.DisposeAsync();
        Assert.Equal("+1", await GetAsync(_peers[3].Dht, "/t/x"));
    }

    [Fact]
    public async Task Peer_in_client_mode_can_be_found()
    {
        await ChainAsync(3);
        var client = await StartAsync(KademliaMode.Client);
        await client.Switch.Switch.DialAsync(_peers[2].Switch.Address);
        await Eventually.TrueAsync(() => client.Dht.RoutingTableSize > 0 && _peers[2].Switch.Switch.Find(client.Switch.PeerId)?.Addresses.Count > 0);
        var found = await _peers[0].Dht.FindPeerAsync(client.Switch.PeerId);
        Assert.Contains(client.Switch.Switch.ListenAddresses[0], found!.Addresses);
        Assert.All(_peers.Take(3), p => Assert.True(p.Dht.RoutingTableSize <= 2));
    }

    [Fact]
    public async Task Lookups_between_two_peers_complete_without_a_timer_including_misses()
    {
        // Time stands still, so a lookup that waits for a timeout hangs.
        await ChainAsync(2, new FakeTimeProvider());
        await LookUpAsync().WaitAsync(HangGuard.Timeout);

        async Task LookUpAsync()
        {
            Assert.Null(await GetAsync(_peers[0].Dht, "/t/none"));
            Assert.Empty(await ProvidersAsync(_peers[0].Dht, DhtTestPeers.Multihash("none"), 5));
            Assert.Null(await _peers[0].Dht.FindPeerAsync(DhtTestPeers.Number(77)));
            Assert.Equal(1, await _peers[0].Dht.ProvideAsync(DhtTestPeers.Multihash("x")));
            Assert.Equal([_peers[0].Switch.PeerId], (await ProvidersAsync(_peers[1].Dht, DhtTestPeers.Multihash("x"), 5)).Select(p => p.Peer));
        }
    }

    private async Task ChainAsync(int count, TimeProvider? time = null)
    {
        for (var i = 0; i < count; i++)
        {
            var (node, dht) = await StartAsync(KademliaMode.Server, time);
            if (i > 0)
            {
                await node.Switch.DialAsync(_peers[i - 1].Switch.Address);

                // The previous peer's table is not empty, so its size does not show that it has identified the new peer.
                await Eventually.TrueAsync(() => dht.RoutingTableSize > 0 && _peers[i - 1].Dht.GetClosestServers(0, count).Contains(node.PeerId));
            }
        }
    }

    private async Task<(TestSwitch Switch, KademliaService Dht)> StartAsync(KademliaMode mode, TimeProvider? time = null)
    {
        var node = await TestSwitch.StartAsync();
        var dht = new KademliaService(
            node.Switch,
            new KademliaOptions
            {
                Mode = mode,
                Validators = new Dictionary<string, IRecordValidator> { ["t"] = new PlusValidator() },
            },
            time: time
        );
        _peers.Add((node, dht));
        return (node, dht);
    }

    private static async Task<List<PeerAddresses>> ProvidersAsync(KademliaService dht, byte[] key, int limit)
    {
        var list = new List<PeerAddresses>();
        await foreach (var provider in dht.FindProvidersAsync(key, limit))
        {
            list.Add(provider);
        }

        return list;
    }

    private static async Task<string?> GetAsync(KademliaService dht, string key) =>
        await dht.GetValueAsync(Encoding.UTF8.GetBytes(key)) is { } value ? Encoding.UTF8.GetString(value.Span) : null;
}
