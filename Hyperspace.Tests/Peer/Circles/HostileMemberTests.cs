using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests the membership rules against peers that sign entries which honest software never would.</summary>
public sealed class HostileMemberTests
{
    private const int Quota = 20_000;

    private readonly SimulatedMember _recovery = new(new Random(5));
    private readonly SimulatedMember _lost = new(new Random(1));
    private readonly SimulatedMember _ada = new(new Random(2));
    private readonly SimulatedMember _carol = new(new Random(3));
    private readonly SimulatedMember _puppet = new(new Random(4));

    public HostileMemberTests()
    {
        _lost.Create(_recovery.Id);
        _lost.Admit(_carol);
        _lost.Admit(_ada);
        _lost.Promote(_ada);
        _lost.SyncWith(_ada);
    }

    [Theory]
    [InlineData(CircleRole.None)]
    [InlineData(CircleRole.Reader)]
    public void Removed_admin_cannot_raise_a_puppet_by_demoting_it_in_a_dispute(CircleRole before)
    {
        if (before == CircleRole.Reader)
        {
            _lost.Admit(_puppet, _lost.Invite(canWrite: false));
            _lost.SyncWith(_ada);
        }

        RemoveAdminThatAppointsPuppet();
        _puppet.Remove(_ada);
        _lost.SetRole(_puppet, CircleRole.Member);

        _lost.Deliver(_carol, [.. _lost.Entries, .. _puppet.Entries]);

        Assert.Equal(before, _carol.Log.FindMember(_puppet.Id)?.Role ?? CircleRole.None);
    }

    [Fact]
    public void Puppet_cannot_choose_the_accepted_records_of_a_removed_admin()
    {
        RemoveAdminThatAppointsPuppet();
        _lost.Remove(_ada);
        _puppet.Execute(_puppet.State.SetRole("team", new(CircleRole.None, [_lost.Id]), ["ff"], null, _puppet.Signer));

        _lost.Deliver(_carol, [.. _lost.Entries, .. _puppet.Entries]);

        Assert.Equal("01", Assert.Single(_carol.Log.Roster.GetAuthors("").Former, former => former.Author == _lost.Id).ListId);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void Removed_admin_cannot_undo_the_appointment_of_its_remover(bool leaves, bool isRemovalKnown)
    {
        var thief = new SimulatedMember(new Random(1));
        thief.Execute(thief.State.Join(_lost.Id, _lost.Entries[..3], 0, null, thief.Signer));
        thief.Admit(_puppet, Enumerable.Range(0, 5).Select(_ => thief.Invite()).ToList()[^1]);
        thief.Promote(_puppet);
        var exit = (leaves ? thief : _puppet).Forge(new() { Member = new() { PeerId = thief.Id } }, thief.Log);
        _ada.Remove(_lost);
        (isRemovalKnown ? _ada : _lost).SyncWith(_carol);

        thief.Deliver(_carol, [.. thief.Entries, exit]);
        _ada.SyncWith(_carol);

        Assert.Equal([_carol.Id, _ada.Id], _carol.Log.Roster.Members.Select(member => member.PeerId));
    }

    [Fact]
    public void Removed_admin_cannot_leave_a_puppet_behind_at_a_member_that_missed_the_appointment_of_its_remover()
    {
        var thief = new SimulatedMember(new Random(1));
        thief.Execute(thief.State.Join(_lost.Id, _lost.Entries[..^1], 0, null, thief.Signer));
        thief.Admit(_puppet, Enumerable.Range(0, 5).Select(_ => thief.Invite()).ToList()[^1]);
        thief.Promote(_puppet);
        thief.Deliver(_carol, [.. thief.Entries, thief.Forge(new() { Member = new() { PeerId = thief.Id } }, thief.Log)]);
        _ada.Remove(_lost);

        _ada.SyncWith(_carol);

        Assert.All([_ada, _carol], member => Assert.Null(member.Log.FindMember(_puppet.Id) ?? member.Log.FindMember(_lost.Id)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Member_that_never_saw_the_admission_of_the_honest_admin_drops_the_thief_when_they_meet(bool hidesBehindPuppet)
    {
        var thief = new SimulatedMember(new Random(1));
        thief.Execute(thief.State.Join(_lost.Id, _carol.Entries, 0, null, thief.Signer));
        thief.Admit(_puppet, Enumerable.Range(0, 5).Select(_ => thief.Invite()).ToList()[^1]);
        thief.Promote(_puppet);
        thief.Deliver(_carol, thief.Entries);
        thief.Deliver(_carol, hidesBehindPuppet ? [_puppet.Forge(new() { Member = new() { PeerId = thief.Id } }, thief.Log)] : []);
        _ada.Remove(_lost);

        _ada.SyncWith(_carol);

        Assert.Null(_carol.Log.FindMember(_puppet.Id) ?? _carol.Log.FindMember(_lost.Id));
        Assert.Equal(hidesBehindPuppet, _carol.Log.FindMember(_ada.Id) is null);
        Assert.Null(_ada.Execute(_ada.State.Recover("team", _ada.Profile, _recovery.Signer, _ada.Signer)));
        _ada.SyncWith(_carol);
        Assert.Equal(CircleRole.Admin, _carol.Log.FindMember(_ada.Id)?.Role);
    }

    [Fact]
    public void Unknown_admin_can_deliver_its_admission_in_several_batches()
    {
        _ada.Remove(_lost);
        _ada.Entries.ForEach(entry => _ada.Deliver(_carol, [entry]));

        Assert.Null(_carol.Log.FindMember(_lost.Id));
    }

    [Fact]
    public void Removal_applies_to_a_log_that_its_subject_has_filled_differently_at_each_member()
    {
        var (atAda, atCarol) = (Fill(_ada.Log, _lost, _lost), Fill(_ada.Log, _lost, _lost));
        _lost.Deliver(_ada, atAda.Entries.Select(entry => entry.Envelope));
        _ada.Remove(_lost);
        _ada.Admit(_puppet);

        var merged = _ada.Entries.Aggregate(atCarol, (log, entry) => log.MergeFrom(_ada.Id, [entry], 0, Quota));

        Assert.InRange(atCarol.MeasureRecent(0)[_lost.Id], Quota - CircleLimits.MaxEntryBytes, Quota);
        Assert.Equal([_carol.Id, _ada.Id, _puppet.Id], merged.Roster.Members.Select(member => member.PeerId));
        Assert.NotNull(merged.Key);
    }

    [Fact]
    public void Log_that_two_admins_have_filled_accepts_a_removal_and_has_room_after_a_recovery_or_a_checkpoint()
    {
        var full = Fill(_ada.Log, _lost, _ada);
        var removal = _ada.Forge(new() { Member = new() { PeerId = _lost.Id } });
        _carol.Execute(_carol.State.Recover("team", _carol.Profile, _recovery.Signer, _carol.Signer));
        var recovered = full.MergeFrom(_carol.Id, _carol.Entries, 0, Quota);

        Assert.Same(full, Fill(full, _ada, _ada));
        Assert.Null(full.MergeFrom(_ada.Id, [removal], 0, Quota).FindMember(_lost.Id));
        Assert.NotSame(recovered, Fill(recovered, _carol, _carol));
        Assert.NotSame(full, Fill(full, _ada, _ada, full.Count));
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "01")]
    public void Former_member_cannot_add_records_with_a_backdated_departure(bool isRemoved, string list)
    {
        _carol.SyncWith(_lost);
        var departure = _carol.Forge(
            new()
            {
                Member = new() { PeerId = _carol.Id, Accepted = ByteString.CopyFrom(255) },
            }
        );
        (isRemoved ? () => _ada.Remove(_carol) : (Action)_carol.Leave)();

        var authors = _ada.Log.Merge([.. _carol.Entries, departure]).Roster.GetAuthors("");

        Assert.Equal([(_carol.Id, list)], authors.Former);
        Assert.DoesNotContain(_carol.Id, authors.Writers);
    }

    [Fact]
    public void Removal_that_names_a_lesson_as_its_list_does_not_accept_the_lesson()
    {
        var policy = new CirclePolicy(_carol.Id, new CircleAuthors("") { Former = [(_ada.Id, "ff")] }, []);

        var lesson = new RecordHeader("ff", EnvelopeTypes.Lesson, _lost.Id, "", RecordStatus.Erased);

        Assert.Equal(RecordStatus.Withheld, policy.Decide(lesson));
    }

    [Fact]
    public void Guest_that_may_write_loses_access_with_its_ticket()
    {
        Assert.Null(_lost.Admit(_puppet, _lost.Invite(stay: TimeSpan.FromDays(3650))));
        _lost.SyncWith(_ada);

        _ada.Remove(_lost);
        _puppet.SyncWith(_ada);

        Assert.Null(_ada.Circle.FindMember(_puppet.Id, null, _ada.State.Now));
        Assert.False(_puppet.IsActive || _puppet.Knows(_ada.Log.Key!));
    }

    [Fact]
    public void Guest_adds_nothing_to_the_log()
    {
        _ada.Admit(_puppet, _ada.Invite(stay: TimeSpan.FromHours(1)));

        Assert.Same(_ada.Log, _ada.Log.Merge([_puppet.Forge(new())]));
    }

    [Fact]
    public void Reader_cannot_fill_the_log_by_merging_its_own_branches()
    {
        _ada.SetRole(_carol, CircleRole.Reader);
        var (keyless, count) = (MembershipLog.Read(_ada.Entries[..^1])!, _ada.Log.Count);

        for (var round = 0; round < CircleLimits.MaxUnknownEntries; round++)
        {
            var key = ByteString.CopyFrom(_carol.Signer.CreateKey());
            _carol.Deliver(_ada, Enumerable.Range(0, 7).Select(_ => _carol.Forge(new CircleEntry { Key = key }, keyless)));
            _carol.Deliver(_ada, [_carol.Forge(new(), _ada.Log)]);
        }

        Assert.InRange(_ada.Log.Count - count, 1, CircleLimits.MaxUnknownEntries + CircleLimits.MaxConcurrentEntries);
    }

    private static MembershipLog Fill(MembershipLog log, SimulatedMember author, SimulatedMember sender, int checkpoint = 0) =>
        Enumerable
            .Range(0, 100)
            .Aggregate(log, (before, _) => before.MergeFrom(
                    sender.Id,
                    [
                        author.Forge(
                            new()
                            {
                                Member = new() { Role = 9, Person = new('x', 1500) },
                            },
                            before
                        ),
                    ],
                    checkpoint,
                    Quota
                ));

    private void RemoveAdminThatAppointsPuppet()
    {
        _ada.Remove(_lost);
        _ada.SyncWith(_carol);
        _lost.Admit(_puppet);
        _lost.Promote(_puppet);
        _lost.SyncWith(_puppet);
    }
}
