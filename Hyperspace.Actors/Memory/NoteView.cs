using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory;

/// <summary>The view of the record store that indexes this peer's notes and those of its circles. This type is not thread-safe and does no I/O.</summary>
/// <param name="self">This peer's ID.</param>
/// <param name="encryption">Decrypts the private notes.</param>
/// <param name="directory">Identifies the linked devices of a person.</param>
/// <param name="vectors">The embeddings to keep current, or null.</param>
internal sealed class NoteView(string self, NoteEncryption encryption, IPeerDirectory directory, VectorStore? vectors = null)
{
    /// <summary>The envelope types of the view.</summary>
    public static readonly string[] Types = [EnvelopeTypes.Memory, EnvelopeTypes.MemoryForget, EnvelopeTypes.MemoryReplace, EnvelopeTypes.MemoryCursors];

    private const int MaxPageEnds = 256;

    // Public notes have their own index, because their replicas also count them in a network search.
    private readonly MemoryIndex _published = new();
    private readonly MemoryIndex _unpublished = new();
    private readonly Dictionary<string, NoteInfo> _notes = [];
    private readonly SortedSet<(ulong WallMs, ulong Seq, string Id)> _ordered = [];
    private readonly SortedSet<(ulong WallMs, ulong Seq, string Id)> _unapproved = [];
    private readonly Dictionary<UInt128, List<NoteInfo>> _oldestFirstByText = [];
    private readonly Dictionary<string, (int Vnode, RecordInfo Info)> _placed = [];
    private readonly Dictionary<string, ForgetRecord> _amendments = [];
    private readonly Dictionary<string, List<ForgetRecord>> _amendmentsByTarget = [];
    private readonly Dictionary<MemoryScope, ulong> _lastSeqs = [];
    private readonly Dictionary<string, MemoryCursors> _cursors = [];
    private readonly Dictionary<NoteKey, List<NoteInfo>> _versions = [];
    private readonly Queue<NoteInfo> _pageEnds = [];

    /// <summary>Returns the policy of an audience, or null if it is no circle.</summary>
    public Func<Audience, CirclePolicy?> FindPolicy { get; init; } = _ => null;

    /// <summary>The notes of all authors, in no particular order.</summary>
    public IEnumerable<NoteInfo> All => _notes.Values.Where(note => !IsForgotten(note));

    /// <summary>The readable notes that the user wrote on this or a linked device.</summary>
    public IEnumerable<NoteInfo> Mine => All.Where(note => note.IsReadable && IsMine(note));

    /// <summary>Whether any record is replicated on the ring.</summary>
    public bool HasPlacedRecords => _placed.Count > 0;

    /// <summary>Returns whether the user wrote a note on this or a linked device.</summary>
    public bool IsMine(NoteInfo note) => IsAuthor(self, note);

    /// <summary>Returns a snapshot of the unexpired records that are replicated on the ring, by vnode.</summary>
    public IReadOnlyDictionary<int, IReadOnlyList<RecordInfo>> GetPlacedRecords(DateTimeOffset now) =>
        _placed
            .Values.Where(record => _notes.GetValueOrDefault(record.Info.Id)?.IsExpired(now) != true)
            .GroupBy(record => record.Vnode, record => record.Info)
            .ToDictionary(vnode => vnode.Key, vnode => (IReadOnlyList<RecordInfo>)[.. vnode]);

    /// <summary>Returns a note by its envelope ID, or null.</summary>
    public NoteInfo? Find(string? id) => _notes.GetValueOrDefault(id ?? "") is { } note && !IsForgotten(note) ? note : null;

    /// <summary>Returns the metadata of a note, which need not be in the view.</summary>
    public NoteInfo Describe(ItemRecord item) => Describe(item, Read(item));

    /// <summary>Returns the notes with the same text, owner and audience as a note, newest first.</summary>
    public IEnumerable<NoteInfo> GetCopies(NoteInfo note)
    {
        var all = _oldestFirstByText.GetValueOrDefault(note.TextHash) ?? [];
        for (var i = all.Count - 1; i >= 0; i--)
        {
            if (all[i].Audience == note.Audience && all[i].TenantId == note.TenantId && IsAuthor(note.Scope.Author, all[i]) && !IsForgotten(all[i]))
            {
                yield return all[i];
            }
        }
    }

    /// <summary>Returns the stored versions of a key in all audiences, including overwritten versions and deletions.</summary>
    public IEnumerable<NoteInfo> GetVersions(NoteKey? key) => key is null ? [] : _versions.GetValueOrDefault(key) ?? [];

    /// <summary>Returns the stored versions of a note's key in the note's audience. A held note competes only with other held notes.</summary>
    public IEnumerable<NoteInfo> GetVersions(NoteInfo note) =>
        GetVersions(note.Key).Where(other => other.Audience == note.Audience && other.HeldFor == note.HeldFor);

    /// <summary>Remembers the last note of a page, so that the list continues even if a member deletes that note.</summary>
    public void KeepCursor(NoteInfo note)
    {
        _pageEnds.Enqueue(note);
        if (_pageEnds.Count > MaxPageEnds)
        {
            _pageEnds.Dequeue();
        }
    }

    /// <summary>Returns a note's position in the list, even if it was removed since the previous page. Returns null if the ID is unknown.</summary>
    public (ulong WallMs, ulong Seq, string Id)? FindCursor(string? id)
    {
        if ((_notes.GetValueOrDefault(id ?? "") ?? _pageEnds.FirstOrDefault(end => end.Id == id)) is { } note)
        {
            return GetOrder(note);
        }

        if (_cursors.Values.SelectMany(all => all.Cursors).FirstOrDefault(c => c.Id == id) is { } removed)
        {
            return (removed.WallMs, removed.Seq, removed.Id);
        }

        return null;
    }

    /// <summary>Returns the positions of the user's notes that have some IDs.</summary>
    public IEnumerable<MemoryCursors.Types.Cursor> GetCursors(IEnumerable<string> ids) =>
        ids.Select(id => _notes.GetValueOrDefault(id))
            .OfType<NoteInfo>()
            .Where(IsMine)
            .Select(note => new MemoryCursors.Types.Cursor
            {
                Id = note.Id,
                WallMs = note.WallMs,
                Seq = note.Seq,
            });

    /// <summary>Returns whether a note is deleted or overwritten. The note need not be in the view.</summary>
    public bool IsForgotten(NoteInfo note) => note.IsDeletion || HasTombstone(note) || GetLaterVersions(note).Any() || IsReplaced(note);

    /// <summary>Returns whether a note's author or an admin has deleted it.</summary>
    public bool HasTombstone(NoteInfo note)
    {
        if (Array.Exists(GetAmendments(note.Id, note), forget => forget.Replacement is null))
        {
            return true;
        }

        var scopeForgets = GetAmendments(note.Scope.Key, note);
        return scopeForgets.Length > 0 && scopeForgets.Max(forget => forget.ThroughSeq) >= note.Seq;
    }

    /// <summary>Returns this peer's notes that are still stored, although they were deleted or overwritten, or expired long ago.</summary>
    public List<NoteInfo> GetObsolete(DateTimeOffset now) => [.. _notes.Values.Where(note => note.Scope.Author == self && IsObsolete(note, now))];

    /// <summary>Returns the notes with a time and a <see cref="NoteInfo.TextCode"/>.</summary>
    public IEnumerable<NoteInfo> FindWritten(ulong wallMs, int textCode) =>
        _ordered
            .GetViewBetween((wallMs, 0, ""), (wallMs + 1, 0, ""))
            .Select(position => _notes[position.Id])
            .Where(note => note.TextCode == textCode && !IsForgotten(note));

    /// <summary>Returns the readable notes that match a filter, newest first.</summary>
    /// <param name="filter">The filter.</param>
    /// <param name="now">The time by which notes expire.</param>
    /// <param name="before">Returns only notes before this position.</param>
    /// <param name="isUnapproved">Whether to return only unapproved notes.</param>
    public IEnumerable<NoteInfo> GetNewest(
        NoteFilter filter,
        DateTimeOffset now,
        (ulong WallMs, ulong Seq, string Id)? before = null,
        bool isUnapproved = false
    )
    {
        var all = isUnapproved ? _unapproved : _ordered;
        var earlier = before is { } last ? all.GetViewBetween((0, 0, ""), last) : all;
        return earlier
            .Reverse()
            .Where(position => position != before)
            .Select(position => _notes[position.Id])
            .Where(note => note.IsReadable && note.Matches(filter, (ulong)now.ToUnixTimeMilliseconds()) && !IsForgotten(note));
    }

    /// <summary>Searches the public notes and the other notes separately. Of several copies of a text, only the newest match is returned.</summary>
    public (RecallResult Private, RecallResult Shared) Search(IReadOnlyList<uint> terms, NoteFilter filter, DateTimeOffset now, int limit, bool includesMembers)
    {
        var nowMs = (ulong)now.ToUnixTimeMilliseconds();
        bool IsSelected(NoteInfo note) => note.Matches(filter, nowMs) && (includesMembers || IsMine(note)) && !IsForgotten(note);
        bool IsMatch(NoteInfo note) => IsSelected(note) && (_oldestFirstByText[note.TextHash].Count == 1 || GetCopies(note).First(IsSelected).Id == note.Id);
        return (_unpublished.Search(terms, IsMatch, limit), _published.Search(terms, IsMatch, limit));
    }

    /// <summary>Returns a sequence number that exceeds all others in one of this peer's scopes.</summary>
    public ulong ReserveSeq(MemoryScope scope, ulong minimum = 0)
    {
        var seq = Math.Max(_lastSeqs.GetValueOrDefault(scope) + 1, minimum);
        _lastSeqs[scope] = seq;
        return seq;
    }

    /// <summary>Returns a note's content, or null if it was encrypted with another key.</summary>
    public MemoryContent? Read(ItemRecord item) => item.Item.Open ?? encryption.Decrypt(item.Scope, item.Item.Sealed.Span);

    /// <summary>Applies changes of the store. Invalid records are skipped, and a repeated record changes nothing.</summary>
    public void Apply(RecordChanges changes)
    {
        var removed = changes.Removed.Select(_notes.GetValueOrDefault).OfType<NoteInfo>().ToList();
        foreach (var id in changes.Removed.Concat(changes.Added.Select(record => record.Id)))
        {
            Remove(id);
        }

        foreach (var record in changes.Added.Where(record => record is { Type: EnvelopeTypes.MemoryCursors, Audience.IsPrivate: true }))
        {
            _cursors[record.Id] = MemoryCursors.Parser.ParseFrom(record.Payload.Span);
        }

        foreach (var record in changes.Added.Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>())
        {
            Add(record);
        }

        foreach (var note in removed.Where(note => !_notes.ContainsKey(note.Id)))
        {
            vectors?.Remove(VectorKind.Note, note.ApiId);
        }
    }

    private static (ulong WallMs, ulong Seq, string Id) GetOrder(NoteInfo note) => (note.WallMs, note.Seq, note.Id);

    private static NoteInfo Describe(ItemRecord item, MemoryContent? content)
    {
        if (content is null)
        {
            return NoteInfo.From(item, null);
        }

        // Outside text is never a copy of approved text, so neither takes the other's place.
        var text = new MemoryContent
        {
            Text = content.Text,
            Key = content.Key,
            Origin = content.Origin >= TextOrigin.Web ? content.Origin : default,
            HeldFor = content.HasHeldFor ? $"for {content.HeldFor}" : "",
            Replaces = content.Replaces,
        };
        return NoteInfo.From(item, content) with
        {
            TextHash = BinaryPrimitives.ReadUInt128BigEndian(SHA256.HashData(text.ToByteArray())),
            TextCode = content.Text.GetHashCode(StringComparison.Ordinal),
        };
    }

    private static IEnumerable<string> GetTargets(ForgetRecord forget) =>
        forget switch
        {
            { Replacement: { } replacement } => [replacement.OldId],
            { ThroughSeq: > 0 } => forget.Ids.Union([forget.Scope.Key]),
            _ => forget.Ids.Distinct(),
        };

    // An earlier release kept an updated note. It stays current unless all of its readers can read the update for as long.
    private bool IsReplaced(NoteInfo note)
    {
        foreach (var mark in GetAmendments(note.Id, note))
        {
            if (mark.Replacement is { } ids && _notes.GetValueOrDefault(ids.NewId) is { IsReadable: true } update && CanStandIn(update, note))
            {
                return true;
            }
        }

        return false;
    }

    // The update must be the later note, so that two notes never replace each other.
    private bool CanStandIn(NoteInfo update, NoteInfo old) =>
        update.Seq > old.Seq
        && (update.Audience, update.Project, update.TenantId, update.IsUnapproved) == (old.Audience, old.Project, old.TenantId, old.IsUnapproved)
        && (update.ExpiresMs == 0 || (old.ExpiresMs > 0 && update.ExpiresMs >= old.ExpiresMs))
        && FindPolicy(update.Audience)?.AwaitsReview(update.Id, EnvelopeTypes.Memory, update.Scope.Author) != true;

    private bool IsAuthor(string peer, NoteInfo note) =>
        peer == note.Scope.Author || directory.GetPerson(peer, note.Audience) == directory.GetPerson(note.Scope.Author, note.Audience);

    private IEnumerable<NoteInfo> GetLaterVersions(NoteInfo note) =>
        note.Key is null || (_versions.GetValueOrDefault(note.Key) is [var only] && only.Id == note.Id)
            ? []
            : GetVersions(note).Where(other => IsLater(other, note) && IsSameOwner(other, note));

    private static bool IsLater(NoteInfo a, NoteInfo b) => a.Version == b.Version ? string.CompareOrdinal(a.Id, b.Id) > 0 : a.Version > b.Version;

    private static bool IsSameOwner(NoteInfo a, NoteInfo b) => a.Route == RecordRoute.Circle || a.Scope.Author == b.Scope.Author;

    // A deletion must outlast a later version that expires, because an absent member's earlier version would reappear.
    private bool IsObsolete(NoteInfo note, DateTimeOffset now) =>
        HasTombstone(note)
        || IsReplaced(note)
        || GetLaterVersions(note).Any(later => !note.IsDeletion || later.ExpiresMs == 0)
        || (note.Route != RecordRoute.Circle && note.IsExpired(now - RecordLimits.ExpiredNoteLifetime));

    private MemoryIndex GetIndex(NoteInfo note) => note.Route == RecordRoute.Ring ? _published : _unpublished;

    private ForgetRecord[] GetAmendments(string target, NoteInfo note) => _amendmentsByTarget.TryGetValue(target, out var all) ? Filter(all, note) : [];

    private ForgetRecord[] Filter(List<ForgetRecord> amendments, NoteInfo note) => [.. amendments.Where(amendment => MayAmend(amendment, note))];

    private bool MayAmend(MemoryRecord amendment, NoteInfo note)
    {
        if (amendment.Scope.Author == note.Scope.Author)
        {
            return true;
        }

        // A device that is linked in one circle has no say in another.
        return amendment.Envelope.Audience == note.Audience
            && (IsAuthor(amendment.Scope.Author, note) || FindPolicy(note.Audience)?.IsEndorsed(amendment.Id, amendment.Scope.Author) == true);
    }

    private void Add(MemoryRecord record)
    {
        if (record.Route != RecordRoute.Circle)
        {
            _placed[record.Id] = (record.Scope.Vnode, RecordInfo.From(record));
        }

        if (record.Scope.Author == self)
        {
            var seq = record switch
            {
                ItemRecord note => note.Item.Seq,
                ForgetRecord forget => forget.ThroughSeq,
                _ => 0UL,
            };
            _lastSeqs[record.Scope] = Math.Max(_lastSeqs.GetValueOrDefault(record.Scope), seq);
        }

        if (record is ItemRecord item)
        {
            AddNote(item);
            return;
        }

        var tombstone = (ForgetRecord)record;
        _amendments[record.Id] = tombstone;
        foreach (var target in GetTargets(tombstone))
        {
            ref var amendments = ref CollectionsMarshal.GetValueRefOrAddDefault(_amendmentsByTarget, target, out _);
            amendments ??= [];
            amendments.Add(tombstone);
        }
    }

    private void AddNote(ItemRecord item)
    {
        var content = Read(item);
        var note = Describe(item, content);
        _notes[item.Id] = note;
        _ordered.Add(GetOrder(note));
        if (note.IsUnapproved)
        {
            _unapproved.Add(GetOrder(note));
        }

        if (note.Key is { } key)
        {
            _versions[key] = [.. GetVersions(key), note];
        }

        if (content is null || note.IsDeletion)
        {
            return;
        }

        ref var copies = ref CollectionsMarshal.GetValueRefOrAddDefault(_oldestFirstByText, note.TextHash, out _);
        copies ??= new(1);
        copies.Insert(copies.FindLastIndex(copy => GetOrder(copy).CompareTo(GetOrder(note)) < 0) + 1, note);
        GetIndex(note).Add(note, SearchTokenizer.CountWords(content.Text));
        if (note.Route == RecordRoute.Circle)
        {
            vectors?.PutShared(item.NoteId, NoteSimilarity.SplitIntoChunks(content.Text), supplier: note.Scope.Author == self ? null : note.Scope.Author);
        }
        else
        {
            var audience = note.Route == RecordRoute.Ring ? Audience.Public : Audience.Private;
            vectors?.Put(VectorKind.Note, item.NoteId, NoteSimilarity.SplitIntoChunks(content.Text), audience);
        }
    }

    private void Remove(string id)
    {
        _placed.Remove(id);
        _cursors.Remove(id);
        if (_notes.Remove(id, out var note))
        {
            _ordered.Remove(GetOrder(note));
            _unapproved.Remove(GetOrder(note));
            var copies = _oldestFirstByText.GetValueOrDefault(note.TextHash);
            copies?.RemoveAll(copy => copy.Id == id);
            if (copies is [])
            {
                _oldestFirstByText.Remove(note.TextHash);
            }

            if (note.Key is { } key && _versions[key].Remove(note) && _versions[key].Count == 0)
            {
                _versions.Remove(key);
            }

            GetIndex(note).Remove(id);
        }

        if (!_amendments.Remove(id, out var amendment))
        {
            return;
        }

        foreach (var target in GetTargets(amendment))
        {
            var amendments = _amendmentsByTarget[target];
            amendments.Remove(amendment);
            if (amendments.Count == 0)
            {
                _amendmentsByTarget.Remove(target);
            }
        }
    }
}
