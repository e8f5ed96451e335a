using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>The way in which a record reaches other peers.</summary>
internal enum RecordRoute
{
    /// <summary>
    /// A public note, or its deletion. The replicas on the ring announce and synchronize the record, and serve it to every peer.
    /// </summary>
    Ring,

    /// <summary>
    /// An encrypted note. The author sends it to trusted peers, and also to strangers if there are too few trusted peers. Replicas do not forward it.
    /// </summary>
    Encrypted,

    /// <summary>The deletion of an encrypted note. It goes to every trusted peer that may have the note.</summary>
    Amendment,

    /// <summary>A circle note, or its deletion. The record store sends it, for as long as the circle accepts it.</summary>
    Circle,
}

/// <summary>
/// A verified record in the note store that is distributed across peers. A record contains a note or deletes notes.
/// </summary>
/// <param name="Envelope">The signed envelope.</param>
/// <param name="Scope">The scope that the record belongs to.</param>
internal abstract record MemoryRecord(SignedEnvelope Envelope, MemoryScope Scope)
{
    // The end of the year 9999, which is the latest representable date.
    private const ulong MaxMilliseconds = 253_402_300_799_999;
    private const int IdBytes = 32;

    /// <summary>The envelope's id.</summary>
    public string Id => Envelope.Id;

    /// <summary>The way in which the record reaches other peers.</summary>
    public required RecordRoute Route { get; init; }

    /// <summary>Returns the envelope to store. An encrypted note and its amendments are filed as private, so that only the ring ever sends them.</summary>
    public SignedEnvelope ToStored() => Route is RecordRoute.Encrypted or RecordRoute.Amendment ? Envelope with { Audience = Audience.Private } : Envelope;

    /// <summary>
    /// Verifies and parses an untrusted envelope. Returns null and a reason if the envelope is not a memory record or exceeds a limit. The timestamp is not
    /// validated, so a peer with a wrong clock can still store notes.
    /// </summary>
    public static MemoryRecord? Open(ReadOnlyMemory<byte> bytes, out string reason)
    {
        if (bytes.Length > MemoryLimits.MaxEnvelopeBytes)
        {
            reason = $"the memory record is {bytes.Length} bytes; the maximum is {MemoryLimits.MaxEnvelopeBytes}";
            return null;
        }

        return SignedEnvelope.OpenAsSigned(bytes, out reason) is { } envelope ? Read(envelope, out reason) : null;
    }

    /// <summary>Parses an envelope like <see cref="Open"/>, but skips verification because the envelope is already verified.</summary>
    public static MemoryRecord? Read(SignedEnvelope envelope, out string reason)
    {
        MemoryRecord? record;
        try
        {
            record = envelope.Type switch
            {
                EnvelopeTypes.Memory => ReadItem(envelope, MemoryItem.Parser.ParseFrom(envelope.Payload.Span)),
                EnvelopeTypes.MemoryForget => ReadForget(envelope, MemoryForget.Parser.ParseFrom(envelope.Payload.Span)),
                EnvelopeTypes.MemoryReplace => ReadReplacement(envelope, MemoryReplace.Parser.ParseFrom(envelope.Payload.Span)),
                _ => null,
            };
        }
        catch (InvalidProtocolBufferException e)
        {
            reason = "the payload cannot be parsed: " + e.Message;
            return null;
        }

        reason = record is null ? $"the envelope is not a memory record or exceeds the record limits (type {envelope.Type})" : "";
        return record;
    }

    private static ItemRecord? ReadItem(SignedEnvelope envelope, MemoryItem item)
    {
        var route = GetRoute(envelope, item.Published, RecordRoute.Encrypted);
        var hasExpectedContent = route == RecordRoute.Encrypted ? item is { Open: null, Sealed.Length: > 0 } : item.Open is not null;
        if (!hasExpectedContent || envelope.Slot.Length > 0 || !IsValid(item))
        {
            return null;
        }

        return new ItemRecord(envelope, GetScope(envelope, item.Scope), item) { Route = route };
    }

    private static ForgetRecord? ReadForget(SignedEnvelope envelope, MemoryForget forget)
    {
        var deletesNotes = forget.Ids.Count > 0 || forget.ThroughSeq > 0;
        var hasValidIds = forget.Ids.Count <= MemoryLimits.MaxIdsPerRecord && forget.Ids.All(id => id.Length == IdBytes);
        if (forget.Scope.Length != MemoryScope.KeyBytes || !deletesNotes || !hasValidIds)
        {
            return null;
        }

        return new ForgetRecord(envelope, GetScope(envelope, forget.Scope), [.. forget.Ids.Select(Hex)], forget.ThroughSeq)
        {
            Route = GetRoute(envelope, forget.Published, RecordRoute.Amendment),
        };
    }

    private static ForgetRecord? ReadReplacement(SignedEnvelope envelope, MemoryReplace replace)
    {
        if (replace.Scope.Length != MemoryScope.KeyBytes || replace.Id.Length != IdBytes || NoteId.GetEnvelopeId(replace.By) is not { } newId)
        {
            return null;
        }

        return new ForgetRecord(envelope, GetScope(envelope, replace.Scope), Ids: [], ThroughSeq: 0)
        {
            Route = GetRoute(envelope, replace.Published, RecordRoute.Amendment),
            Replacement = (Hex(replace.Id), newId),
        };
    }

    private static bool IsValid(MemoryItem item) =>
        item.Scope.Length == MemoryScope.KeyBytes && item.ExpiresMs <= MaxMilliseconds && item.Seq > 0 && (item.Open is null || IsValid(item.Open));

    private static bool IsValid(MemoryContent content) =>
        content.Padding.IsEmpty
        && content.Text.Length is > 0 and <= MemoryLimits.MaxContentLength
        && content.SessionId.Length <= MemoryLimits.MaxNameLength
        && content.Project.Length <= MemoryLimits.MaxNameLength
        && content.Key.Length <= MemoryLimits.MaxKeyLength
        && content.KeySpace.Length <= MemoryLimits.MaxNameLength
        && content.Tags.Count <= MemoryLimits.MaxTags
        && content.Tags.All(tag => tag.Length <= MemoryLimits.MaxNameLength);

    private static RecordRoute GetRoute(SignedEnvelope envelope, bool isPublished, RecordRoute unpublished)
    {
        if (envelope.Audience.Owner.Length > 0)
        {
            return RecordRoute.Circle;
        }

        if (isPublished)
        {
            return RecordRoute.Ring;
        }

        return unpublished;
    }

    private static MemoryScope GetScope(SignedEnvelope envelope, ByteString key) => new(envelope.Author.ToString(), Hex(key));

    private static string Hex(ByteString bytes) => Convert.ToHexStringLower(bytes.Span);
}

/// <summary>A record that contains a note.</summary>
internal sealed record ItemRecord(SignedEnvelope Envelope, MemoryScope Scope, MemoryItem Item) : MemoryRecord(Envelope, Scope)
{
    /// <summary>The ID that users see.</summary>
    public string NoteId => Records.NoteId.Format(Route, Scope, Id);

    /// <summary>The peers that can read the note.</summary>
    public Audience Audience => Item.Open is null ? Audience.Private : Envelope.Audience;

    /// <summary>Returns whether the note has expired at the given time.</summary>
    public bool IsExpired(DateTimeOffset now) => Item.ExpiresMs != 0 && Item.ExpiresMs <= (ulong)now.ToUnixTimeMilliseconds();
}

/// <summary>A tombstone that permanently deletes notes.</summary>
/// <param name="Envelope">The signed envelope.</param>
/// <param name="Scope">The scope of the deleted notes.</param>
/// <param name="Ids">The envelope ids of the deleted notes.</param>
/// <param name="ThroughSeq">The sequence number up to which all notes in the scope are also deleted.</param>
internal sealed record ForgetRecord(SignedEnvelope Envelope, MemoryScope Scope, IReadOnlyList<string> Ids, ulong ThroughSeq) : MemoryRecord(Envelope, Scope)
{
    /// <summary>The envelope IDs of a note and its update, in a record of an earlier release. Such a record deletes nothing by itself.</summary>
    public (string OldId, string NewId)? Replacement { get; init; }
}
