using FsCheck.Xunit;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Transport;

public class SavedPeersTests
{
    private static readonly IReadOnlySet<PeerId> NoConnections = new HashSet<PeerId>();
    private static readonly IReadOnlySet<PeerId> OneConnection = new HashSet<PeerId> { Peer(9).Peer };

    [Fact]
    public void Saved_peers_round_trip_with_the_most_recent_first()
    {
        var (a, b) = (Peer(1), Peer(2));
        var peers = RecentPeers.None.RecordConnected([a]).RecordConnected([b]);
        AssertSame([b, a], RecentPeers.Parse(peers.ToText()).Peers);
        AssertSame([b, a], RecentPeers.Parse(peers.ToText()).GetPeersToDial(NoConnections));
    }

    [Fact]
    public void Only_the_32_most_recent_peers_are_retained_with_their_latest_address()
    {
        var many = Enumerable.Range(1, RecentPeers.MaxPeers + 8).Select(Peer).ToList();
        var peers = many.Aggregate(RecentPeers.None, (known, address) => known.RecordConnected([address]));
        AssertSame(many.AsEnumerable().Reverse().Take(RecentPeers.MaxPeers), peers.Peers);

        var moved = many[^1] with { Addresses = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/9")] };
        AssertSame([moved], peers.RecordConnected([moved]).Peers.Take(1));
        Assert.Equal(RecentPeers.MaxPeers, peers.RecordConnected([moved]).Peers.Count());
    }

    [Fact]
    public void Malformed_lines_are_skipped()
    {
        var good = Peer(1);
        var text = $"rubbish\n{new string('x', 4000)}\n/ip4/127.0.0.1/tcp/4001\n{ToLine(good)}\n\0\uFFFD\n{ToLine(good)}\r\n/ip4/1.2.3.4/tcp/1/p2p/nobody";
        AssertSame([good], RecentPeers.Parse(text).Peers);
    }

    [Property]
    public void Arbitrary_text_is_parsed_without_throwing_and_within_the_limit(string?[] lines) =>
        Assert.InRange(RecentPeers.Parse(string.Join('\n', lines)).Peers.Count(), 0, RecentPeers.MaxPeers);

    [Fact]
    public void Unreachable_peer_is_no_longer_dialed_and_is_removed_only_when_another_is_reached()
    {
        var (gone, other) = (Peer(1), Peer(2));
        var peers = RecentPeers.Parse(ToLine(gone));
        for (var i = 0; i < RecentPeers.MaxFailures; i++)
        {
            AssertSame([gone], peers.GetPeersToDial(OneConnection));
            peers = peers.RecordFailure(gone.Peer, OneConnection);
        }

        Assert.Empty(peers.GetPeersToDial(OneConnection));
        AssertSame([gone], peers.RecordConnected([]).Peers);
        AssertSame([other], peers.RecordConnected([other]).Peers);
    }

    [Fact]
    public void Saved_peers_survive_a_time_without_network()
    {
        var (saved, first) = (Peer(1), Peer(2));
        var peers = Enumerable
            .Range(0, RecentPeers.MaxFailures)
            .Aggregate(RecentPeers.Parse(ToLine(saved)), (p, _) => p.RecordFailure(saved.Peer, NoConnections));
        AssertSame([first, saved], peers.RecordConnected([first]).Peers);
    }

    [Fact]
    public void Connected_or_previously_reached_peers_are_not_dialed()
    {
        var (a, b) = (Peer(1), Peer(2));
        var peers = RecentPeers.Parse($"{ToLine(a)}\n{ToLine(b)}");
        AssertSame([b], peers.GetPeersToDial(new HashSet<PeerId> { a.Peer }));
        AssertSame([b], peers.RecordConnected([a]).GetPeersToDial(OneConnection));
    }

    [Fact]
    public void Peer_without_connections_dials_all_saved_peers_regardless_of_failures()
    {
        var (a, b) = (Peer(1), Peer(2));
        var peers = Enumerable
            .Range(0, 2 * RecentPeers.MaxFailures)
            .Aggregate(RecentPeers.Parse($"{ToLine(a)}\n{ToLine(b)}").RecordConnected([a]), (p, _) =>
                p.RecordFailure(a.Peer, OneConnection).RecordFailure(b.Peer, OneConnection)
            );
        Assert.Empty(peers.GetPeersToDial(OneConnection));
        AssertSame([a, b], peers.GetPeersToDial(NoConnections));
    }

    [Fact]
    public void Relay_and_websocket_addresses_are_saved_even_if_the_peer_has_many_private_ones()
    {
        Multiaddr[] distant = [Multiaddr.Parse("/dns4/example.org/tcp/443/wss"), Multiaddr.Parse($"/ip4/11.0.0.1/tcp/4001/p2p/{Peer(1).Peer}/p2p-circuit")];
        var peer = Peer(2) with { Addresses = [.. Enumerable.Range(1, 12).Select(n => Multiaddr.Parse($"/ip4/172.17.0.{n}/tcp/4001")), .. distant] };

        var saved = Assert.Single(RecentPeers.Parse(RecentPeers.None.RecordConnected([peer]).ToText()).Peers);

        Assert.Equal(peer.Peer, saved.Peer);
        Assert.Equal(RecentPeers.MaxAddresses, saved.Addresses.Count);
        Assert.Empty(distant.Except(saved.Addresses));
    }

    [Fact]
    public void Peers_from_the_public_network_are_not_read_with_the_network_off()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-saved-");
        try
        {
            var off = new PeerOptions
            {
                DataDirectory = directory.FullName,
                Listen = [Multiaddr.Parse("/ip4/0.0.0.0/tcp/0")],
                Network = NetworkMode.Off,
            };
            PeersFile Open(NetworkMode mode) => new(off with { Network = mode }, NullLoggerFactory.Instance);
            var (friend, stranger) = (Peer(1), Peer(2));
            Open(NetworkMode.Off).Write(RecentPeers.None.RecordConnected([friend]));

            var joined = Open(NetworkMode.Public);
            joined.Write(joined.Read().RecordConnected([stranger]));

            AssertSame([stranger, friend], Open(NetworkMode.Public).Read().Peers);
            AssertSame([friend], Open(NetworkMode.Off).Read().Peers);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Theory]
    [InlineData(NetworkMode.Public, RpcService.ProtocolId, PeerRelation.Stranger, true)]
    [InlineData(NetworkMode.Public, RendezvousOptions.DhtProtocol, PeerRelation.Stranger, false)]
    [InlineData(NetworkMode.Off, RendezvousOptions.DhtProtocol, PeerRelation.Stranger, false)]
    [InlineData(NetworkMode.Circles, RpcService.ProtocolId, PeerRelation.Stranger, false)]
    [InlineData(NetworkMode.Circles, RpcService.ProtocolId, PeerRelation.Member, true)]
    public void Ipfs_nodes_are_not_saved_and_neither_are_strangers_in_circles_mode(NetworkMode mode, string protocol, PeerRelation relation, bool isSaved)
    {
        var (peer, directory) = (Peer(1).Peer, new FakePeerDirectory("self"));
        directory.Set(peer.ToString(), relation);
        var options = new PeerOptions
        {
            DataDirectory = "unused",
            Listen = [Multiaddr.Parse("/ip4/0.0.0.0/tcp/0")],
            Network = mode,
        };

        Assert.Equal(isSaved, BootstrapActor.IsNeighbor(new PeerRecord(peer, [], [protocol], null), options, directory));
    }

    private static PeerAddresses Peer(int port) => new(KeyPair.Generate().PeerId, [Multiaddr.Parse($"/ip4/127.0.0.1/tcp/{port}")]);

    private static string ToLine(PeerAddresses peer) => peer.Addresses.Single().WithPeer(peer.Peer).ToString();

    private static void AssertSame(IEnumerable<PeerAddresses> expected, IEnumerable<PeerAddresses> actual) =>
        Assert.Equal(expected.Select(ToLine), actual.Select(ToLine));
}
