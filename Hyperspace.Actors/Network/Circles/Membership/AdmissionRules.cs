using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using static Hyperspace.Contracts.Wire.CircleEntry.Types;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>Decides whom a ticket admits, and what a member that is not an admin may do with tickets. No rule here reads a clock.</summary>
internal static class AdmissionRules
{
    /// <summary>Returns the role that a ticket grants.</summary>
    public static CircleRole GetRole(Ticket ticket) => ticket.CanWrite ? CircleRole.Member : CircleRole.Reader;

    /// <summary>Returns the person for whom a ticket admits a peer, or an empty string for a new person.</summary>
    public static string GetPerson(Roster roster, Ticket ticket, string peerId)
    {
        if (ticket.Person.Length > 0)
        {
            return ticket.Person;
        }

        return roster.Find(peerId)?.Admission.Person ?? "";
    }

    /// <summary>Returns whether a member may issue a ticket: it admits one more device of that member's owner, with no higher role.</summary>
    public static bool MayMemberIssue(Roster roster, AdmittedPeer issuer, Ticket ticket)
    {
        var admitsOneOwnDevice = !ticket.IsReusable && ticket.GuestS == 0 && ticket.Person == issuer.Person;
        if (!admitsOneOwnDevice || GetRole(ticket) > issuer.Role)
        {
            return false;
        }

        var issuedCount = roster.Tickets.Values.Count(other => MayMemberRevoke(issuer, other));
        return issuedCount < CircleLimits.MaxDeviceTickets;
    }

    /// <summary>Returns whether a member may revoke a ticket, because its owner issued it without being an admin.</summary>
    public static bool MayMemberRevoke(AdmittedPeer member, LogEntry ticket) => ticket.NeedsSeat && ticket.Content.Ticket.Person == member.Person;

    /// <summary>Returns whether a member may sign an admission. The ticket's authority admits the peer, so the member can choose nothing.</summary>
    public static bool MayMemberSign(Roster roster, LogEntry ticket, Member admission)
    {
        var terms = ticket.Content.Ticket;
        var decidesAboutRecords = !admission.Accepted.IsEmpty || admission.IsCompromised;
        if (decidesAboutRecords || admission.Person != GetPerson(roster, terms, admission.PeerId))
        {
            return false;
        }

        if (NeedsAdmin(roster, terms, admission.PeerId))
        {
            return false;
        }

        return Validate(roster, ticket, admission.PeerId) is null && HasRoom(roster, terms) && IsProven(terms, admission);
    }

    /// <summary>Returns whether the holder of a ticket asked for an admission, and the admission has the ticket's role and duration.</summary>
    public static bool IsProven(Ticket ticket, Member admission) =>
        admission.Role == (uint)GetRole(ticket)
        && HasGrantedDuration(ticket, admission)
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
            return revocation.IsRemoval ? "The ticket was revoked when a member was removed." : "The ticket was revoked.";
        }

        return ticket.NeedsSeat ? ValidateDevice(roster, ticket.Content.Ticket.Person, peerId) : null;
    }

    // A member never expires. A guest's stay must begin before the ticket expires.
    private static bool HasGrantedDuration(Ticket ticket, Member admission)
    {
        if (ticket.GuestS == 0)
        {
            return admission.ExpiresS == 0;
        }

        return admission.ExpiresS > 0 && admission.ExpiresS - ticket.GuestS <= ticket.ExpiresS;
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
