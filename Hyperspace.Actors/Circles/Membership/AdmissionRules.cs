using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using static Hyperspace.Contracts.Wire.CircleEntry.Types;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>Decides whom a ticket admits, and what a member that is not an admin may do with tickets. No rule here reads a clock.</summary>
internal static class AdmissionRules
{
    /// <summary>Returns the role that a ticket grants.</summary>
    public static CircleRole GetRole(Ticket ticket) => ticket.CanWrite ? CircleRole.Member : CircleRole.Reader;

    /// <summary>Returns the person for whom a ticket admits a peer, or an empty string for a new person.</summary>
    public static string GetPerson(Roster roster, Ticket ticket, string peerId) =>
        ticket.Person.Length > 0 ? ticket.Person : roster.Find(peerId)?.Admission.Person ?? "";

    /// <summary>Returns whether a member may issue a ticket: it admits one more device of that member's owner, with no higher role.</summary>
    public static bool MayMemberIssue(Roster roster, AdmittedPeer issuer, Ticket ticket) =>
        ticket is { IsReusable: false, GuestS: 0 }
        && ticket.Person == issuer.Person
        && GetRole(ticket) <= issuer.Role
        && roster.Tickets.Values.Count(other => MayMemberRevoke(issuer, other)) < CircleLimits.MaxDeviceTickets;

    /// <summary>Returns whether a member may revoke a ticket, because its owner issued it without being an admin.</summary>
    public static bool MayMemberRevoke(AdmittedPeer member, LogEntry ticket) => ticket.NeedsSeat && ticket.Content.Ticket.Person == member.Person;

    /// <summary>Returns whether a member may sign an admission. The ticket's authority admits the peer, so the member can choose nothing.</summary>
    public static bool MayMemberSign(Roster roster, LogEntry ticket, Member admission) =>
        admission is { Accepted.IsEmpty: true, IsCompromised: false }
        && admission.Person == GetPerson(roster, ticket.Content.Ticket, admission.PeerId)
        && !NeedsAdmin(roster, ticket.Content.Ticket, admission.PeerId)
        && Validate(roster, ticket, admission.PeerId) is null
        && HasRoom(roster, ticket.Content.Ticket)
        && IsProven(ticket.Content.Ticket, admission);

    /// <summary>Returns whether the holder of a ticket asked for an admission, and the admission has the ticket's role and duration.</summary>
    public static bool IsProven(Ticket ticket, Member admission) =>
        admission.Role == (uint)GetRole(ticket)
        && (ticket.GuestS == 0 ? admission.ExpiresS == 0 : admission.ExpiresS > 0 && admission.ExpiresS - ticket.GuestS <= ticket.ExpiresS)
        && PeerId.TryParse(admission.PeerId, out var peer)
        && PublicKey.FromRaw(ticket.Key.Span).Verify(peer.Bytes.Span, admission.Proof.Span);

    /// <summary>Returns whether a former member would return in a lower role, so that an admin must first preserve its records or decisions.</summary>
    public static bool NeedsAdmin(Roster roster, Ticket ticket, string peerId) => roster.Find(peerId)?.WritingRole > GetRole(ticket);

    /// <summary>Returns whether the circle has a seat for a ticket's holder. A guest needs none.</summary>
    public static bool HasRoom(Roster roster, Ticket ticket) => ticket.GuestS > 0 || roster.Members.Count() < CircleLimits.MaxMembers;

    /// <summary>Returns the reason, other than expiry, why a ticket does not admit a peer. Returns null if there is none.</summary>
    public static string? Validate(Roster roster, LogEntry ticket, string peerId)
    {
        if (!ticket.Content.Ticket.IsReusable && roster.UsedTickets.Contains(ticket.Content.Ticket.Key))
        {
            return "The ticket was already used.";
        }

        if (roster.FindRevocation(ticket, peerId) is { } revocation)
        {
            return $"The ticket was revoked{(revocation.IsRemoval ? " when a member was removed" : "")}.";
        }

        return ticket.NeedsSeat ? ValidateDevice(roster, ticket.Content.Ticket.Person, peerId) : null;
    }

    private static string? ValidateDevice(Roster roster, string person, string peerId)
    {
        // A readmission restores a peer's records, even those that an admin withdrew.
        if (roster.Find(peerId) is { } known && (known.Person != person || roster.WasRemoved(peerId)))
        {
            return "A member's ticket cannot admit a removed peer, or another person's device.";
        }

        return roster.Members.Count(member => member.Person == person) < CircleLimits.MaxDevices
            ? null
            : $"The ticket's issuer has the maximum of {CircleLimits.MaxDevices} devices.";
    }
}
