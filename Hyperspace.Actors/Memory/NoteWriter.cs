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
    /// <summary>The versions that the command erases.</summary>
    public IReadOnlyList<NoteInfo> Forgotten { get; init; } = [];

    /// <summary>The number of notes that the command deletes.</summary>
    public int DeletedCount { get; init; }

    /// <inheritdoc cref="MemoriesForgotten.KeptCount"/>
    public int KeptCount { get; init; }

    /// <summary>The note to store, even if it is unnecessary, or null.</summary>
    public ItemRecord? Note { get; init; }

    /// <summary>The stored note that makes a new note unnecessary, or null.</summary>
    public NoteInfo? Existing { get; init; }

    /// <summary>Creates a decision that rejects a command.</summary>
    public static MemoryDecision Refused(string code, string message) => new([], new Refusal(code, message));
}

/// <summary>Validates the commands that store and forget notes, and signs their records. It stores nothing. This type is not thread-safe.</summary>
internal sealed class NoteWriter(KeyPair keys, HybridClock clock, NoteEncryption encryption, NoteView notes, Func<string, MemoryNote?> read)
{
    // An admin who reviews a deletion reads this beside the key.
    private const string DeletionText = "Deletes the note with this key.";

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
        var target = FindChangeable(command.Replaces, command.Scope);
        var key = command.Key is null || command.Key == target?.Key?.Name ? target?.Key : new(command.Scope.TenantKey, command.Key);
        var current = notes.GetVersions(key).Where(note => !notes.IsForgotten(note) && !note.IsExpired(now) && note.IsReadableIn(command.Scope)).ToList();
        if (FindConflict(command, audience, target, current) is { } conflict)
        {
            return MemoryDecision.Refused(ErrorCodes.Conflict, conflict);
        }

        var previous = target ?? current.Find(note => note.HeldFor is null && IsSameAudience(note, audience, command.Scope));
        if (previous is not null && read(previous.Id) is { } old)
        {
            command = command with { Tags = command.Tags ?? old.Tags, SessionId = command.SessionId.Length > 0 ? command.SessionId : old.SessionId.Value };
        }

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

            if (new[] { command.SessionId, key?.Name ?? "" }.Any(name => Redactor.Apply(name, audience) != name))
            {
                return MemoryDecision.Refused(
                    ErrorCodes.InvalidParams,
                    "The key or sessionId contains data that the note's audience may not see. Pass another."
                );
            }
        }

        return Upsert(Sign(command, audience, key, target, now), command, target, now) with
        {
            Redacted = redactor.Report,
        };
    }

    // The audience is never inherited. Otherwise a member could take a key, and receive the private text that is stored under it.
    private static string? FindConflict(MemoryCommands.Store command, Audience audience, NoteInfo? target, List<NoteInfo> current)
    {
        if (target is { Audience.IsPrivate: false } && target.Audience != audience)
        {
            return "The note in 'replaces' is shared, and the update has another audience. Nothing was stored. Pass 'shared' or the note's 'audience'.";
        }

        return command.Audience is null && target is null && current.Exists(note => !note.Audience.IsPrivate)
            ? "A shared note has this key. Nothing was stored. To overwrite it, pass 'shared' or its 'audience'. For a second note, set 'audience' to private."
            : null;
    }

    // A private note keeps its key after its project joins a circle.
    private static bool IsSameAudience(NoteInfo note, Audience audience, ProjectScope scope) =>
        note.Audience == audience || (audience == scope.Private && note.Audience.IsPrivate && !scope.IsUnrestricted && note.IsChangeableIn(scope));

    private ItemRecord Sign(MemoryCommands.Store command, Audience audience, NoteKey? key, NoteInfo? target, DateTimeOffset now)
    {
        var content = new MemoryContent
        {
            SessionId = command.SessionId,
            Text = command.Content,
            Tags = { command.Tags ?? [] },
            Project = command.Project ?? "",
            Origin = GetOrigin(command),
            TenantId = key is not null && key == target?.Key ? target.TenantId : command.Scope.TenantId,
            Key = key?.Name ?? "",
            KeySpace = key?.Space ?? "",
            Dated = command.At is not null,
        };
        var limited = command.Scope.Limit(audience, content.Origin);
        if (limited != audience)
        {
            content.HeldFor = audience.Value;
            content.Replaces = command.Replaces ?? "";
            audience = limited;
        }

        // The version in between is for a deletion that accompanies the note.
        content.Version = key is null ? 0 : GetNextVersion(key, audience, command.At ?? now) + 1;

        // Use the time as a lower bound. After a disk loss the sequence would otherwise restart, and other peers would treat new notes as forgotten.
        var seq = notes.ReserveSeq(GetScope(_self, encryption, content, audience), (ulong)now.ToUnixTimeMilliseconds());
        var time = command.At is { } at ? new HybridTime((ulong)at.ToUnixTimeMilliseconds(), 0) : clock.Next();
        var expiresMs = (ulong)(command.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0);
        return SignNote(keys, encryption, content, audience, seq, expiresMs, time);
    }

    // A write follows every version that its writer has seen, whatever the clocks show. Against unseen versions, an import has its own date.
    private ulong GetNextVersion(NoteKey key, Audience audience, DateTimeOffset at)
    {
        var highest = notes
            .GetVersions(key)
            .Where(note => note.Audience == audience)
            .Select(note => Math.Max(note.Version, note.WallMs))
            .DefaultIfEmpty()
            .Max();
        return Math.Max(Math.Min(highest, ulong.MaxValue - 2) + 1, (ulong)at.ToUnixTimeMilliseconds());
    }

    private MemoryDecision Upsert(ItemRecord item, MemoryCommands.Store command, NoteInfo? target, DateTimeOffset now)
    {
        var note = notes.Describe(item);
        var earlier = FindEarlier(note, command);
        var existing = earlier.Find(old => !notes.IsForgotten(old) && !old.IsExpired(now) && MakesRedundant(old, note));

        // A held note changes nothing until it is approved. Its approval replaces both itself and the note that it corrects.
        var corrected = target?.HeldFor is null ? null : FindChangeable(read(target.Id)?.Replaces, command.Scope);
        List<NoteInfo> named = note.HeldFor is null ? [.. new[] { target, corrected }.OfType<NoteInfo>().Except(earlier)] : [];
        var deletions = Delete(named, now);
        if (existing is not null)
        {
            return deletions with { Note = item, Existing = existing };
        }

        var own = earlier.FindAll(old =>
            note.Key is null ? old.IsChangeableIn(command.Scope) && (note.IsDated || !old.IsDated || old == target) : IsSigner(old)
        );
        var needsDeletion = note is { Key: not null, ExpiresMs: > 0, Audience.CircleId: not null } && earlier.Count > 0;
        List<MemoryRecord> added = needsDeletion ? [item, SignDeletion(note, note.Version - 1)] : [item];
        return new([.. added, .. Forget(own, isWholeScope: false), .. deletions.Records]) { Note = item, Forgotten = [.. own, .. deletions.Forgotten] };
    }

    private List<NoteInfo> FindEarlier(NoteInfo note, MemoryCommands.Store command)
    {
        if (note.Key is null)
        {
            return
            [
                .. notes
                    .GetCopies(note)
                    .Where(old => old.Session == note.Session && old.Project == note.Project && (command.At is null || old.WallMs == note.WallMs)),
            ];
        }

        // Approving an earlier held version must not undo this write.
        return
        [
            .. notes
                .GetVersions(note.Key)
                .Where(old => old.HeldFor == note.Audience || (old.HeldFor == note.HeldFor && IsSameAudience(old, note.Audience, command.Scope))),
        ];
    }

    private static bool MakesRedundant(NoteInfo old, NoteInfo note) =>
        note switch
        {
            // An import of an older export does not undo an update, even one that a slow clock has dated.
            { Key: not null, IsDated: true }
                when old.HeldFor == note.HeldFor && (old.IsDated ? old.WallMs : Math.Max(old.WallMs, old.Version - 1)) > note.WallMs => true,

            // Another peer may hold a version that this write must overwrite. A held note gets its version when it is approved.
            { Key: not null, HeldFor: null } when !note.IsDated || note.WallMs > old.WallMs => false,
            _ => (old.TextHash, old.Session, old.ExpiresMs) == (note.TextHash, note.Session, note.ExpiresMs) && old.Tags.ToHashSet().SetEquals(note.Tags),
        };

    // Only an author can erase its record. Until an absent author does, the deletion hides its version.
    private ItemRecord SignDeletion(NoteInfo note, ulong version)
    {
        var content = new MemoryContent
        {
            Text = DeletionText,
            Key = note.Key!.Name,
            KeySpace = note.Key.Space,
            Version = version,
            Deleted = true,
        };
        return SignNote(keys, encryption, content, note.Audience, seq: 1, expiresMs: 0, clock.Next());
    }

    private MemoryDecision Delete(List<NoteInfo> selected, DateTimeOffset now, Func<MemoryScope, bool>? isWhole = null)
    {
        var erased = selected.SelectMany(note => note.Key is null ? [note] : notes.GetVersions(note).Where(IsSigner)).ToList();
        var tombstones = erased.GroupBy(note => note.Scope).SelectMany(scope => Forget([.. scope], isWhole?.Invoke(scope.Key) == true));
        var deletions = selected.Where(BelongsToCircle).Select(note => SignDeletion(note, GetNextVersion(note.Key!, note.Audience, now)));
        return new([.. tombstones, .. deletions]) { Forgotten = erased, DeletedCount = selected.Count };
    }

    private static bool BelongsToCircle(NoteInfo note) => note is { Key: not null, Audience.CircleId: not null };

    private bool IsSigner(NoteInfo note) => note.Scope.Author == _self;

    // An agent's edit of an unapproved note stays unapproved.
    private TextOrigin GetOrigin(MemoryCommands.Store command)
    {
        if (command.Scope.Origin == TextOrigin.Agent && FindChangeable(command.Replaces, command.Scope) is { IsUnapproved: true } edited)
        {
            return edited.Audience.IsPrivate ? TextOrigin.Stranger : TextOrigin.Web;
        }

        return command.Scope.Origin;
    }

    /// <summary>Validates a command to delete notes, and returns the records to write.</summary>
    public MemoryDecision Decide(MemoryCommands.Forget command, DateTimeOffset now)
    {
        bool[] selectors = [command.Id is not null, command.Key is not null, command.SessionId is not null, command.All];
        if (selectors.Count(isGiven => isGiven) != 1)
        {
            return MemoryDecision.Refused(ErrorCodes.InvalidParams, "Specify exactly one of these: id, key, sessionId, or all: true.");
        }

        var scope = command.Scope;
        var found = Select(command).ToLookup(note => IsInReach(note, command) && MayDelete(note, command));
        if (command.Id is not null && !found[true].Any())
        {
            return MemoryDecision.Refused(
                ErrorCodes.NotFound,
                "This peer has no note with this id. A note without a key needs its author, or an admin who names the circle in 'audience'. "
                    + "Call memory.list to list the notes."
            );
        }

        if (found[true].Any(note => !notes.IsMine(note) && scope.Limit(note.Audience, scope.Origin) != note.Audience))
        {
            var reason = scope.IsConfined ? scope.ExplainConfinement() : "The caller has read a stranger's text. A program can name the circle in 'audience'.";
            return MemoryDecision.Refused(ErrorCodes.OperationDenied, $"Nothing was deleted, because another member wrote a selected note. {reason}");
        }

        var whole = found[true].Select(note => note.Scope).Except(found[false].Select(note => note.Scope)).ToHashSet();
        return Delete([.. found[true]], now, command is { Id: null, Key: null } ? whole.Contains : null) with
        {
            KeptCount = found[false].Count(note => IsInReach(note, command)),
        };
    }

    private static bool IsInReach(NoteInfo note, MemoryCommands.Forget command) =>
        note.IsChangeableIn(command.Scope) && note.Audience == (command.Audience ?? note.Audience);

    // Members' unrelated notes can have the same session ID, so a session reaches another member's note only if the command names the circle.
    private bool MayDelete(NoteInfo note, MemoryCommands.Forget command) =>
        IsByAdmin(command) || (MayChange(note, command.Scope) && (notes.IsMine(note) || command is not { SessionId: not null, Audience: null }));

    private bool IsByAdmin(MemoryCommands.Forget command) =>
        command is { Audience: { } circle, Scope.TokenId: null } && notes.FindPolicy(circle)?.Authors?.Admins.Contains(_self) == true;

    /// <summary>Returns the tombstones that replicas need for overwritten notes. A restored backup can leave two versions of a key.</summary>
    public IEnumerable<MemoryRecord> ForgetOverwritten(List<NoteInfo> obsolete) =>
        Forget(obsolete.FindAll(note => notes.IsForgotten(note) && !notes.HasTombstone(note)), isWholeScope: false);

    private IEnumerable<NoteInfo> Select(MemoryCommands.Forget command)
    {
        var session = NoteFilter.HashName(command.SessionId ?? "");
        return command switch
        {
            { Id: { } id } => notes.Find(NoteId.GetEnvelopeId(id)) is { } note ? [note] : [],
            { Key: { } key } => notes.GetVersions(new NoteKey(command.Scope.TenantKey, key)).Where(note => !notes.IsForgotten(note)),
            { All: true } => notes.All.Where(notes.IsMine),
            _ => notes.All.Where(note => note.IsReadable && note.Session == session && (command.SessionId != "" || notes.IsMine(note))),
        };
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
                    + "An emoji counts as at least two. Split it into several notes, which also improves search results."
            ),
            { SessionId.Length: > MemoryLimits.MaxNameLength } => new Refusal(
                ErrorCodes.InvalidParams,
                $"sessionId exceeds the maximum of {MemoryLimits.MaxNameLength} characters."
            ),
            { Key.Length: 0 or > MemoryLimits.MaxKeyLength } => new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid key: expected 1 to {MemoryLimits.MaxKeyLength} characters."
            ),
            _ when tags.Count > MemoryLimits.MaxTags || tags.Any(tag => tag.Length is 0 or > MemoryLimits.MaxNameLength) => new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid tags: expected at most {MemoryLimits.MaxTags} tags of 1 to {MemoryLimits.MaxNameLength} characters each."
            ),
            { ExpiresAt: { } expires } when expires <= now => new Refusal(ErrorCodes.InvalidParams, "expiresAt must be in the future."),
            { At: { } at } when at > now || at < DateTimeOffset.UnixEpoch => new Refusal(ErrorCodes.InvalidParams, "at must be between 1970 and now."),
            { Replaces: { } old } when FindChangeable(old, command.Scope) is null => new Refusal(
                ErrorCodes.NotFound,
                "Invalid value for 'replaces': expected the id of a current note that is yours or has a key. Call memory.list to list them."
            ),
            _ => null,
        };
    }

    private NoteInfo? FindChangeable(string? id, ProjectScope scope) =>
        notes.Find(NoteId.GetEnvelopeId(id)) is { } note && MayChange(note, scope) ? note : null;

    private bool MayChange(NoteInfo note, ProjectScope scope) => (BelongsToCircle(note) || notes.IsMine(note)) && note.IsChangeableIn(scope);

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
