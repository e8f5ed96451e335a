using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory;

/// <summary>The result of a command to store or delete notes: either the records to write or a refusal.</summary>
/// <param name="Records">The new records, with the note first.</param>
/// <param name="Refusal">The refusal, or null if the command is accepted.</param>
internal sealed record MemoryDecision(IReadOnlyList<MemoryRecord> Records, Refusal? Refusal = null)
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
    private readonly Dictionary<int, HashSet<string>> _vnodes = [];

    /// <param name="identity">The identity that signs the notes.</param>
    /// <param name="clock">The clock for note timestamps.</param>
    /// <param name="encryption">Encrypts and decrypts the private notes.</param>
    /// <param name="words">Splits notes into search terms.</param>
    /// <param name="stored">The previously stored records.</param>
    public LocalNotes(PeerIdentity identity, HybridClock clock, NoteEncryption encryption, NoteTokenizer words, IReadOnlyList<SignedEnvelope> stored)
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

    /// <summary>The vnodes (partitions of the distributed memory) that contain this peer's records.</summary>
    public IReadOnlyCollection<int> Vnodes => _vnodes.Keys;

    private IEnumerable<NoteInfo> Notes => _private.Notes.Concat(_shared.Notes).Where(note => note.IsReadable);

    /// <summary>Returns the ids of this peer's records in a partition (vnode).</summary>
    public IReadOnlyList<string> GetRecordIds(int vnode) => _vnodes.TryGetValue(vnode, out var ids) ? [.. ids] : [];

    /// <summary>Returns a note and, if it was replaced, the id of the newer note. Returns null if the note does not exist.</summary>
    public (NoteInfo Note, bool Shared, string? ReplacedBy)? Find(string id) =>
        _private.Find(id) is { } privateNote ? (privateNote, false, _private.GetReplacementId(privateNote))
        : _shared.Find(id) is { } shared ? (shared, true, _shared.GetReplacementId(shared))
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

        var text = command.Shared ? Redaction.Apply(command.Content) : command.Content;
        if (text.Length > MemoryLimits.MaxContentLength)
        {
            return MemoryDecision.Refused(
                ErrorCodes.TooLarge,
                "The note exceeds the maximum length after its secrets are replaced with redaction placeholders. Split it into several notes."
            );
        }

        var content = new MemoryContent
        {
            SessionId = command.SessionId,
            Text = text,
            Tags = { command.Tags ?? [] },
        };
        var session = new SessionId(command.SessionId);
        var (set, scope) = command.Shared
            ? (_shared, MemoryScope.ForSharedNotes(_localPeerId, session))
            : (_private, _encryption.GetScope(_localPeerId, session));
        var item = new MemoryItem
        {
            Scope = GetScopeKey(scope),

            // Use the time as a lower bound. After a disk loss the sequence would otherwise restart, and other peers would treat new notes as forgotten.
            Seq = Math.Max(set.GetLastSeq(scope) + 1, (ulong)now.ToUnixTimeMilliseconds()),
            ExpiresMs = command.ExpiresAt is { } expires ? (ulong)expires.ToUnixTimeMilliseconds() : 0,
        };
        if (command.Shared)
        {
            item.Open = content;
        }
        else
        {
            item.Sealed = UnsafeByteOperations.UnsafeWrap(_encryption.Encrypt(scope, content));
        }

        var note = Seal(EnvelopeTypes.Memory, item);
        if (command.Replaces is null)
        {
            return new MemoryDecision([note]);
        }

        var (old, _, _) = Find(NoteId.Parse(command.Replaces)!.Value.EnvelopeId)!.Value;
        return new MemoryDecision([
            note,
            Seal(
                EnvelopeTypes.MemoryReplace,
                new MemoryReplace
                {
                    Scope = GetScopeKey(old.Scope),
                    Id = ByteString.CopyFrom(Convert.FromHexString(old.Id)),
                    By = NoteId.Format(note.Scope.Vnode, note.Id),
                }
            ),
        ]);
    }

    /// <summary>Validates a command to delete notes, and returns the records to write.</summary>
    public MemoryDecision Decide(MemoryCommands.Forget command)
    {
        if ((command.Id is null ? 0 : 1) + (command.SessionId is null ? 0 : 1) + (command.All ? 1 : 0) != 1)
        {
            return MemoryDecision.Refused(ErrorCodes.InvalidParams, "Specify exactly one of these: id, sessionId, or all: true.");
        }

        if (command.Id is not null)
        {
            return NoteId.Parse(command.Id) is { } id && Find(id.EnvelopeId) is var (note, _, _)
                ? new MemoryDecision([CreateForgetRecord(note.Scope, [note.Id], 0)])
                : MemoryDecision.Refused(
                    ErrorCodes.NotFound,
                    "This peer has no note with this id. Only a note's author can forget it. Call memory.list to list your notes."
                );
        }

        var session = NoteFilter.HashName(command.SessionId ?? "");
        var scopes = Notes.Where(note => command.All || note.Session == session).Select(note => note.Scope).Distinct();
        return new MemoryDecision([.. scopes.Select(scope => CreateForgetRecord(scope, [], Math.Max(_private.GetLastSeq(scope), _shared.GetLastSeq(scope))))]);
    }

    /// <summary>Adds records. Returns the change to write to disk.</summary>
    public MemoryChange Apply(IReadOnlyList<MemoryRecord> records)
    {
        var (added, removed) = (new List<SignedEnvelope>(), new List<string>());
        foreach (var record in records)
        {
            // A forget or replacement record may arrive before its notes, so add it to both sets.
            List<MemorySetAddResult> additions = record is ItemRecord item
                ? [(item.Item.Open is null ? _private : _shared).Add(record)]
                : [_private.Add(record), _shared.Add(record)];
            if (additions[0].IsNew)
            {
                added.Add(record.Envelope);
                (_vnodes.TryGetValue(record.Scope.Vnode, out var ids) ? ids : _vnodes[record.Scope.Vnode] = []).Add(record.Id);
            }

            foreach (var note in additions.SelectMany(addition => addition.Removed))
            {
                removed.Add(note.Id);
                _vnodes.GetValueOrDefault(note.Scope.Vnode)?.Remove(note.Id);
            }
        }

        return new MemoryChange(null, added, removed);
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
            { Replaces: { } old } when NoteId.Parse(old) is not { } id || Find(id.EnvelopeId) is null => new Refusal(
                ErrorCodes.NotFound,
                "Invalid value for 'replaces': expected the id of one of this peer's notes. Call memory.list to list them."
            ),
            _ => null,
        };
    }

    private MemoryRecord CreateForgetRecord(MemoryScope scope, IEnumerable<string> ids, ulong throughSeq) =>
        Seal(
            EnvelopeTypes.MemoryForget,
            new MemoryForget
            {
                Scope = GetScopeKey(scope),
                Ids = { ids.Select(id => ByteString.CopyFrom(Convert.FromHexString(id))) },
                ThroughSeq = throughSeq,
            }
        );

    private MemoryRecord Seal(string type, IMessage payload) =>
        MemoryRecord.Read(SignedEnvelope.Seal(_identity.Keys, type, payload.ToByteArray(), _clock.Next()), out var reason)
        ?? throw new InvalidOperationException("A locally created record failed validation: " + reason);

    private static ByteString GetScopeKey(MemoryScope scope) => ByteString.CopyFrom(Convert.FromHexString(scope.Key));
}
