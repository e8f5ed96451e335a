using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Tests.Circles;

public sealed class CircleTopicsTests
{
    private readonly SimulatedMember _admin = new(Random.Shared);

    public CircleTopicsTests() => _admin.Create();

    private IReadOnlyList<RendezvousTopic> Topics => CircleTopics.Create(_admin.State);

    [Fact]
    public void Member_whose_clock_is_two_hours_off_looks_under_the_announced_key_at_any_time_of_day()
    {
        Admit();
        var cases = from hour in Enumerable.Range(0, 24) from skew in (int[])[-2, 2] select (Now: _admin.State.Now.AddHours(hour), Skew: skew);

        Assert.All(cases, c => Assert.Contains(Topics[0].GetKey(c.Now), Topics[0].GetLookupKeys(c.Now.AddHours(c.Skew))));
    }

    [Fact]
    public void Inviter_is_announced_only_while_a_ticket_is_open()
    {
        Assert.Empty(Topics);
        var inviter = Convert.ToHexString(CircleTopics.GetInviterSecret(_admin.Keys.PeerId));

        var ticket = _admin.Invite();
        Assert.Equal((inviter, true), (Assert.Single(Topics).Id, Topics[0].IsAnnounced));
        Assert.Empty(CircleTopics.Create(_admin.State with { Now = _admin.State.Now.AddHours(1) }));

        _admin.Admit(new SimulatedMember(Random.Shared), ticket);
        Assert.NotEqual(inviter, Assert.Single(Topics).Id);
    }

    [Fact]
    public void After_a_removal_the_old_key_is_still_read_but_no_longer_announced()
    {
        var (offline, removed) = (Admit(), Admit());
        var before = Assert.Single(Topics);
        Assert.Equal(new[] { offline, removed }.Order(), before.Peers!.Order());

        _admin.Execute(_admin.State.SetRole("team", new(CircleRole.None, [removed.ToString()]), [""], null, _admin.Signer));

        Assert.Equal([(false, true), (true, false)], Topics.Select(topic => (topic.Id == before.Id, topic.IsAnnounced)));
        Assert.All(Topics, topic => Assert.Equal(offline, Assert.Single(topic.Peers!)));
    }

    [Fact]
    public void Member_that_joined_after_a_ticket_was_issued_is_announced_under_it_until_it_expires()
    {
        var secret = Convert.ToHexString(CircleTopics.GetTicketSecret(_admin.Invite(isReusable: true)));
        var member = new SimulatedMember(Random.Shared);
        _admin.Admit(member);
        Assert.Contains(CircleTopics.Create(member.State), topic => topic.IsAnnounced && topic.Id == secret);

        member.Pass(TimeSpan.FromHours(1));
        Assert.DoesNotContain(CircleTopics.Create(member.State), topic => topic.Id == secret);
    }

    [Fact]
    public void Blocked_member_is_not_looked_for()
    {
        var member = Admit().ToString();
        _admin.Execute(_admin.State.SetRelation(new CircleCommands.SetRelation(member, PeerRelation.Blocked)));
        Assert.Empty(Assert.Single(Topics).Peers!);
    }

    [Theory]
    [InlineData(NetworkMode.Public, 1)]
    [InlineData(NetworkMode.Circles, 0)]
    public void Only_a_public_peer_uses_the_key_that_everybody_knows(NetworkMode mode, int publicTopics)
    {
        Admit();
        var topics = PublicRendezvous.GetTopics(new PeerOptions { DataDirectory = "unused", Network = mode }, Topics);
        Assert.Equal((publicTopics, 1), (topics.Count(topic => topic.Peers is null), topics.Count(topic => topic.Peers is not null)));
    }

    [Fact]
    public void Built_in_bootstrap_addresses_parse_and_name_their_peers() =>
        Assert.All(PublicRendezvous.BuiltInBootstrap, address => Assert.NotNull(Multiaddr.Parse(address).PeerId));

    [Fact]
    public void Ticket_of_a_laptop_with_many_addresses_is_short_and_names_each_relay_and_the_lan()
    {
        var relays = new[] { KeyPair.Generate().PeerId, KeyPair.Generate().PeerId };
        string[] addresses =
        [
            "/ip4/127.0.0.1/tcp/7421",
            .. Enumerable.Range(1, 30).Select(n => $"/ip4/192.168.{n}.2/tcp/7421"),
            .. relays.SelectMany(relay => new[] { $"/ip6/2a00::1/tcp/4001/p2p/{relay}/p2p-circuit", $"/ip4/11.1.0.2/tcp/4001/p2p/{relay}/p2p-circuit" }),
        ];
        var ticket = new CircleTicket
        {
            Contacts =
            {
                new CircleContact
                {
                    Peer = ByteString.CopyFrom(_admin.Keys.PeerId.Bytes.Span),
                    Addresses = { Tickets.SelectAddresses(addresses.Select(Multiaddr.Parse)) },
                },
            },
            Secret = ByteString.CopyFrom(new byte[Tickets.SecretBytes]),
            Circle = ByteString.CopyFrom(new byte[Tickets.CircleIdBytes]),
        };

        var text = Tickets.Format(ticket);

        Assert.InRange(text.Length, 1, 380);
        var parsed = MemberProfiles.ParseAddresses(Tickets.Parse(text)!.Contacts[0].Addresses).Select(address => address.ToString());
        Assert.Equal([addresses[1], addresses[^3], addresses[^1]], parsed.Take(3));
    }

    [Theory]
    [InlineData("/ip4/127.0.0.1/tcp/7421 /ip6/::1/tcp/7421 /ip4/192.168.1.2/tcp/7421", "/ip4/192.168.1.2/tcp/7421")]
    [InlineData("/ip4/127.0.0.1/tcp/7421 /ip6/::1/tcp/7421", "/ip4/127.0.0.1/tcp/7421 /ip6/::1/tcp/7421")]
    [InlineData("/ip4/127.0.0.1/tcp/7000 /ip4/192.168.1.2/tcp/7421", "/ip4/192.168.1.2/tcp/7421 /ip4/127.0.0.1/tcp/7000")]
    public void Ticket_contains_a_loopback_address_only_if_its_port_has_no_other_address(string listening, string expected) =>
        Assert.Equal(expected, string.Join(' ', MemberProfiles.ParseAddresses([.. Tickets.SelectAddresses(listening.Split(' ').Select(Multiaddr.Parse))])));

    private PeerId Admit()
    {
        var peer = new SimulatedMember(Random.Shared);
        _admin.Admit(peer);
        return peer.Keys.PeerId;
    }
}
