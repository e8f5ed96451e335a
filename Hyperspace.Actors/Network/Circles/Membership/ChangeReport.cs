using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>Describes a change of roles by comparing the rosters before and after it, so that a command reports its actual effect.</summary>
internal sealed class ChangeReport(string circle, Roster before, Roster after, CircleNames names, DateTimeOffset now)
{
    /// <summary>Returns one sentence for each effect, given the IDs of the connected peers.</summary>
    public List<string> Describe(RoleChange change, IEnumerable<string> connected)
    {
        var offlineWriters = change.Peers.Except([.. connected, .. change.Compromised]).Where(StopsWriting);
        var revoked = before.GetOpenTickets(now).Where(ticket => after.FindRevocation(ticket) is not null);
        var remaining = change.Role == CircleRole.None ? DescribeRemaining(change) : [];
        return
        [
            .. change.Peers.Select(DescribeRole),
            .. change.Compromised.Select(id => $"Withdrew everything that {names.GetName(id)} wrote."),
            .. offlineWriters.Select(DescribeUnsent),
            .. remaining,
            .. revoked.OrderBy(ticket => ticket.Index).Select(DescribeRevoked),
        ];
    }

    private static string FormatDuration(long seconds) =>
        seconds switch
        {
            >= TimeSpan.SecondsPerDay => $"{Math.Round((double)seconds / TimeSpan.SecondsPerDay)}d",
            >= TimeSpan.SecondsPerHour => $"{Math.Round((double)seconds / TimeSpan.SecondsPerHour)}h",
            _ => $"{Math.Max(1, seconds / TimeSpan.SecondsPerMinute)}m",
        };

    private bool StopsWriting(string id) => before.Peers[id].Role >= CircleRole.Member && after.Peers[id].Role < CircleRole.Member;

    // Members cannot accept such text later, because its author could date any new text before the removal.
    private string DescribeUnsent(string id) =>
        $"{names.GetName(id)} is offline. Any text that it has sent to no member stays on that device, and arrives if you make it a member again.";

    private string DescribeRole(string id)
    {
        var role = after.Peers[id].Role;
        var isChanged = before.Peers[id].Role != role;
        if (role == CircleRole.None)
        {
            return isChanged ? $"Removed {names.GetName(id)}." : $"{names.GetName(id)} was no longer a member.";
        }

        var verb = isChanged ? "now has" : "already had";
        return $"{names.GetName(id)} {verb} the role '{role.ToString().ToLowerInvariant()}'.";
    }

    private IEnumerable<string> DescribeRemaining(RoleChange change)
    {
        var removed = after.Peers[change.Peers[0]];
        var name = names.GetName(removed.PeerId)!.Split('#')[0];
        foreach (var member in after.Members.Where(member => member.Person == removed.Person || names.IsCalled(member.PeerId, name)))
        {
            var shared = member.Person == removed.Person ? "owner" : "name";
            yield return $"{names.GetName(member.PeerId)}, which has the same {shared}, is still a member.";
        }

        yield return change.IsRetirement
            ? $"Replaced the circle's key, and kept its tickets. If the device was stolen, remove {removed.PeerId} with --device --compromised."
            : "Replaced the circle's key.";
    }

    private string DescribeRevoked(LogEntry entry)
    {
        var ticket = entry.Content.Ticket;
        var revoked = $"Revoked ticket {Tickets.GetId(ticket.Key)}.";
        var owner = after.Members.FirstOrDefault(member => member.Person == ticket.Person);
        if (owner is null && after.Find(ticket.Person) is not null)
        {
            return revoked;
        }

        var options = string.Join(' ', GetInviteOptions(entry, owner));
        return $"{revoked} To replace it, run: hyperspace circle invite {circle} {options}";
    }

    private static IEnumerable<string> GetInviteOptions(LogEntry entry, AdmittedPeer? owner)
    {
        var ticket = entry.Content.Ticket;
        var isForGuests = ticket.GuestS > 0;
        if (isForGuests)
        {
            yield return $"--guest {FormatDuration(ticket.GuestS)}";
        }
        else if (ticket.IsReusable)
        {
            yield return "--reusable";
        }

        var canWriteByDefault = !isForGuests;
        if (ticket.CanWrite != canWriteByDefault)
        {
            yield return $"--role {AdmissionRules.GetRole(ticket).ToString().ToLowerInvariant()}";
        }

        if (owner is not null)
        {
            yield return $"--device-of {owner.PeerId}";
        }

        var issuedAtSeconds = (long)(entry.Envelope.Time.WallMs / 1000);
        yield return $"--expires {FormatDuration(ticket.ExpiresS - issuedAtSeconds)}";
    }
}
