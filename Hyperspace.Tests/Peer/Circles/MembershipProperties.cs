using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests the membership rules on simulated peers that exchange their logs only when a test connects them.</summary>
public sealed class MembershipProperties
{
    private readonly Random _random = new(1);

    [ThoroughProperty(30)]
    public void Members_and_key_do_not_depend_on_the_order_in_which_entries_arrive(int seed)
    {
        var random = new Random(seed);
        var peers = RunRandomHistory(random);

        Assert.Single(Enumerable.Range(0, 3).Select(_ => Describe(MergeInAnyOrder(peers, random))).Distinct());
    }

    [Fact]
    public void Peer_learns_that_its_readmission_is_void_even_if_it_was_removed_again()
    {
        var peers = Start(admins: 2, members: 1);
        var (ada, lost, carol) = (peers[0], peers[1], peers[2]);
        ada.Remove(carol);
        ada.SyncWith(lost);
        lost.Admit(carol);
        ada.Remove(carol);
        ada.Remove(carol);
        ada.SetRole(lost, CircleRole.Reader);
        ada.SyncWith(lost);

        carol.SyncWith(ada);

        Assert.False(carol.IsActive);
    }

    [ThoroughProperty(60)]
    public void All_members_agree_after_partitions_heal_and_no_former_member_has_their_key(int seed)
    {
        var peers = RunRandomHistory(new Random(seed));
        Heal(peers);

        var active = peers.FindAll(peer => peer.IsActive);
        foreach (var log in active.Select(peer => peer.Log))
        {
            Assert.Equal(Describe(active[0].Log), Describe(log));
            Assert.NotNull(log.Key);
            Assert.DoesNotContain(peers, other => log.FindMember(other.Id) is null && other.Knows(log.Key));
        }
    }

    [ThoroughProperty(40)]
    public void Concurrent_changes_give_the_members_that_a_model_without_a_log_predicts(int seed)
    {
        var random = new Random(seed);
        var peers = Start(admins: 4, members: 1);
        var removals = (from admin in peers[..4] from other in peers where admin != other && random.Next(4) == 0 select (By: admin, Of: other)).ToList();
        var newcomers = peers[..4].ToDictionary(admin => admin, _ => new SimulatedMember(_random));
        var actions = removals.Select(r => (Action)(() => r.By.Remove(r.Of))).Concat(newcomers.Select(n => (Action)(() => n.Key.Admit(n.Value)))).ToArray();
        random.Shuffle(actions);
        Array.ForEach(actions, act => act());

        // A removal counts if it is returned, directly or through other admins, or if its author stays.
        bool Reaches(SimulatedMember a, SimulatedMember b, int steps) =>
            a == b || (steps > 0 && removals.Exists(r => r.By == a && Reaches(r.Of, b, steps - 1)));
        bool Stays(SimulatedMember peer) => !removals.Exists(r => r.Of == peer && (Reaches(peer, r.By, 4) || Stays(r.By)));
        AssertMembers(MergeInAnyOrder(peers, random), [.. peers.Where(Stays), .. newcomers.Where(n => Stays(n.Key)).Select(n => n.Value)]);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public void Lost_admin_and_its_puppets_are_out_once_their_victim_meets_any_honest_member(int honest)
    {
        var peers = Start(admins: 3, members: 1);
        var (ada, lost, bob, carol, puppet) = (peers[0], peers[1], peers[2], peers[3], new SimulatedMember(_random));
        ada.Remove(lost);
        ada.SyncWith(bob);
        lost.Admit(puppet);
        lost.Promote(puppet);
        lost.SyncWith(puppet);
        puppet.Remove(bob);
        puppet.Remove(ada);
        puppet.SyncWith(carol);
        AssertMembers(carol.Log, lost, puppet, carol);

        peers[honest].SyncWith(carol);

        AssertMembers(carol.Log, bob, carol);
        Heal([.. peers, puppet]);
        Assert.False(lost.Knows(carol.Log.Key!) || puppet.Knows(carol.Log.Key!));
        Assert.Contains("is void", puppet.Circle.DescribeEnd(puppet.Id), StringComparison.Ordinal);
    }

    [Fact]
    public void Readmitted_admin_survives_further_backdated_removals()
    {
        var peers = Start(admins: 3);
        var (ada, lost, bob) = (peers[0], peers[1], peers[2]);
        ada.Remove(lost);
        lost.Remove(ada);
        ada.SyncWith(bob);
        lost.Deliver(bob, lost.Entries);
        bob.Remove(lost);
        bob.Admit(ada);

        var ticket = lost.Invite();
        lost.Execute(lost.State.Admit(ada.Apply(ticket), "", lost.Signer, out _));
        lost.Remove(ada);
        lost.Remove(bob);

        AssertMembers(bob.Log.Merge(lost.Entries), ada, bob);
    }

    [Fact]
    public void Removed_admin_cannot_admit_a_peer_by_ignoring_its_removal()
    {
        var (founder, admin, accomplice) = StartWithTwoAdmins();
        founder.Remove(admin);
        var count = founder.Log.Count;

        admin.Admit(accomplice);
        accomplice.SyncWith(founder);
        admin.SyncWith(founder);

        Assert.Equal((count, false), (founder.Log.Count, accomplice.IsActive));
        AssertMembers(founder.Log.Merge(admin.Entries), founder);
        Assert.False(admin.Knows(founder.Log.Key!) || accomplice.Knows(founder.Log.Key!));
    }

    [Fact]
    public void Backdated_removal_is_rejected_after_the_checkpoint_from_any_sender_and_by_new_members()
    {
        var (founder, admin, newcomer) = StartWithTwoAdmins();
        founder.Remove(admin);
        founder.Pass(CircleLimits.CheckpointAge);
        founder.Admit(newcomer);
        admin.Remove(founder);

        admin.Deliver(founder, admin.Entries);
        admin.Deliver(newcomer, admin.Entries);
        newcomer.Deliver(founder, admin.Entries);
        founder.Execute(founder.State.Join(admin.Id, admin.Entries, 0, null, founder.Signer));

        Assert.All([founder, newcomer], peer => AssertMembers(peer.Log, founder, newcomer));
    }

    [Fact]
    public void Review_setting_wins_a_conflict_unless_its_author_was_removed()
    {
        var (founder, admin, _) = StartWithTwoAdmins();
        var (on, off) = (admin.Forge(new() { Review = true }), founder.Forge(new() { Review = false }));
        var both = founder.Log.Merge([on, off]);

        Assert.True(both.Roster.IsReviewed && founder.Log.Merge([off, on]).Roster.IsReviewed);
        Assert.False(both.Merge([founder.Forge(new() { Review = false }, both)]).Roster.IsReviewed);

        founder.Remove(admin);
        Assert.False(founder.Log.Merge([on]).Roster.IsReviewed);
        Assert.Contains(admin.Id, founder.Log.Roster.GetAuthors("").Admins);
    }

    [Fact]
    public void Member_without_admin_rights_can_neither_change_the_circle_nor_stop_it_nor_sign_a_pass()
    {
        var (founder, _, member) = StartWithTwoAdmins();
        var ticket = founder.Invite(isReusable: true);
        founder.Admit(member, ticket);
        var guest = new CircleEntry.Types.Member
        {
            PeerId = new SimulatedMember(_random).Id,
            Role = 1,
            Profile = new(),
            Ticket = ticket,
            ExpiresS = long.MaxValue,
        };
        CircleEntry[] forged =
        [
            new()
            {
                Member = new() { PeerId = member.Id, Role = 3 },
            },
            new() { Member = new() { PeerId = founder.Id } },
            new() { Member = guest },
            new() { Review = true },
            new() { Revoke = ticket },
            new() { Ticket = new() { Key = ByteString.CopyFrom(new byte[32]) } },
            new() { Key = ticket },
        ];

        Assert.Same(member.Log, member.Log.Merge(forged.Select(entry => member.Forge(entry))));
        Assert.False(member.Log.Merge([member.Forge(new() { IsCritical = true })]).Roster.NeedsUpgrade);
        Assert.Null(founder.Circle.FindMember(guest.PeerId, member.Signer.Sign(new() { Member = guest }), founder.State.Now));
    }

    [Fact]
    public void Member_that_floods_the_log_neither_destroys_the_key_nor_survives_its_removal()
    {
        var (founder, admin, flooder) = StartWithTwoAdmins();
        founder.Admit(flooder);
        founder.SyncWith(admin);
        foreach (var victim in new[] { founder, admin })
        {
            flooder.Deliver(victim, Enumerable.Range(0, 600).Select(_ => flooder.Forge(new() { Member = new() { PeerId = flooder.Id } })));
        }

        founder.Remove(flooder);
        Heal([founder, admin]);

        Assert.Equal(Describe(founder.Log), Describe(admin.Log));
        Assert.NotNull(founder.Log.Key);
        AssertMembers(admin.Log, founder, admin);
        Assert.InRange(founder.Log.Count, 0, 40);
    }

    [Fact]
    public void Removing_a_peer_that_left_revokes_its_unused_ticket()
    {
        var (founder, _, member) = StartWithTwoAdmins();
        founder.Admit(member);
        var spare = founder.Invite();
        member.Leave();
        member.SyncWith(founder);

        founder.Remove(member);

        Assert.Contains("revoked", founder.Admit(member, spare), StringComparison.Ordinal);
    }

    [Fact]
    public void Ticket_expires_by_the_clock_of_the_admin_only()
    {
        var (founder, _, newcomer) = StartWithTwoAdmins();
        var ticket = founder.Invite(isReusable: true);
        newcomer.Pass(TimeSpan.FromDays(1));
        Assert.Null(founder.Admit(newcomer, ticket));

        founder.Pass(TimeSpan.FromHours(1));

        Assert.StartsWith("The ticket has expired.", founder.Admit(new SimulatedMember(_random), ticket), StringComparison.Ordinal);
    }

    [Fact]
    public void Single_use_ticket_that_two_admins_honor_keeps_one_newcomer()
    {
        var (founder, admin, first) = StartWithTwoAdmins();
        var (ticket, second) = (founder.Invite(), new SimulatedMember(_random));
        founder.SyncWith(admin);
        Assert.Null(founder.Admit(first, ticket) ?? admin.Admit(second, ticket));

        Heal([founder, admin, first, second]);

        AssertMembers(founder.Log, founder, admin, Assert.Single([first, second], peer => peer.IsActive));
        Assert.All([first, second], peer => Assert.Equal(peer.IsActive, peer.Knows(founder.Log.Key!)));
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    [Nightly]
    public void Circle_is_usable_after_5000_guests_came_and_went(bool canWrite)
    {
        var (founder, admin, newcomer) = StartWithTwoAdmins();
        var (ticket, count) = (founder.Invite(canWrite: canWrite, stay: TimeSpan.FromHours(1)), founder.Log.Count);
        var guests = Enumerable
            .Range(0, 5000)
            .Select(_ => new SimulatedMember(_random, "runner-vm-0123456789"))
            .ToDictionary(
                guest => guest.Id,
                guest =>
                {
                    Assert.Null(founder.Execute(founder.State.Admit(guest.Apply(ticket), "", founder.Signer, out var pass)));
                    return pass;
                }
            );
        int CountGuests() => guests.Count(guest => founder.Circle.FindMember(guest.Key, guest.Value, founder.State.Now) is not null);
        Assert.Equal((5000, canWrite ? count + 5000 : count), (CountGuests(), founder.Log.Count));

        founder.Pass(TimeSpan.FromHours(1));
        founder.Admit(newcomer);
        founder.Remove(admin);

        Assert.InRange(founder.Log.GetMissing(newcomer.Log.Summarize()).Count(), 1, 2);
        founder.SyncWith(newcomer);
        AssertMembers(newcomer.Log, founder, newcomer);
        Assert.Equal(0, CountGuests());
    }

    [ThoroughFact]
    public void Limit_of_writing_guests_starts_again_after_30_days()
    {
        var founder = Start(admins: 1)[0];
        var ticket = ByteString.CopyFrom(new byte[32]);
        founder.Execute(founder.State.Invite(new("team", TimeSpan.FromDays(99), true, true, TimeSpan.FromHours(1)), ticket, founder.Signer));
        string? Admit() =>
            founder.Execute(founder.State.Admit(new(ticket, ByteString.Empty, new SimulatedMember(_random).Id, null), new('f', 2800), founder.Signer, out _));

        Assert.Contains("30 days", Enumerable.Range(0, 2000).Select(_ => Admit()).First(refusal => refusal is not null), StringComparison.Ordinal);
        founder.Pass(CircleLimits.CheckpointAge);
        Assert.Null(Admit());
    }

    [Theory]
    [InlineData("alice")]
    [InlineData("A lice")]
    [InlineData("aIice")]
    [InlineData("\u0430lice\u3164")]
    public void Name_that_resembles_another_is_marked_at_admission_and_ignored_in_a_profile(string name)
    {
        var (alice, impostor) = (new SimulatedMember(_random, "alice"), new SimulatedMember(_random, name));
        alice.Create();
        alice.Admit(impostor);

        var names = new CircleNames(alice.Log.Roster, [(impostor.Id, MemberProfiles.Clean(impostor.Profile))]);

        Assert.Equal("alice", names.GetName(alice.Id));
        Assert.Contains("ambiguous", names.Resolve("alice", _ => true).Refusal!.Message, StringComparison.Ordinal);
        Assert.EndsWith("#" + impostor.Id[^6..], names.GetName(impostor.Id), StringComparison.Ordinal);
    }

    private static void AssertMembers(MembershipLog log, params SimulatedMember[] expected) =>
        Assert.Equal(expected.Select(peer => peer.Id).Order(), log.Roster.Members.Select(member => member.PeerId).Order());

    private (SimulatedMember Founder, SimulatedMember Admin, SimulatedMember Other) StartWithTwoAdmins()
    {
        var peers = Start(admins: 2);
        return (peers[0], peers[1], new SimulatedMember(_random));
    }

    private List<SimulatedMember> Start(int admins, int members = 0)
    {
        var peers = Enumerable.Range(0, admins + members).Select(_ => new SimulatedMember(_random)).ToList();
        peers[0].Create();
        peers[1..].ForEach(peers[0].Admit);
        peers[1..admins].ForEach(peers[0].Promote);
        peers.ForEach(peers[0].SyncWith);
        return peers;
    }

    private static void Heal(List<SimulatedMember> peers)
    {
        for (var before = -1; peers.Sum(peer => peer.Entries.Count) is var count && count != before; before = count)
        {
            peers.ForEach(a => peers.ForEach(a.SyncWith));
        }
    }

    // An entry whose parents are missing is skipped, and accepted in a later pass.
    private static MembershipLog MergeInAnyOrder(List<SimulatedMember> peers, Random random)
    {
        var entries = peers.SelectMany(peer => peer.Entries).DistinctBy(entry => entry.Id).ToArray();
        var log = MembershipLog.Read(entries[..1])!;
        for (var before = 0; log.Count > before; )
        {
            before = log.Count;
            random.Shuffle(entries);
            log = log.Merge(entries);
        }

        Assert.Equal(entries.Length, log.Count);
        return log;
    }

    private static List<SimulatedMember> RunRandomHistory(Random random)
    {
        var peers = Enumerable.Range(0, 6).Select(_ => new SimulatedMember(random)).ToList();
        peers[0].Create();
        for (var step = 0; step < 80 && peers.FindAll(peer => peer.IsActive) is { Count: > 0 } active; step++)
        {
            var (actor, other) = (active[random.Next(active.Count)], peers[random.Next(peers.Count)]);
            Action<SimulatedMember> act = random.Next(31) switch
            {
                < 5 => actor.Admit,
                < 12 => actor.Promote,
                < 15 => actor.Remove,
                < 16 => _ => actor.SetRole(other, CircleRole.Reader),
                < 17 => _ => Leave(actor),
                < 18 => _ => actor.Admit(other, actor.InviteDevice()),
                < 19 => actor.Retire,
                < 21 => _ => actor.Invite(isReusable: random.Next(3) == 0),
                < 24 => _ => actor.Admit(other, actor.Log.Roster.GetOpenTickets(actor.State.Now).MinBy(t => t.Index)?.Content.Ticket.Key ?? actor.Invite()),
                _ => actor.SyncWith,
            };
            act(other);
        }

        return peers;

        // Members that know of each other only through a peer that leaves could never meet. The last member would delete the log.
        void Leave(SimulatedMember peer)
        {
            peers.ForEach(peer.SyncWith);
            if (peer.IsActive && peer.Log.Roster.Members.Count() > 1)
            {
                peer.Leave();
            }
        }
    }

    private static string Describe(MembershipLog log) =>
        string.Join(',', log.Roster.Members.Select(member => $"{member.Name}:{member.Role}"))
        + log.Roster.GetAuthors("").Describe()
        + Convert.ToHexString(log.Key ?? []);
}
