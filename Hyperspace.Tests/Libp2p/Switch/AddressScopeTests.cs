using System.Net;
using System.Security.Cryptography;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>
/// Tests which addresses peers exchange. All addresses are in-memory, and the listening side of such a connection always sees a loopback peer.
/// </summary>
public class AddressScopeTests
{
    private static readonly Multiaddr Loopback = Multiaddr.Parse("/ip4/127.0.0.1/udp/1");
    private static readonly Multiaddr Private = Multiaddr.Parse("/ip4/192.168.1.2/udp/1");
    private static readonly Multiaddr Public = Multiaddr.Parse("/ip4/11.1.0.2/udp/1");
    private static readonly Multiaddr[] All = [Loopback, Private, Public];
    private static readonly PeerId Stranger = KeyPair.FromSeed(new byte[32]).PeerId;

    private readonly MemoryTransport.Network _network = new();

    [Theory]
    [InlineData("/ip4/127.9.9.9", AddressScope.Loopback)]
    [InlineData("/ip4/0.0.0.0", AddressScope.Loopback)]
    [InlineData("/ip6/::", AddressScope.Loopback)]
    [InlineData("/ip6/::ffff:127.0.0.1", AddressScope.Loopback)]
    [InlineData("/dns4/2130706433", AddressScope.Loopback)]
    [InlineData("/dns/a.LocalHost.", AddressScope.Loopback)]
    [InlineData("/dns/10.0.0.1", AddressScope.Private)]
    [InlineData("/ip4/169.254.169.254", AddressScope.Private)]
    [InlineData("/ip6/fd00::1", AddressScope.Private)]
    [InlineData("/ip6/64:ff9b::10.0.0.1", AddressScope.Private)]
    [InlineData("/ip6/64:ff9b::11.0.0.1", AddressScope.Public)]
    [InlineData("/dns/notlocalhost", AddressScope.Public)]
    public void Host_has_the_scope_of_its_destination(string host, AddressScope scope) => Assert.Equal(scope, Multiaddr.Parse($"{host}/tcp/1").GetScope());

    [Theory]
    [InlineData(AddressScope.Loopback)]
    [InlineData(AddressScope.Private)]
    [InlineData(AddressScope.Public)]
    public async Task Identify_stores_and_sends_only_addresses_that_cover_the_distance(AddressScope distance)
    {
        await using var alice = await StartAsync();
        await using var bob = await StartAsync(All);
        alice.Switch.Listeners.Announce("test", All);

        await ConnectAsync(alice, bob, All[(int)distance]);

        Assert.Equal(All[(int)distance..].ToHashSet(), [.. alice.Switch.Find(bob.PeerId)!.Addresses]);
        var sent = bob.Switch.Find(alice.PeerId)!;
        Assert.Equal(All[(int)distance..], sent.Addresses);
        Assert.Equal(All[(int)distance..], IdentifyMessage.ReadRecord(sent.SignedRecord, alice.PeerId));
    }

    [Fact]
    public async Task Relayed_peer_is_distant_but_its_address_at_a_known_relay_is_stored()
    {
        await using var alice = await StartAsync();
        var circuit = Multiaddr.Parse($"{Loopback}/p2p/{Stranger}/p2p-circuit");
        var atKnownRelay = Multiaddr.Parse($"{Private}/p2p/{Stranger}/p2p-circuit");
        await using var bob = await StartAsync(circuit, atKnownRelay, Multiaddr.Parse($"/ip4/10.0.0.1/udp/1/p2p/{Stranger}/p2p-circuit"), Loopback, Public);
        alice.Switch.AddAddresses(Stranger, [Private], AddressScope.Private);

        await alice.Switch.DialAsync(circuit.WithPeer(bob.PeerId));

        await Eventually.TrueAsync(() => alice.Switch.Find(bob.PeerId)!.Protocols.Count > 0);
        Assert.Equal(new HashSet<Multiaddr> { circuit, atKnownRelay, Public }, [.. alice.Switch.Find(bob.PeerId)!.Addresses]);
    }

    [Theory]
    [InlineData(AddressScope.Loopback, false, AddressScope.Loopback)]
    [InlineData(AddressScope.Private, false, AddressScope.Private)]
    [InlineData(AddressScope.Private, true, AddressScope.Public)]
    public async Task Forwarded_record_is_as_distant_as_the_farthest_part_of_the_network(AddressScope neighbor, bool isGateway, AddressScope expected)
    {
        await using var alice = await StartAsync();
        await using var bob = await StartAsync(isGateway ? All : [Loopback, Private]);
        await ConnectAsync(alice, bob, All[(int)neighbor]);

        alice.Switch.AddAddresses(Stranger, All);

        Assert.Equal(All[(int)expected..], alice.Switch.Find(Stranger)!.Addresses);
    }

    [Fact]
    public async Task Peer_that_joins_the_public_network_stores_private_addresses_only_from_the_user()
    {
        await using var alice = await TestSwitch.StartAsync(o => o with { JoinsPublicNetwork = true });
        Multiaddr[] addresses = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/1"), Multiaddr.Parse("/ip4/10.0.0.1/tcp/1")];

        alice.Switch.AddAddresses(Stranger, addresses);
        Assert.Empty(alice.Switch.Find(Stranger)!.Addresses);

        alice.Switch.AddAddresses(Stranger, addresses, AddressScope.Loopback);
        Assert.Equal(addresses, alice.Switch.Find(Stranger)!.Addresses);
    }

    [Fact]
    public async Task Unusable_addresses_do_not_count_toward_the_limits_per_peer()
    {
        await using var alice = await TestSwitch.StartAsync();
        var usable = Multiaddr.Parse("/ip4/11.1.0.2/tcp/1");
        string[] kinds = ["/ip4/11.1.0.2/udp/{0}/quic-v1", "/ip4/10.0.0.1/tcp/{0}", "/ip4/11.1.0.2/udp/{0}/quic-v1/p2p/" + Stranger + "/p2p-circuit"];
        Multiaddr[] addresses =
        [
            .. kinds.SelectMany(kind => Enumerable.Range(1, 20).Select(port => Multiaddr.Parse(kind.Replace("{0}", $"{port}", StringComparison.Ordinal)))),
            usable,
        ];

        alice.Switch.AddAddresses(Stranger, addresses, AddressScope.Public);
        var read = KademliaMessages.FromWire([KademliaMessages.ToWire(new(Stranger, addresses))], 20, 8, a => alice.Switch.IsUsable(a, AddressScope.Public));

        Assert.Equal([usable], alice.Switch.Find(Stranger)!.Addresses);
        Assert.Equal([usable], Assert.Single(read).Addresses);
    }

    [Fact]
    public async Task Address_without_room_for_a_peer_id_is_not_stored()
    {
        await using var alice = await TestSwitch.StartAsync();
        alice.Switch.AddAddresses(Stranger, [Multiaddr.Parse($"/dns4/{new string('a', 1010)}/tcp/1/ws")], AddressScope.Public);
        Assert.Empty(alice.Switch.Find(Stranger)!.Addresses);
    }

    [Fact]
    public async Task Name_from_a_distant_peer_is_not_dialed_at_a_private_address_but_the_users_name_is()
    {
        await using var bob = await TestSwitch.StartAsync();
        await using var alice = await TestSwitch.StartAsync(o => o with { LookUpHost = (_, _, _) => Task.FromResult<IPAddress[]>([IPAddress.Loopback]) });
        alice.Switch.UseRelays();
        var port = bob.Address.GetValue("tcp");
        var learned = Multiaddr.Parse($"/dns4/evil.test/tcp/{port}");
        alice.Switch.AddAddresses(bob.PeerId, [learned, Multiaddr.Parse($"{learned}/ws")], AddressScope.Public);
        alice.Switch.AddAddresses(Stranger, [Multiaddr.Parse($"/dns4/relay.test/tcp/{port}/p2p/{bob.PeerId}/p2p-circuit")], AddressScope.Public);

        Func<Task>[] dials =
        [
            () => alice.EchoAsync(bob.PeerId, [1]),
            () => alice.EchoAsync(Stranger, [1]),
            () => alice.Switch.DialAsync(learned.WithPeer(bob.PeerId)),
            () => alice.Switch.DialLearnedAsync(Multiaddr.Parse($"/dns4/evicted.test/tcp/{port}/p2p/{bob.PeerId}"), default),
            () => alice.Switch.DialAsync(Multiaddr.Parse($"{learned}/ws/p2p/{bob.PeerId}")),
        ];
        foreach (var dial in dials)
        {
            Assert.Contains("has no public address", (await Assert.ThrowsAnyAsync<IOException>(dial)).Message, StringComparison.Ordinal);
        }

        await alice.Switch.DialAsync(Multiaddr.Parse($"/dns4/given.test/tcp/{port}/p2p/{bob.PeerId}"));
        Assert.Equal(AddressScope.Loopback, alice.Switch.GetDistance(bob.PeerId));
    }

    [Fact]
    public async Task DHT_exchanges_only_public_addresses_with_a_distant_peer()
    {
        await using var alice = await StartAsync();
        await using var bob = await StartAsync(All);
        await using var aliceDht = new KademliaService(alice.Switch);
        await using var bobDht = new KademliaService(bob.Switch);
        alice.Switch.Listeners.Announce("test", All);
        bob.Switch.AddAddresses(Stranger, [Private, Multiaddr.Parse("/ip4/11.9.0.2/udp/1")], AddressScope.Loopback);
        await ConnectAsync(alice, bob, Public);
        byte[] key = [0x12, 0x20, .. SHA256.HashData("key"u8)];

        var found = await aliceDht.FindPeerAsync(Stranger);
        await aliceDht.ProvideAsync(key);

        Assert.Equal([Multiaddr.Parse("/ip4/11.9.0.2/udp/1")], found!.Addresses);
        Assert.Equal([Public], (await bobDht.FindProvidersAsync(key, 1).SingleAsync()).Addresses);
    }

    [Fact]
    public void DHT_server_filters_the_addresses_that_it_stores_and_returns_by_the_distance_of_the_peer()
    {
        var (self, near) = (KeyPair.Generate().PeerId, KeyPair.Generate().PeerId);
        var server = new KademliaServer(self, new KademliaOptions(), _ => All, peer => a => peer == near || a.GetScope() == AddressScope.Public);
        byte[] key = [0x12, 0x20, .. SHA256.HashData("key"u8)];
        var now = DateTimeOffset.UnixEpoch;
        server.Handle(KademliaMessages.AddProvider(key, new(Stranger, All)), Stranger, now);
        server.Handle(KademliaMessages.AddProvider(key, new(near, All)), near, now);

        var providers = server.Handle(KademliaMessages.GetProviders(key), Stranger, now).Reply!.ProviderPeers;
        var closer = server.Handle(KademliaMessages.FindNode(near.Bytes.Span), Stranger, now).Reply!.CloserPeers;

        Assert.Equal([Public], server.GetKnownProviders(key, now).Single(p => p.Peer == Stranger).Addresses);
        Assert.Equal([Public, Public], KademliaMessages.FromWire(providers, 20, 8).SelectMany(p => p.Addresses));
        Assert.Equal([Public], KademliaMessages.FromWire(closer, 20, 8).SelectMany(p => p.Addresses));
    }

    private static async Task ConnectAsync(TestSwitch from, TestSwitch to, Multiaddr address)
    {
        await from.Switch.DialAsync(address.WithPeer(to.PeerId));
        await from.UntilIdentifiedAsync(to.PeerId);
        await to.UntilIdentifiedAsync(from.PeerId);
    }

    private async Task<TestSwitch> StartAsync(params Multiaddr[] listen)
    {
        var peer = await TestSwitch.StartAsync(o => o with { ListenAddresses = [] });
        peer.Switch.AddTransport(new MemoryTransport(_network));
        foreach (var address in listen)
        {
            await peer.Switch.ListenAsync(address);
        }

        return peer;
    }
}
