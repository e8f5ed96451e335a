using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests that honoring tickets, adding devices and holding an old recovery key give a peer no further power.</summary>
public sealed class MemberAuthorityTests
{
    private readonly SimulatedMember _ada = new(new Random(1));
    private readonly SimulatedMember _bob = new(new Random(2));
    private readonly SimulatedMember _puppet = new(new Random(3));
    private readonly SimulatedMember _other = new(new Random(4));
    private readonly SimulatedMember _oldKey = new(new Random(5));
    private readonly SimulatedMember _newKey = new(new Random(6));

    public MemberAuthorityTests()
    {
        _ada.Create(_oldKey.Id);
        _ada.Admit(_bob);
    }

    [Fact]
    public void Member_admits_only_the_holder_of_a_ticket_and_only_on_its_terms()
    {
        var ticket = _ada.Invite(canWrite: false, stay: TimeSpan.FromHours(1));
        _ada.SyncWith(_bob);
        Assert.Null(_bob.Admit(_puppet, ticket));
        var honest = MembershipLog.Parse(_puppet.Circle.Pass!)!.Member;
        CircleEntry.Types.Member[] forged =
        [
            new(honest) { PeerId = _other.Id },
            new(honest) { Proof = ByteString.Empty },
            new(honest) { Role = (uint)CircleRole.Member },
            new(honest) { ExpiresS = 0 },
            new(honest) { ExpiresS = long.MaxValue },
            new(honest) { Person = _ada.Id },
            new(honest) { Accepted = ticket },
        ];

        Assert.NotSame(_ada.Log, _ada.Log.Merge([_bob.Forge(new() { Member = honest })]));
        Assert.Same(_ada.Log, _ada.Log.Merge(forged.Select(member => _bob.Forge(new() { Member = member }))));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Guest_admits_nobody(bool canWrite)
    {
        var ticket = _ada.Invite(canWrite: canWrite, stay: TimeSpan.FromHours(1));
        _ada.Admit(_puppet, ticket);

        Assert.NotNull(_puppet.Admit(_other, ticket));
        Assert.NotNull(_puppet.Admit(_other, _puppet.InviteDevice()));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void Removed_member_cannot_return_through_a_chain_of_backdated_admissions(bool isRetired, bool hasSpareTicket)
    {
        var ticket = hasSpareTicket ? _ada.Invite() : _bob.InviteDevice();
        _ada.SyncWith(_bob);
        (isRetired ? _ada.Retire : (Action<SimulatedMember>)_ada.Remove)(_bob);

        Assert.Null(_bob.Admit(_puppet, ticket) ?? _puppet.Admit(_other, _puppet.InviteDevice()));

        Assert.Single(_ada.Log.Merge(_other.Entries).Roster.Members);
    }

    [Fact]
    public void Member_cannot_void_an_admission_by_revoking_a_backdated_copy_of_its_ticket()
    {
        var ticket = _ada.Invite();
        _ada.Admit(_other, ticket);
        _bob.Execute(_bob.State.Invite(new("team", TimeSpan.FromHours(1), false, DeviceOf: _bob.Id), ticket, _bob.Signer));
        Assert.Null(_bob.Execute(_bob.State.Revoke(new("team", Tickets.GetId(ticket)), _bob.Signer)));

        Assert.NotNull(_ada.Log.Merge(_bob.Entries).FindMember(_other.Id));
    }

    [Fact]
    public void Member_cannot_void_a_final_admission()
    {
        var ticket = _bob.InviteDevice();
        _bob.SyncWith(_ada);
        _ada.Admit(_other, ticket);
        _ada.Pass(CircleLimits.CheckpointAge);
        var count = _ada.Log.Count;

        _bob.Deliver(_ada, [_bob.Forge(new() { Revoke = ticket })]);
        Assert.Null(_bob.Admit(_puppet, ticket));
        _bob.Deliver(_ada, _bob.Entries);

        Assert.Equal(count, _ada.Log.Count);
    }

    [Fact]
    public void Newcomer_stays_if_the_device_that_admitted_it_is_retired_concurrently()
    {
        var ticket = _ada.Invite();
        _ada.SyncWith(_bob);
        _ada.Retire(_bob);
        _bob.Admit(_other, ticket);

        _other.SyncWith(_ada);

        Assert.NotNull(_ada.Log.FindMember(_other.Id));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Ticket_that_a_removal_revoked_admits_nobody_through_an_unaware_member(bool isForDevice)
    {
        var ticket = _ada.Invite(person: isForDevice ? _bob.Id : null);
        _ada.Admit(_other);
        _ada.Remove(_bob);

        Assert.Null(_other.Admit(_puppet, ticket));
        _ada.SyncWith(_other);

        Assert.Null(_other.Log.FindMember(_puppet.Id));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Promotion_keeps_neither_the_new_device_of_a_removed_person_nor_its_newcomer(bool revokesOwnTicket)
    {
        var newcomer = new SimulatedMember(new Random(7));
        _ada.Admit(_other);
        _ada.Promote(_other);
        _ada.SyncWith(_other);
        var ticket = _bob.InviteDevice();
        _other.SyncWith(_bob);
        Assert.Null(_other.Admit(_puppet, ticket));
        _other.Promote(_puppet);
        _other.SyncWith(_puppet);
        Assert.Null(_puppet.Admit(newcomer, _puppet.Invite()));
        _other.SyncWith(_puppet);
        _other.Promote(newcomer);
        _bob.Deliver(_ada, revokesOwnTicket ? [.. _bob.Entries, _bob.Forge(new() { Revoke = ticket })] : []);
        _ada.Remove(_bob);

        _ada.SyncWith(_other);
        _puppet.SyncWith(_ada);

        Assert.Equal([_ada.Id, _other.Id], _ada.Log.Roster.Members.Select(member => member.PeerId));
        Assert.False(_puppet.IsActive || _puppet.Knows(_ada.Log.Key!));

        _ada.Admit(_puppet);
        _ada.Promote(_puppet);
        var reopened = _ada.Log.Merge([_bob.Forge(new(), MembershipLog.Read(_bob.Entries[..3]))]);
        Assert.Equal([_ada.Id, _other.Id, _puppet.Id], reopened.Roster.Members.Select(member => member.PeerId));
        Assert.Equal(CircleRole.Admin, reopened.FindMember(_puppet.Id)!.Role);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Promotion_keeps_the_loser_of_a_double_use_only_in_a_stored_log_without_proofs(bool hasProof)
    {
        var ticket = _ada.Invite();
        _ada.SyncWith(_bob);
        Assert.Null(_bob.Admit(_other, ticket));
        _ada.Invite();
        Assert.Null(_ada.Execute(_ada.State.Admit(hasProof ? _puppet.Apply(ticket) : new(ticket, ByteString.Empty, _puppet.Id, null), "", _ada.Signer, out _)));
        _ada.Promote(_puppet);

        var merged = _ada.Log.Merge(_bob.Entries);

        Assert.NotNull(merged.FindMember(_other.Id));
        Assert.Equal(hasProof, merged.FindMember(_puppet.Id) is null);
    }

    [Fact]
    public void Member_cannot_unseat_an_admin_by_backdating_the_revocation_of_its_ticket()
    {
        var ticket = _bob.InviteDevice();
        _bob.SyncWith(_ada);
        _ada.Admit(_other, ticket);
        _ada.Promote(_other);

        var roster = _ada.Log.Merge([_bob.Forge(new() { Revoke = ticket })]).Roster;

        Assert.Equal(CircleRole.Admin, roster.Peers[_other.Id].Role);
        Assert.NotNull(roster.FindOverruled(roster.Peers[_other.Id]));
    }

    [Fact]
    public void Peer_whose_admission_is_void_adds_no_device_even_after_a_demotion()
    {
        _ada.Promote(_bob);
        var ticket = _ada.Invite();
        _ada.SyncWith(_bob);
        _ada.Execute(_ada.State.Revoke(new("team", Tickets.GetId(ticket)), _ada.Signer));
        Assert.Null(_bob.Admit(_puppet, ticket));
        _bob.SetRole(_puppet, CircleRole.Reader);
        _bob.SyncWith(_puppet);

        Assert.Null(_puppet.Admit(_other, _puppet.InviteDevice()));

        Assert.Equal([_ada.Id, _bob.Id], _ada.Log.Merge(_other.Entries).Roster.Members.Select(member => member.PeerId));
    }

    [Fact]
    public void Retired_device_returns_neither_with_a_kept_ticket_nor_with_the_ticket_of_a_member()
    {
        var kept = _ada.Invite(isReusable: true, person: _bob.Id);
        _ada.Admit(_puppet, kept);
        _ada.Retire(_puppet);
        _ada.SyncWith(_bob);

        Assert.Contains("revoked", _bob.Admit(_puppet, kept), StringComparison.Ordinal);
        Assert.Contains("removed peer", _bob.Admit(_puppet, _bob.InviteDevice()), StringComparison.Ordinal);
        Assert.Null(_bob.Admit(_other, kept));
    }

    [Fact]
    public void Member_adds_a_limited_number_of_devices_and_a_reader_adds_only_readers()
    {
        _ada.SetRole(_bob, CircleRole.Reader);
        _ada.SyncWith(_bob);

        var refusals = Enumerable.Range(10, CircleLimits.MaxDevices).Select(seed => _bob.Admit(new(new Random(seed)), _bob.InviteDevice())).ToList();

        Assert.Contains("devices", Assert.Single(refusals.OfType<string>()), StringComparison.Ordinal);
        Assert.All(_bob.Log.Roster.Members.Skip(1), member => Assert.Equal(CircleRole.Reader, member.Role));
    }

    [Fact]
    public void Ticket_that_was_used_twice_without_proofs_still_admits_nobody()
    {
        _ada.Promote(_bob);
        var ticket = _ada.Invite();
        _ada.SyncWith(_bob);
        _ada.Execute(_ada.State.Admit(new(ticket, ByteString.Empty, _puppet.Id, null), "", _ada.Signer, out _));
        _bob.Execute(_bob.State.Admit(new(ticket, ByteString.Empty, _other.Id, null), "", _bob.Signer, out _));

        Assert.Equal(2, _ada.Log.Merge(_bob.Entries).Roster.Members.Count());
    }

    [Fact]
    public void Founder_that_missed_the_replacement_of_the_recovery_key_cannot_use_the_old_key()
    {
        _ada.Promote(_bob);
        _ada.SyncWith(_bob);
        _bob.Remove(_ada);
        _bob.SyncWith(_ada);
        _bob.Execute(_bob.State.ReplaceRecoveryKey("team", _newKey.Id, _bob.Signer));

        Assert.Null(_ada.Execute(_ada.State.Recover("team", _ada.Profile, _oldKey.Signer, _ada.Signer)));
        Assert.Null(_bob.Log.Merge(_ada.Entries).FindMember(_ada.Id));
        _ada.Remove(_bob);
        _ada.SyncWith(_bob);

        Assert.Equal(_bob.Id, Assert.Single(_bob.Log.Roster.Members).PeerId);
        Assert.False(_ada.Knows(_bob.Log.Key!));
    }

    [Fact]
    public void Recovery_prevails_over_a_thief_that_replaces_the_key_concurrently()
    {
        _bob.Execute(_bob.State.Recover("team", _bob.Profile, _oldKey.Signer, _bob.Signer));
        _bob.Remove(_ada);
        _ada.Execute(_ada.State.ReplaceRecoveryKey("team", _newKey.Id, _ada.Signer));
        _ada.Execute(_ada.State.Recover("team", _ada.Profile, _newKey.Signer, _ada.Signer));

        var roster = _bob.Log.Merge(_ada.Entries).Roster;

        Assert.Equal(_bob.Id, Assert.Single(roster.Members).PeerId);
        Assert.Equal(_oldKey.Id, roster.Recovery);
    }
}
