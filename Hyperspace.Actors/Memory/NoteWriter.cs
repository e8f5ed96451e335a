using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Memory;

/// <summary>The result of a command to store or delete notes: either the records to write or a refusal.</summary>
/// <param name="Records">The new records, with the note first.</param>
/// <param name="Refusal">The refusal, or null if the command is accepted.</param>
/// <param name="Redacted">The redaction report, or null if the text is unchanged.</param>
internal sealed record MemoryDecision(IReadOnlyList<MemoryRecord> Records, Refusal? Refusal = null, string? Redacted = null)
{
    /// <summary>The notes that the command forgets.</summary>
    public IReadOnlyList<NoteInfo> Forgotten { get; init; } = [];

    /// <summary>The stored note that makes a new note unnecessary, or null.</summary>
    public NoteInfo? Existing { get; init; }

    /// <summary>Creates a decision that rejects a command.</summary>
    public static MemoryDecision Refused(string code, string message) => new([], new Refusal(code, message));
}

/// <summary>Validates the commands that store and forget notes, and signs their records. It stores nothing. This type is not thread-safe.</summary>
internal sealed class NoteWriter(KeyPair keys, HybridClock clock, NoteEncryption encryption, NoteView notes)
{
    private readonly string _self = keys.PeerId.ToString();

    /// <summary>Signs a note. A private note is encrypted, and has a public envelope so that the ring can store it.</summary>
    public static ItemRecord SignNote(
        KeyPair keys,
        NoteEncryption encryption,
        MemoryContent content,
        Audience audience,
        ulong seq,
        ulong expiresMs,
        HybridTime time
    )
    {
        var scope = GetScope(keys.PeerId.ToString(), encryption, content, audience);
        var item = new MemoryItem
        {
            Scope = ToBytes(scope.Key),
            Seq = seq,
            ExpiresMs = expiresMs,
            Published = audience.IsPublic,
            Open = content,
        };
        if (audience.IsPrivate)
        {
            item.Open = null;
            item.Sealed = ByteString.CopyFrom(encryption.Encrypt(scope, new MemoryContent(content) { Owner = audience.Owner }));
        }

        TimeSpan? lifetime = audience.CircleId is not null && expiresMs > time.WallMs ? TimeSpan.FromMilliseconds((long)(expiresMs - time.WallMs)) : null;
        var envelope = SignedEnvelope.Seal(keys, EnvelopeTypes.Memory, item.ToByteArray(), time, lifetime, audience.IsPrivate ? Audience.Public : audience);
        return MemoryRecord.Read(envelope, out var reason) as ItemRecord ?? throw new InvalidOperationException("A new note failed validation: " + reason);
    }

    /// <summary>Validates a command to store a note, and returns the records to write.</summary>
    public MemoryDecision Decide(MemoryCommands.Store command, DateTimeOffset now)
    {
        if (Validate(command, now) is { } refusal)
        {
            return new MemoryDecision([], refusal);
        }

        var wanted = command.Audience ?? command.Scope.Private;
        if (command.Scope.Validate(wanted, GetOrigin(command)) is { } denied)
        {
            return new MemoryDecision([], denied);
        }

        var audience = command.Scope.Confine(wanted);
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

        return new MemoryDecision(SignRecords(command, audience, now), Redacted: redactor.Report);
    }

    private IReadOnlyList<MemoryRecord> SignRecords(MemoryCommands.Store command, Audience audience, DateTimeOffset now)
    {
        var content = new MemoryContent
        {
            SessionId = command.SessionId,
            Text = command.Content,
            Tags = { command.Tags ?? [] },
            Project = command.Project ?? "",
            Origin = GetOrigin(command),
            TenantId = command.Scope.TenantId,
            Dated = command.At is not null,
        };
        var limited = command.Scope.Limit(audience, content.Origin);
        if (limited != audience)
        {
            content.HeldFor = audience.Value;
            content.Replaces = command.Replaces ?? "";
            audience = limited;
            command = command with { Replaces = null };
        }

        // Use the time as a lower bound. After a disk loss the sequence would otherwise restart, and other peers would treat new notes as forgotten.
        var seq = notes.ReserveSeq(GetScope(_self, encryption, content, audience), (ulong)now.ToUnixTimeMilliseconds());
        var time = command.At is { } at ? new HybridTime((ulong)at.ToUnixTimeMilliseconds(), 0) : clock.Next();
        var expiresMs = (ulong)(command.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0);
        var note = SignNote(keys, encryption, content, audience, seq, expiresMs, time);
        return FindMine(command.Replaces, command.Scope) is { } old ? [note, MarkReplaced(old, note.NoteId)] : [note];
    }

    /// <summary>
    /// Turns the decision to store a note into an upsert. A copy in the same session and project is kept if nothing changes, and is otherwise deleted.
    /// </summary>
    public MemoryDecision Deduplicate(MemoryDecision decision, NoteInfo note, MemoryCommands.Store command)
    {
        var copies = notes
            .GetCopies(note)
            .Where(copy => copy.Session == note.Session && copy.Project == note.Project && (command.At is null || copy.WallMs == note.WallMs))
            .ToList();
        var target = notes.Find(decision.Records.OfType<ReplacementRecord>().FirstOrDefault()?.ReplacedId);
        List<NoteInfo> replaced = target is null ? [] : [target];
        if (copies.Find(copy => IsUnchanged(copy, note, target)) is { } existing)
        {
            var id = NoteId.Format(existing.Route, existing.Scope, existing.Id);
            return decision with
            {
                Records = [.. replaced.Except([.. copies, .. notes.GetReplacedBy(existing)]).Select(old => MarkReplaced(old, id))],
                Existing = existing,
            };
        }

        var item = (ItemRecord)decision.Records[0];
        var outdated = copies.FindAll(copy => copy.IsChangeableIn(command.Scope) && (command.At is not null || !copy.IsDated));
        var marks = replaced.Except(outdated).Union(outdated.SelectMany(notes.GetReplacedBy)).Select(old => MarkReplaced(old, item.NoteId));
        if (copies is [var newest, ..] && notes.GetReplacementId(newest) is { } correction && !IsRestored(newest, target))
        {
            marks = marks.Append(MarkReplaced(note, correction));
        }

        return decision with
        {
            Records = [item, .. marks, .. Forget(outdated, isWholeScope: false)],
            Forgotten = outdated,
        };
    }

    private bool IsUnchanged(NoteInfo copy, NoteInfo note, NoteInfo? target) =>
        !IsRestored(copy, target) && copy.ExpiresMs == note.ExpiresMs && copy.Tags.ToHashSet().SetEquals(note.Tags);

    // A repeated import must not undo a correction. A replaced text becomes current again only by replacing another note, or once its replacement is deleted.
    private bool IsRestored(NoteInfo copy, NoteInfo? target)
    {
        var isRepeat = target is null || notes.GetReplacedBy(copy).Contains(target);
        return notes.GetReplacementId(copy) is { } newer && (!isRepeat || notes.Find(NoteId.GetEnvelopeId(newer)) is null);
    }

    private MemoryRecord MarkReplaced(NoteInfo old, string noteId)
    {
        var mark = new MemoryReplace
        {
            Scope = ToBytes(old.Scope.Key),
            Id = ToBytes(old.Id),
            By = noteId,
            Published = old.Route == RecordRoute.Ring,
        };
        return Amend(old, EnvelopeTypes.MemoryReplace, mark);
    }

    // An agent's edit of an unapproved note stays unapproved.
    private TextOrigin GetOrigin(MemoryCommands.Store command)
    {
        if (command.Scope.Origin == TextOrigin.Agent && FindMine(command.Replaces, command.Scope) is { IsUnapproved: true } edited)
        {
            return edited.Audience.IsPrivate ? TextOrigin.Stranger : TextOrigin.Web;
        }

        return command.Scope.Origin;
    }

    /// <summary>Validates a command to delete notes, and returns the records to write.</summary>
    public MemoryDecision Decide(MemoryCommands.Forget command)
    {
        bool[] selectors = [command.Id is not null, command.SessionId is not null, command.All];
        if (selectors.Count(isGiven => isGiven) != 1)
        {
            return MemoryDecision.Refused(ErrorCodes.InvalidParams, "Specify exactly one of these: id, sessionId, or all: true.");
        }

        bool IsInScope(NoteInfo note) => note.IsChangeableIn(command.Scope);

        if (command.Id is not null)
        {
            return FindMine(command.Id, command.Scope) is { } note
                ? new MemoryDecision([.. Forget([note], isWholeScope: false)]) { Forgotten = [note] }
                : MemoryDecision.Refused(
                    ErrorCodes.NotFound,
                    "This peer has no note with this id. Only a note's author can forget it. Call memory.list to list your notes."
                );
        }

        var session = NoteFilter.HashName(command.SessionId ?? "");
        var selected = (command.All ? notes.All.Where(notes.IsMine) : notes.Mine.Where(note => note.Session == session)).ToList();
        var records = selected.GroupBy(note => note.Scope).SelectMany(scope => Forget([.. scope.Where(IsInScope)], scope.All(IsInScope)));
        return new MemoryDecision([.. records]) { Forgotten = selected.FindAll(IsInScope) };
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
            { Replaces: { } old } when FindMine(old, command.Scope) is null => new Refusal(
                ErrorCodes.NotFound,
                "Invalid value for 'replaces': expected the id of one of this peer's notes. Call memory.list to list them."
            ),
            _ => null,
        };
    }

    private NoteInfo? FindMine(string? id, ProjectScope scope) =>
        notes.Find(NoteId.GetEnvelopeId(id)) is { } note && notes.IsMine(note) && note.IsChangeableIn(scope) ? note : null;

    // This peer's circle notes need no such record, because the store deletes them. A linked device deletes its note when it receives the record.
    private IEnumerable<MemoryRecord> Forget(List<NoteInfo> scope, bool isWholeScope)
    {
        if (isWholeScope && scope[0].Route != RecordRoute.Circle)
        {
            var throughSeq = notes.ReserveSeq(scope[0].Scope);
            return [Forget(scope[0], new MemoryForget { ThroughSeq = throughSeq })];
        }

        return scope
            .Where(note => note.Route != RecordRoute.Circle || note.Scope.Author != _self)
            .Select(note => Forget(note, new MemoryForget { Ids = { ToBytes(note.Id) } }));
    }

    private MemoryRecord Forget(NoteInfo note, MemoryForget forget) =>
        Amend(note, EnvelopeTypes.MemoryForget, new MemoryForget(forget) { Scope = ToBytes(note.Scope.Key), Published = note.Route == RecordRoute.Ring });

    private MemoryRecord Amend(NoteInfo note, string type, IMessage payload)
    {
        var audience = note.Route == RecordRoute.Circle ? note.Audience : null;
        var envelope = SignedEnvelope.Seal(keys, type, payload.ToByteArray(), clock.Next(), null, audience);
        return MemoryRecord.Read(envelope, out _)!;
    }

    private static MemoryScope GetScope(string author, NoteEncryption encryption, MemoryContent content, Audience audience) =>
        audience.IsPrivate
            ? encryption.GetScope(author, new SessionId(content.SessionId))
            : MemoryScope.ForSharedNotes(author, new SessionId(content.SessionId), audience);

    private static ByteString ToBytes(string hex) => ByteString.CopyFrom(Convert.FromHexString(hex));
}
