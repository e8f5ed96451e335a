using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>A current or former member of a circle.</summary>
/// <param name="Admission">The content of the peer's latest admission.</param>
/// <param name="Name">The name that is reserved for the peer in this circle.</param>
/// <param name="Role">The current role. A guest keeps its role after it has expired.</param>
internal sealed record AdmittedPeer(CircleEntry.Types.Member Admission, string Name, CircleRole Role)
{
    public string PeerId => Admission.PeerId;

    /// <summary>The peer ID of the first device of the person who owns this peer.</summary>
    public string Person => Admission.Person.Length > 0 ? Admission.Person : PeerId;

    public bool IsGuest => Admission.ExpiresS > 0;

    /// <summary>Whether the peer is a current member other than a guest.</summary>
    public bool HasSeat => Role > CircleRole.None && !IsGuest;

    /// <summary>The number of times that the peer was admitted.</summary>
    public int Epoch { get; init; }

    /// <summary>The entries that decide the role: the latest concurrent changes, or the first removal.</summary>
    public ImmutableList<LogEntry> Grants { get; init; } = [];

    /// <summary>The latest concurrent entries that ended the peer's right to write, including its own departures.</summary>
    public ImmutableList<LogEntry> Cutoffs { get; init; } = [];

    /// <summary>The IDs of the lists of the peer's accepted records. Its own list counts only if there is no other, so that it cannot add one later.</summary>
    public IEnumerable<ByteString> AcceptedLists =>
        Cutoffs.Count < 2
            ? Cutoffs.Select(entry => entry.Change!.Accepted)
            : Cutoffs.Where(entry => !entry.IsDeparture).Select(entry => entry.Change!.Accepted).DefaultIfEmpty(ByteString.Empty);

    /// <summary>The last role in which the peer could write, or none.</summary>
    public CircleRole WritingRole { get; init; }

    /// <summary>Returns whether the peer is a member at a time on the verifier's clock.</summary>
    public bool IsMemberAt(DateTimeOffset now) => Role > CircleRole.None && (!IsGuest || now.ToUnixTimeSeconds() < Admission.ExpiresS);
}

/// <summary>The state that a set of membership entries produces. It is the same on every peer that has these entries. This type is immutable.</summary>
internal sealed record Roster
{
    private const int NameSuffixLength = 6;

    /// <summary>The current and former members, by peer ID.</summary>
    public ImmutableDictionary<string, AdmittedPeer> Peers { get; private init; } = [];

    /// <summary>The current members other than guests, in the order of their admission.</summary>
    public IEnumerable<AdmittedPeer> Members => Seats.Select(id => Peers[id]);

    /// <summary>The ID of the peer for which a name is reserved, by <see cref="MemberProfiles.GetSkeleton"/>.</summary>
    public ImmutableDictionary<string, string> Names { get; private init; } = [];

    /// <summary>The entries that issued tickets, by the ticket's public key.</summary>
    public ImmutableDictionary<ByteString, LogEntry> Tickets { get; private init; } = [];

    /// <summary>The keys of the tickets that have admitted a peer.</summary>
    public ImmutableHashSet<ByteString> UsedTickets { get; private init; } = [];

    /// <summary>The entries that a key must follow, because they may have ended a peer's access.</summary>
    public ImmutableList<LogEntry> Barriers { get; private init; } = [];

    /// <summary>The demotions and removals with which admins removed each other.</summary>
    public ImmutableList<LogEntry> Mutual { get; private init; } = [];

    /// <summary>The admissions that are void because another peer used the same single-use ticket, each with that peer's admission.</summary>
    public ImmutableDictionary<LogEntry, LogEntry> DoubleUses { get; private init; } = [];

    /// <summary>The entry that set the current recovery key. Null only before the first entry.</summary>
    public LogEntry? RecoveryGrant { get; private init; }

    /// <summary>The peer ID of the current recovery key.</summary>
    public string? Recovery => RecoveryGrant?.Content.Create?.Recovery ?? RecoveryGrant?.Content.Recovery;

    /// <summary>The IDs of the peers that created or used the current recovery key.</summary>
    public ImmutableHashSet<string> RecoveryHolders { get; private init; } = [];

    /// <summary>The valid entries that this version does not understand.</summary>
    public ImmutableList<LogEntry> UnknownEntries { get; private init; } = [];

    /// <summary>The current key, or null if a member must add one.</summary>
    public byte[]? Key { get; private init; }

    /// <summary>Whether members' text needs an admin's approval. Among concurrent settings, review wins.</summary>
    public bool IsReviewed => ReviewSettings.Exists(entry => entry.Content.Review);

    /// <summary>Whether an admin has added a critical entry that this version does not understand.</summary>
    public bool NeedsUpgrade => UnknownEntries.Exists(entry => entry.NeedsAdmin && entry.Content.IsCritical);

    private ImmutableList<string> Seats { get; init; } = [];

    private ImmutableList<LogEntry> Revocations { get; init; } = [];

    private ImmutableList<LogEntry> ReviewSettings { get; init; } = [];

    // The number of a peer's latest void admission, and the entry that voided it.
    private ImmutableDictionary<string, (int Epoch, LogEntry Cause)> VoidedBy { get; init; } = [];

    /// <summary>Returns a current or former member, or null.</summary>
    public AdmittedPeer? Find(string peerId) => Peers.GetValueOrDefault(peerId);

    /// <summary>Returns the entry that revoked a ticket for all peers or for the given peer, or null.</summary>
    public LogEntry? FindRevocation(LogEntry ticket, string peerId = "") => Revocations.Find(entry => entry.Revokes(ticket) || entry.Bars(peerId, ticket));

    /// <summary>Returns the entry that voided the admission of a member whom an admin's concurrent promotion keeps in the circle, or null.</summary>
    public LogEntry? FindOverruled(AdmittedPeer member)
    {
        if (!VoidedBy.TryGetValue(member.PeerId, out var voided) || voided.Epoch != member.Epoch)
        {
            return null;
        }

        var isSuperseded = member.Grants.Exists(grant => grant.IsAdmission || grant.Follows(voided.Cause));
        return isSuperseded ? null : voided.Cause;
    }

    /// <summary>Returns whether an admin has ever removed a peer.</summary>
    public bool WasRemoved(string peerId) => Revocations.Exists(entry => entry is { IsRemoval: true, IsDeparture: false } && entry.Subject == peerId);

    /// <summary>Returns the entry that revoked a guest's ticket. Returns null for any other peer.</summary>
    public LogEntry? FindGuestRevocation(string peerId) =>
        Find(peerId) is { IsGuest: true } guest && Tickets.TryGetValue(guest.Admission.Ticket, out var ticket) ? FindRevocation(ticket) : null;

    /// <summary>Returns the entry that removed a peer or voided its admission, or null for a member or a stranger.</summary>
    public LogEntry? FindEnd(string peerId)
    {
        if (Find(peerId)?.Role > CircleRole.None)
        {
            return null;
        }

        if (VoidedBy.TryGetValue(peerId, out var voided) && voided.Epoch > (Find(peerId)?.Epoch ?? 0))
        {
            return voided.Cause;
        }

        return Find(peerId)?.Grants[0];
    }

    /// <summary>Returns the reason why a ticket does not admit a new or given peer at a time on the verifier's clock, or null if it does.</summary>
    public string? ValidateTicket(LogEntry ticket, DateTimeOffset now, string peerId = "") =>
        now.ToUnixTimeSeconds() >= ticket.Content.Ticket.ExpiresS ? "The ticket has expired." : AdmissionRules.Validate(this, ticket, peerId);

    /// <summary>Returns the tickets that can admit a peer.</summary>
    public IEnumerable<LogEntry> GetOpenTickets(DateTimeOffset now) => Tickets.Values.Where(ticket => ValidateTicket(ticket, now) is null);

    /// <summary>Returns the times at which admins ended peers' right to write, in Unix milliseconds by peer ID. Compromised peers are omitted.</summary>
    public Dictionary<string, ulong> GetCutoffTimes() =>
        Peers
            .Values.Where(peer => peer.Cutoffs.Exists(entry => !entry.IsDeparture) && !peer.Cutoffs.Exists(entry => entry.Change!.IsCompromised))
            .ToDictionary(peer => peer.PeerId, peer => peer.Cutoffs.Concat(peer.Grants).Min(entry => entry.Change!.CutoffMs));

    /// <summary>Returns the authors whose records the circle accepts.</summary>
    public CircleAuthors GetAuthors(string circleId)
    {
        HashSet<string> Select(Func<AdmittedPeer, bool> matches) => [.. Peers.Values.Where(matches).Select(peer => peer.PeerId)];

        // In a mutual removal, neither admin's claim that the other is compromised can be believed.
        var former =
            from peer in Peers.Values
            where !peer.Cutoffs.Exists(entry => entry.Change!.IsCompromised && !Mutual.Contains(entry))
            from list in peer.AcceptedLists
            select (peer.PeerId, Convert.ToHexStringLower(list.Span));

        return new CircleAuthors(circleId)
        {
            Writers = Select(peer => peer.WritingRole > CircleRole.None && peer.Cutoffs.IsEmpty),
            Readers = Select(peer => peer.Role == CircleRole.Reader),
            Admins = Select(peer => peer.WritingRole == CircleRole.Admin),
            Former = [.. former],
            IsReviewed = IsReviewed,
            IsFrozen = NeedsUpgrade,
        };
    }

    /// <summary>Returns the state after further entries.</summary>
    /// <param name="entries">The entries, parents first. Each of them follows all entries of this state.</param>
    /// <param name="voided">The void entries, each with its cause.</param>
    /// <param name="mutual">The entries with which admins removed each other.</param>
    public Roster Apply(List<LogEntry> entries, Dictionary<LogEntry, LogEntry> voided, List<LogEntry> mutual)
    {
        var barriers = entries.Where(entry => entry.IsRevocation).Union(voided.Values).ToList();
        var keyEntries = entries.Where(entry => entry.Content.HasKey || entry.Content.Create is not null);
        var key = keyEntries.FirstOrDefault(entry => barriers.TrueForAll(entry.Follows))?.Content;
        var roster = this;
        foreach (var entry in entries)
        {
            roster = voided.TryGetValue(entry, out var cause) ? roster.Skip(entry, cause) : roster.Apply(entry);
        }

        var retainedKey = barriers.Count == 0 ? Key : null;
        var newKey = key?.Create?.Key ?? key?.Key;
        return roster with
        {
            Key = retainedKey ?? newKey?.ToByteArray(),
            Barriers = Barriers.AddRange(barriers),
            Mutual = Mutual.AddRange(mutual),
            DoubleUses = DoubleUses.SetItems(voided.Where(use => use.Key.Ticket is { } ticket && use.Value.Ticket == ticket)),
            Revocations = Revocations.AddRange(entries.Where(entry => entry.IsRevocation && !voided.ContainsKey(entry))),
            UsedTickets = UsedTickets.Union(entries.Where(entry => entry.IsAdmission).Select(entry => entry.Change!.Ticket)),
        };
    }

    private Roster Skip(LogEntry entry, LogEntry cause)
    {
        if (entry.IsAdmission && entry.Epoch >= VoidedBy.GetValueOrDefault(entry.Subject).Epoch)
        {
            return this with { VoidedBy = VoidedBy.SetItem(entry.Subject, (entry.Epoch, cause)) };
        }

        return this;
    }

    private Roster Apply(LogEntry entry) =>
        entry switch
        {
            { Content.Create: not null } => ChangeRole(entry) with { RecoveryGrant = entry, RecoveryHolders = [entry.Author] },
            { Content.HasRecovery: true } => this with { RecoveryGrant = entry, RecoveryHolders = [entry.Author] },
            { IsRecovery: true } => ChangeRole(entry) with { RecoveryHolders = RecoveryHolders.Add(entry.Subject) },
            { Change: not null } => ChangeRole(entry),
            { IsUnknown: true } => this with { UnknownEntries = UnknownEntries.Add(entry) },
            // A member must not replace another ticket by issuing its key concurrently.
            { Content.Ticket: { } ticket, NeedsSeat: true } when Tickets.ContainsKey(ticket.Key) => this,
            { Content.Ticket: { } ticket } => this with { Tickets = Tickets.SetItem(ticket.Key, entry) },
            { Content.HasReview: true } => this with { ReviewSettings = ReviewSettings.RemoveAll(entry.Follows).Add(entry) },
            _ => this,
        };

    private Roster ChangeRole(LogEntry entry)
    {
        var id = entry.Subject;
        var peer = Find(entry.Subject);
        if (entry.Epoch < peer?.Epoch)
        {
            return this;
        }

        if (peer is null || peer.Epoch < entry.Epoch)
        {
            // The admission is void. A removed admin can make its own demotion of a puppet valid by placing it in a cycle, which must not admit the puppet.
            if (entry is { IsDemotion: true, IsRemoval: false })
            {
                return this;
            }

            var admission = entry.IsAdmission ? entry.Change! : entry.Target!.Admission;
            peer ??= new AdmittedPeer(admission, ChooseName(admission), entry.Role);
            peer = peer with { Admission = admission, Epoch = entry.Epoch, Grants = [] };
        }

        var grants = MergeGrants(peer.Grants, entry);
        var role = grants.Min(grant => grant.Role);
        peer = peer with
        {
            Role = role,
            Grants = grants,
            WritingRole = role >= CircleRole.Member ? role : peer.WritingRole,
            Cutoffs = role >= CircleRole.Member ? [] : MergeCutoffs(peer, entry),
        };
        return this with { Peers = Peers.SetItem(id, peer), Seats = UpdateSeats(peer), Names = Names.SetItem(MemberProfiles.GetSkeleton(peer.Name), id) };
    }

    private ImmutableList<string> UpdateSeats(AdmittedPeer peer)
    {
        if (!peer.HasSeat)
        {
            return Seats.Remove(peer.PeerId);
        }

        return Seats.Contains(peer.PeerId) ? Seats : Seats.Add(peer.PeerId);
    }

    // Only a new admission undoes a removal, and a demotion never raises a role. Among other concurrent changes, the lowest role wins.
    private static ImmutableList<LogEntry> MergeGrants(ImmutableList<LogEntry> grants, LogEntry entry)
    {
        if (grants is [{ IsRemoval: true }])
        {
            return grants;
        }

        if (entry.IsRemoval)
        {
            return [entry];
        }

        return grants.RemoveAll(grant => entry.Follows(grant) && !WouldRaiseByDemotion(grant)).Add(entry);

        bool WouldRaiseByDemotion(LogEntry grant) => entry.IsDemotion && grant.Role < entry.Role;
    }

    private static ImmutableList<LogEntry> MergeCutoffs(AdmittedPeer peer, LogEntry entry)
    {
        if (entry.Role >= CircleRole.Member || peer.WritingRole == CircleRole.None)
        {
            return peer.Cutoffs;
        }

        return entry.IsDeparture ? peer.Cutoffs.Add(entry) : peer.Cutoffs.RemoveAll(entry.Follows).Add(entry);
    }

    /// <summary>Returns the name that a new peer asks for. If that name is taken, or the peer is a guest, the end of its ID is appended.</summary>
    public string ChooseName(CircleEntry.Types.Member admission)
    {
        var name = MemberProfiles.Clean(admission.Profile).DisplayName;
        var suffix = "#" + admission.PeerId[^NameSuffixLength..];
        if (admission.ExpiresS > 0 || name.Length == 0)
        {
            name += suffix;
        }

        while (Names.ContainsKey(MemberProfiles.GetSkeleton(name)))
        {
            name += suffix;
        }

        return name;
    }
}
