using System.Net;
using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Tests.Libp2p.Kademlia;

public class RoutingTableTests
{
    private const int BucketSize = 4;
    private static readonly PeerId Self = DhtTestPeers.Number(0);
    private static readonly DhtKey SelfKey = DhtKey.From(Self);

    /// <summary>Random operations on 150 peers. Kinds 0–5 mark the peer as seen, 6 marks it as failed, and 7 removes it.</summary>
    private static readonly Arbitrary<(int Peer, int Kind)[]> Steps = (from peer in Gen.Choose(0, 149) from kind in Gen.Choose(0, 7) select (peer, kind))
        .ArrayOf(300)
        .ToArbitrary();

    [Property(MaxTest = 60)]
    public Property Buckets_never_overflow_and_contain_each_peer_once() => Prop.ForAll(Steps, steps =>
        {
            var table = Run(steps);
            var entries = table.Entries.ToList();
            return entries.Count == table.Count
                && entries.DistinctBy(e => e.Peer).Count() == entries.Count
                && entries.All(e => e.Peer != Self && table.Contains(e.Peer))
                && entries.GroupBy(e => SelfKey.CommonPrefixLength(e.Key)).All(b => b.Count() <= BucketSize && GroupsOf(b).All(g => g <= 2))
                && GroupsOf(entries).All(g => g <= 3)
                && table.OccupiedBuckets.SequenceEqual(entries.Select(e => SelfKey.CommonPrefixLength(e.Key)).Distinct().Order());
        });

    [Property(MaxTest = 60)]
    public Property Closest_peers_match_an_exhaustive_search() =>
        Prop.ForAll(Steps, Gen.Choose(0, 5000).ToArbitrary(), Gen.Choose(1, 30).ToArbitrary(), (steps, target, count) =>
        {
            var table = Run(steps);
            var key = target == 0 ? SelfKey : DhtKey.From(BitConverter.GetBytes(target));
            return table.GetClosest(key, count).SequenceEqual(table.Entries.OrderBy(e => e.Key.DistanceTo(key)).Take(count).Select(e => e.Peer));
        });

    [Property(MaxTest = 60)]
    public Property New_peer_never_evicts_a_responsive_peer() => Prop.ForAll(Steps, Gen.Choose(200, 400).ToArbitrary(), (steps, newcomer) =>
        {
            var before = Run(steps);
            var after = before.MarkSeen(DhtTestPeers.Number(newcomer), null, DhtTestPeers.Start.AddDays(1));
            return before.Entries.All(e => after.Table.Contains(e.Peer)) && after.IsPresent == after.Table.Contains(DhtTestPeers.Number(newcomer));
        });

    [Fact]
    public void Full_bucket_replaces_its_least_recently_seen_peer_with_the_newest_candidate_on_failure()
    {
        var crowd = Enumerable
            .Range(1, 100)
            .Select(DhtTestPeers.Number)
            .Where(p => SelfKey.CommonPrefixLength(DhtKey.From(p)) == 0)
            .Take(BucketSize + 2)
            .ToList();
        var table = new RoutingTable(SelfKey, new() { BucketSize = BucketSize });
        for (var i = 0; i < BucketSize; i++)
        {
            table = table.MarkSeen(crowd[i], null, DhtTestPeers.Start.AddMinutes(i)).Table;
        }

        table = table.MarkSeen(crowd[0], null, DhtTestPeers.Start.AddHours(1)).Table;
        var first = table.MarkSeen(crowd[^2], null, DhtTestPeers.Start.AddHours(2));
        var second = first.Table.MarkSeen(crowd[^1], null, DhtTestPeers.Start.AddHours(3));
        Assert.False(second.IsPresent);
        Assert.Equal(crowd[1], second.Questionable!.Peer);
        table = second.Table.MarkFailed(crowd[1]).MarkFailed(crowd[1]);
        Assert.True(table.Contains(crowd[1]));
        Assert.True(table.MarkSeen(crowd[1], null, DhtTestPeers.Start.AddHours(4)).Table.MarkFailed(crowd[1]).Contains(crowd[1]));
        table = table.MarkFailed(crowd[1]);
        Assert.False(table.Contains(crowd[1]));
        Assert.True(table.Contains(crowd[^1]));
        Assert.Equal(BucketSize, table.Count);
    }

    [Property]
    public bool Distance_is_a_metric_and_agrees_with_the_common_prefix(int a, int b, int c)
    {
        var (x, y, z) = (DhtKey.From(BitConverter.GetBytes(a)), DhtKey.From(BitConverter.GetBytes(b)), DhtKey.From(BitConverter.GetBytes(c)));
        return x.DistanceTo(y) == y.DistanceTo(x)
            && (x.DistanceTo(x), x.CommonPrefixLength(x)) == (default, DhtKey.Bits)
            && x.DistanceTo(y).DistanceTo(y.DistanceTo(z)) == x.DistanceTo(z)
            && (x.CommonPrefixLength(y) <= x.CommonPrefixLength(z) || x.DistanceTo(y).CompareTo(x.DistanceTo(z)) < 0);
    }

    [Fact]
    public void Eclipse_by_ground_ids_is_limited_to_three_entries_per_IP_group()
    {
        var now = DhtTestPeers.Start;
        var table = new RoutingTable(SelfKey, new());
        var group = AddressBlock.From(IPAddress.Parse("203.0.113.7"));
        for (var i = 1; i < 2000; i++)
        {
            table = table.MarkSeen(DhtTestPeers.Number(i), group, now).Table;
        }

        Assert.Equal(3, table.Count);
        Assert.Equal([2, 1], table.Entries.GroupBy(e => SelfKey.CommonPrefixLength(e.Key)).Select(b => b.Count()));

        // The rejected ids are not in the replacement queue either, so a free slot goes to a peer from another group.
        foreach (var entry in table.Entries.ToList())
        {
            table = table.Remove(entry.Peer);
        }

        Assert.Equal(0, table.Count);
        Assert.True(table.MarkSeen(DhtTestPeers.Number(5000), AddressBlock.From(IPAddress.Parse("198.51.100.1")), now).IsPresent);
    }

    [Fact]
    public void Peer_that_moves_into_a_full_IP_group_is_removed()
    {
        var (crowded, other) = (AddressBlock.From(IPAddress.Parse("203.0.113.7")), AddressBlock.From(IPAddress.Parse("198.51.100.1")));
        var table = new RoutingTable(SelfKey, new() { MaxPerIpGroup = 1 });
        table = table.MarkSeen(DhtTestPeers.Number(1), crowded, DhtTestPeers.Start).Table.MarkSeen(DhtTestPeers.Number(2), other, DhtTestPeers.Start).Table;
        Assert.False(table.MarkSeen(DhtTestPeers.Number(2), crowded, DhtTestPeers.Start).IsPresent);
        Assert.True(table.MarkSeen(DhtTestPeers.Number(1), other, DhtTestPeers.Start).Table.Count == 1);
    }

    [Theory]
    [InlineData("127.0.0.1", null)]
    [InlineData("::1", null)]
    [InlineData("10.1.2.3", null)]
    [InlineData("172.16.9.9", null)]
    [InlineData("192.168.1.1", null)]
    [InlineData("169.254.1.1", null)]
    [InlineData("fe80::1", null)]
    [InlineData("fd00::1", null)]
    [InlineData("::ffff:10.0.0.1", null)]
    [InlineData("203.0.113.7", "203.0.250.1")]
    [InlineData("2001:db8::1", "2001:db8:ffff::2")]
    [InlineData("::ffff:203.0.1.1", "203.0.2.2")]
    public void Nearby_addresses_share_an_IP_group_and_private_addresses_have_no_group(string address, string? neighbour)
    {
        var group = AddressBlock.From(IPAddress.Parse(address));
        Assert.Equal(neighbour is null ? null : AddressBlock.From(IPAddress.Parse(neighbour)), group);
        Assert.Equal(neighbour is null, group is null);
    }

    private static IEnumerable<int> GroupsOf(IEnumerable<RoutingEntry> entries) =>
        entries.Where(e => e.Group is not null).GroupBy(e => e.Group).Select(g => g.Count());

    // Half of the peers share a few IP groups.
    private static AddressBlock? GroupOf(int number) => number % 2 == 0 ? null : new AddressBlock((uint)(number % 7), 4);

    private static RoutingTable Run((int Peer, int Kind)[] steps)
    {
        var table = new RoutingTable(SelfKey, new() { BucketSize = BucketSize });
        var now = DhtTestPeers.Start;
        foreach (var (number, kind) in steps)
        {
            now = now.AddSeconds(1);
            var peer = DhtTestPeers.Number(number);
            table = kind switch
            {
                6 => table.MarkFailed(peer),
                7 => table.Remove(peer),
                _ => table.MarkSeen(peer, GroupOf(number), now).Table,
            };
        }

        return table;
    }
}
