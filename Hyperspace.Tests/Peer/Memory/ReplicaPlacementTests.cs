using System.Net;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Records;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests how an author chooses, publishes and checks its ring.</summary>
public class ReplicaPlacementTests
{
    private readonly FakeTimeProvider _time = new(MemoryPeer.Now);

    [Fact]
    public void Joining_peer_moves_only_its_own_share_of_replicas()
    {
        var members = Enumerable.Range(0, 8).Select(Peer).ToList();
        var (before, after) = (new PlacementRing(members[..7]), new PlacementRing(members));
        var moved = 0;
        for (var vnode = 0; vnode < MemoryLimits.VnodeCount; vnode++)
        {
            var (old, now) = (before.PreferenceList(vnode).Take(3).ToHashSet(), after.PreferenceList(vnode).Take(3).ToHashSet());
            moved += now.Except(old).Count();
            Assert.Subset(old.Append(members[7]).ToHashSet(), now);
        }

        // The new peer gets one eighth of all replicas: 3 x 750 / 8 = 281.
        Assert.InRange(moved, 240, 320);
    }

    [Fact]
    public void Address_range_provides_at_most_one_member()
    {
        var crowd = Enumerable.Range(0, 40).Select(i => new RingCandidate(Peer(i), RingCandidate.GetAddressRange(IPAddress.Parse($"8.8.8.{i}")))).ToList();
        var others = Enumerable.Range(40, 5).Select(i => new RingCandidate(Peer(i), RingCandidate.GetAddressRange(IPAddress.Parse($"9.9.{i}.9"))));
        var members = RingCandidate.SelectMembers(Peer(99), crowd.Concat(others), isAuthorStoragePeer: false);
        Assert.Equal(6, members.Count);
        Assert.Single(members.Intersect(crowd.Select(candidate => candidate.Peer)));
        Assert.Null(RingCandidate.GetAddressRange(IPAddress.Parse("192.168.1.7")));
    }

    [Theory]
    [InlineData(30, false)]
    [InlineData(600, true)]
    public async Task Ring_moves_from_the_neighbors_to_the_closest_index_peers(int indexPeers, bool isLarge)
    {
        var index = new InMemoryIndex(_time) { Peers = [.. Enumerable.Range(100, indexPeers).Select(Peer)] };
        var (ring, _, _) = CreateRing(index, _ => 0.5);
        Assert.Equal(new[] { Peer(0), Peer(1), Peer(2) }.Order(), ring.Placement.Ring.Members);

        await ring.LookUpAsync(TimeSpan.Zero, CancellationToken.None);
        var closest = await index.FindPeersAsync(RingRecords.GetKey(Peer(0)), MemoryLimits.RingSize, CancellationToken.None);
        Assert.Equal(closest.Order(), ring.Placement.Ring.Members);
        Assert.Equal((isLarge, isLarge ? 0 : 2), (ring.IsLargeNetwork, ring.GetNeighbors().Count));

        // A lookup without a network changes nothing.
        index.Peers = [];
        await ring.LookUpAsync(TimeSpan.Zero, CancellationToken.None);
        Assert.Equal(closest.Order(), ring.Placement.Ring.Members);
    }

    [Fact]
    public void Ring_retains_an_absent_neighbor_for_a_while_and_drops_blocked_and_disreputable_ones()
    {
        var reputation = 0.5;
        var (ring, network, directory) = CreateRing(new InMemoryIndex(_time), _ => reputation);
        var before = ring.Placement;
        network.Join(Peer(0)).Disconnect(network.Join(Peer(1)));
        _time.Advance(TimeSpan.FromMinutes(14));
        Assert.Same(before, ring.Refresh());
        _time.Advance(TimeSpan.FromMinutes(2));
        Assert.Equal(new[] { Peer(0), Peer(2) }.Order(), ring.Refresh().Ring.Members);

        reputation = 0.2;
        Assert.Equal([Peer(0)], ring.Refresh().Ring.Members);
        reputation = 0.5;
        Assert.Equal(2, ring.Refresh().Ring.Members.Count);
        directory.Set(Peer(2).ToString(), PeerRelation.Blocked);
        Assert.Equal([Peer(0)], ring.Placement.Ring.Members);
    }

    [Fact]
    public async Task Publisher_sends_only_changed_records_and_renews_all_daily()
    {
        var (index, identity, ring) = (new InMemoryIndex(_time, RingRecords.RingKind, RingRecords.TermsKind), GoldenKeys.CreateIdentity(1), Ring(1, 2));
        using var exchange = ExchangeFixture.Create(identity.Keys, index, new FakePubSub(_time, RingRecords.Kind));
        var publisher = new RingPublisher(identity, new HybridClock(_time), exchange);
        List<string> notes = [];
        int Publish()
        {
            index.Published.Clear();
            publisher.Publish(ring, notes, _time.GetUtcNow());
            return index.Published.Count;
        }

        async Task<bool> IsListedAsync(string word) =>
            (await index.SearchAsync([RingRecords.GetTermKey(SearchTokenizer.GetQueryTerms(word)[0])], null, CancellationToken.None)).Items.Count > 0;

        Assert.Equal(0, Publish());
        notes.Add(string.Join(' ', Enumerable.Range(1000, 40)));
        Assert.Equal(1 + 3, Publish());
        Assert.Equal(0, Publish());
        notes.Insert(0, "ferry");
        Assert.Equal(1, Publish());
        Assert.True(await IsListedAsync("ferries"));
        notes[0] = "harbour";
        Assert.Equal(1, Publish());
        Assert.False(await IsListedAsync("ferries"));
        ring = Ring(1, 3);
        Assert.Equal(1, Publish());

        notes.Insert(0, string.Join(' ', Enumerable.Range(2000, 1000)));
        _time.Advance(TimeSpan.FromDays(1));
        Assert.Equal(1 + (MemoryLimits.MaxIndexedTerms / RingRecords.TermsPerList), Publish());
    }

    [Fact]
    public void Ring_record_is_rejected_if_it_is_too_large_outdated_or_on_another_authors_topic()
    {
        var (author, clock) = (GoldenKeys.CreateIdentity(1), new HybridClock(_time));
        var (older, newer) = (RingRecords.SealRing(author, [Peer(1)], clock.Next()), RingRecords.SealRing(author, [Peer(2)], clock.Next()));
        var cache = new RingCache(new InMemoryIndex(_time), _time, TimeSpan.FromHours(1));
        cache.Add(newer);
        cache.Add(older);
        cache.Add(RingRecords.SealRing(author, Enumerable.Range(0, MemoryLimits.RingSize + 1).Select(Peer), clock.Next()));
        cache.Add(SignedEnvelope.Seal(author.Keys, EnvelopeTypes.MemoryRing, new byte[] { 10, 2, 0, 9 }, clock.Next()));
        Assert.Equal([Peer(2)], cache.Find(author.PeerId)!.Members);

        Validation Receive(PeerId topic) => RingRecords.Kind.Validate(Topics.MemoryFor(topic.ToString()), newer.Bytes, MemoryPeer.Now);
        Assert.Equal((Validation.Accept, Validation.Ignore), (Receive(author.PeerId), Receive(Peer(2))));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Checks_become_hourly_whether_they_succeed_or_keep_failing(bool isComplete)
    {
        var scheduler = new ReplicaRepairScheduler(new MemoryOptions());
        var checks = new List<TimeSpan>();
        for (var elapsed = TimeSpan.Zero; elapsed < TimeSpan.FromDays(2); elapsed += TimeSpan.FromSeconds(10))
        {
            if (scheduler.TryBegin(MemoryPeer.Now + elapsed))
            {
                Assert.False(scheduler.TryBegin(MemoryPeer.Now + elapsed + TimeSpan.FromHours(1)));
                scheduler.End(isComplete, MemoryPeer.Now + elapsed);
                checks.Add(elapsed);
            }
        }

        Assert.Equal(isComplete ? TimeSpan.FromHours(1) : TimeSpan.FromSeconds(10), checks[1]);
        Assert.Equal(24, checks.Count(at => at >= TimeSpan.FromDays(1)));
        scheduler.Request(resetBackoff: true);
        Assert.True(scheduler.TryBegin(MemoryPeer.Now + checks[^1]));
    }

    private (LocalRing Ring, LoopbackNetwork Network, FakePeerDirectory Directory) CreateRing(InMemoryIndex index, Func<string, double> getReputation)
    {
        var (network, directory) = (
            new LoopbackNetwork { Protocols = [LocalRing.StorageProtocol] },
            new FakePeerDirectory(Peer(0).ToString(), PeerRelation.Stranger)
        );
        var node = network.Join(Peer(0));
        node.Connect(network.Join(Peer(1)));
        node.Connect(network.Join(Peer(2)));
        return (new LocalRing(node, index, directory, getReputation, _time, TimeSpan.FromMinutes(15), hostsReplicas: true), network, directory);
    }

    private static PlacementRing Ring(params int[] seeds) => new(seeds.Select(Peer));

    private static PeerId Peer(int seed)
    {
        using var keys = KeyPair.FromSeed([.. BitConverter.GetBytes(seed), .. new byte[28]]);
        return keys.PeerId;
    }
}
