using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>The effect that a command to change a role or to remove a member has.</summary>
/// <param name="Role">The new role.</param>
/// <param name="Peers">The IDs of the peers that get the role.</param>
internal sealed record RoleChange(CircleRole Role, IReadOnlyList<string> Peers)
{
    /// <summary>The IDs of the peers whose records are withdrawn.</summary>
    public IReadOnlyList<string> Compromised { get; init; } = [];

    /// <summary>Whether a device is removed while its owner stays, so that the tickets stay valid.</summary>
    public bool IsRetirement { get; init; }

    /// <summary>Whether a person who knows the recovery key is removed.</summary>
    public bool ExposesRecoveryKey { get; init; }

    /// <summary>Decides which peers a command means.</summary>
    public static Reply<RoleChange> Plan(CircleCommands.SetRole set, Roster roster, CircleNames names, string self, DateTimeOffset now)
    {
        var found = Find(set, names, self, now);
        if (found.IsRefused)
        {
            return found.Refusal;
        }

        var target = found.Value[0];
        var devices = roster.Peers.Values.Where(peer => peer.Person == target.Person && peer.IsMemberAt(now)).ToList();
        var isPerson = set.IncludesDevices ?? MeansPerson(set, target, devices, names, self);
        var acceptsSeveral = set.IncludesDevices ?? (isPerson && !set.IsCompromised);
        if (found.Value.Count > 1 && !acceptsSeveral)
        {
            return names.Ambiguous(set.Member, found.Value);
        }

        List<AdmittedPeer> affected = [target];
        if (isPerson)
        {
            var owned = set.IsCompromised ? roster.Peers.Values.Where(peer => peer.Person == target.Person) : devices.Where(peer => peer.Role > set.Role);
            affected.AddRange(owned.Where(peer => peer.PeerId != self));
        }

        var change = new RoleChange(set.Role, [.. affected.Select(peer => peer.PeerId).Distinct()]);
        return set.Role == CircleRole.None ? change.AsRemoval(set, roster, self, isPerson) : change;
    }

    // A former member's records can still be withdrawn. A retired device's name means its owner only on request, so that a retry removes nobody else.
    private static Reply<List<AdmittedPeer>> Find(CircleCommands.SetRole set, CircleNames names, string self, DateTimeOffset now)
    {
        var found = names.Resolve(set.Member, peer => CanChange(peer) && IsMeant(peer));
        return found.Value is { Count: > 1 } devices ? devices.FindAll(peer => peer.PeerId != self) : found;

        bool CanChange(AdmittedPeer peer) => set.IsCompromised || peer.IsMemberAt(now);

        bool IsMeant(AdmittedPeer peer) => set.IncludesDevices is true || names.IsCalled(peer.PeerId, set.Member);
    }

    // A person is named after their first device. A promotion, or a change among the admin's own devices, applies to one device.
    private static bool MeansPerson(CircleCommands.SetRole set, AdmittedPeer target, List<AdmittedPeer> devices, CircleNames names, string self)
    {
        if (set.Role > target.Role || devices.Exists(peer => peer.PeerId == self))
        {
            return false;
        }

        var isOnlyDevice = devices.TrueForAll(peer => peer == target);
        var canRepresentPerson = target.HasSeat || !set.IsCompromised;
        return isOnlyDevice || (names.IsCalled(target.Person, set.Member) && canRepresentPerson);
    }

    private RoleChange AsRemoval(CircleCommands.SetRole set, Roster roster, string self, bool isPerson)
    {
        var target = roster.Peers[Peers[0]];
        var isHolder = roster.RecoveryHolders.Any(holder => roster.Find(holder)?.Person == target.Person);
        return this with
        {
            Peers = set.IsCompromised ? AddInvitedDevices(roster, self) : Peers,
            Compromised = set.IsCompromised ? Peers : [],
            IsRetirement = !isPerson && !set.IsCompromised && target.HasSeat,
            ExposesRecoveryKey = isPerson && isHolder,
        };
    }

    // A thief needs no admin to add a device of the victim.
    private List<string> AddInvitedDevices(Roster roster, string self)
    {
        var invited = roster.Peers.Values.ToLookup(GetInvitingMember, peer => peer.PeerId);
        List<string> reached = [.. Peers];
        for (var i = 0; i < reached.Count; i++)
        {
            var newlyReached = invited[reached[i]].Except([self, .. reached]).ToList();
            reached.AddRange(newlyReached);
        }

        return [.. Peers.Union(reached.Where(id => roster.Peers[id].HasSeat))];

        string GetInvitingMember(AdmittedPeer peer)
        {
            var ticket = roster.Tickets.GetValueOrDefault(peer.Admission.Ticket);
            return ticket is { NeedsSeat: true } ? ticket.Author : "";
        }
    }
}
