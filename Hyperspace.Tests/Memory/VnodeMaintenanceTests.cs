using System.Collections.Immutable;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests when vnodes are replicated, fetched and deleted.</summary>
public class VnodeMaintenanceTests
{
    private static readonly TimeSpan Retry = TimeSpan.FromMinutes(1);

    [Fact]
    public void Unavailable_replica_delays_only_its_own_vnode()
    {
        var (progress, now) = (new ReplicaRepairScheduler(Retry), MemoryPeer.Now);
        progress.RecordReplication(1, "a b c", isComplete: false, areOnlyRecords: true);
        progress.RecordReplication(2, "a b d", isComplete: false, areOnlyRecords: true);
        var first = progress.Begin([1, 2], GetReplicas, now)!;
        Assert.Null(progress.Begin([1, 2], GetReplicas, now));
        progress.End(first, isComplete: false, now);

        var second = progress.Begin([1, 2], GetReplicas, now)!;
        Assert.Equal((1, 2), (first.Vnode, second.Vnode));
        progress.End(second, isComplete: true, now);
        Assert.Null(progress.Begin([1, 2], GetReplicas, now));
        Assert.Equal(1, progress.Begin([1, 2], GetReplicas, now + Retry)!.Vnode);

        static string GetReplicas(int vnode) => vnode == 1 ? "a b c" : "a b d";
    }

    [Fact]
    public void Record_that_fails_to_replicate_during_a_sync_is_retried()
    {
        var (progress, now) = (new ReplicaRepairScheduler(Retry), MemoryPeer.Now);
        var attempt = progress.Begin([1], _ => "a", now)!;
        progress.RecordReplication(1, "a", isComplete: false, areOnlyRecords: false);
        progress.End(attempt, isComplete: true, now);
        Assert.NotNull(progress.Begin([1], _ => "a", now));
    }

    [Fact]
    public void Vnode_is_replicated_again_when_its_replica_set_changes()
    {
        var (progress, now) = (new ReplicaRepairScheduler(Retry), MemoryPeer.Now);
        progress.RecordReplication(1, "a b", isComplete: true, areOnlyRecords: true);
        Assert.Null(progress.Begin([1], _ => "a b", now));
        Assert.Equal("a b c", progress.Begin([1], _ => "a b c", now)!.Replicas);
    }

    [Fact]
    public void Peer_fetches_its_vnodes_and_deletes_unassigned_ones_once_all_replicas_match()
    {
        var peers = Enumerable.Range(0, 20).Select(Peer).ToList();
        var ring = PlacementRing.Create([.. peers.Select(peer => new RingMember(peer, null))]);
        var (preferenceList, content, more) = (ring.PreferenceList(17), new VnodeContent(5, 1), new VnodeContent(6, 2));
        var outside = peers.First(peer => !preferenceList.Contains(peer));
        var table = new ReplicaTable(preferenceList.ToImmutableDictionary(peer => peer, peer => CreateReplicaPeer(peer, content)));

        Assert.Equal([17], Maintenance(preferenceList[0], default).GetVnodesToFetch(CreateReplicaPeer(preferenceList[1], content), ring, MemoryPeer.Now));
        Assert.Empty(Maintenance(preferenceList[0], content).GetVnodesToFetch(CreateReplicaPeer(preferenceList[1], content), ring, MemoryPeer.Now));
        Assert.Empty(Maintenance(preferenceList[5], default).GetVnodesToFetch(CreateReplicaPeer(preferenceList[1], content), ring, MemoryPeer.Now));

        // A peer with a leftover copy still fetches changes, so that it applies deletions even though it is not a current replica.
        Assert.Equal([17], Maintenance(preferenceList[5], content).GetVnodesToFetch(CreateReplicaPeer(preferenceList[1], more), ring, MemoryPeer.Now));

        Assert.Equal([(17, content)], Maintenance(outside, content).GetVnodesToDrop(ring, table));
        Assert.Empty(Maintenance(outside, more).GetVnodesToDrop(ring, table));
        Assert.Empty(Maintenance(preferenceList[5], content).GetVnodesToDrop(ring, table));
    }

    private static VnodeMaintenance Maintenance(PeerId self, VnodeContent content)
    {
        var maintenance = new VnodeMaintenance(self, new Random(1));
        maintenance.Set(17, content, hasChanged: false, MemoryPeer.Now);
        return maintenance;
    }

    private static ReplicaPeer CreateReplicaPeer(PeerId peer, VnodeContent content) =>
        new(peer, null, default, default, ImmutableDictionary<int, VnodeContent>.Empty.Add(17, content));

    private static PeerId Peer(int seed) => KeyPair.FromSeed([.. BitConverter.GetBytes(seed), .. new byte[28]]).PeerId;
}
