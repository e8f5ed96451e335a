using FsCheck.Xunit;
using Hyperspace.Actors.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Transport;

public class SavedPeersTests
{
    private static readonly IReadOnlySet<PeerId> NoConnections = new HashSet<PeerId>();
    private static readonly IReadOnlySet<PeerId> OneConnection = new HashSet<PeerId> { Address(9).PeerId! };

    [Fact]
    public void Saved_peers_round_trip_with_the_most_recent_first()
    {
        var (a, b) = (Address(1), Address(2));
        var peers = RecentPeers.None.RecordConnected([a]).RecordConnected([b]);
        Assert.Equal([b, a], RecentPeers.Parse(peers.ToText()).Addresses);
        Assert.Equal([b, a], RecentPeers.Parse(peers.ToText()).GetAddressesToDial(NoConnections));
    }

    [Fact]
    public void Only_the_32_most_recent_peers_are_retained_with_their_latest_address()
    {
        var many = Enumerable.Range(1, RecentPeers.MaxPeers + 8).Select(Address).ToList();
        var peers = many.Aggregate(RecentPeers.None, (known, address) => known.RecordConnected([address]));
        Assert.Equal(many.AsEnumerable().Reverse().Take(RecentPeers.MaxPeers), peers.Addresses);

        var moved = Multiaddr.Parse("/ip4/127.0.0.1/tcp/9").WithPeer(many[^1].PeerId!);
        Assert.Equal(moved, peers.RecordConnected([moved]).Addresses.First());
        Assert.Equal(RecentPeers.MaxPeers, peers.RecordConnected([moved]).Addresses.Count());
    }

    [Fact]
    public void Malformed_lines_are_skipped()
    {
        var good = Address(1);
        var text = $"rubbish\n{new string('x', 4000)}\n/ip4/127.0.0.1/tcp/4001\n{good}\n\0\uFFFD\n{good}\r\n/ip4/1.2.3.4/tcp/1/p2p/nobody";
        Assert.Equal([good], RecentPeers.Parse(text).Addresses);
    }

    [Property]
    public void Arbitrary_text_is_parsed_without_throwing_and_within_the_limit(string?[] lines) =>
        Assert.InRange(RecentPeers.Parse(string.Join('\n', lines)).Addresses.Count(), 0, RecentPeers.MaxPeers);

    [Fact]
    public void Unreachable_peer_is_no_longer_dialed_and_is_removed_only_when_another_is_reached()
    {
        var (gone, other) = (Address(1), Address(2));
        var peers = RecentPeers.Parse(gone.ToString());
        for (var i = 0; i < RecentPeers.MaxFailures; i++)
        {
            Assert.Equal([gone], peers.GetAddressesToDial(OneConnection));
            peers = peers.RecordFailure(gone);
        }

        Assert.Empty(peers.GetAddressesToDial(OneConnection));
        Assert.Equal([gone], peers.RecordConnected([]).Addresses);
        Assert.Equal([other], peers.RecordConnected([other]).Addresses);
    }

    [Fact]
    public void Connected_or_previously_reached_peers_are_not_dialed()
    {
        var (a, b) = (Address(1), Address(2));
        var peers = RecentPeers.Parse($"{a}\n{b}");
        Assert.Equal([b], peers.GetAddressesToDial(new HashSet<PeerId> { a.PeerId! }));
        Assert.Equal([b], peers.RecordConnected([a]).GetAddressesToDial(OneConnection));
    }

    [Fact]
    public void Peer_without_connections_dials_all_saved_peers_regardless_of_failures()
    {
        var (a, b) = (Address(1), Address(2));
        var peers = Enumerable
            .Range(0, 2 * RecentPeers.MaxFailures)
            .Aggregate(RecentPeers.Parse($"{a}\n{b}").RecordConnected([a]), (p, _) => p.RecordFailure(a).RecordFailure(b));
        Assert.Empty(peers.GetAddressesToDial(OneConnection));
        Assert.Equal([a, b], peers.GetAddressesToDial(NoConnections));
    }

    private static Multiaddr Address(int port) => Multiaddr.Parse($"/ip4/127.0.0.1/tcp/{port}").WithPeer(KeyPair.Generate().PeerId);
}
