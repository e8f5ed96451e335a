using System.Collections.Immutable;
using System.Net;
using FsCheck.Xunit;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Memory;

public sealed class RingMembershipTests : IDisposable
{
    private static readonly TimeSpan MaxAbsence = TimeSpan.FromMinutes(15);
    private static readonly Uptime Steady = new(TimeSpan.FromDays(7), TimeSpan.FromDays(7));
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-uptimes-");

    [Fact]
    public void Peer_qualifies_after_a_day_of_uptime_and_is_disqualified_when_mostly_offline()
    {
        var uptime = new Uptime().Advance(TimeSpan.FromHours(23), isPresent: true);
        Assert.False(uptime.IsProven(wasProven: false));
        uptime = uptime.Advance(TimeSpan.FromHours(1), isPresent: true);
        Assert.True(uptime.IsProven(wasProven: false));

        // The peer is offline for one night in a week.
        uptime = uptime.Advance(TimeSpan.FromDays(6), isPresent: true).Advance(TimeSpan.FromHours(12), isPresent: false);
        Assert.True(uptime.IsProven(wasProven: false));
        uptime = uptime.Advance(TimeSpan.FromHours(30), isPresent: false);
        Assert.True(uptime.IsProven(wasProven: true));
        Assert.False(uptime.IsProven(wasProven: false));
        Assert.False(uptime.Advance(TimeSpan.FromDays(1), isPresent: false).IsProven(wasProven: true));
    }

    [Property]
    public void Uptime_covers_at_most_a_week_and_is_independent_of_step_size((ushort Minutes, bool IsPresent)[] steps)
    {
        var (whole, halves) = (new Uptime(), new Uptime());
        foreach (var (minutes, isPresent) in steps)
        {
            var step = TimeSpan.FromMinutes(minutes % 240);
            whole = whole.Advance(step, isPresent);
            halves = halves.Advance(step / 2, isPresent).Advance(step / 2, isPresent);
            Assert.InRange(whole.Observed, TimeSpan.Zero, Uptime.Window);
            Assert.InRange(whole.Online, TimeSpan.Zero, whole.Observed);
        }

        // Decay within a step of up to four hours changes the share by at most 0.01.
        Assert.Equal(whole.Availability, halves.Availability, 0.01);
    }

    [Fact]
    public void Unqualified_peers_are_excluded_once_enough_qualify_even_if_a_few_leave()
    {
        var peers = Enumerable.Range(0, 60).Select(Peer).ToList();
        var uptimes = CreateSteadyUptimes(peers[..RingMembership.MinProvenPeers]);
        var before = RingMembership.Empty.Next(peers[1..], uptimes, _ => 0.5);
        Assert.Equal(59, before.SelectMembers(Members(peers[1..])).Count);

        var enough = before.Next(peers, uptimes, _ => 0.5);
        Assert.Equal(peers[..RingMembership.MinProvenPeers].Order(), enough.SelectMembers(Members(peers)).Select(member => member.Peer));
        enough = enough.Next(peers[5..], uptimes, _ => 0.5);
        Assert.Equal(RingMembership.MinProvenPeers - 5, enough.SelectMembers(Members(peers[5..])).Count);
        Assert.Equal(49, enough.Next(peers[11..], uptimes, _ => 0.5).SelectMembers(Members(peers[11..])).Count);
    }

    [Fact]
    public void Peer_with_a_low_reputation_is_excluded_until_it_clearly_recovers()
    {
        var peers = Enumerable.Range(0, 4).Select(Peer).ToList();
        RingMembership After(RingMembership before, double reputation) =>
            before.Next(peers, Uptimes.Empty, peer => peer == peers[2].ToString() ? reputation : 0.5);
        bool IsMember(RingMembership membership) => membership.SelectMembers(Members(peers)).Any(member => member.Peer == peers[2]);

        var membership = After(RingMembership.Empty, 0.26);
        Assert.True(IsMember(membership));
        membership = After(membership, 0.2);
        Assert.False(IsMember(membership));
        Assert.Equal(3, membership.SelectMembers(Members(peers)).Count);
        membership = After(membership, 0.26);
        Assert.False(IsMember(membership));
        Assert.True(IsMember(After(membership, 0.34)));
    }

    [Fact]
    public void Local_downtime_lowers_only_the_local_uptime()
    {
        var (self, other, gone) = (Peer(1), Peer(2), Peer(3));
        var now = MemoryPeer.Now;
        var uptimes = Uptimes.Empty.Resume(self, now, MaxAbsence);

        // All online peers have announced themselves after 15 minutes.
        now += MaxAbsence;
        uptimes = Watch(uptimes, TimeSpan.FromDays(2), self, [other, gone], ref now);
        uptimes = Watch(uptimes, TimeSpan.FromHours(12), self, [other], ref now);
        Assert.Equal(1, uptimes.Get(other).Availability, 1e-6);
        Assert.Equal(0.8, uptimes.Get(gone).Availability, 1e-6);

        now += TimeSpan.FromDays(1);
        var awake = uptimes.Observe(self, [], now, MaxAbsence);
        Assert.Equal(uptimes.Get(other), awake.Get(other));
        Assert.Equal(2.5 / 3.5, awake.Get(self).Availability, 1e-6);
        Assert.Equal(awake.Peers, awake.Observe(self, [], now + (MaxAbsence / 2), MaxAbsence).Peers);
    }

    [Fact]
    public void Uptimes_survive_a_restart_a_missing_file_is_empty_and_a_corrupt_file_throws()
    {
        var file = new UptimeFile(_directory.FullName);
        Assert.Equal(Uptimes.Empty, file.Load());

        var seen = new Uptimes(
            ImmutableDictionary<PeerId, Uptime>.Empty.Add(Peer(1), new Uptime(TimeSpan.FromDays(3), TimeSpan.FromDays(2))).Add(Peer(2), Steady),
            MemoryPeer.Now
        );
        file.Save(seen);
        var read = new UptimeFile(_directory.FullName).Load();
        Assert.Equal(seen.Until, read.Until);
        Assert.Equal(seen.Peers.OrderBy(peer => peer.Key), read.Peers.OrderBy(peer => peer.Key));

        File.WriteAllText(file.Path, "no protobuf");
        Assert.Contains(file.Path, Assert.Throws<InvalidDataException>(file.Load).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Sybil_identities_do_not_evict_the_uptimes_of_known_peers()
    {
        var (self, now) = (Peer(0), MemoryPeer.Now);
        var known = Enumerable.Range(1, 5).Select(Peer).ToList();
        var uptimes = CreateSteadyUptimes([self, .. known]) with { Until = now };
        var crowd = Enumerable.Range(10, Uptimes.MaxPeers).Select(Peer).ToList();
        var after = uptimes.Observe(self, [.. known, .. crowd], now.AddMinutes(5), MaxAbsence);
        Assert.Equal(Uptimes.MaxPeers, after.Peers.Count);
        Assert.All(known.Append(self), peer => Assert.Equal(Steady, after.Get(peer)));
    }

    [Fact]
    public void Attacker_cannot_capture_a_vnode_with_chosen_keys()
    {
        var honest = Enumerable.Range(0, 40).Select(i => new RingMember(Peer(i), RingMember.GetAddressRange(IPAddress.Parse($"9.9.{i}.9")))).ToList();
        var keys = Enumerable.Range(1000, 1000).Select(Peer).ToList();
        var uptimes = CreateSteadyUptimes(honest.Select(member => member.Peer));
        List<PeerId> GetReplicas(int vnode, IEnumerable<RingMember> crowd, Uptimes seen)
        {
            var all = honest.Concat(crowd).ToList();
            var members = RingMembership.Empty.Next([.. all.Select(member => member.Peer)], seen, _ => 0.5).SelectMembers(all);
            var holders = PlacementRing.Create(members).PreferenceList(vnode).Take(MemoryLimits.ReplicationFactor).ToList();
            Assert.Equal(MemoryLimits.ReplicationFactor, holders.Count);
            return holders;
        }

        // Without the rules, chosen keys get all replicas of the vnode: each key has its own address range, and no uptime is required.
        var spread = keys.Select((key, i) => new RingMember(key, $"range {i}")).ToList();
        var chosen = Enumerable.Range(0, 20).First(vnode => GetReplicas(vnode, spread, Uptimes.Empty).TrueForAll(keys.Contains));
        int Captured(IEnumerable<RingMember> crowd, Uptimes seen) => GetReplicas(chosen, crowd, seen).Count(keys.Contains);

        // Keys without uptime get no replica. With uptime, one address range gets one replica, and all peers without a public address count as one range.
        Assert.Equal(0, Captured(spread, uptimes));
        var patient = CreateSteadyUptimes([.. honest.Select(member => member.Peer), .. keys]);
        Assert.Equal(1, Captured(keys.Select(key => new RingMember(key, "one range")), patient));
        Assert.Equal(1, Captured(keys.Select(key => new RingMember(key, null)), patient));
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static Uptimes Watch(Uptimes uptimes, TimeSpan time, PeerId self, IReadOnlyCollection<PeerId> others, ref DateTimeOffset now)
    {
        for (var end = now + time; now < end; )
        {
            now += TimeSpan.FromMinutes(10);
            uptimes = uptimes.Observe(self, others, now, MaxAbsence);
        }

        return uptimes;
    }

    private static Uptimes CreateSteadyUptimes(IEnumerable<PeerId> peers) => new(peers.ToImmutableDictionary(peer => peer, _ => Steady), null);

    private static List<RingMember> Members(IEnumerable<PeerId> peers) => [.. peers.Select(peer => new RingMember(peer, null))];

    private static PeerId Peer(int seed)
    {
        using var keys = KeyPair.FromSeed([.. BitConverter.GetBytes(seed), .. new byte[28]]);
        return keys.PeerId;
    }
}
