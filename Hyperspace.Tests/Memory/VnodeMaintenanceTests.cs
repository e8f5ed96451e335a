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
        var (progress, now) = (new CopyProgress(Retry), MemoryPeer.Now);
        progress.Stored(1, "a b c", isComplete: false, areAll: true);
        progress.Stored(2, "a b d", isComplete: false, areAll: true);
        var first = progress.Begin([1, 2], HoldersOf, now)!;
        Assert.Null(progress.Begin([1, 2], HoldersOf, now));
        progress.End(first, isComplete: false, now);

        var second = progress.Begin([1, 2], HoldersOf, now)!;
        Assert.Equal((1, 2), (first.Vnode, second.Vnode));
        progress.End(second, isComplete: true, now);
        Assert.Null(progress.Begin([1, 2], HoldersOf, now));
        Assert.Equal(1, progress.Begin([1, 2], HoldersOf, now + Retry)!.Vnode);

        static string HoldersOf(int vnode) => vnode == 1 ? "a b c" : "a b d";
    }

    [Fact]
    public void Record_that_fails_to_replicate_during_a_sync_is_retried()
    {
        var (progress, now) = (new CopyProgress(Retry), MemoryPeer.Now);
        var attempt = progress.Begin([1], _ => "a", now)!;
        progress.Stored(1, "a", isComplete: false, areAll: false);
        progress.End(attempt, isComplete: true, now);
        Assert.NotNull(progress.Begin([1], _ => "a", now));
    }

    [Fact]
    public void Vnode_is_replicated_again_when_its_replica_set_changes()
    {
        var (progress, now) = (new CopyProgress(Retry), MemoryPeer.Now);
        progress.Stored(1, "a b", isComplete: true, areAll: true);
        Assert.Null(progress.Begin([1], _ => "a b", now));
        Assert.Equal("a b c", progress.Begin([1], _ => "a b c", now)!.Holders);
    }

    [Fact]
    public void Peer_fetches_its_vnodes_and_deletes_unassigned_ones_once_all_replicas_match()
    {
        var peers = Enumerable.Range(0, 20).Select(Peer).ToList();
        var ring = PlacementRing.Of([.. peers.Select(peer => new RingMember(peer, null))]);
        var (line, content, more) = (ring.LineOf(17), new VnodeContent(5, 1), new VnodeContent(6, 2));
        var outside = peers.First(peer => !line.Contains(peer));
        var table = new HolderTable(line.ToImmutableDictionary(peer => peer, peer => Holder(peer, content)));

        Assert.Equal([17], Maintenance(line[0], default).ToFetch(Holder(line[1], content), ring, MemoryPeer.Now));
        Assert.Empty(Maintenance(line[0], content).ToFetch(Holder(line[1], content), ring, MemoryPeer.Now));
        Assert.Empty(Maintenance(line[5], default).ToFetch(Holder(line[1], content), ring, MemoryPeer.Now));

        // // A peer with a leftover copy still fetches changes, so that it applies deletions even though it is not a current replica.
        Assert.Equal([17], Maintenance(line[5], content).ToFetch(Holder(line[1], more), ring, MemoryPeer.Now));

        Assert.Equal([(17, content)], Maintenance(outside, content).HandedOver(ring, table));
        Assert.Empty(Maintenance(outside, more).HandedOver(ring, table));
        Assert.Empty(Maintenance(line[5], content).HandedOver(ring, table));
    }

    private static VnodeMaintenance Maintenance(PeerId self, VnodeContent content)
    {
        var maintenance = new VnodeMaintenance(self, new Random(1));
        maintenance.Set(17, content, hasChanged: false, MemoryPeer.Now);
        return maintenance;
    }

    private static Holder Holder(PeerId peer, VnodeContent content) =>
        new(peer, null, default, default, ImmutableDictionary<int, VnodeContent>.Empty.Add(17, content));

    private static PeerId Peer(int seed) => KeyPair.FromSeed([.. BitConverter.GetBytes(seed), .. new byte[28]]).PeerId;
}
