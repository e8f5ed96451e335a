using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Transport;

public class PeerRelaysTests
{
    private static readonly PeerOptions Joined = new()
    {
        DataDirectory = "unused",
        Network = NetworkMode.Public,
        Listen = [Multiaddr.Parse("/ip4/0.0.0.0/tcp/0")],
    };

    [Fact]
    public void Full_peer_relays_only_if_it_joins_the_network()
    {
        Assert.True(PeerRelays.GetServiceOptions(Joined, null) is { DailyBudget: RelayServiceLimits.DailyBudget, MembersOnly: false });
        Assert.True(PeerRelays.GetServiceOptions(Joined with { Network = NetworkMode.Circles }, null) is { MembersOnly: true });
        Assert.Null(PeerRelays.GetServiceOptions(Joined with { Network = NetworkMode.Off }, null));
        Assert.Null(PeerRelays.GetServiceOptions(Joined with { Listen = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/0")] }, null));
        Assert.Null(PeerRelays.GetServiceOptions(Joined with { Profile = PeerProfile.Light }, null));
    }

    [Fact]
    public void Relay_outside_the_network_has_a_budget_too()
    {
        var relay = Joined with { Profile = PeerProfile.Relay, Network = NetworkMode.Off };
        Assert.Equal(RelayServiceLimits.DailyBudget, PeerRelays.GetServiceOptions(relay, null)!.DailyBudget);
        Assert.Equal(5, PeerRelays.GetServiceOptions(relay with { RelayBudget = 5 }, null)!.DailyBudget);
    }

    [Fact]
    public void Members_rank_before_other_Hyperspace_peers_and_IPFS_nodes_and_only_members_relay_for_free()
    {
        using KeyPair member = KeyPair.Generate(),
            other = KeyPair.Generate();
        var directory = new FakePeerDirectory();
        directory.AddCircle("team", member.PeerId.ToString());
        Assert.Equal(RelayRank.Trusted, PeerRelays.Rank(directory, new PeerRecord(member.PeerId, [], [RpcService.ProtocolId], null)));
        Assert.Equal(RelayRank.Preferred, PeerRelays.Rank(directory, new PeerRecord(other.PeerId, [], [RpcService.ProtocolId], null)));
        Assert.Equal(RelayRank.Other, PeerRelays.Rank(directory, new PeerRecord(other.PeerId, [], [], null)));

        var isMember = PeerRelays.GetServiceOptions(Joined, directory)!.IsMember;
        Assert.True(isMember(member.PeerId));
        Assert.False(isMember(other.PeerId));
    }
}
