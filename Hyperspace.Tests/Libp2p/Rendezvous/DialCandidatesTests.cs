using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Tests.Libp2p.Rendezvous;

public sealed class DialCandidatesTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(56);
    private static readonly RendezvousView Alone = new(3, new HashSet<PeerId>(), 0, []);
    private static readonly Multiaddr NewAddress = Multiaddr.Parse("/ip4/11.2.0.2/tcp/1");

    private readonly DialCandidates _candidates = new();

    [Fact]
    public void Flood_of_strangers_is_bounded_and_leaves_room_for_a_wanted_peer()
    {
        for (var i = 0; i < RendezvousLimits.MaxCandidates + 50; i++)
        {
            _candidates.Offer(CreateProvider(), isWanted: false, Now);
        }

        Assert.Equal(RendezvousLimits.MaxCandidates, _candidates.Count);
        Assert.InRange(_candidates.Take(Alone).Count, 1, RendezvousLimits.MaxConcurrentDials - 1);
        Assert.Empty(_candidates.Take(Alone));

        var member = CreateProvider();
        _candidates.Offer(member, isWanted: true, Now);
        Assert.Equal([member.Peer], _candidates.Take(Alone));
    }

    [Fact]
    public void Dead_provider_is_redialed_with_backoff_or_when_it_has_a_new_address()
    {
        var dead = CreateProvider();
        var dialed = Enumerable.Range(0, 20).Where(second => OfferAndDial(dead, CandidateOutcome.Unreachable, Now.AddSeconds(second))).ToList();
        Assert.Equal([0, 1, 3, 7, 15], dialed);

        Assert.True(OfferAndDial(dead with { Addresses = [NewAddress] }, CandidateOutcome.Unreachable, Now.AddSeconds(20)));
        Assert.False(OfferAndDial(dead, CandidateOutcome.Unreachable, Now.AddSeconds(20)));
    }

    [Fact]
    public void Address_that_arrives_during_a_failing_dial_is_tried_next()
    {
        var provider = CreateProvider();
        _candidates.Offer(provider, isWanted: false, Now);
        Assert.Single(_candidates.Take(Alone));
        _candidates.Offer(provider with { Addresses = [NewAddress] }, isWanted: false, Now);
        Assert.Empty(_candidates.Take(Alone));

        _candidates.Complete(provider.Peer, CandidateOutcome.Unreachable, Now);
        Assert.Equal([provider.Peer], _candidates.Take(Alone));
    }

    [Fact]
    public void Impostor_is_not_redialed_even_at_a_new_address()
    {
        var impostor = CreateProvider();
        Assert.True(OfferAndDial(impostor, CandidateOutcome.Impostor, Now));
        _candidates.OnNetworkChanged(Now);
        Assert.False(OfferAndDial(impostor with { Addresses = [NewAddress] }, CandidateOutcome.Impostor, Now.AddHours(1)));
    }

    [Fact]
    public void With_enough_neighbors_only_missing_wanted_peers_are_dialed()
    {
        var neighbors = Enumerable.Range(0, RendezvousLimits.EnoughNeighbors).Select(_ => CreateProvider()).ToList();
        var member = CreateProvider();
        _candidates.Offer(CreateProvider(), isWanted: false, Now);
        _candidates.Offer(neighbors[0], isWanted: true, Now);
        _candidates.Offer(member, isWanted: true, Now);

        Assert.Equal([member.Peer], _candidates.Take(Alone with { Neighbors = neighbors.Select(n => n.Peer).ToHashSet(), DialedNeighbors = neighbors.Count }));
    }

    private static PeerAddresses CreateProvider() => new(KeyPair.Generate().PeerId, [Multiaddr.Parse("/ip4/11.1.0.2/tcp/1")]);

    private bool OfferAndDial(PeerAddresses provider, CandidateOutcome outcome, DateTimeOffset now)
    {
        _candidates.Offer(provider, isWanted: false, now);
        var isDialed = _candidates.Take(Alone).Count > 0;
        if (isDialed)
        {
            _candidates.Complete(provider.Peer, outcome, now);
        }

        return isDialed;
    }
}
