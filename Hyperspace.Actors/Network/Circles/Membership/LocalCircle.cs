using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>A circle's log and this peer's settings for it. This type is immutable.</summary>
/// <param name="Name">The local name, which differs from the creator's choice if that name was already in use.</param>
/// <param name="Log">The membership log.</param>
internal sealed record LocalCircle(string Name, MembershipLog Log)
{
    /// <summary>The circle's ID.</summary>
    public string Id => Log.Id;

    /// <summary>Whether this peer includes tool results in the runs that it shares with the circle.</summary>
    public bool SharesResults { get; init; }

    /// <summary>Whether this peer has left the circle but has not yet delivered the log entry for its departure to a member.</summary>
    public bool HasLeft { get; init; }

    /// <summary>This peer's admission as a guest reader, or null. The log does not contain it, so that any number of guests can come and go.</summary>
    public SignedEnvelope? Pass { get; init; }

    /// <summary>The ID of the unused circle that this circle replaced on this peer, or null.</summary>
    public string? Predecessor { get; init; }

    /// <summary>The time on this peer's clock at which the log last grew.</summary>
    public DateTimeOffset ChangedAt => Arrivals[^1].At;

    // The length that the log had at times on this peer's clock.
    private ImmutableList<(DateTimeOffset At, int Count)> Arrivals { get; init; } = [];

    /// <summary>Returns a circle that this peer has just created or joined.</summary>
    public static LocalCircle From(CircleEvents.Joined joined)
    {
        var log = MembershipLog.Read(joined.Entries)!;
        return new(joined.LocalName, log) { Arrivals = [(DateTimeOffset.MinValue, joined.Checkpoint), (joined.At, log.Count)] };
    }

    /// <summary>Adds entries that arrived at a time.</summary>
    public LocalCircle Extend(IReadOnlyList<SignedEnvelope> entries, DateTimeOffset at) =>
        this with
        {
            Log = Log.Merge(entries),
            Arrivals = Arrivals.Add((at, Log.Count + entries.Count)),
        };

    /// <summary>Returns the number of the log's first entries that are final.</summary>
    public int GetCheckpoint(DateTimeOffset now) => Arrivals.TakeWhile(arrival => now - arrival.At >= CircleLimits.CheckpointAge).LastOrDefault().Count;

    /// <summary>Returns the number of the log's first entries that a member has, given the ID of the latest entry that it has confirmed.</summary>
    public int CountKnownTo(string peerId, string? confirmedId)
    {
        var latest = Log.Entries.FindLast(entry => entry.Author == peerId || (entry.IsAdmission && entry.Subject == peerId))!;
        var confirmed = Log.Entries.FindLast(entry => entry.Id == confirmedId) ?? latest;
        return Log.Entries.TakeWhile(entry => latest.Includes(entry) || confirmed.Includes(entry)).Count();
    }

    /// <summary>Returns a peer that is a member now, according to the log or to the guest pass that it has presented. Otherwise, returns null.</summary>
    public AdmittedPeer? FindMember(string peerId, SignedEnvelope? pass, DateTimeOffset now)
    {
        if (Log.Roster.Find(peerId) is { } member && member.IsMemberAt(now) && Log.Roster.FindGuestRevocation(peerId) is null)
        {
            return member;
        }

        var (guest, end) = ReadPass(peerId, pass, now);
        if (guest is not null && end is null)
        {
            return new AdmittedPeer(guest, Log.Roster.ChooseName(guest), CircleRole.Reader);
        }

        return null;
    }

    /// <summary>Returns the entries that a peer lacks and may read, or null for a stranger or an expired guest.</summary>
    /// <param name="peerId">The peer's ID.</param>
    /// <param name="pass">The guest pass that the peer has presented, or null.</param>
    /// <param name="summary">The summary of the peer's log.</param>
    /// <param name="rejected">The entries that the peer offered in vain. If they contain a void admission of the peer, it learns the cause.</param>
    /// <param name="now">The time on this peer's clock.</param>
    public IEnumerable<SignedEnvelope>? GetEntriesFor(
        string peerId,
        SignedEnvelope? pass,
        IEnumerable<ByteString> summary,
        IEnumerable<SignedEnvelope> rejected,
        DateTimeOffset now
    )
    {
        if (FindMember(peerId, pass, now) is not null)
        {
            return Log.GetMissing(summary);
        }

        var isAdmitted = Log.Roster.Find(peerId) is { } member && member.IsMemberAt(now);
        var revocation = isAdmitted ? Log.Roster.FindGuestRevocation(peerId) : null;
        LogEntry?[] ends = [ReadPass(peerId, pass, now).End, revocation, Log.Roster.FindEnd(peerId), Log.Merge(rejected).Roster.FindEnd(peerId)];
        var end = ends.OfType<LogEntry>().Where(entry => entry.Index < Log.Count).MaxBy(entry => entry.Depth);
        return end is null ? null : Log.GetMissing(summary, end);
    }

    /// <summary>Returns the sentence that explains to this peer's user why it is not a member.</summary>
    public string DescribeEnd(string self) =>
        Log.Roster.FindEnd(self) switch
        {
            null => $"This peer's access to '{Name}' as a guest has expired or was revoked.",
            { Content.HasRecovery: true } => $"This peer is not a member of '{Name}', because the recovery key that it used was replaced.",
            var end when end.Subject != self => $"This peer's admission to '{Name}' is void: its inviter was removed, or its ticket was revoked or used twice.",
            var end when Log.Roster.Mutual.Contains(end) => $"This peer and another admin removed each other from '{Name}', so both are out.",
            _ => $"This peer was removed from '{Name}'.",
        };

    /// <summary>
    /// Returns the peers that must receive this peer's log once, although one of the two is no longer a member. Admins that removed each other would otherwise
    /// each keep a circle of their own, and a peer whose admission is void would not learn that.
    /// </summary>
    public IEnumerable<AdmittedPeer> GetPeersToNotify(string self, DateTimeOffset now)
    {
        var roster = Log.Roster;
        var checkpoint = GetCheckpoint(now);

        var admissions = Log.Entries.Where(entry => entry is { IsAdmission: true, Change.ExpiresS: 0 });
        var latestAdmissions = admissions.Reverse().DistinctBy(entry => entry.Subject);
        var disputable = latestAdmissions.Where(entry => IsDisputable(entry.Subject));
        var former = disputable.Select(entry => entry.After.Peers[entry.Subject]).Take(CircleLimits.MaxMembers);
        if (Log.FindMember(self) is { IsGuest: false })
        {
            return former;
        }

        if (IsDisputable(self))
        {
            return roster.Members.Concat(former);
        }

        return [];

        bool IsDisputable(string id)
        {
            if (roster.FindEnd(id) is not { } end || end.Index < checkpoint)
            {
                return false;
            }

            var isVoidAdmission = end.Subject != id;
            var isRemovedAdmin = !end.IsDeparture && end.Target?.Role == CircleRole.Admin;
            return isVoidAdmission || isRemovedAdmin;
        }
    }

    // A pass lasts while its ticket is not revoked and, unless it carries the holder's proof, while its signer is an admin.
    private (CircleEntry.Types.Member? Guest, LogEntry? End) ReadPass(string peerId, SignedEnvelope? pass, DateTimeOffset now)
    {
        if (pass is null || MembershipLog.Parse(pass) is not { Parents: [], Member: { } guest })
        {
            return default;
        }
        if (guest.PeerId != peerId || now.ToUnixTimeSeconds() >= guest.ExpiresS)
        {
            return default;
        }

        if (!Log.Roster.Tickets.TryGetValue(guest.Ticket, out var ticket) || Log.Roster.Find(pass.Author.ToString()) is not { IsGuest: false } signer)
        {
            return default;
        }

        if (signer.Role == CircleRole.Admin || AdmissionRules.IsProven(ticket.Content.Ticket, guest))
        {
            return (guest, Log.Roster.FindRevocation(ticket, peerId));
        }

        return signer.WritingRole == CircleRole.Admin ? (guest, signer.Grants[0]) : default;
    }
}
