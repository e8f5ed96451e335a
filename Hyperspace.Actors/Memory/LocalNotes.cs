using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory;

/// <summary>The result of a command to store or delete notes: either the records to write or a refusal.</summary>
/// <param name="Records">The new records, with the note first.</param>
/// <param name="Refusal">The refusal, or null if the command is accepted.</param>
/// <param name="Redacted">The redaction report, or null if the text is unchanged.</param>
internal sealed record MemoryDecision(IReadOnlyList<MemoryRecord> Records, Refusal? Refusal = null, string? Redacted = null)
{
    /// <summary>Creates a decision that rejects a command.</summary>
    public static MemoryDecision Refused(string code, string message) => new([], new Refusal(code, message));
}

/// <summary>The private and shared notes that this peer authored. This type is not thread-safe and does no I/O.</summary>
internal sealed class LocalNotes
{
    private readonly PeerIdentity _identity;
    private readonly HybridClock _clock;
    private readonly NoteEncryption _encryption;
    private readonly string _localPeerId;
    private readonly MemorySet _private;
    private readonly MemorySet _shared;
    private readonly Dictionary<int, Dictionary<string, RecordInfo>> _vnodes = [];

    /// <param name="identity">The identity that signs the notes.</param>
    /// <param name="clock">The clock for note timestamps.</param>
    /// <param name="encryption">Encrypts and decrypts the private notes.</param>
    /// <param name="words">Splits notes into search terms.</param>
    /// <param name="stored">The previously stored records.</param>
    public LocalNotes(PeerIdentity identity, HybridClock clock, NoteEncryption encryption, SearchTokenizer words, IReadOnlyList<SignedEnvelope> stored)
    {
        (_identity, _clock, _encryption, _localPeerId) = (identity, clock, encryption, identity.PeerId.ToString());
        _private = new MemorySet(words, item => encryption.Decrypt(item.Scope, item.Item.Sealed.Span), new MemoryIndex());
        _shared = new MemorySet(words, item => item.Item.Open, new MemoryIndex());

        // Add notes in write order, so that adjacent notes are contiguous in the index and are read together.
        var records = stored.Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>();
        Apply([.. records.OrderBy(record => record.Scope.Key, StringComparer.Ordinal).ThenBy(record => (record as ItemRecord)?.Item.Seq)]);
    }

    /// <summary>The number of readable notes.</summary>
    public int Count => Notes.Count();

    /// <summary>Whether any private note can be decrypted with the current key.</summary>
    public bool HasPrivate => _private.Notes.Any(note => note.IsReadable);

    /// <summary>The number of private notes that cannot be decrypted with the current key.</summary>
    public int UnreadableCount => _private.Notes.Count(note => !note.IsReadable);

    /// <summary>Whether any record is replicated to other peers by vnode. Circle records do not count, because they are replicated separately.</summary>
    public bool HasPlacedRecords => _vnodes.Values.Any(records => records.Count > 0);

    /// <summary>The readable notes, in no particular order.</summary>
    public IEnumerable<NoteInfo> Notes => _private.Notes.Concat(_shared.Notes).Where(note => note.IsReadable);

    /// <summary>Returns a snapshot of the records that are placed on other peers, by vnode.</summary>
    public IReadOnlyDictionary<int, IReadOnlyList<RecordInfo>> GetPlacedRecords() =>
        _vnodes.ToDictionary(vnode => vnode.Key, vnode => (IReadOnlyList<RecordInfo>)[.. vnode.Value.Values]);

    /// <summary>
    /// Returns whether a replica's records for a vnode differ from this peer's records. A replica without records is not considered different.
    /// </summary>
    public bool DiffersFrom(int vnode, VnodeDigest replica)
    {
        var own = (_vnodes.GetValueOrDefault(vnode) ?? []).Values.ToLookup(record => record.Route == RecordRoute.Ring);
        return (replica.Published != 0 && replica.Published != RecordInfo.GetFingerprint(own[true]))
            || (replica.Unpublished != 0 && replica.Unpublished != RecordInfo.GetFingerprint(own[false]));
    }

    /// <summary>Returns a note and, if it was replaced, the id of the newer note. Returns null if the note does not exist.</summary>
    public (NoteInfo Note, string? ReplacedBy)? Find(string id) =>
        _private.Find(id) is { } privateNote ? (privateNote, _private.GetReplacementId(privateNote))
        : _shared.Find(id) is { } shared ? (shared, _shared.GetReplacementId(shared))
        : null;

    /// <summary>Returns the notes that match a filter, newest first.</summary>
    public IEnumerable<NoteInfo> GetNewest(NoteFilter filter, DateTimeOffset now) =>
        Notes
            .Where(note => note.Matches(filter, (ulong)now.ToUnixTimeMilliseconds()))
            .OrderByDescending(note => note.WallMs)
            .ThenByDescending(note => note.Seq);

    /// <summary>Searches the private notes and the shared notes separately.</summary>
    public (RecallResult Private, RecallResult Shared) Search(IReadOnlyList<uint> terms, NoteFilter filter, DateTimeOffset now, int limit) =>
        (_private.Search(terms, filter, now, limit), _shared.Search(terms, filter, now, limit));

    /// <summary>Returns whether this peer has deleted the given shared note, which it authored.</summary>
    public bool HasForgotten(ItemRecord item) => _shared.HasForgotten(item);

    /// <summary>Removes expired notes. Returns the change to write to disk.</summary>
    public MemoryChange Expire(DateTimeOffset now)
    {
        var nowMs = (ulong)now.ToUnixTimeMilliseconds();
        var expired = _private.Notes.Concat(_shared.Notes).Where(note => note.ExpiresMs != 0 && note.ExpiresMs <= nowMs).ToList();
        foreach (var note in expired)
        {
            _private.Remove(note.Id);
            _shared.Remove(note.Id);
            _vnodes.GetValueOrDefault(note.Scope.Vnode)?.Remove(note.Id);
        }

        return new MemoryChange(null, [], [.. expired.Select(note => note.Id)]);
    }

    /// <summary>Validates a command to store a note, and returns the records to write.</summary>
    public MemoryDecision Decide(MemoryCommands.Store command, DateTimeOffset now)
    {
        if (Validate(command, now) is { } refusal)
        {
            return new MemoryDecision([], refusal);
        }

        var audience = command.Audience ?? command.Scope.Private;
        var redactor = new Redactor(audience);

        // A private note is encrypted and cannot be shared later, so it may hold a credential.
        if (!audience.IsPrivate)
        {
            command = command with
            {
                Content = redactor.Redact("content", command.Content),
                Tags = command.Tags?.Select(tag => redactor.Redact("tags", tag)).ToList(),
            };
            if (Validate(command, now) is { } tooLong)
            {
                return MemoryDecision.Refused(tooLong.Code, $"After redaction: {tooLong.Message}");
            }

            if (Redactor.Apply(command.SessionId, audience) != command.SessionId)
            {
                return MemoryDecision.Refused(ErrorCodes.InvalidParams, "sessionId contains data that the note's audience may not see. Pass another ID.");
            }
        }

        var content = new MemoryContent
        {
            SessionId = command.SessionId,
            Text = command.Content,
            Tags = { command.Tags ?? [] },
            Project = command.Project ?? "",
            Owner = audience.IsPrivate ? audience.Owner : "",
        };
        var session = new SessionId(command.SessionId);
        var (set, scope) = audience.IsPrivate
            ? (_private, _encryption.GetScope(_localPeerId, session))
            : (_shared, MemoryScope.ForSharedNotes(_localPeerId, session, audience));
        var item = new MemoryItem
        {
            Scope = GetScopeKey(scope),

            // Use the time as a lower bound. After a disk loss the sequence would otherwise restart, and other peers would treat new notes as forgotten.
            Seq = Math.Max(set.GetLastSeq(scope) + 1, (ulong)now.ToUnixTimeMilliseconds()),
            ExpiresMs = command.ExpiresAt is { } expires ? (ulong)expires.ToUnixTimeMilliseconds() : 0,
            Published = audience.IsPublic,
        };
        if (!audience.IsPrivate)
        {
            item.Open = content;
        }
        else
        {
            item.Sealed = UnsafeByteOperations.UnsafeWrap(_encryption.Encrypt(scope, content));
        }

        var note = Seal(EnvelopeTypes.Memory, item, audience, GetSlot(scope, item.Seq), command.ExpiresAt - (command.At ?? now), command.At);
        if (command.Replaces is null)
        {
            return new MemoryDecision([note], Redacted: redactor.Report);
        }

        var (old, _) = Find(NoteId.Parse(command.Replaces)!.Value.EnvelopeId)!.Value;
        return new MemoryDecision(
            [
                note,
                Seal(
                    EnvelopeTypes.MemoryReplace,
                    new MemoryReplace
                    {
                        Scope = GetScopeKey(old.Scope),
                        Id = ByteString.CopyFrom(Convert.FromHexString(old.Id)),
                        By = NoteId.Format(note.Scope.Vnode, note.Id),
                        Published = old.IsPublished,
                    },
                    old.Audience,
                    GetSlot(old.Scope, old.Seq) + "/replaced"
                ),
            ],
            Redacted: redactor.Report
        );
    }

    /// <summary>Validates a command to delete notes, and returns the records to write.</summary>
    public MemoryDecision Decide(MemoryCommands.Forget command)
    {
        if ((command.Id is null ? 0 : 1) + (command.SessionId is null ? 0 : 1) + (command.All ? 1 : 0) != 1)
        {
            return MemoryDecision.Refused(ErrorCodes.InvalidParams, "Specify exactly one of these: id, sessionId, or all: true.");
        }

        bool IsInScope(NoteInfo note) => command.Scope.CanChange(note.Audience, note.Project);

        if (command.Id is not null)
        {
            return NoteId.Parse(command.Id) is { } id && Find(id.EnvelopeId) is var (note, _) && IsInScope(note)
                ? new MemoryDecision([CreateTombstone(note)])
                : MemoryDecision.Refused(
                    ErrorCodes.NotFound,
                    "This peer has no note with this id. Only a note's author can forget it. Call memory.list to list your notes."
                );
        }

        var session = NoteFilter.HashName(command.SessionId ?? "");
        var scopes = (command.All ? _private.Notes.Concat(_shared.Notes) : Notes.Where(note => note.Session == session)).GroupBy(note => note.Scope);

        // A circle deletes a note only when a tombstone takes its slot, so each circle note needs its own.
        return new MemoryDecision([
            .. scopes.SelectMany(notes =>
                notes.First().Audience.CircleId is null && notes.All(IsInScope)
                    ? [CreateScopeTombstone(notes.First())]
                    : notes.Where(IsInScope).Select(CreateTombstone)
            ),
        ]);
    }

    /// <summary>Creates the record that deletes one note.</summary>
    public MemoryRecord CreateTombstone(NoteInfo note) =>
        SealTombstone(note, new MemoryForget { Ids = { ByteString.CopyFrom(Convert.FromHexString(note.Id)) } });

    /// <summary>Adds records. Returns the change to write to disk.</summary>
    public MemoryChange Apply(IReadOnlyList<MemoryRecord> records)
    {
        var (added, removed) = (new List<SignedEnvelope>(), new List<NoteInfo>());
        foreach (var record in records)
        {
            // A forget or replacement record may arrive before its notes, so add it to both sets.
            List<MemorySetAddResult> additions = record is ItemRecord item
                ? [(item.Item.Open is null ? _private : _shared).Add(record)]
                : [_private.Add(record), _shared.Add(record)];
            if (additions[0].IsNew)
            {
                added.Add(record.Envelope);
                if (record.Route != RecordRoute.Circle)
                {
                    (_vnodes.TryGetValue(record.Scope.Vnode, out var placed) ? placed : _vnodes[record.Scope.Vnode] = []).Add(
                        record.Id,
                        RecordInfo.From(record)
                    );
                }
            }

            foreach (var note in additions.SelectMany(addition => addition.Removed))
            {
                removed.Add(note);
                _vnodes.GetValueOrDefault(note.Scope.Vnode)?.Remove(note.Id);
            }
        }

        return new MemoryChange(null, added, [.. removed.Select(note => note.Id)]);
    }

    private Refusal? Validate(MemoryCommands.Store command, DateTimeOffset now)
    {
        var tags = command.Tags ?? [];
        return command switch
        {
            { Content.Length: 0 } => new Refusal(ErrorCodes.InvalidParams, "content is empty. Provide the text to store."),
            { Content.Length: > MemoryLimits.MaxContentLength } => new Refusal(
                ErrorCodes.TooLarge,
                $"content has {command.Content.Length} characters; the maximum is {MemoryLimits.MaxContentLength}. "
                    + $"Split it into several notes, which also improves search results."
            ),
            { SessionId.Length: > MemoryLimits.MaxNameLength } => new Refusal(
                ErrorCodes.InvalidParams,
                $"sessionId exceeds the maximum of {MemoryLimits.MaxNameLength} characters."
            ),
            _ when tags.Count > MemoryLimits.MaxTags || tags.Any(tag => tag.Length is 0 or > MemoryLimits.MaxNameLength) => new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid tags: expected at most {MemoryLimits.MaxTags} tags of 1 to {MemoryLimits.MaxNameLength} characters each."
            ),
            { ExpiresAt: { } expires } when expires <= now => new Refusal(ErrorCodes.InvalidParams, "expiresAt must be in the future."),
            { At: { } at } when at > now || at < DateTimeOffset.UnixEpoch => new Refusal(ErrorCodes.InvalidParams, "at must be between 1970 and now."),
            { Replaces: { } old }
                when NoteId.Parse(old) is not { } id || Find(id.EnvelopeId) is not var (note, _) || !command.Scope.CanChange(note.Audience, note.Project) =>
                new Refusal(ErrorCodes.NotFound, "Invalid value for 'replaces': expected the id of one of this peer's notes. Call memory.list to list them."),
            _ => null,
        };
    }

    private MemoryRecord CreateScopeTombstone(NoteInfo note) =>
        SealTombstone(note, new MemoryForget { ThroughSeq = Math.Max(_private.GetLastSeq(note.Scope), _shared.GetLastSeq(note.Scope)) });

    private MemoryRecord SealTombstone(NoteInfo note, MemoryForget forget)
    {
        (forget.Scope, forget.Published) = (GetScopeKey(note.Scope), note.IsPublished);
        return Seal(EnvelopeTypes.MemoryForget, forget, note.Audience, GetSlot(note.Scope, note.Seq));
    }

    // The slot and the lifetime apply only to circle records. A private note travels in a public envelope, because its content is encrypted.
    private MemoryRecord Seal(string type, IMessage payload, Audience audience, string slot, TimeSpan? lifetime = null, DateTimeOffset? at = null)
    {
        var time = at is { } written ? new HybridTime((ulong)written.ToUnixTimeMilliseconds(), 0) : _clock.Next();
        var envelope = audience.CircleId is null
            ? SignedEnvelope.Seal(_identity.Keys, type, payload.ToByteArray(), time)
            : SignedEnvelope.Seal(_identity.Keys, type, payload.ToByteArray(), time, lifetime, audience, slot);
        return MemoryRecord.Read(envelope, out var reason) ?? throw new InvalidOperationException("A locally created record failed validation: " + reason);
    }

    private static string GetSlot(MemoryScope scope, ulong seq) => $"note/{scope.Key}/{seq}";

    private static ByteString GetScopeKey(MemoryScope scope) => ByteString.CopyFrom(Convert.FromHexString(scope.Key));
}
