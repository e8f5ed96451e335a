using System.Collections.Frozen;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The authors of a circle according to its membership log. Without any, this peer was removed from the circle. All strings are peer IDs.</summary>
/// <param name="CircleId">The circle's ID.</param>
internal sealed record CircleAuthors(string CircleId)
{
    /// <summary>The peers whose records are all accepted: members that may write, and guests that have expired.</summary>
    public IReadOnlySet<string> Writers { get; init; } = FrozenSet<string>.Empty;

    /// <summary>The members that may publish only a profile.</summary>
    public IReadOnlySet<string> Readers { get; init; } = FrozenSet<string>.Empty;

    /// <summary>The peers whose accepted approvals and rulings apply, and whose accepted records need no review: current and former admins.</summary>
    public IReadOnlySet<string> Admins { get; init; } = FrozenSet<string>.Empty;

    /// <summary>The authors that lost the right to write, each with the ID of a list of its accepted records. An author can have several lists.</summary>
    public IReadOnlyList<(string Author, string ListId)> Former { get; init; } = [];

    /// <summary>The peers that the user has blocked.</summary>
    public IReadOnlySet<string> Blocked { get; init; } = FrozenSet<string>.Empty;

    /// <summary>Whether members' text needs an admin's approval before it reaches agents.</summary>
    public bool IsReviewed { get; init; }

    /// <summary>Whether this peer must be upgraded before it writes to the circle again. The stored records stay.</summary>
    public bool IsFrozen { get; init; }

    /// <summary>Returns a string that is equal for equal authors.</summary>
    public string Describe()
    {
        IEnumerable<string>[] sets = [Writers, Readers, Admins, Blocked, Former.Select(former => former.Author + former.ListId)];
        var sortedSets = sets.Select(set => string.Join(' ', set.Order(StringComparer.Ordinal)));
        return $"({IsReviewed}, {IsFrozen}){string.Join('/', sortedSets)}";
    }
}

/// <summary>The status of a stored record. The numbers are stored.</summary>
internal enum RecordStatus
{
    /// <summary>This peer wrote the record for a circle that does not accept it. Views receive it as a private record, and members do not receive it.</summary>
    Private = -1,

    /// <summary>Views and members receive the record.</summary>
    Accepted = 0,

    /// <summary>The record awaits review, or its author is blocked. Only members receive it.</summary>
    Pending = 1,

    /// <summary>A removal excluded the record. Nobody receives it.</summary>
    Withheld = 2,

    /// <summary>The record was taken down, or this peer left its circle. It is not stored.</summary>
    Erased = 3,
}

/// <summary>
/// Decides the status of a circle's records from its membership, approvals and rulings. Roles, removals, review and takedowns are enforced here for every
/// kind of record, and none of them depends on a date. This type is immutable and does no I/O.
/// </summary>
internal sealed class CirclePolicy
{
    /// <summary>The types of the records from which a policy is built.</summary>
    public static readonly string[] ControlTypes = [EnvelopeTypes.RecordList, EnvelopeTypes.Ruling];

    /// <summary>The types of the records whose text reaches agents.</summary>
    public static readonly string[] TextTypes = [EnvelopeTypes.Lesson, EnvelopeTypes.Skill, EnvelopeTypes.Memory, EnvelopeTypes.Trajectory];

    /// <summary>The types of the records that need review: text, and descriptions of tools.</summary>
    public static readonly string[] ReviewedTypes = [.. TextTypes, EnvelopeTypes.Capabilities];

    /// <summary>The types of a removed author's records that any writer can preserve: text, its verdicts and its deletions, but no decisions.</summary>
    public static readonly string[] HeldTypes =
    [
        .. TextTypes,
        EnvelopeTypes.SkillFile,
        EnvelopeTypes.MemoryVectors,
        EnvelopeTypes.RunBody,
        EnvelopeTypes.RunVerdict,
        EnvelopeTypes.Tombstone,
    ];

    private readonly string _self;

    // The IDs of the lists of former authors' accepted records, and the records in those lists.
    private readonly HashSet<string> _namedLists = [];
    private readonly HashSet<(string Author, string Id)> _accepted = [];

    // The records of former authors that a writer has preserved.
    private readonly HashSet<(string Author, string Id)> _held;

    // The former authors of whom a list has not arrived yet.
    private readonly HashSet<string> _undecidedAuthors = [];

    // The IDs of the records that an admin approved, and of those that the admin also read.
    private readonly HashSet<string> _approved;
    private readonly HashSet<string> _endorsed;
    private readonly ILookup<string, AdminRuling> _rulings;

    /// <param name="self">This peer's ID.</param>
    /// <param name="authors">The circle's authors, or null if this peer has left the circle.</param>
    /// <param name="control">The circle's stored records of the <see cref="ControlTypes"/>, whatever their status.</param>
    public CirclePolicy(string self, CircleAuthors? authors, IReadOnlyList<SignedEnvelope> control)
    {
        _self = self;
        Authors = authors;

        var lists = ParseLists(control);
        foreach (var (author, listId) in authors?.Former ?? [])
        {
            Accept(author, listId, lists);
        }

        _held = authors is null ? [] : ReadAllHeld(control, lists);

        var decisions = control.Where(IsAdminDecision).ToList();
        var approvals = decisions.Select(r => lists.GetValueOrDefault(r.Id)).OfType<RecordList>().Where(list => list.Approves).ToList();
        _approved = [.. approvals.SelectMany(list => list.Records).Select(ToId)];
        _endorsed = [.. approvals.Where(list => !list.IsUnread).SelectMany(list => list.Records).Select(ToId)];
        _rulings = ParseRulings(decisions);

        Fingerprint = ComputeFingerprint(authors, control);
    }

    /// <summary>The circle's authors, or null if this peer has left the circle.</summary>
    public CircleAuthors? Authors { get; }

    /// <summary>A hash of the policy's inputs.</summary>
    public string Fingerprint { get; }

    /// <summary>The slots on which an admin has ruled.</summary>
    public IEnumerable<string> RuledSlots => _rulings.Select(rulings => rulings.Key);

    /// <summary>The authors of the notes and runs that are taken down.</summary>
    public IEnumerable<string> TakenDownAuthors => RuledSlots.Where(IsSlotTakenDown).SelectMany(slot => _rulings[slot]).SelectMany(r => r.Ruling.Authors);

    /// <summary>Returns the descriptions in a capability record, without the parts that change whenever it is renewed.</summary>
    public static CapabilityRecord GetDescriptions(SignedEnvelope record)
    {
        if (record.TryParse(CapabilityRecord.Parser) is not { } all)
        {
            return new CapabilityRecord();
        }

        return new CapabilityRecord
        {
            Tools = { all.Tools },
            Others = { all.Others },
            Models = { all.Models },
        };
    }

    /// <summary>Returns the ID by which approvals and takedowns name a record. A decision about tools lasts until their descriptions change.</summary>
    public static string GetReviewId(SignedEnvelope record)
    {
        if (record.Type != EnvelopeTypes.Capabilities)
        {
            return record.Id;
        }

        byte[] content = [.. record.Author.Bytes.Span, .. GetDescriptions(record).ToByteArray()];
        return Convert.ToHexStringLower(SHA256.HashData(content));
    }

    /// <summary>Returns whether an admin took down a record or its whole slot.</summary>
    public bool IsTakenDown(RecordHeader record) => IsSlotTakenDown(record.Slot) || IsSlotTakenDown(record.ReviewId);

    /// <summary>Returns the slots on which one admin has ruled.</summary>
    public IEnumerable<string> GetSlotsRuledBy(string admin) => RuledSlots.Where(slot => _rulings[slot].Any(r => r.Admin == admin));

    /// <summary>Returns a record's status.</summary>
    /// <param name="record">The record, with its present status. A record that is not stored yet counts as erased.</param>
    public RecordStatus Decide(RecordHeader record)
    {
        var type = record.Type;
        var author = record.Author;
        var canBeTakenDown = type != EnvelopeTypes.Tombstone && !ControlTypes.Contains(type);
        if (Authors is null || (canBeTakenDown && IsTakenDown(record)))
        {
            return author == _self ? RecordStatus.Private : RecordStatus.Erased;
        }

        var isAccepted = IsAdmissible(record);
        if (author == _self)
        {
            return isAccepted ? RecordStatus.Accepted : RecordStatus.Private;
        }

        if (!isAccepted)
        {
            return RecordStatus.Withheld;
        }

        if (AwaitsReview(record.ReviewId, type, author) || Authors.Blocked.Contains(author))
        {
            return RecordStatus.Pending;
        }

        return RecordStatus.Accepted;
    }

    private bool IsAdmissible(RecordHeader record)
    {
        if (record.Type == EnvelopeTypes.MemoryVectors && !IsAdmissible(record with { Id = VectorSlot.GetNoteId(record.Slot), Type = EnvelopeTypes.Memory }))
        {
            return false;
        }

        if (IsAccepted(record.Author, record.Id))
        {
            return true;
        }

        var isHeld = _held.Contains((record.Author, record.Id)) && HeldTypes.Contains(record.Type);
        var isNamedList = record.Type == EnvelopeTypes.RecordList && _namedLists.Contains(record.Id);
        var isReaderProfile = record.Type == EnvelopeTypes.MemberProfile && Authors!.Readers.Contains(record.Author);

        // Until all of a former author's lists have arrived, its stored records stay and no others are added.
        var awaitsLists = record.IsServed && _undecidedAuthors.Contains(record.Author);
        return isHeld || isNamedList || isReaderProfile || awaitsLists;
    }

    /// <summary>Returns whether a record needs an admin's approval before other members' agents receive it.</summary>
    public bool AwaitsReview(string id, string type, string author) =>
        Authors is { IsReviewed: true } && ReviewedTypes.Contains(type) && !IsByAdmin(id, author) && !_approved.Contains(id);

    /// <summary>Returns whether an admin wrote a record, or read and approved it.</summary>
    public bool IsEndorsed(string id, string author) => IsByAdmin(id, author) || _endorsed.Contains(id);

    /// <summary>Returns whether an admin has ruled on a slot, and no takedown of it is in force.</summary>
    public bool IsSlotRestored(string slot) => _rulings.Contains(slot) && !IsSlotTakenDown(slot);

    /// <summary>Returns whether a slot has a takedown that no later ruling supersedes.</summary>
    public bool IsSlotTakenDown(string slot)
    {
        // A slot of the form A#B belongs to both A and B, so that one ruling covers a skill's versions and files.
        if (slot.Contains('#', StringComparison.Ordinal) && slot.Split('#').Any(IsSlotTakenDown))
        {
            return true;
        }

        return _rulings.Contains(slot) && _rulings[slot].Any(r => !r.Ruling.Restores && !IsSuperseded(r.Id));

        bool IsSuperseded(string id) => _rulings[slot].Any(later => later.Ruling.Supersedes.Select(ToId).Contains(id));
    }

    /// <summary>Returns a ruling that supersedes all known rulings about a slot.</summary>
    public Ruling CreateRuling(string slot, bool restores, IEnumerable<string> authors) =>
        new()
        {
            Slot = slot,
            Restores = restores,
            Authors = { authors.Union(_rulings[slot].SelectMany(r => r.Ruling.Authors)) },
            Supersedes = { _rulings[slot].Select(r => ByteString.CopyFrom(Convert.FromHexString(r.Id))) },
        };

    private static string ToId(ByteString bytes) => Convert.ToHexStringLower(bytes.Span);

    private static Dictionary<string, RecordList> ParseLists(IEnumerable<SignedEnvelope> records) =>
        records
            .Where(record => record.Type == EnvelopeTypes.RecordList)
            .ToDictionary(record => record.Id, record => record.TryParse(RecordList.Parser) ?? new RecordList());

    private static ILookup<string, AdminRuling> ParseRulings(IEnumerable<SignedEnvelope> records) =>
        records
            .Where(record => record.Type == EnvelopeTypes.Ruling)
            .Select(record => new AdminRuling(record.Id, record.Author.ToString(), record.TryParse(Ruling.Parser) ?? new Ruling()))
            .ToLookup(parsed => parsed.Ruling.Slot);

    private static string ComputeFingerprint(CircleAuthors? authors, IEnumerable<SignedEnvelope> control)
    {
        var recordIds = control.Select(record => record.Id).Order(StringComparer.Ordinal);
        var inputs = string.Join(' ', [authors?.Describe(), .. ReviewedTypes, .. recordIds]);
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(inputs)));
    }

    private bool IsAdminDecision(SignedEnvelope record)
    {
        var author = record.Author.ToString();
        return IsAdmin(author) && IsAccepted(author, record.Id);
    }

    private bool IsAdmin(string author) => Authors is not null && Authors.Admins.Contains(author);

    private bool IsAccepted(string author, string id) => Authors!.Writers.Contains(author) || _accepted.Contains((author, id));

    // A record that only a member has preserved carries a member's authority.
    private bool IsByAdmin(string id, string author) => IsAdmin(author) && (IsAccepted(author, id) || !_held.Contains((author, id)));

    private HashSet<(string Author, string Id)> ReadAllHeld(IEnumerable<SignedEnvelope> control, Dictionary<string, RecordList> lists)
    {
        var held = new HashSet<(string Author, string Id)>();
        foreach (var record in control)
        {
            if (!lists.TryGetValue(record.Id, out var list))
            {
                continue;
            }

            var isForFormerAuthor = Authors!.Former.Any(former => former.Author == list.HeldFor);
            if (isForFormerAuthor && IsAccepted(record.Author.ToString(), record.Id))
            {
                held.UnionWith(list.Records.Select(id => (list.HeldFor, ToId(id))));
            }
        }

        return held;
    }

    private void Accept(string author, string rootId, Dictionary<string, RecordList> lists)
    {
        var waiting = new Queue<string>([rootId]);
        var seen = new HashSet<string>();
        while (waiting.TryDequeue(out var id))
        {
            _namedLists.Add(id);
            if (!lists.TryGetValue(id, out var list))
            {
                _undecidedAuthors.Add(author);
                continue;
            }

            _accepted.UnionWith(list.Records.Select(record => (author, ToId(record))));
            foreach (var child in list.Lists.Select(ToId))
            {
                if (seen.Add(child))
                {
                    waiting.Enqueue(child);
                }
            }
        }
    }

    private sealed record AdminRuling(string Id, string Admin, Ruling Ruling);
}
