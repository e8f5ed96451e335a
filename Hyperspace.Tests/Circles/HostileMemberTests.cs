using Google.Protobuf;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests the membership rules against peers that sign entries which honest software never would.</summary>
public sealed class HostileMemberTests
{
    private readonly SimulatedMember _lost = new(new Random(1));
    private readonly SimulatedMember _ada = new(new Random(2));
    private readonly SimulatedMember _carol = new(new Random(3));
    private readonly SimulatedMember _puppet = new(new Random(4));

    public HostileMemberTests()
    {
        _lost.Create();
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
        _puppet.Execute(_puppet.State.SetRole(new("team", _lost.Id, CircleRole.None), [(_lost.Id, "ff")], _puppet.Signer));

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

    [ThoroughFact]
    public void Removal_applies_to_a_log_that_its_subject_has_filled()
    {
        var (start, full, bytes) = (_ada.Log, _ada.Log, 0);
        for (var branch = start; bytes <= CircleLimits.MaxStoredLogBytes; branch = branch.Roster.Bytes < CircleLimits.MaxLogBytes ? branch : start)
        {
            var filler = _lost.Forge(
                new()
                {
                    Member = new() { Role = 9, Person = $"{bytes}".PadRight(1600) },
                },
                branch
            );
            (branch, full, bytes) = (branch.Merge([filler]), full.Merge([filler]), bytes + filler.Bytes.Length);
        }

        _ada.Remove(_lost);
        var merged = full.MergeFrom(_ada.Id, _ada.Entries, checkpoint: 0);

        Assert.True(full.Entries.Sum(entry => entry.Envelope.Bytes.Length) > CircleLimits.MaxStoredLogBytes);
        Assert.Null(merged.FindMember(_lost.Id));
        Assert.NotNull(merged.Key);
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

    private void RemoveAdminThatAppointsPuppet()
    {
        _ada.Remove(_lost);
        _ada.SyncWith(_carol);
        _lost.Admit(_puppet);
        _lost.Promote(_puppet);
        _lost.SyncWith(_puppet);
    }
}
