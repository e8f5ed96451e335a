using System.Collections.Immutable;
using System.Net;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Memory;

public class ReplicaPlacementTests
{
    [Fact]
    public void Joining_peer_moves_only_its_own_share_of_replicas()
    {
        var members = Enumerable.Range(0, 11).Select(i => new RingMember(Peer(i), null)).ToList();
        var (before, after) = (PlacementRing.Create(members[..10]), PlacementRing.Create(members));
        var moved = 0;
        for (var vnode = 0; vnode < MemoryLimits.VnodeCount; vnode++)
        {
            var (old, now) = (before.PreferenceList(vnode).Take(3).ToHashSet(), after.PreferenceList(vnode).Take(3).ToHashSet());
            moved += now.Except(old).Count();
            Assert.Subset(old.Append(members[10].Peer).ToHashSet(), now);
        }

        // The new peer gets one eleventh of all replicas: 3 x 750 / 11 = 205.
        Assert.InRange(moved, 170, 240);
    }

    [Fact]
    public void Address_range_holds_at_most_one_replica_of_a_vnode()
    {
        var crowd = Enumerable.Range(0, 40).Select(i => new RingMember(Peer(i), RingMember.GetAddressRange(IPAddress.Parse($"8.8.8.{i}"))));
        var others = Enumerable.Range(40, 5).Select(i => new RingMember(Peer(i), RingMember.GetAddressRange(IPAddress.Parse($"9.9.{i}.9"))));
        var members = crowd.Concat(others).ToList();
        var ring = PlacementRing.Create(members);
        Assert.All(Enumerable.Range(0, MemoryLimits.VnodeCount), vnode =>
            Assert.InRange(ring.PreferenceList(vnode).Take(3).Count(peer => members.FindIndex(m => m.Peer == peer) < 40), 0, 1)
        );
        Assert.Null(RingMember.GetAddressRange(IPAddress.Loopback));
        Assert.Null(RingMember.GetAddressRange(IPAddress.Parse("192.168.1.7")));
    }

    [Fact]
    public void Recall_queries_two_replicas_per_vnode_prefers_complete_ones_and_fails_over()
    {
        var peers = Enumerable.Range(0, 6).Select(Peer).ToList();
        var ring = PlacementRing.Create([.. peers.Select(peer => new RingMember(peer, null))]);
        var preferenceList = ring.PreferenceList(17);

        // The first replica peer has just joined and has no data yet.
        var table = new ReplicaTable(preferenceList.Skip(1).ToImmutableDictionary(peer => peer, peer => CreateReplicaPeer(peer, (17, 5))));
        var plan = new RecallPlan(new ReplicaPlacement(Peer(99), ring, table));
        var asked = plan.Next();
        Assert.All(Enumerable.Range(0, MemoryLimits.VnodeCount), vnode =>
            Assert.Equal(2, asked.Where(a => a.Vnodes.Concat(a.Uncounted).Contains(vnode)).Select(a => a.Peer).Distinct().Count())
        );
        Assert.Equal(MemoryLimits.VnodeCount, asked.Sum(a => a.Vnodes.Count));
        Assert.DoesNotContain(asked, a => a.Peer == preferenceList[0] && a.Vnodes.Concat(a.Uncounted).Contains(17));

        var failed = asked[0].Peer;
        plan.MarkFailed(failed);
        asked.Where(a => a.Peer != failed).ToList().ForEach(plan.MarkCompleted);
        var again = plan.Next();
        Assert.DoesNotContain(again, a => a.Peer == failed);
        Assert.Equal(asked.Where(a => a.Peer == failed).SelectMany(a => a.Vnodes).Order(), again.SelectMany(a => a.Vnodes).Order());
        again.ToList().ForEach(plan.MarkCompleted);
        Assert.Empty(plan.Next());
    }

    [Fact]
    public void Recall_does_not_query_a_former_replica_instead_of_a_current_replica()
    {
        var peers = Enumerable.Range(0, 6).Select(Peer).ToList();
        var ring = PlacementRing.Create([.. peers.Select(peer => new RingMember(peer, null))]);

        // All peers announced the same content, but newer notes exist only on the first three.
        var table = new ReplicaTable(peers.ToImmutableDictionary(peer => peer, peer => CreateReplicaPeer(peer, (17, 5))));
        foreach (var self in peers)
        {
            var plan = new RecallPlan(new ReplicaPlacement(self, ring, table)).Next();
            var asked = plan.Where(a => a.Vnodes.Concat(a.Uncounted).Contains(17)).Select(a => a.Peer);
            Assert.Subset(ring.PreferenceList(17).Take(3).ToHashSet(), asked.ToHashSet());

            // Five of the six peers are enough to cover two of the three replicas of every vnode.
            Assert.Equal(5, plan.Count);
        }
    }

    [Fact]
    public void Recall_sends_fingerprints_of_locally_searched_vnodes_to_the_second_replica()
    {
        var peers = Enumerable.Range(0, 6).Select(Peer).ToList();
        var ring = PlacementRing.Create([.. peers.Select(peer => new RingMember(peer, null))]);
        var vnodes = Enumerable.Range(0, MemoryLimits.VnodeCount).ToList();
        var table = new ReplicaTable(
            peers.ToImmutableDictionary(
                peer => peer,
                peer => CreateReplicaPeer(peer, [.. vnodes.Where(vnode => ring.IsReplica(peer, vnode)).Select(vnode => (vnode, 5))])
            )
        );
        var asked = new RecallPlan(new ReplicaPlacement(peers[0], ring, table)).Next();
        var own = asked[0];
        Assert.Equal(peers[0], own.Peer);
        Assert.Empty(own.Searched);
        Assert.Equal(own.Vnodes.Count, asked.Sum(a => a.Searched.Count));
        Assert.All(asked.Skip(1), a =>
        {
            Assert.Equal(a.Uncounted.Where(own.Vnodes.Contains).Order(), a.Uncounted.Take(a.Searched.Count).Order());
            Assert.All(a.Searched, fingerprint => Assert.Equal(1UL, fingerprint));
        });
    }

    [Fact]
    public void Single_peer_queries_itself_once()
    {
        var plan = new RecallPlan(new ReplicaPlacement(Peer(1), PlacementRing.Create([new RingMember(Peer(1), null)]), ReplicaTable.Empty));
        plan.MarkCompleted(Assert.Single(plan.Next()));
        Assert.Empty(plan.Next());
    }

    [Fact]
    public void Long_absent_peer_is_removed_and_an_older_announcement_is_ignored()
    {
        var now = MemoryPeer.Now;
        var table = ReplicaTable.Empty.With(CreateReplicaPeer(Peer(1), (3, 1)) with { LastSeen = now, Announced = new Actors.Identity.HybridTime(5, 0) });
        Assert.Same(table, table.With(CreateReplicaPeer(Peer(1)) with { Announced = new Actors.Identity.HybridTime(4, 0) }));
        Assert.Single(table.Refresh([], now.AddMinutes(14), TimeSpan.FromMinutes(15), _ => []).Replicas);
        Assert.Single(table.Refresh([Peer(1)], now.AddMinutes(16), TimeSpan.FromMinutes(15), _ => []).Replicas);
        Assert.Empty(table.Refresh([], now.AddMinutes(16), TimeSpan.FromMinutes(15), _ => []).Replicas);
    }

    [Fact]
    public void Observed_address_range_overrides_a_false_announced_range()
    {
        var (claimed, real) = (RingMember.GetAddressRange(IPAddress.Parse("9.9.9.9")), RingMember.GetAddressRange(IPAddress.Parse("8.8.8.8")));
        var announced = CreateReplicaPeer(Peer(1)) with { Range = claimed, LastSeen = MemoryPeer.Now };
        string? Seen(ReplicaTable table, params string[] from) =>
            table.Refresh([Peer(1)], MemoryPeer.Now, TimeSpan.FromMinutes(15), _ => [.. from.Select(IPAddress.Parse)]).Replicas[Peer(1)].VerifiedRange;

        var table = ReplicaTable.Empty.With(announced);
        Assert.Null(Seen(table, "9.9.9.1"));
        Assert.Null(Seen(table, "8.8.8.8", "9.9.9.1"));
        Assert.Null(Seen(table, "10.0.0.1"));
        Assert.Equal(real, Seen(table, "8.8.8.8"));
        Assert.Null(Seen(ReplicaTable.Empty.With(announced with { Range = null }), "8.8.8.8"));

        // The observed range is retained when the peer goes offline or sends a new announcement.
        table = table.Refresh([Peer(1)], MemoryPeer.Now, TimeSpan.FromMinutes(15), _ => [IPAddress.Parse("8.8.8.8")]);
        table = table.With(announced with { Announced = new Actors.Identity.HybridTime(7, 0) });
        Assert.Equal(real, table.Replicas[Peer(1)].VerifiedRange);
    }

    private static ReplicaPeer CreateReplicaPeer(PeerId peer, params (int Vnode, int Count)[] vnodes) =>
        new(peer, null, default, default, vnodes.ToImmutableDictionary(vnode => vnode.Vnode, vnode => new VnodeContent(vnode.Count, 1)));

    private static PeerId Peer(int seed) => KeyPair.FromSeed([.. BitConverter.GetBytes(seed), .. new byte[28]]).PeerId;
}
