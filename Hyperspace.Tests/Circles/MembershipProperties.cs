using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Circles;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests the membership rules on simulated peers that exchange their logs only when a test connects them.</summary>
public sealed class MembershipProperties
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(56);

    [Property(MaxTest = 60)]
    public void Members_and_key_do_not_depend_on_the_order_in_which_entries_arrive(int seed)
    {
        var random = new Random(seed);
        var entries = RunRandomHistory(random).SelectMany(peer => peer.Log?.Entries ?? []).DistinctBy(entry => entry.Id).ToArray();
        var first = entries[0];

        var outcomes = Enumerable
            .Range(0, 4)
            .Select(_ =>
            {
                // An entry whose parents are missing is skipped, and accepted in a later pass.
                var log = MembershipLog.Start(first)!;
                for (var before = 0; log.Count > before; )
                {
                    before = log.Count;
                    random.Shuffle(entries);
                    log = log.Merge(entries);
                }

                Assert.Equal(entries.Length, log.Count);
                return Describe(log);
            })
            .ToList();

        Assert.Single(outcomes.Distinct());
    }

    [Property(MaxTest = 60)]
    public void Members_agree_after_partitions_heal_and_no_former_member_has_their_key(int seed)
    {
        var peers = RunRandomHistory(new Random(seed));
        for (var before = -1; peers.Sum(peer => peer.Log?.Count ?? 0) is var count && count != before; before = count)
        {
            peers.ForEach(a => peers.ForEach(a.SyncWith));
        }

        foreach (var peer in peers.Where(peer => peer.IsActive))
        {
            var log = peer.Log!;
            Assert.NotNull(log.Key);
            Assert.All(peers.Where(other => other.IsActive && log.FindMember(other.Id) is not null), other =>
                Assert.Equal(Describe(log), Describe(other.Log!))
            );
            Assert.DoesNotContain(peers, other => log.FindMember(other.Id) is null && other.Knows(log.Key));
        }
    }

    [Fact]
    public void Removed_admin_cannot_admit_a_peer_by_ignoring_its_removal()
    {
        var (founder, admin, accomplice) = StartWithTwoAdmins();
        founder.Remove(admin);

        admin.Admit(accomplice);
        accomplice.SyncWith(founder);
        admin.SyncWith(founder);

        Assert.Equal([founder.Id], founder.Log!.Members.Select(member => member.PeerId));
        Assert.False(admin.Knows(founder.Log.Key!) || accomplice.Knows(founder.Log.Key!));
    }

    [Fact]
    public void Removed_admin_cannot_deliver_a_backdated_removal()
    {
        var (founder, admin, _) = StartWithTwoAdmins();
        founder.Remove(admin);

        admin.Remove(founder);
        admin.SyncWith(founder);
        var asTicketReply = admin.Log!.Entries.ToList();
        founder.Execute(founder.State.Join(admin.Id, asTicketReply, founder.Signer));

        Assert.True(founder.IsActive);
    }

    [Fact]
    public void Admission_that_is_concurrent_with_the_removal_of_its_author_is_void()
    {
        var (founder, admin, newcomer) = StartWithTwoAdmins();
        founder.Remove(admin);
        admin.Admit(newcomer);

        Assert.Equal([founder.Id], founder.Log!.Merge(admin.Log!.Entries).Members.Select(member => member.PeerId));
    }

    [Fact]
    public void Review_setting_wins_a_conflict_unless_its_author_was_removed()
    {
        var (founder, admin, _) = StartWithTwoAdmins();
        MembershipLog Set(SimulatedPeer peer, MembershipLog log, bool isOn) =>
            log.Merge([peer.Signer.Sign(log.WithParents(new CircleEntry { ReviewLessons = isOn }))]);
        var (on, off) = (Set(admin, admin.Log!, true), Set(founder, founder.Log!, false));

        Assert.NotNull(on.Merge(off.Entries).ReviewSinceMs);
        Assert.NotNull(off.Merge(on.Entries).ReviewSinceMs);
        Assert.Null(Set(founder, off.Merge(on.Entries), false).ReviewSinceMs);

        founder.Remove(admin);
        Assert.Null(founder.Log!.Merge(on.Entries).ReviewSinceMs);
        Assert.Contains(admin.Id, founder.Log.Reviewers);
    }

    [Fact]
    public void Entry_of_a_member_without_admin_rights_is_rejected()
    {
        var (founder, _, member) = StartWithTwoAdmins();
        founder.Admit(member);
        var log = member.Log!;

        CircleEntry[] forged =
        [
            new() { Promote = member.Id },
            new() { ReviewLessons = true },
            new() { Remove = founder.Id },
            new() { Admit = new CircleEntry.Types.Admit { PeerId = new SimulatedPeer(new Random(9)).Id } },
            new() { Rotate = ByteString.CopyFrom(new byte[MembershipLog.KeyBytes]) },
        ];

        Assert.Equal(log.Count, log.Merge(forged.Select(entry => member.Signer.Sign(log.WithParents(entry)))).Count);
    }

    [Fact]
    public void Member_that_floods_the_log_neither_destroys_the_key_nor_survives_its_removal()
    {
        var (founder, admin, flooder) = StartWithTwoAdmins();
        founder.Admit(flooder);
        founder.SyncWith(admin);
        var log = flooder.Log!;
        foreach (var victim in new[] { founder, admin })
        {
            var flood = Enumerable.Range(0, 600).Select(_ => flooder.Signer.Sign(log.WithParents(new CircleEntry { Remove = flooder.Id }))).ToList();
            victim.Execute(victim.State.Merge(log.Id, flooder.Id, flood, victim.Signer));
        }

        founder.Remove(flooder);
        founder.SyncWith(admin);
        founder.SyncWith(admin);

        Assert.Equal(Describe(founder.Log!), Describe(admin.Log!));
        Assert.NotNull(founder.Log!.Key);
        Assert.Null(admin.Log!.FindMember(flooder.Id));
        Assert.InRange(founder.Log.Count, 0, 40);
    }

    [Fact]
    public void Removing_a_peer_that_left_revokes_its_unused_ticket()
    {
        var (founder, _, member) = StartWithTwoAdmins();
        founder.Admit(member);
        founder.Execute(founder.State.Invite(new CircleCommands.Invite("team", TimeSpan.FromHours(1), IsReusable: false), "spare", Now));
        member.Leave();
        member.SyncWith(founder);

        founder.Remove(member);

        Assert.Contains(
            "revoked",
            founder.State.Admit("spare", member.Id, new MemberProfile(), Now, founder.Signer).Refusal?.Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Ticket_is_rejected_at_its_expiry_time()
    {
        var (founder, _, newcomer) = StartWithTwoAdmins();
        founder.Execute(founder.State.Invite(new CircleCommands.Invite("team", TimeSpan.FromHours(1), IsReusable: true), "ticket", Now));

        var refusal = founder.State.Admit("ticket", newcomer.Id, new MemberProfile(), Now.AddHours(1), founder.Signer).Refusal;

        Assert.StartsWith("The ticket has expired.", refusal?.Message, StringComparison.Ordinal);
    }

    private static (SimulatedPeer Founder, SimulatedPeer Admin, SimulatedPeer Other) StartWithTwoAdmins()
    {
        var random = new Random(1);
        var (founder, admin) = (new SimulatedPeer(random), new SimulatedPeer(random));
        founder.Create();
        founder.Admit(admin);
        founder.Promote(admin);
        founder.SyncWith(admin);
        return (founder, admin, new SimulatedPeer(random));
    }

    private static List<SimulatedPeer> RunRandomHistory(Random random)
    {
        var peers = Enumerable.Range(0, 6).Select(_ => new SimulatedPeer(random)).ToList();
        peers[0].Create();
        for (var step = 0; step < 50 && peers.FindAll(peer => peer.IsActive) is { Count: > 0 } active; step++)
        {
            var (actor, other) = (active[random.Next(active.Count)], peers[random.Next(peers.Count)]);
            Action<SimulatedPeer> act = random.Next(16) switch
            {
                < 5 => actor.Admit,
                < 9 => actor.Promote,
                < 11 => actor.Remove,
                < 12 => _ => actor.Leave(),
                _ => actor.SyncWith,
            };
            act(other);
        }

        return peers;
    }

    private static string Describe(MembershipLog log) =>
        string.Join(',', log.Members.Select(member => $"{member.PeerId}:{member.IsAdmin}").Order()) + Convert.ToHexString([.. log.Key ?? [], .. log.Digest]);

    private sealed class SimulatedPeer
    {
        private readonly HashSet<string> _keysSeen = [];
        private int _tickets;

        public SimulatedPeer(Random random)
        {
            byte[] NextKey() => [.. Enumerable.Range(0, MembershipLog.KeyBytes).Select(_ => (byte)random.Next(256))];
            var (keys, counter) = (KeyPair.FromSeed(NextKey()), 0u);
            State = new CirclesState(keys.PeerId.ToString());
            Signer = new EntrySigner(
                entry => SignedEnvelope.Seal(keys, EnvelopeTypes.CircleEntry, entry.ToByteArray(), new HybridTime(1, counter++), null, Audience.Private),
                NextKey
            );
        }

        public CirclesState State { get; private set; }

        public EntrySigner Signer { get; }

        public string Id => State.Self;

        public MembershipLog? Log => State.Circles.SingleOrDefault()?.Log;

        public bool IsActive => State.Active.Any();

        public bool Knows(byte[] key) => _keysSeen.Contains(Convert.ToHexString(key));

        public void Create() => Execute(State.Create("team", new MemberProfile(), Signer));

        public void Promote(SimulatedPeer other) => Execute(State.Promote(new CircleCommands.Promote("team", other.Id), Signer));

        public void Remove(SimulatedPeer other) => Execute(State.Remove(new CircleCommands.Remove("team", other.Id), Signer));

        public void Leave()
        {
            // The last member would delete the log, which the properties need.
            if (Log!.Members.Count > 1)
            {
                Execute(State.Leave("team", Signer));
            }
        }

        public void Admit(SimulatedPeer other)
        {
            var ticket = $"{_tickets++}";
            if (
                Execute(State.Invite(new CircleCommands.Invite("team", TimeSpan.FromHours(1), IsReusable: false), ticket, Now))
                && Execute(State.Admit(ticket, other.Id, new MemberProfile(), Now, Signer))
            )
            {
                other.Execute(other.State.Join(Id, other.Receive(Log!.GetEntriesFor(other.Id)), other.Signer));
            }
        }

        // The two steps of circle.log.
        public void SyncWith(SimulatedPeer other)
        {
            if (Log is { } log && other.Log is not null && other != this && log.FindMember(other.Id) is not null)
            {
                other.Execute(other.State.Merge(log.Id, Id, other.Receive(log.GetEntriesFor(other.Id)), other.Signer));
                Execute(State.Merge(log.Id, other.Id, Receive(other.Log.GetEntriesFor(Id)), Signer));
            }
        }

        public bool Execute(Reply<ICircleEvent[]> decision)
        {
            // Each event passes through the journal format, as it does after a restart.
            var format = CirclesJournal.Format;
            State = (decision.Value ?? []).Aggregate(State, (state, evt) =>
                state.Apply((ICircleEvent)format.FromBytes(format.GetManifest(evt), format.ToBytes(evt)))
            );
            Receive(Log?.Entries ?? []);
            return !decision.IsRefused;
        }

        private List<SignedEnvelope> Receive(IEnumerable<SignedEnvelope> entries)
        {
            var received = entries.ToList();
            var parsed = received.Select(envelope => CircleEntry.Parser.ParseFrom(envelope.Payload.Span));
            _keysSeen.UnionWith(parsed.Select(entry => Convert.ToHexString((entry.Create?.Key ?? entry.Rotate).Span)));
            return received;
        }
    }
}
