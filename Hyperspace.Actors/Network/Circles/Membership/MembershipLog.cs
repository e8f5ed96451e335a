using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>
/// A circle's membership log: a hash graph of signed entries. The <see cref="Roster"/> depends only on the set of entries, not on their order of arrival or on
/// their dates (docs/reference/protocol-optional.md, "Circles"). This type is immutable and does no I/O.
/// </summary>
internal sealed class MembershipLog
{
    /// <summary>The size of a circle key, in bytes.</summary>
    public const int KeyBytes = 32;

    // Bounds the size of an entry. The next entry merges any further heads.
    private const int MaxParents = 24;
    private const int MaxSummaryIds = 128;

    // In causal order: every entry comes after its parents.
    private readonly ImmutableList<LogEntry> _entries;
    private readonly ImmutableList<LogEntry> _heads;
    private readonly ImmutableList<LogEntry> _recoveries;
    private readonly ImmutableDictionary<string, LogEntry> _byId;
    private readonly ImmutableDictionary<string, ImmutableList<LogEntry>> _headsByAuthor;

    private MembershipLog(MembershipLog? log, LogEntry entry)
    {
        _entries = (log?._entries ?? []).Add(entry);
        _byId = (log?._byId ?? []).Add(entry.Id, entry);
        _heads = (log?._heads ?? []).RemoveAll(entry.Follows).Add(entry);
        var recoveries = log?._recoveries ?? [];
        _recoveries = entry.IsRecovery ? recoveries.Add(entry) : recoveries;

        var headsByAuthor = log?._headsByAuthor ?? [];
        var authorsHeads = headsByAuthor.GetValueOrDefault(entry.Author, []).RemoveAll(entry.Follows).Add(entry);
        _headsByAuthor = headsByAuthor.SetItem(entry.Author, authorsHeads);
    }

    /// <summary>The circle's ID, which is the envelope ID of its first entry.</summary>
    public string Id => _entries[0].Id;

    /// <summary>The name that the creator chose.</summary>
    public string Name => _entries[0].Content.Create.Name;

    /// <summary>All entries, parents first.</summary>
    public ImmutableList<LogEntry> Entries => _entries;

    /// <summary>The number of entries.</summary>
    public int Count => _entries.Count;

    /// <summary>The state that all entries produce.</summary>
    public Roster Roster => field ??= ConflictRules.Resolve(_heads);

    /// <summary>The key with which records are exchanged, or null if none may be exchanged.</summary>
    public byte[]? Key => Roster.NeedsUpgrade ? null : Roster.Key;

    /// <summary>The keys other than the current one, newest first.</summary>
    public IReadOnlyList<byte[]> EarlierKeys =>
        field ??= [
            .. _entries
                .Select(e => e.Content.Create?.Key ?? e.Content.Key)
                .Where(key => !key.IsEmpty && !key.Span.SequenceEqual(Roster.Key))
                .Reverse()
                .Select(key => key.ToByteArray()),
        ];

    /// <summary>Reads a whole log, parents first. Returns null if the first entry does not create a circle.</summary>
    public static MembershipLog? Read(IReadOnlyList<SignedEnvelope> entries)
    {
        if (entries is not [var first, ..] || Parse(first) is not { Parents: [], Create.Key.Length: KeyBytes } entry)
        {
            return null;
        }

        var founder = entry.Create.Founder;
        if (founder is not { Role: (uint)CircleRole.Admin, ExpiresS: 0, Profile: not null } || founder.PeerId != first.Author.ToString())
        {
            return null;
        }

        return new MembershipLog(null, new LogEntry(first, entry, index: 0, parents: [])).Merge(entries);
    }

    /// <summary>Parses the content of an entry or a guest pass. Returns null if it is malformed.</summary>
    public static CircleEntry? Parse(SignedEnvelope envelope) =>
        envelope is { Type: EnvelopeTypes.CircleEntry, Bytes.Length: <= CircleLimits.MaxEntryBytes } ? envelope.TryParse(CircleEntry.Parser) : null;

    /// <summary>Returns the wire form of an ID.</summary>
    public static ByteString ToBytes(string id) => ByteString.CopyFrom(Convert.FromHexString(id));

    /// <summary>Returns an entry by its ID, or null.</summary>
    public LogEntry? Find(ByteString id) => _byId.GetValueOrDefault(Convert.ToHexStringLower(id.Span));

    /// <summary>Returns a peer that was admitted and has not been removed, or null. The peer may be an expired guest.</summary>
    public AdmittedPeer? FindMember(string peerId) => Roster.Find(peerId) is { Role: > CircleRole.None } member ? member : null;

    /// <summary>Makes an unsigned entry a successor of the log's latest entries.</summary>
    public CircleEntry WithParents(CircleEntry entry)
    {
        // Barriers first, because a new key is valid only if it follows all of them.
        entry.Parents.AddRange(_heads.OrderByDescending(head => head.After.Barriers.Count).Take(MaxParents).Select(head => ToBytes(head.Id)));
        return entry;
    }

    /// <summary>Returns the IDs of the heads and of ever sparser earlier entries, from which another peer can tell which entries this log lacks.</summary>
    public IEnumerable<ByteString> Summarize()
    {
        var samples = Enumerable.Range(0, int.Log2(Count) + 1).Select(exponent => _entries[^(1 << exponent)]);
        return _heads.TakeLast(MaxSummaryIds / 2).Union(samples).Select(entry => ToBytes(entry.Id));
    }

    /// <summary>Returns the entries that another peer lacks and may read.</summary>
    /// <param name="summary">The summary of the peer's log.</param>
    /// <param name="end">Null for a member. A former member receives only the entry that ended its access and the barriers until then, so no later key.</param>
    public IEnumerable<SignedEnvelope> GetMissing(IEnumerable<ByteString> summary, LogEntry? end = null)
    {
        var known = summary.Take(MaxSummaryIds).Select(Find).OfType<LogEntry>().ToList();
        var visible = end is null ? _heads : Roster.Barriers.RemoveAll(barrier => barrier.Follows(end)).Reverse();
        if (_heads.TrueForAll(known.Contains))
        {
            return [];
        }

        var unknown = _entries.Where(entry => !known.Exists(head => head.Includes(entry)));
        return unknown.Where(entry => visible.Exists(head => head.Includes(entry))).Select(entry => entry.Envelope);
    }

    /// <summary>Adds the entries that are new and authorized. Parents must come before their children.</summary>
    public MembershipLog Merge(IEnumerable<SignedEnvelope> entries)
    {
        var log = this;
        foreach (var envelope in entries)
        {
            if (log.Append(envelope, Parse(envelope)) is { } extended)
            {
                log = extended;
            }
        }

        return log;
    }

    /// <summary>Adds entries from another peer, except floods and changes to final entries. Returns this log if nothing is added.</summary>
    /// <param name="sender">The other peer's ID.</param>
    /// <param name="entries">The entries, parents first.</param>
    /// <param name="checkpoint">The number of this log's first entries that are final.</param>
    /// <param name="quota">The maximum size of one author's recent entries, in bytes.</param>
    public MembershipLog MergeFrom(string sender, IEnumerable<SignedEnvelope> entries, int checkpoint, int quota = CircleLimits.MaxLogBytesPerAuthor)
    {
        var isMember = FindMember(sender) is { IsGuest: false };
        var merged = AppendWithinQuota(sender, isMember, entries, checkpoint, quota);

        // A removed admin may be the honest side of a dispute, so its entries are accepted, but only if they have an effect.
        return isMember || IsAffectedBy(merged, sender) ? merged : this;
    }

    private MembershipLog AppendWithinQuota(string sender, bool isMember, IEnumerable<SignedEnvelope> entries, int checkpoint, int quota)
    {
        var parsed = entries.Where(e => !_byId.ContainsKey(e.Id)).Select(e => (e, Parse(e))).ToList();
        var merged = this;
        var withinQuota = this;
        var endorsed = FindEndorsed(parsed);
        var used = MeasureRecent(checkpoint);
        foreach (var (envelope, content) in parsed)
        {
            if (merged.Append(envelope, content) is not { } next)
            {
                continue;
            }

            var entry = next._entries[^1];
            if (!IsAcceptable(entry, next))
            {
                continue;
            }

            if (ResetsQuota(entry, checkpoint))
            {
                used = [];
            }

            used[entry.Author] = used.GetValueOrDefault(entry.Author) + envelope.Bytes.Length;

            var allEarlierFit = withinQuota == merged;
            var fits = allEarlierFit && FitsQuotas(entry);
            merged = next;
            if (fits || ResetsQuota(entry, checkpoint))
            {
                withinQuota = next;
            }
        }

        return withinQuota.LosesAccessIn(merged) ? merged : withinQuota;

        bool FitsQuotas(LogEntry entry)
        {
            var fitsAuthorQuota = used[entry.Author] <= quota || IsRelayedByAdmin(entry);
            return fitsAuthorQuota && used.Values.Sum() <= quota * CircleLimits.MaxLogQuotas;
        }

        // An admin may relay more than an author's quota, because its removal of that author descends from what it has received.
        bool IsRelayedByAdmin(LogEntry entry) => entry.Author != sender && FindMember(sender)?.Role == CircleRole.Admin;

        bool IsAcceptable(LogEntry entry, MembershipLog next)
        {
            var isFromFormerAuthor = !isMember && entry.Author == sender;
            if (!endorsed.Contains(entry.Id) && next.IsHostileBranch(entry, isFromFormerAuthor))
            {
                return false;
            }

            if (merged.IsTooLate(entry, checkpoint) || merged.VoidsFinalAdmission(entry, checkpoint))
            {
                return false;
            }

            return isMember || !entry.IsRecovery || entry.Author == merged.Roster.Recovery;
        }
    }

    private bool IsAffectedBy(MembershipLog merged, string sender)
    {
        static IEnumerable<(string, CircleRole)> GetRoles(MembershipLog log) => log.Roster.Members.Select(member => (member.PeerId, member.Role));

        // A member's use of its role counts as an effect, because the sender's admission may follow in a later batch.
        return merged._entries.Skip(Count).Any(HasAuthority)
            || merged.FindMember(sender)?.Epoch > (FindMember(sender)?.Epoch ?? 0)
            || !GetRoles(merged).ToHashSet().SetEquals(GetRoles(this));
    }

    private bool HasAuthority(LogEntry entry)
    {
        if (FindMember(entry.Author) is not { IsGuest: false } author)
        {
            return false;
        }

        return entry.NeedsSeat || (entry.NeedsAdmin && author.Role == CircleRole.Admin);
    }

    // Any admin can create a recovery key, so a recent key must not lift that admin's quota.
    private static bool ResetsQuota(LogEntry entry, int checkpoint) => entry.IsRecovery && entry.Before.RecoveryGrant!.Index < Math.Max(checkpoint, 1);

    /// <summary>Returns the size of each author's entries since the checkpoint and the latest recovery, in bytes.</summary>
    public Dictionary<string, int> MeasureRecent(int checkpoint)
    {
        var lastReset = _recoveries.FindLast(entry => ResetsQuota(entry, checkpoint));
        var recent = _entries.Skip(Math.Max(checkpoint, lastReset?.Index ?? 0));
        return recent.AggregateBy(entry => entry.Author, 0, (sum, entry) => sum + entry.Envelope.Bytes.Length).ToDictionary();
    }

    // A full log must not protect the member that filled it. Such batches are bounded, because each lowers a role or supplies the key that this requires.
    private bool LosesAccessIn(MembershipLog next)
    {
        var change = next.Roster.Members.Sum(member => (int)member.Role) - Roster.Members.Sum(member => (int)member.Role);
        if (change != 0)
        {
            return change < 0;
        }

        return Roster.Key is null && next.Roster.Key is not null;
    }

    // An honest peer's entries follow each other, except after it is restored from a backup.
    private bool IsHostileBranch(LogEntry entry, bool isFromFormerAuthor)
    {
        var heads = _headsByAuthor[entry.Author].Count;
        var ignored = heads == 1 ? [] : _entries.FindAll(other => other.Author == entry.Author && !entry.Includes(other));

        // Merging resets the number of heads, so only admins are judged by it. An admin that backdates its own exit would void its remover's appointment.
        var concurrent = entry.Actor?.Role == CircleRole.Admin ? heads - 1 : ignored.Count;
        if (concurrent >= CircleLimits.MaxConcurrentEntries)
        {
            return true;
        }

        return (entry.IsDeparture || isFromFormerAuthor) && ignored.Exists(other => other.NeedsAdmin || other.NeedsSeat);
    }

    // Dates prove nothing: a former admin can sign a "concurrent" removal years later, which would void everything that its subject has done since.
    private bool IsTooLate(LogEntry entry, int checkpoint)
    {
        if (!entry.IsDemotion)
        {
            return false;
        }

        var concurrent = _entries.RemoveAll(entry.Follows);
        var final = concurrent.Where(other => other.Index < checkpoint);
        return concurrent.Exists(IsChallenged) && final.Any(other => IsChallenged(other) || DemotesAdmin(other));

        bool IsChallenged(LogEntry other) => other.NeedsAdmin && other.Author == entry.Subject;

        static bool DemotesAdmin(LogEntry other) => other is { IsDemotion: true, Target.Role: CircleRole.Admin };
    }

    // A member could otherwise displace the holder of a used ticket at any time, or void its own device along with the peers that this device admitted.
    private bool VoidsFinalAdmission(LogEntry entry, int checkpoint)
    {
        var admissions = _entries.Take(checkpoint).Where(other => other.IsAdmission && !entry.Follows(other));
        return entry switch
        {
            { NeedsSeat: true, Ticket.Content.Ticket.IsReusable: false } => admissions.Any(use => use.Ticket == entry.Ticket && use.Subject != entry.Subject),
            { NeedsAdmin: false, IsRevocation: true } => admissions.Any(use => use.Ticket is { NeedsSeat: true } ticket && entry.Withdraws(ticket)),
            _ => false,
        };
    }

    // The entries on which another member has built. They are exempt from the flood limits, or a flooding member could make peers reject its removal.
    private HashSet<string> FindEndorsed(List<(SignedEnvelope Envelope, CircleEntry? Entry)> entries)
    {
        var endorsers = new Dictionary<string, HashSet<string>>();
        var endorsed = new HashSet<string>();
        foreach (var (envelope, entry) in Enumerable.Reverse(entries))
        {
            var author = envelope.Author.ToString();
            var members = endorsers.GetValueOrDefault(envelope.Id, []);
            if (members.Any(member => CanEndorse(member, author)))
            {
                endorsed.Add(envelope.Id);
            }

            if (FindMember(author) is { IsGuest: false } || author == Roster.Recovery)
            {
                members.Add(author);
            }

            foreach (var parent in GetParentIds(entry))
            {
                endorsers.TryAdd(parent, []);
                endorsers[parent].UnionWith(members);
            }
        }

        return endorsed;
    }

    // A member adds its own devices, so they cannot vouch for each other.
    private bool CanEndorse(string endorser, string author)
    {
        if (endorser == author)
        {
            return false;
        }

        return Roster.Find(endorser) is not { Role: < CircleRole.Admin } member || member.Person != Roster.Find(author)?.Person;
    }

    private static List<string> GetParentIds(CircleEntry? entry) => [.. entry?.Parents.Select(id => Convert.ToHexStringLower(id.Span)) ?? []];

    private MembershipLog? Append(SignedEnvelope envelope, CircleEntry? content)
    {
        if (_byId.ContainsKey(envelope.Id) || GetParentIds(content) is not { Count: > 0 } parents || !parents.TrueForAll(_byId.ContainsKey))
        {
            return null;
        }

        var entry = new LogEntry(envelope, content!, Count, parents.ConvertAll(id => _byId[id]));
        return entry.IsAuthorized() ? new MembershipLog(this, entry) : null;
    }
}
