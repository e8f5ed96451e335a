using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Circles;

/// <summary>Lets a peer of each role sign each kind of entry, without the checks that an honest peer makes.</summary>
public sealed class EntryAuthorizationTests
{
    private readonly Dictionary<string, SimulatedMember> _peers;
    private readonly ByteString _ticket;

    public EntryAuthorizationTests()
    {
        var random = new Random(1);
        string[] roles = ["admin", "member", "reader", "removed", "stranger", "recovery"];
        _peers = roles.ToDictionary(role => role, role => new SimulatedMember(random, role));
        Admin.Create(_peers["recovery"].Id);
        Admin.Admit(_peers["member"]);
        Admin.Admit(_peers["reader"], Admin.Invite(canWrite: false));
        Admin.Admit(_peers["removed"]);
        Admin.Remove(_peers["removed"]);
        _ticket = Admin.Invite();
    }

    private SimulatedMember Admin => _peers["admin"];

    [Theory]
    [InlineData("admit with a ticket", "admin")]
    [InlineData("admit without a ticket")]
    [InlineData("admit an admin with a ticket")]
    [InlineData("admit an admin without a ticket", "recovery")]
    [InlineData("admit a member again")]
    [InlineData("admit the recovery key")]
    [InlineData("promote the member", "admin")]
    [InlineData("promote the removed peer")]
    [InlineData("remove the reader", "admin", "reader")]
    [InlineData("remove a stranger")]
    [InlineData("issue a ticket", "admin")]
    [InlineData("issue a ticket again")]
    [InlineData("revoke a ticket", "admin")]
    [InlineData("revoke an unknown ticket")]
    [InlineData("replace a valid key")]
    [InlineData("use a later version's action", "admin", "member", "reader")]
    public void Entry_is_accepted_only_from_the_roles_that_may_sign_it(string action, params string[] allowed)
    {
        var log = Admin.Log;
        var accepted = _peers.Where(peer => log.Merge([peer.Value.Forge(CreateEntry(action), log)]).Count > log.Count);
        Assert.Equal(allowed, accepted.Select(peer => peer.Key));
    }

    private CircleEntry CreateEntry(string action) =>
        action switch
        {
            "admit with a ticket" => Admit("stranger", CircleRole.Member, _ticket),
            "admit without a ticket" => Admit("stranger", CircleRole.Member, ByteString.Empty),
            "admit an admin with a ticket" => Admit("stranger", CircleRole.Admin, _ticket),
            "admit an admin without a ticket" => Admit("stranger", CircleRole.Admin, ByteString.Empty),
            "admit a member again" => Admit("member", CircleRole.Member, _ticket),
            "admit the recovery key" => Admit("recovery", CircleRole.Member, _ticket),
            "promote the member" => SetRole("member", CircleRole.Admin),
            "promote the removed peer" => SetRole("removed", CircleRole.Admin),
            "remove the reader" => SetRole("reader", CircleRole.None),
            "remove a stranger" => SetRole("stranger", CircleRole.None),
            "issue a ticket" => new() { Ticket = new() { Key = CreateKey() } },
            "issue a ticket again" => new() { Ticket = new() { Key = _ticket } },
            "revoke a ticket" => new() { Revoke = _ticket },
            "revoke an unknown ticket" => new() { Revoke = CreateKey() },
            "replace a valid key" => new() { Key = CreateKey() },
            "use a later version's action" => new(),
            _ => throw new ArgumentOutOfRangeException(nameof(action)),
        };

    private ByteString CreateKey() => ByteString.CopyFrom(Admin.Signer.CreateKey());

    private CircleEntry SetRole(string subject, CircleRole role) =>
        new()
        {
            Member = new() { PeerId = _peers[subject].Id, Role = (uint)role },
        };

    private CircleEntry Admit(string subject, CircleRole role, ByteString ticket)
    {
        var entry = SetRole(subject, role);
        entry.Member.Profile = _peers[subject].Profile;
        entry.Member.Ticket = ticket;
        return entry;
    }
}
