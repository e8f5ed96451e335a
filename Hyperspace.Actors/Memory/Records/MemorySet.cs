using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>
/// A set of memory records. It contains every received record except deleted notes. Its contents do not depend on clocks or on the order in which records
/// arrive. Notes that this peer can read are added to a full-text index. One thread may change the set while others search it or read
/// record metadata.
/// </summary>
/// <param name="index">The full-text index, which may be shared with other sets.</param>
internal sealed class MemorySet(MemoryIndex index)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, StoredRecord> _records = new(StringComparer.Ordinal);
    private readonly Dictionary<MemoryScope, ScopeTombstones> _tombstones = [];
    private readonly Dictionary<string, (ulong Published, ulong Unpublished)> _authors = new(StringComparer.Ordinal);

    /// <summary>The number of records.</summary>
    public int Count => _records.Count;

    /// <summary>The fingerprint of the published records. Sets with equal fingerprints return the same search results.</summary>
    public ulong Fingerprint { get; private set; }

    /// <summary>A recent <see cref="Fingerprint"/> whose records are all on disk. A search cannot return a note until it is on disk.</summary>
    public ulong SavedFingerprint { get; set; }

    /// <summary>The notes, in no particular order.</summary>
    public IEnumerable<NoteInfo> Notes => _records.Values.Select(stored => stored.Note).OfType<NoteInfo>();

    /// <summary>Returns whether the set contains a record.</summary>
    public bool Contains(string id) => FindRecord(id) is not null;

    /// <summary>Returns a record's metadata, or null if the set does not contain the record.</summary>
    public RecordInfo? FindRecord(string id)
    {
        lock (_gate)
        {
            return _records.GetValueOrDefault(id)?.Info;
        }
    }

    /// <summary>Returns the metadata of an author's published records.</summary>
    public IReadOnlyList<RecordInfo> GetPublished(string author)
    {
        lock (_gate)
        {
            return _authors.ContainsKey(author)
                ? [.. _records.Values.Select(record => record.Info).Where(record => record.Author == author && record.Route == RecordRoute.Ring)]
                : [];
        }
    }

    /// <summary>Returns the authors of the published records.</summary>
    public IReadOnlyList<string> GetPublishers()
    {
        lock (_gate)
        {
            return [.. _authors.Where(author => author.Value.Published != 0).Select(author => author.Key)];
        }
    }

    /// <summary>Returns the fingerprints of an author's published records and of its other records. A fingerprint is 0 if there are no records.</summary>
    public (ulong Published, ulong Unpublished) GetFingerprints(string author)
    {
        lock (_gate)
        {
            return _authors.GetValueOrDefault(author);
        }
    }

    /// <summary>Returns the notes in the set that a tombstone deletes.</summary>
    public IEnumerable<NoteInfo> FindDeleted(ForgetRecord forget)
    {
        var byId = forget.Ids.Select(Find).OfType<NoteInfo>().Where(note => note.Scope == forget.Scope);
        var bySequence = forget.ThroughSeq > 0 ? Notes.Where(note => note.Scope == forget.Scope && note.Seq <= forget.ThroughSeq) : [];
        return byId.Union(bySequence);
    }

    /// <summary>Returns a note, or null if it does not exist or was deleted.</summary>
    public NoteInfo? Find(string id) => _records.GetValueOrDefault(id)?.Note;

    /// <summary>Returns whether a note was deleted.</summary>
    public bool HasForgotten(ItemRecord item) => _tombstones.GetValueOrDefault(item.Scope)?.IsDeleted(item) ?? false;

    /// <summary>Adds a record. Returns false if the set has the record or its deletion.</summary>
    public bool Add(MemoryRecord record)
    {
        lock (_gate)
        {
            return AddLocked(record, index.Add);
        }
    }

    /// <summary>
    /// Loads previously stored records, which must not be in the set yet. Their notes are indexed together, so that they are adjacent in memory.
    /// </summary>
    public void Load(IReadOnlyCollection<MemoryRecord> records)
    {
        lock (_gate)
        {
            var notes = new List<(NoteInfo, WordCounts)>(records.Count);

            // Apply tombstones before the notes that they delete.
            foreach (var record in records.OrderBy(record => record is ItemRecord))
            {
                AddLocked(record, (note, words) => notes.Add((note, words)));
            }

            index.AddAll(notes);
        }
    }

    /// <summary>Removes a record that is no longer needed. No tombstone is created, so the record can be added again.</summary>
    public bool Remove(string id)
    {
        lock (_gate)
        {
            return RemoveLocked(id);
        }
    }

    private bool AddLocked(MemoryRecord record, Action<NoteInfo, WordCounts> addToIndex)
    {
        if (_records.ContainsKey(record.Id))
        {
            return false;
        }

        switch (record)
        {
            case ItemRecord item:
                return AddNote(item, addToIndex);
            case ForgetRecord forget:
                AddTombstone(forget);
                return true;
            default:
                throw new ArgumentOutOfRangeException(nameof(record));
        }
    }

    private bool AddNote(ItemRecord item, Action<NoteInfo, WordCounts> addToIndex)
    {
        if (HasForgotten(item))
        {
            return false;
        }

        var content = item.Item.Open;
        var note = NoteInfo.From(item, content);
        Store(item, note);
        if (content is not null)
        {
            addToIndex(note, SearchTokenizer.CountWords(content.Text));
        }

        return true;
    }

    private void AddTombstone(ForgetRecord forget)
    {
        var tombstones = GetTombstones(forget.Scope);
        tombstones.Ids.UnionWith(forget.Ids);
        tombstones.ThroughSeq = Math.Max(tombstones.ThroughSeq, forget.ThroughSeq);
        tombstones.RecordCount++;
        Store(forget, null);
        foreach (var note in FindDeleted(forget).ToList())
        {
            RemoveLocked(note.Id);
        }
    }

    private bool RemoveLocked(string id)
    {
        if (!_records.Remove(id, out var removed))
        {
            return false;
        }

        if (removed.TombstoneScope is { } scope)
        {
            _tombstones[scope].RecordCount--;
            if (_tombstones[scope].RecordCount == 0)
            {
                _tombstones.Remove(scope);
            }
        }

        index.Remove(id);
        AddToFingerprints(removed.Info, 0 - removed.Info.FingerprintPart);
        return true;
    }

    private void Store(MemoryRecord record, NoteInfo? note)
    {
        var info = RecordInfo.From(record);
        _records.Add(record.Id, new StoredRecord(note, info, (record as ForgetRecord)?.Scope));
        AddToFingerprints(info, info.FingerprintPart);
    }

    private void AddToFingerprints(RecordInfo record, ulong change)
    {
        var (published, unpublished) = _authors.GetValueOrDefault(record.Author);
        if (record.Route == RecordRoute.Ring)
        {
            Fingerprint += change;
            published += change;
        }
        else
        {
            unpublished += change;
        }

        _authors[record.Author] = (published, unpublished);
        if (_authors[record.Author] == default)
        {
            _authors.Remove(record.Author);
        }
    }

    private ScopeTombstones GetTombstones(MemoryScope scope)
    {
        if (!_tombstones.TryGetValue(scope, out var known))
        {
            known = new ScopeTombstones();
            _tombstones[scope] = known;
        }

        return known;
    }

    private sealed record StoredRecord(NoteInfo? Note, RecordInfo Info, MemoryScope? TombstoneScope);

    private sealed class ScopeTombstones
    {
        public HashSet<string> Ids { get; } = new(StringComparer.Ordinal);

        public int RecordCount { get; set; }

        public ulong ThroughSeq { get; set; }

        public bool IsDeleted(ItemRecord item) => item.Item.Seq <= ThroughSeq || Ids.Contains(item.Id);
    }
}

/// <summary>The metadata that replication needs about a record.</summary>
/// <param name="Id">The envelope's id.</param>
/// <param name="Author">The author's peer id.</param>
/// <param name="Bytes">The envelope's size.</param>
/// <param name="Route">The way in which the record reaches other peers.</param>
/// <param name="IsNote">Whether the record is a note, and not a deletion.</param>
internal readonly record struct RecordInfo(string Id, string Author, int Bytes, RecordRoute Route, bool IsNote)
{
    /// <summary>The first 8 bytes of the id, big-endian.</summary>
    public ulong FingerprintPart => ulong.Parse(Id.AsSpan(0, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    /// <summary>Returns the metadata of a record.</summary>
    public static RecordInfo From(MemoryRecord record) => new(record.Id, record.Scope.Author, record.Envelope.Bytes.Length, record.Route, record is ItemRecord);

    /// <summary>Returns the sum of the records' fingerprint parts. Equal sets have equal fingerprints.</summary>
    public static ulong GetFingerprint(IEnumerable<RecordInfo> records) => records.Aggregate(0UL, (sum, record) => sum + record.FingerprintPart);
}

/// <summary>The name under which a note is overwritten. Each audience has its own keys.</summary>
/// <param name="Space">The <see cref="ProjectScope.TenantKey"/> of the key's owner.</param>
/// <param name="Name">The key that the caller chose.</param>
internal sealed record NoteKey(string Space, string Name);

/// <summary>The in-memory metadata of a note. The note's text stays on disk.</summary>
internal sealed record NoteInfo
{
    public required string Id { get; init; }

    public required MemoryScope Scope { get; init; }

    /// <summary>The note's sequence number among its author's notes in the same session.</summary>
    public required ulong Seq { get; init; }

    public ulong WallMs { get; init; }

    public ulong ExpiresMs { get; init; }

    public bool IsExpired(DateTimeOffset now) => ExpiresMs != 0 && (long)ExpiresMs <= now.ToUnixTimeMilliseconds();

    public int Bytes { get; init; }

    /// <summary>The peers that can read the note.</summary>
    public Audience Audience { get; init; } = Audience.Private;

    /// <summary>The name of the repository that the note is about, or null if the note is unreadable.</summary>
    public string? Project { get; init; }

    /// <inheritdoc cref="ProjectScope.TenantId"/>
    public string TenantId { get; init; } = "";

    /// <summary>The way in which the note reaches other peers.</summary>
    public RecordRoute Route { get; init; }

    /// <summary>Whether this peer can read the note's content.</summary>
    public bool IsReadable { get; init; }

    /// <summary>Whether the caller chose the note's time.</summary>
    public bool IsDated { get; init; }

    /// <summary>Whether the note is held, or is shared with an outside origin.</summary>
    public bool IsUnapproved { get; init; }

    /// <summary>The hash of the note's session id.</summary>
    public ulong Session { get; init; }

    /// <summary>The hashes of the note's tags.</summary>
    public IReadOnlyList<ulong> Tags { get; init; } = [];

    /// <summary>The note's key, or null if its text identifies it.</summary>
    public NoteKey? Key { get; init; }

    /// <summary>The note's position among the writes of its key.</summary>
    public ulong Version { get; init; }

    /// <summary>Whether this version only marks its key as deleted.</summary>
    public bool IsDeletion { get; init; }

    /// <inheritdoc cref="Contracts.Memory.MemoryNote.HeldFor"/>
    public Audience? HeldFor { get; init; }

    /// <summary>The ID that users see.</summary>
    public string ApiId => NoteId.Format(Route, Scope, Id);

    /// <summary>The hash of the note's key, text and approval state. Only <see cref="NoteView"/> sets it.</summary>
    public UInt128 TextHash { get; init; }

    /// <summary>The hash code of the text alone, which is valid only in this process.</summary>
    public int TextCode { get; init; }

    /// <summary>Creates the metadata for a note.</summary>
    /// <param name="record">The note's record.</param>
    /// <param name="content">The note's content, or null if the note is encrypted for another peer.</param>
    public static NoteInfo From(ItemRecord record, MemoryContent? content) =>
        new()
        {
            Id = record.Id,
            Scope = record.Scope,
            Seq = record.Item.Seq,
            Key = content is { Key.Length: > 0 } ? new(content.KeySpace, content.Key) : null,
            Version = content?.Version ?? 0,
            IsDeletion = content?.Deleted == true,
            HeldFor = record.Route == RecordRoute.Encrypted && content is { HasHeldFor: true } ? new(content.HeldFor) : null,
            IsDated = content?.Dated == true,
            IsUnapproved = content?.HasHeldFor == true || record.Item.Open?.Origin >= TextOrigin.Web,
            WallMs = record.Envelope.Time.WallMs,
            ExpiresMs = record.Item.ExpiresMs,
            Bytes = record.Envelope.Bytes.Length,
            Audience = record.Route == RecordRoute.Encrypted ? Audience.PrivateTo(content?.Owner ?? "") : record.Audience,
            Project = content?.Project,
            TenantId = content?.TenantId ?? "",
            Route = record.Route,
            IsReadable = content is not null,
            Session = NoteFilter.HashName(content?.SessionId ?? ""),
            Tags = content is null || content.Tags.Count == 0 ? [] : [.. content.Tags.Select(NoteFilter.HashName)],
        };

    /// <summary>Returns whether a scope may read the note. A tenant reads its own notes, public ones, and those that the team shared.</summary>
    public bool IsReadableIn(ProjectScope scope) =>
        scope.Includes(Audience, Project) && (Audience.IsPublic || (!Audience.IsPrivate && TenantId.Length == 0) || scope.OwnsText(TenantId));

    /// <summary>Returns whether a scope may delete or replace the note, if it is this peer's.</summary>
    public bool IsChangeableIn(ProjectScope scope) => scope.CanChange(Audience, Project) && scope.OwnsText(TenantId);

    /// <summary>Returns whether the note matches a filter and has not expired.</summary>
    public bool Matches(NoteFilter filter, ulong nowMs) =>
        (filter.Session == 0 || filter.Session == Session)
        && (filter.SinceMs <= WallMs)
        && (filter.UntilMs == 0 || WallMs < filter.UntilMs)
        && (ExpiresMs == 0 || nowMs < ExpiresMs)
        && IsReadableIn(filter.Scope)
        && filter.AdmitsWriter(TenantId)
        && filter.Tags.All(Tags.Contains);
}

/// <summary>The criteria that notes must match. Session ids and tags are hashed, because the filter is sent to trusted peers.</summary>
/// <param name="Session">The hash of the required session id, or 0 for any session.</param>
/// <param name="Tags">The hashes of the tags that a note must all have.</param>
/// <param name="SinceMs">The inclusive start time, in Unix milliseconds.</param>
/// <param name="UntilMs">The exclusive end time, in Unix milliseconds, or 0 for no limit.</param>
internal sealed record NoteFilter(ulong Session, IReadOnlyList<ulong> Tags, ulong SinceMs, ulong UntilMs)
{
    /// <summary>The caller's scope. It is not sent to other peers.</summary>
    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <inheritdoc cref="Contracts.Memory.MemoryCommands.Recall.ForTaskType"/>
    public string? ForTaskType { get; init; }

    /// <summary>The filter that matches all notes.</summary>
    public static NoteFilter All { get; } = new(0, [], 0, 0);

    /// <summary>Creates a filter from a command's parameters.</summary>
    public static NoteFilter Create(string? sessionId, IReadOnlyList<string>? tags = null, DateTimeOffset? since = null, DateTimeOffset? until = null) =>
        new(
            string.IsNullOrEmpty(sessionId) ? 0 : HashName(sessionId),
            [.. (tags ?? []).Select(HashName)],
            ToUnixMilliseconds(since),
            ToUnixMilliseconds(until)
        );

    /// <summary>Returns the first 8 bytes (big-endian) of the SHA-256 hash of a lowercased name.</summary>
    public static ulong HashName(string name) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name.ToLowerInvariant())));

    /// <summary>Returns whether a tenant's notes may match. Searches find them, but they enter only that tenant's runs unasked.</summary>
    public bool AdmitsWriter(string tenantId) =>
        ForTaskType is null || tenantId.Length == 0 || Scope.IsTenantOf(tenantId) || tenantId == Scope.ForTenant(ForTaskType).TenantId;

    private static ulong ToUnixMilliseconds(DateTimeOffset? time) => time is { } at ? (ulong)Math.Max(0, at.ToUnixTimeMilliseconds()) : 0;
}
