using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Transport;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Tests.Circles;

public sealed class CircleTopicsTests : IDisposable
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(56);

    private readonly KeyPair _keys = KeyPair.Generate();
    private readonly EntrySigner _signer;
    private CirclesState _state;

    public CircleTopicsTests()
    {
        var clock = new HybridClock(TimeProvider.System);
        _signer = new EntrySigner(
            entry => SignedEnvelope.Seal(_keys, EnvelopeTypes.CircleEntry, entry.ToByteArray(), clock.Next(), null, Audience.Private),
            () => RandomNumberGenerator.GetBytes(MembershipLog.KeyBytes)
        );
        _state = new CirclesState(_keys.PeerId.ToString());
        Apply(_state.Create("team", new MemberProfile(), _signer));
    }

    private IReadOnlyList<RendezvousTopic> Topics => CircleTopics.Create(_state, Now);

    public void Dispose() => _keys.Dispose();

    [Fact]
    public void Inviter_is_announced_only_while_a_ticket_is_open()
    {
        Assert.Empty(Topics);
        var inviter = Convert.ToHexString(CircleTopics.GetInviterSecret(_keys.PeerId));

        Apply(_state.Invite(new CircleCommands.Invite("team", TimeSpan.FromHours(1), false), "ticket", Now));
        Assert.Equal((inviter, true), (Assert.Single(Topics).Id, Topics[0].IsAnnounced));
        Assert.Empty(CircleTopics.Create(_state, Now.AddHours(1)));

        Apply(_state.Admit("ticket", KeyPair.Generate().PeerId.ToString(), new MemberProfile(), Now, _signer));
        Assert.NotEqual(inviter, Assert.Single(Topics).Id);
    }

    [Fact]
    public void After_a_removal_the_old_key_is_still_read_but_no_longer_announced()
    {
        var (offline, removed) = (Admit(), Admit());
        var before = Assert.Single(Topics);
        Assert.Equal(new[] { offline, removed }.Order(), before.Peers!.Order());

        Apply(_state.Remove(new CircleCommands.Remove("team", removed.ToString()), _signer));

        Assert.Equal([(false, true), (true, false)], Topics.Select(topic => (topic.Id == before.Id, topic.IsAnnounced)));
        Assert.All(Topics, topic => Assert.Equal(offline, Assert.Single(topic.Peers!)));
    }

    [Fact]
    public void Blocked_member_is_not_looked_for()
    {
        Apply(_state.SetRelation(new CircleCommands.SetRelation(Admit().ToString(), PeerRelation.Blocked)));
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
            Inviter = ByteString.CopyFrom(_keys.PeerId.Bytes.Span),
            Addresses = { Tickets.SelectAddresses(addresses.Select(Multiaddr.Parse)) },
            Secret = ByteString.CopyFrom(new byte[Tickets.SecretBytes]),
            ExpiresS = (ulong)Now.ToUnixTimeSeconds(),
        };

        var text = Tickets.Format(ticket);

        Assert.InRange(text.Length, 1, 360);
        var parsed = MemberProfiles.ParseAddresses(Tickets.Parse(text)!.Addresses).Select(address => address.ToString());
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
        var peer = KeyPair.Generate().PeerId;
        Apply(_state.Invite(new CircleCommands.Invite("team", TimeSpan.FromHours(1), false), peer.ToString(), Now));
        Apply(_state.Admit(peer.ToString(), peer.ToString(), new MemberProfile(), Now, _signer));
        return peer;
    }

    private void Apply(Reply<ICircleEvent[]> decision) => _state = decision.Value!.Aggregate(_state, (state, evt) => state.Apply(evt));
}
