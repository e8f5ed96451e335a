using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>A record with its author's signature. The signature, version, size and timestamps have been validated.</summary>
/// <param name="Id">The SHA-256 hash of the signed bytes, in lowercase hex. The ID is the same on every peer.</param>
/// <param name="Type">The record type, one of the <c>EnvelopeTypes</c> values.</param>
/// <param name="Author">The peer that signed the envelope.</param>
/// <param name="Time">The signing time, according to the author's hybrid clock.</param>
/// <param name="Payload">The protobuf-encoded record.</param>
/// <param name="Bytes">The entire envelope in canonical form, for storage or relay. The bytes contain no unsigned fields.</param>
public sealed record SignedEnvelope(string Id, string Type, PeerId Author, HybridTime Time, ReadOnlyMemory<byte> Payload, ReadOnlyMemory<byte> Bytes)
{
    /// <summary>The maximum size of an envelope, in bytes. Larger content must be referenced by its hash and fetched separately.</summary>
    public const int MaxBytes = 512 * 1024;

    /// <summary>The maximum time by which an author's clock can be ahead of the local clock.</summary>
    public static readonly TimeSpan MaxClockSkew = TimeSpan.FromMinutes(5);

    private const uint Version = 1;
    private const int MaxSlotLength = 256;

    // The end of the year 9999, the latest representable date.
    private const ulong MaxWallMs = 253_402_300_799_999;

    // Unknown fields are not signed, so discard them to avoid relaying data that a third party added. New fields belong in Extensions.
    private static readonly MessageParser<Envelope> Parser = Envelope.Parser.WithDiscardUnknownFields(true);
    private static readonly byte[] Domain = Encoding.ASCII.GetBytes("hyperspace-envelope:1");

    /// <summary>The peers that may receive the record. The audience is signed, and <see cref="Open"/> accepts only public records.</summary>
    public Audience Audience { get; init; } = Audience.Public;

    /// <summary>
    /// The key that identifies versions of a circle record. A record replaces the author's older record with the same slot. An empty slot replaces nothing.
    /// </summary>
    public string Slot { get; init; } = "";

    /// <summary>The slot under which the record is stored. A record without a slot is replaced only by a record that names its ID as the slot.</summary>
    public string SlotOrId => Slot.Length > 0 ? Slot : Id;

    /// <summary>The expiry time in Unix milliseconds, or 0 if the record does not expire.</summary>
    public ulong ExpiresMs { get; init; }

    /// <summary>Parses the payload. Returns null if it is malformed.</summary>
    public T? TryParse<T>(MessageParser<T> parser)
        where T : class, IMessage<T>
    {
        try
        {
            return parser.ParseFrom(Payload.Span);
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    /// <summary>Signs <paramref name="payload"/> and wraps it in an envelope. The default audience is the public.</summary>
    /// <exception cref="ArgumentException">The envelope would exceed <see cref="MaxBytes"/>, or the slot exceeds 256 characters.</exception>
    public static SignedEnvelope Seal(
        KeyPair author,
        string type,
        ReadOnlyMemory<byte> payload,
        HybridTime time,
        TimeSpan? lifetime = null,
        Audience? audience = null,
        string slot = ""
    )
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(slot.Length, MaxSlotLength);
        var envelope = new Envelope
        {
            Version = Version,
            Type = type,
            Payload = UnsafeByteOperations.UnsafeWrap(payload),
            Author = ByteString.CopyFrom(author.PublicKey.ToProtobuf()),
            WallMs = time.WallMs,
            Counter = time.Counter,
            ExpiresMs = lifetime is { } life ? time.WallMs + (ulong)life.TotalMilliseconds : 0,
            Audience = audience?.Value ?? "",
            Slot = slot,
        };
        var signed = GetSignedBytes(envelope);
        envelope.Signature = ByteString.CopyFrom(author.Sign(signed));
        var bytes = envelope.ToByteArray();
        if (bytes.Length > MaxBytes)
        {
            throw new ArgumentException($"The envelope is {bytes.Length} bytes; the maximum is {MaxBytes}.", nameof(payload));
        }

        return Create(ComputeId(signed), author.PeerId, envelope, bytes);
    }

    /// <summary>
    /// Parses and verifies an untrusted envelope. Returns null and a reason if the envelope is malformed, oversized, expired or dated too far in the future. An
    /// unsupported version, an invalid signature or an audience other than the public is rejected in the same way. Gossip validators use this method, so a
    /// private or circle record cannot be published on a public topic by mistake.
    /// </summary>
    public static SignedEnvelope? Open(ReadOnlyMemory<byte> bytes, DateTimeOffset now, out string reason) =>
        RequirePublic(OpenAnyAudience(bytes, now, out reason), ref reason);

    /// <summary>Verifies an envelope like <see cref="Open"/>, but accepts any audience. The caller must check <see cref="Audience"/>.</summary>
    /// <param name="bytes">The serialized envelope.</param>
    /// <param name="now">The current time, or null to use the signing time.</param>
    /// <param name="reason">The reason for the rejection, or an empty string.</param>
    public static SignedEnvelope? OpenAnyAudience(ReadOnlyMemory<byte> bytes, DateTimeOffset? now, out string reason) =>
        Read(bytes, now, checksSignature: true, out reason);

    /// <summary>Reads an envelope like <see cref="OpenAsSigned"/>, but does not check its signature. The result does not prove its author.</summary>
    internal static SignedEnvelope? ReadUnverified(ReadOnlyMemory<byte> bytes, out string reason) =>
        RequirePublic(Read(bytes, null, checksSignature: false, out reason), ref reason);

    /// <summary>Returns whether the bytes are an envelope of a later version, whose signature this version cannot verify.</summary>
    internal static bool HasLaterVersion(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return Parser.ParseFrom(bytes.Span).Version > Version;
        }
        catch (InvalidProtocolBufferException)
        {
            return false;
        }
    }

    private static SignedEnvelope? Read(ReadOnlyMemory<byte> bytes, DateTimeOffset? now, bool checksSignature, out string reason)
    {
        if (bytes.Length is 0 or > MaxBytes)
        {
            reason = $"the envelope is {bytes.Length} bytes, but must be 1 to {MaxBytes} bytes";
            return null;
        }

        Envelope envelope;
        PublicKey author;
        try
        {
            envelope = Parser.ParseFrom(bytes.Span);
            author = PublicKey.FromProtobuf(envelope.Author.Span);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException)
        {
            reason = "the envelope is malformed: " + e.Message;
            return null;
        }

        var nowMs = (ulong?)now?.ToUnixTimeMilliseconds() ?? envelope.WallMs;
        var signed = GetSignedBytes(envelope);
        reason = envelope switch
        {
            { Version: not Version } => $"envelope version {envelope.Version} is not supported",
            { Type.Length: 0 or > 128 } => "the envelope type must be 1 to 128 characters long",
            { Slot.Length: > MaxSlotLength } => $"the envelope's slot exceeds {MaxSlotLength} characters",
            { WallMs: > MaxWallMs } when now is null => "the envelope's timestamp is out of range",
            _ when Audience.FromWire(envelope.Audience) is null => "the envelope's audience is invalid",
            _ when envelope.WallMs > nowMs + (ulong)MaxClockSkew.TotalMilliseconds => "the envelope's timestamp is in the future",
            // A record that expires before its own timestamp would be accepted now, but could not be reopened from a journal.
            _ when envelope.ExpiresMs != 0 && envelope.ExpiresMs < Math.Max(nowMs, envelope.WallMs) => "the envelope has expired",
            _ when checksSignature && !author.Verify(signed, envelope.Signature.Span) => "the signature does not match the author",
            _ => "",
        };
        return reason.Length > 0 ? null : Create(ComputeId(signed), author.PeerId, envelope, envelope.ToByteArray());
    }

    /// <summary>
    /// Verifies an envelope like <see cref="Open"/>, but uses the signing time in place of the current time. Use this method for records that never expire or
    /// whose age is checked separately.
    /// </summary>
    public static SignedEnvelope? OpenAsSigned(ReadOnlyMemory<byte> bytes, out string reason) =>
        RequirePublic(OpenAnyAudience(bytes, null, out reason), ref reason);

    /// <summary>
    /// Parses an envelope that was verified before it was stored. Returns null if its hash does not match the expected ID. The signature is not checked again.
    /// The timestamps are not checked either, because the local clock may have changed since the envelope was stored.
    /// </summary>
    public static SignedEnvelope? OpenStored(ReadOnlyMemory<byte> bytes, string id)
    {
        try
        {
            var envelope = Parser.ParseFrom(bytes.Span);
            if (ComputeId(GetSignedBytes(envelope)) != id)
            {
                return null;
            }

            return Create(id, PublicKey.FromProtobuf(envelope.Author.Span).PeerId, envelope, bytes);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns the bytes that the author signs (docs/reference/protocol.md, "Envelopes"). The result is independent of protobuf field order and unknown fields.
    /// </summary>
    private static byte[] GetSignedBytes(Envelope envelope)
    {
        var writer = new ArrayBufferWriter<byte>(envelope.Payload.Length + 192);
        SignedBytes.Append(writer, Domain);
        SignedBytes.Append(writer, envelope.Version);
        SignedBytes.Append(writer, Encoding.UTF8.GetBytes(envelope.Type));
        SignedBytes.Append(writer, envelope.Payload.Span);
        SignedBytes.Append(writer, envelope.Author.Span);
        SignedBytes.Append(writer, envelope.WallMs);
        SignedBytes.Append(writer, envelope.Counter);
        SignedBytes.Append(writer, envelope.ExpiresMs);

        // Omitted when empty, so that stored payment records keep their IDs and signatures.
        if (envelope.Audience.Length + envelope.Slot.Length + envelope.Extensions.Length > 0)
        {
            SignedBytes.Append(writer, Encoding.UTF8.GetBytes(envelope.Audience));
            SignedBytes.Append(writer, Encoding.UTF8.GetBytes(envelope.Slot));
        }

        if (!envelope.Extensions.IsEmpty)
        {
            SignedBytes.Append(writer, envelope.Extensions.Span);
        }

        return writer.WrittenSpan.ToArray();
    }

    private static SignedEnvelope Create(string id, PeerId author, Envelope envelope, ReadOnlyMemory<byte> bytes) =>
        new(id, envelope.Type, author, new HybridTime(envelope.WallMs, envelope.Counter), envelope.Payload.Memory, bytes)
        {
            Audience = Audience.FromWire(envelope.Audience) ?? Audience.Private,
            Slot = envelope.Slot,
            ExpiresMs = envelope.ExpiresMs,
        };

    private static SignedEnvelope? RequirePublic(SignedEnvelope? envelope, ref string reason)
    {
        if (envelope is { Audience.IsPublic: false })
        {
            reason = "the envelope is not public";
            return null;
        }

        return envelope;
    }

    private static string ComputeId(byte[] signed) => Convert.ToHexStringLower(SHA256.HashData(signed));
}
