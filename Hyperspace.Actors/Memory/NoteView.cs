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

    // Indexes a replacement record by the newer note too.
    private const string ReplacementPrefix = "by:";

    // Public notes have their own index, because their replicas also count them in a network search.
    private readonly MemoryIndex _published = new();
    private readonly MemoryIndex _unpublished = new();
    private readonly Dictionary<string, NoteInfo> _notes = [];
    private readonly Dictionary<UInt128, List<NoteInfo>> _oldestFirstByText = [];
    private readonly Dictionary<string, (int Vnode, RecordInfo Info)> _placed = [];
    private readonly Dictionary<string, MemoryRecord> _amendments = [];
    private readonly Dictionary<string, List<MemoryRecord>> _amendmentsByTarget = [];
    private readonly Dictionary<MemoryScope, ulong> _lastSeqs = [];
    private readonly Dictionary<string, MemoryCursors> _cursors = [];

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

    /// <summary>Returns the user's notes that a note currently replaces.</summary>
    public IEnumerable<NoteInfo> GetReplacedBy(NoteInfo note)
    {
        var id = NoteId.Format(note.Route, note.Scope, note.Id);
        var marked = GetAmendments(ReplacementPrefix + id, note).OfType<ReplacementRecord>().Select(mark => Find(mark.ReplacedId));
        return marked.OfType<NoteInfo>().Where(old => IsMine(old) && GetReplacementId(old) == id);
    }

    /// <summary>Returns a note's position in the list, even if it was removed since the previous page. Returns null if the ID is unknown.</summary>
    public (ulong WallMs, ulong Seq, string Id)? FindCursor(string? id)
    {
        if (_notes.TryGetValue(id ?? "", out var note))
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

    /// <summary>Returns the ID of a note's replacement, or null. A member's replacement counts only once it has passed review.</summary>
    public string? GetReplacementId(NoteInfo note) =>
        GetAmendments(note.Id, note)
            .OfType<ReplacementRecord>()
            .Where(mark => IsMine(note) || HasAcceptedReplacement(note, mark))
            .MaxBy(mark => mark.Envelope.Time)
            ?.ReplacementId;

    /// <summary>Returns whether a note's author has forgotten it. The note need not be in the view.</summary>
    public bool IsForgotten(NoteInfo note)
    {
        if (GetAmendments(note.Id, note).Any(amendment => amendment is ForgetRecord))
        {
            return true;
        }

        var scopeForgets = GetAmendments(note.Scope.Key, note);
        return scopeForgets.Length > 0 && scopeForgets.Cast<ForgetRecord>().Max(forget => forget.ThroughSeq) >= note.Seq;
    }

    /// <summary>Returns this peer's notes that are still stored, although they were forgotten or expired long ago. Circle notes expire in the store.</summary>
    public List<NoteInfo> GetObsolete(DateTimeOffset now) => [.. _notes.Values.Where(note => note.Scope.Author == self && IsObsolete(note, now))];

    /// <summary>Returns the user's notes that match a filter, newest first.</summary>
    public IEnumerable<NoteInfo> GetNewest(NoteFilter filter, DateTimeOffset now, (ulong WallMs, ulong Seq, string Id)? before = null) =>
        Mine.Where(note => note.Matches(filter, (ulong)now.ToUnixTimeMilliseconds()))
            .Where(note => before is null || GetOrder(note).CompareTo(before.Value) < 0)
            .OrderByDescending(GetOrder);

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

    /// <summary>Applies changes of the store. Invalid records are skipped.</summary>
    public void Apply(RecordChanges changes)
    {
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
            Origin = content.Origin >= TextOrigin.Web ? content.Origin : default,
            HeldFor = content.HasHeldFor ? $"for {content.HeldFor}" : "",
            Replaces = content.Replaces,
        };
        return NoteInfo.From(item, content) with { TextHash = BinaryPrimitives.ReadUInt128BigEndian(SHA256.HashData(text.ToByteArray())) };
    }

    private static IEnumerable<string> GetTargets(MemoryRecord amendment)
    {
        if (amendment is not ForgetRecord forget)
        {
            var mark = (ReplacementRecord)amendment;
            return [mark.ReplacedId, ReplacementPrefix + mark.ReplacementId];
        }

        if (forget.ThroughSeq > 0)
        {
            return forget.Ids.Union([forget.Scope.Key]);
        }

        return forget.Ids.Distinct();
    }

    private bool IsAuthor(string peer, NoteInfo note) =>
        peer == note.Scope.Author || directory.GetPerson(peer, note.Audience) == directory.GetPerson(note.Scope.Author, note.Audience);

    private bool HasAcceptedReplacement(NoteInfo note, ReplacementRecord mark) =>
        Find(mark.ReplacementId) is { } newer && newer.Audience == note.Audience && IsAuthor(note.Scope.Author, newer);

    private bool IsObsolete(NoteInfo note, DateTimeOffset now) =>
        IsForgotten(note) || (note.Route != RecordRoute.Circle && note.IsExpired(now - RecordLimits.ExpiredNoteLifetime));

    private MemoryIndex GetIndex(NoteInfo note) => note.Route == RecordRoute.Ring ? _published : _unpublished;

    private MemoryRecord[] GetAmendments(string target, NoteInfo note) => _amendmentsByTarget.TryGetValue(target, out var all) ? Filter(all, note) : [];

    private MemoryRecord[] Filter(List<MemoryRecord> amendments, NoteInfo note) => [.. amendments.Where(amendment => MayAmend(amendment, note))];

    private bool MayAmend(MemoryRecord amendment, NoteInfo note)
    {
        if (amendment.Scope.Author == note.Scope.Author)
        {
            return true;
        }

        // A device that is linked in one circle has no say in another.
        return amendment.Envelope.Audience == note.Audience && IsAuthor(amendment.Scope.Author, note);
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

        _amendments[record.Id] = record;
        foreach (var target in GetTargets(record))
        {
            ref var amendments = ref CollectionsMarshal.GetValueRefOrAddDefault(_amendmentsByTarget, target, out _);
            amendments ??= [];
            amendments.Add(record);
        }
    }

    private void AddNote(ItemRecord item)
    {
        var content = Read(item);
        var note = Describe(item, content);
        _notes[item.Id] = note;
        if (content is null)
        {
            return;
        }

        ref var copies = ref CollectionsMarshal.GetValueRefOrAddDefault(_oldestFirstByText, note.TextHash, out _);
        copies ??= new(1);
        copies.Insert(copies.FindLastIndex(copy => GetOrder(copy).CompareTo(GetOrder(note)) < 0) + 1, note);
        GetIndex(note).Add(note, SearchTokenizer.CountWords(content.Text));
        var audience = note.Route == RecordRoute.Ring ? Audience.Public : Audience.Private;
        vectors?.Put(VectorKind.Note, item.NoteId, NoteSimilarity.SplitIntoChunks(content.Text), audience);
    }

    private void Remove(string id)
    {
        _placed.Remove(id);
        _cursors.Remove(id);
        if (_notes.Remove(id, out var note))
        {
            var copies = _oldestFirstByText.GetValueOrDefault(note.TextHash);
            copies?.RemoveAll(copy => copy.Id == id);
            if (copies is [])
            {
                _oldestFirstByText.Remove(note.TextHash);
            }

            GetIndex(note).Remove(id);
            vectors?.Remove(VectorKind.Note, NoteId.Format(note.Route, note.Scope, id));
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
