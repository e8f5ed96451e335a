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

/// <summary>The outcome of a memory command: the records to store, or a refusal.</summary>
/// <param name="Records">The new records, with the note first.</param>
/// <param name="Refusal">The refusal, or null if the command is accepted.</param>
internal sealed record Decision(IReadOnlyList<MemoryRecord> Records, Refusal? Refusal = null)
{
    /// <summary>Creates a decision that rejects a command.</summary>
    public static Decision Refused(string code, string message) => new([], new Refusal(code, message));
}

/// <summary>The private and shared notes that this peer authored. This type is not thread-safe and does no I/O.</summary>
internal sealed class OwnNotes
{
    private readonly PeerIdentity _identity;
    private readonly HybridClock _clock;
    private readonly PrivateNotes _key;
    private readonly string _self;
    private readonly MemorySet _private;
    private readonly MemorySet _shared;
    private readonly Dictionary<int, HashSet<string>> _vnodes = [];

    /// <param name="identity">The identity that signs the notes.</param>
    /// <param name="clock">The clock for note timestamps.</param>
    /// <param name="key">Encrypts and decrypts the private notes.</param>
    /// <param name="words">Splits notes into search terms.</param>
    /// <param name="stored">The previously stored records.</param>
    public OwnNotes(PeerIdentity identity, HybridClock clock, PrivateNotes key, NoteWords words, IReadOnlyList<SignedEnvelope> stored)
    {
        (_identity, _clock, _key, _self) = (identity, clock, key, identity.PeerId.ToString());
        _private = new MemorySet(words, item => key.Open(item.Scope, item.Item.Sealed.Span), new MemoryIndex());
        _shared = new MemorySet(words, item => item.Item.Open, new MemoryIndex());

        // Add notes in write order, so that adjacent notes are contiguous in the index and are read together.
        var records = stored.Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>();
        Apply([.. records.OrderBy(record => record.Scope.Key, StringComparer.Ordinal).ThenBy(record => (record as ItemRecord)?.Item.Seq)]);
    }

    /// <summary>The number of readable notes.</summary>
    public int Count => Notes.Count();

    /// <summary>Whether any private note can be decrypted with the current key.</summary>
    public bool HasPrivate => _private.Notes.Any(note => note.IsReadable);

    /// <summary>The vnodes that contain this peer's records.</summary>
    public IReadOnlyCollection<int> Vnodes => _vnodes.Keys;

    private IEnumerable<NoteInfo> Notes => _private.Notes.Concat(_shared.Notes).Where(note => note.IsReadable);

    /// <summary>Returns the ids of this peer's records on a vnode.</summary>
    public IReadOnlyList<string> IdsOf(int vnode) => _vnodes.TryGetValue(vnode, out var ids) ? [.. ids] : [];

    /// <summary>Returns a note and the id of its replacement, or null if the note does not exist.</summary>
    public (NoteInfo Note, bool Shared, string? ReplacedBy)? Find(string id) =>
        _private.Find(id) is { } own ? (own, false, _private.ReplacedBy(own))
        : _shared.Find(id) is { } shared ? (shared, true, _shared.ReplacedBy(shared))
        : null;

    /// <summary>Returns the notes that match a filter, newest first.</summary>
    public IEnumerable<NoteInfo> Newest(NoteFilter filter, DateTimeOffset now) =>
        Notes.Where(note => note.Fits(filter, (ulong)now.ToUnixTimeMilliseconds())).OrderByDescending(note => note.WallMs).ThenByDescending(note => note.Seq);

    /// <summary>Searches the private notes and the shared notes separately.</summary>
    public (RecallAnswer Private, RecallAnswer Shared) Search(IReadOnlyList<uint> terms, NoteFilter filter, DateTimeOffset now, int limit) =>
        (_private.Search(terms, filter, now, limit), _shared.Search(terms, filter, now, limit));

    /// <summary>Returns whether this peer has forgotten one of its shared notes.</summary>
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

    /// <summary>Validates a store command and returns the records to write.</summary>
    public Decision Decide(MemoryCommands.Store command, DateTimeOffset now)
    {
        if (Objection(command, now) is { } objection)
        {
            return new Decision([], objection);
        }

        var text = command.Shared ? Redaction.Apply(command.Content) : command.Content;
        if (text.Length > MemoryLimits.MaxContent)
        {
            return Decision.Refused(ErrorCodes.TooLarge, "The note exceeds the maximum length after its secrets are replaced with redaction placeholders. Split it into several notes.");
        }

        var content = new MemoryContent
        {
            SessionId = command.SessionId,
            Text = text,
            Tags = { command.Tags ?? [] },
        };
        var session = new SessionId(command.SessionId);
        var (set, scope) = command.Shared ? (_shared, MemoryScope.OfShared(_self, session)) : (_private, _key.ScopeOf(_self, session));
        var item = new MemoryItem
        {
            Scope = KeyOf(scope),

            // Use the time as a lower bound. After a disk loss the sequence would otherwise restart, and other peers would treat new notes as forgotten.
            Seq = Math.Max(set.LastSeq(scope) + 1, (ulong)now.ToUnixTimeMilliseconds()),
            ExpiresMs = command.ExpiresAt is { } expires ? (ulong)expires.ToUnixTimeMilliseconds() : 0,
        };
        if (command.Shared)
        {
            item.Open = content;
        }
        else
        {
            item.Sealed = UnsafeByteOperations.UnsafeWrap(_key.Seal(scope, content));
        }

        var note = Seal(EnvelopeTypes.Memory, item);
        if (command.Replaces is null)
        {
            return new Decision([note]);
        }

        var (old, _, _) = Find(NoteId.Read(command.Replaces)!.Value.EnvelopeId)!.Value;
        return new Decision([
            note,
            Seal(
                EnvelopeTypes.MemoryReplace,
                new MemoryReplace
                {
                    Scope = KeyOf(old.Scope),
                    Id = ByteString.CopyFrom(Convert.FromHexString(old.Id)),
                    By = NoteId.Of(note.Scope.Vnode, note.Id),
                }
            ),
        ]);
    }

    /// <summary>Validates a forget command and returns the records to write.</summary>
    public Decision Decide(MemoryCommands.Forget command)
    {
        if ((command.Id is null ? 0 : 1) + (command.SessionId is null ? 0 : 1) + (command.All ? 1 : 0) != 1)
        {
            return Decision.Refused(ErrorCodes.InvalidParams, "Specify exactly one of id, sessionId or all: true.");
        }

        if (command.Id is not null)
        {
            return NoteId.Read(command.Id) is { } id && Find(id.EnvelopeId) is var (note, _, _)
                ? new Decision([Forget(note.Scope, [note.Id], 0)])
                : Decision.Refused(ErrorCodes.NotFound, "This peer has no note with this id. Only a note's author can forget it. Call memory.list to list your notes.");
        }

        var session = NoteFilter.HashOf(command.SessionId ?? "");
        var scopes = Notes.Where(note => command.All || note.Session == session).Select(note => note.Scope).Distinct();
        return new Decision([.. scopes.Select(scope => Forget(scope, [], Math.Max(_private.LastSeq(scope), _shared.LastSeq(scope))))]);
    }

    /// <summary>Adds records. Returns the change to write to disk.</summary>
    public MemoryChange Apply(IReadOnlyList<MemoryRecord> records)
    {
        var (added, removed) = (new List<SignedEnvelope>(), new List<string>());
        foreach (var record in records)
        {
            // A forget or replacement record may arrive before its notes, so add it to both sets.
            List<Addition> additions = record is ItemRecord item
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

    private Refusal? Objection(MemoryCommands.Store command, DateTimeOffset now)
    {
        var tags = command.Tags ?? [];
        return command switch
        {
            { Content.Length: 0 } => new Refusal(ErrorCodes.InvalidParams, "content is empty. Provide the text to store."),
            { Content.Length: > MemoryLimits.MaxContent } => new Refusal(
                ErrorCodes.TooLarge,
                $"content has {command.Content.Length} characters; the maximum is {MemoryLimits.MaxContent}. "
                    + $"Split it into several notes, which also improves search results."
            ),
            { SessionId.Length: > MemoryLimits.MaxName } => new Refusal(ErrorCodes.InvalidParams, $"sessionId exceeds the maximum of {MemoryLimits.MaxName} characters."),
            _ when tags.Count > MemoryLimits.MaxTags || tags.Any(tag => tag.Length is 0 or > MemoryLimits.MaxName) => new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid tags: expected at most {MemoryLimits.MaxTags} tags of 1 to {MemoryLimits.MaxName} characters each."
            ),
            { ExpiresAt: { } expires } when expires <= now => new Refusal(ErrorCodes.InvalidParams, "expiresAt must be in the future."),
            { Replaces: { } old } when NoteId.Read(old) is not { } id || Find(id.EnvelopeId) is null => new Refusal(
                ErrorCodes.NotFound,
                "Invalid replaces: expected the id of one of this peer's notes. Call memory.list to list them."
            ),
            _ => null,
        };
    }

    private MemoryRecord Forget(MemoryScope scope, IEnumerable<string> ids, ulong throughSeq) =>
        Seal(
            EnvelopeTypes.MemoryForget,
            new MemoryForget
            {
                Scope = KeyOf(scope),
                Ids = { ids.Select(id => ByteString.CopyFrom(Convert.FromHexString(id))) },
                ThroughSeq = throughSeq,
            }
        );

    private MemoryRecord Seal(string type, IMessage payload) =>
        MemoryRecord.Read(SignedEnvelope.Seal(_identity.Keys, type, payload.ToByteArray(), _clock.Next()), out var reason)
        ?? throw new InvalidOperationException("A locally created record failed validation: " + reason);

    private static ByteString KeyOf(MemoryScope scope) => ByteString.CopyFrom(Convert.FromHexString(scope.Key));
}
