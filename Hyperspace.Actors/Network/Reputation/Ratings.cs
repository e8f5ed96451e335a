using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>A payee's receipt. In a burst of calls, the payer checks only some signatures until a rating needs the receipt.</summary>
/// <param name="Payee">The id of the peer that was paid and signed the receipt.</param>
/// <param name="PaidAt">The time of payment, according to the payee's clock.</param>
/// <param name="Content">The receipt's payload.</param>
/// <param name="Bytes">The serialized envelope.</param>
internal sealed record SignedReceipt(string Payee, DateTimeOffset PaidAt, ServiceReceipt Content, ReadOnlyMemory<byte> Bytes)
{
    /// <summary>The session in which this peer made the payment. The value is null if there was no session, or if another peer was the payer.</summary>
    public string? SessionId { get; init; }

    /// <summary>
    /// How much the paid call counts as a failure by the payee, from 0 (not at all) to 1 (fully). Initially the value reflects whether the call succeeded. If
    /// an agent rates the call, the value is derived from that rating instead.
    /// </summary>
    public double FailureWeight { get; init; }

    /// <summary>The peers that may receive ratings of the call, as decided when the call ended. A rating discloses the payment.</summary>
    public Audience Audience { get; init; } = Audience.Public;
}

/// <summary>A rating that was verified together with its receipt.</summary>
internal sealed record VerifiedRating(string Ratee, string Rater, RatingEntry Entry, SignedEnvelope Envelope);

/// <summary>Signs, validates and parses receipts and ratings. This type does no I/O.</summary>
public static class Ratings
{
    /// <summary>The maximum size in bytes of a rating's envelope, including the embedded receipt.</summary>
    public const int MaxBytes = 2048;

    /// <summary>The placeholder that replaces a non-public tool's name in a receipt, because the payer can publish the receipt.</summary>
    public const string HiddenToolName = "-";

    /// <summary>The prefix of the slot and of the subject of a rating's copy under its author's key.</summary>
    internal const string ByAuthor = "by:";

    private const int MaxReceiptBytes = 1024;
    private const int Scale = 100;
    private const int CounterBits = 16;
    private const int SessionTagBytes = 16;
    private const int MaxNameLength = 128;
    private const int PublicSlots = 2;
    private const int CircleSlots = 2 * RatingBook.MaxPerRater;

    // An older rating has almost no weight, and a peer may no longer be able to detect it as a duplicate.
    private static readonly TimeSpan MaxAge = TimeSpan.FromDays(90);

    // Shorter than the age at which peers reject a rating, so that a new rating is still accepted everywhere when it arrives.
    private static readonly TimeSpan MaxAgeToRate = MaxAge - TimeSpan.FromDays(1);

    // The maximum clock difference between payer and payee. The value is less than the skew that peers accept, so that peers whose clocks differ from the
    // payer's also accept the receipt.
    private static readonly TimeSpan MaxSkew = TimeSpan.FromMinutes(2);

    // The index returns the newest ratings first. An agent's rating ranks as if it were this much newer.
    private static readonly TimeSpan AgentRatingLead = TimeSpan.FromDays(7);

    /// <summary>The rules for public ratings. A subject is a payee's ID, or <see cref="ByAuthor"/> and an author's ID.</summary>
    internal static RecordKind Kind { get; } =
        new(
            new IndexKind(EnvelopeTypes.Rating, Place)
            {
                MaxAge = ReputationLimits.IndexLifetime,
                MaxRecordBytes = MaxBytes,
                MaxRecordsPerKey = ReputationLimits.MaxRatingsPerKey,
            }
        )
        {
            TopicPrefix = Topics.Reputation,
            GetPeer = subject => subject.Replace(ByAuthor, "", StringComparison.Ordinal),
            Reads = new(subject => [GetKey(subject)], ReputationLimits.MaxFetchBytesPerKey, ReputationLimits.MaxFetchBytesPerDay)
            {
                Interval = ReputationLimits.RefreshInterval,
            },

            // A provider also follows its own topic.
            Follows = new(
                Topics.ReputationFor,
                ReputationLimits.MaxFollowedProviders + 1,
                ReputationLimits.FollowDuration,
                ReputationLimits.MaxTopicBytesPerDay,
                ReputationLimits.MaxFollowBytesPerDay
            ),
        };

    /// <summary>Creates and signs a payee's receipt for a single call.</summary>
    internal static SignedEnvelope SealReceipt(PeerIdentity payee, PeerId payer, string requestId, string tool, Amount price, HybridTime time) =>
        SignedEnvelope.Seal(
            payee.Keys,
            EnvelopeTypes.ServiceReceipt,
            new ServiceReceipt
            {
                Payer = payer.ToString(),
                RequestId = requestId,
                Tool = tool,
                AmountMicro = price.MicroUnits,
                Currency = price.Currency.ToString(),
            }.ToByteArray(),
            time
        );

    /// <summary>Creates and signs the payer's rating of a call, given the call's receipt.</summary>
    /// <param name="payer">The identity of the receipt's payer.</param>
    /// <param name="receipt">The receipt that backs the rating.</param>
    /// <param name="value">The rating, from −1 to 1.</param>
    /// <param name="time">
    /// The timestamp, which must be later than that of any earlier rating for the receipt. The new rating replaces the earlier ratings.
    /// </param>
    /// <param name="scope">Whether the rating is automatic or from an agent, and which calls it applies to.</param>
    internal static SignedEnvelope Seal(PeerIdentity payer, SignedReceipt receipt, double value, HybridTime time, RatingScope scope = RatingScope.Automatic) =>
        SignedEnvelope.Seal(
            payer.Keys,
            EnvelopeTypes.Rating,
            new Rating
            {
                Receipt = UnsafeByteOperations.UnsafeWrap(receipt.Bytes),
                Value = (int)Math.Round(value * Scale),
                Session = receipt.SessionId is { } session ? ByteString.CopyFrom(ComputeSessionTag(payer, session)) : ByteString.Empty,
                Scope = scope,
            }.ToByteArray(),
            time,
            audience: receipt.Audience,
            slot: GetSlot(receipt.Payee, scope, receipt.Content.RequestId, receipt.Audience)
        );

    /// <summary>
    /// Returns true if a receipt was signed while the given call was running, allowing for clock skew. The receipt must also have no expiry time.
    /// </summary>
    internal static bool WasSignedDuring(SignedReceipt receipt, DateTimeOffset startedAt, DateTimeOffset endedAt) =>
        receipt.PaidAt >= startedAt - MaxSkew && receipt.PaidAt <= endedAt + MaxSkew && !HasExpiry(receipt.Bytes);

    /// <summary>Returns true if other peers will still accept a rating that is backed by this receipt.</summary>
    internal static bool CanRate(SignedReceipt receipt, DateTimeOffset now) =>
        now - receipt.PaidAt <= MaxAgeToRate && !HasExpiry(receipt.Bytes) && IsAuthentic(receipt);

    /// <summary>Returns true if a receipt's signature is its payee's.</summary>
    internal static bool IsAuthentic(SignedReceipt receipt) => ReadReceipt(receipt.Bytes, out _) is not null;

    /// <summary>
    /// Reads a receipt from an untrusted envelope, regardless of its age. Returns null and sets a reason if the receipt fails verification or exceeds a limit.
    /// </summary>
    internal static SignedReceipt? ReadReceipt(ReadOnlyMemory<byte> data, out string reason) =>
        Open(data, MaxReceiptBytes, EnvelopeTypes.ServiceReceipt, out reason) is { } envelope ? ToReceipt(envelope, out reason) : null;

    /// <summary>
    /// Reads a receipt that this peer received from its payee, and leaves the signature to <see cref="IsAuthentic"/>. Returns null if the receipt is malformed.
    /// </summary>
    internal static SignedReceipt? ReadOwnReceipt(ReadOnlyMemory<byte> data)
    {
        if (data.Length > MaxReceiptBytes)
        {
            return null;
        }

        var envelope = SignedEnvelope.ReadUnverified(data, out _);
        return envelope is { Type: EnvelopeTypes.ServiceReceipt } && HasValidPayload(envelope) ? ToReceipt(envelope, out _) : null;
    }

    private static SignedReceipt? ToReceipt(SignedEnvelope envelope, out string reason)
    {
        var receipt = ServiceReceipt.Parser.ParseFrom(envelope.Payload.Span);
        var payee = envelope.Author.ToString();
        reason = ValidateReceipt(receipt, payee);
        return reason.Length > 0 ? null : new SignedReceipt(payee, FromUnixMs(envelope.Time.WallMs), receipt, envelope.Bytes);
    }

    private static string ValidateReceipt(ServiceReceipt receipt, string payee)
    {
        if (!PeerId.TryParse(receipt.Payer, out var payer) || payer.ToString() != receipt.Payer)
        {
            return "the payer is not a valid peer id";
        }

        if (receipt.Payer == payee)
        {
            return "the payer and the payee are the same peer";
        }

        if (receipt.RequestId.Length is 0 or > MaxNameLength || receipt.Tool.Length is 0 or > MaxNameLength)
        {
            return $"the request id and the tool name must each have 1 to {MaxNameLength} characters";
        }

        if (receipt.AmountMicro is 0 or > Amount.MaxMicroUnits)
        {
            return "the amount is zero or exceeds the maximum";
        }

        return Currency.TryParse(receipt.Currency, out _) ? "" : "the currency is unknown";
    }

    /// <summary>
    /// Reads a rating from an untrusted envelope. Returns null and sets a reason if the rating is invalid. The rating and its receipt must match each other,
    /// pass verification and stay within the limits. Neither may be too old or dated in the future.
    /// </summary>
    internal static VerifiedRating? Read(ReadOnlyMemory<byte> data, DateTimeOffset now, out string reason)
    {
        if (Read(data, out reason) is not { } verified)
        {
            return null;
        }

        reason = ValidateTime(verified, now);
        return reason.Length > 0 ? null : verified;
    }

    /// <summary>Reads a rating without checking when the rating and its receipt were signed.</summary>
    internal static VerifiedRating? Read(ReadOnlyMemory<byte> data, out string reason) =>
        Open(data, MaxBytes, EnvelopeTypes.Rating, out reason) is { } envelope ? Read(envelope, out reason) : null;

    /// <summary>Returns the index key of a subject's ratings.</summary>
    internal static IndexKey GetKey(string subject) => IndexKey.For("ratings", subject);

    /// <summary>
    /// Signs a copy of a rating to store under its author's index key. A payee can flood its own key with ratings from fake identities, but cannot flood
    /// its raters' keys.
    /// </summary>
    internal static SignedEnvelope SealAuthorCopy(PeerIdentity author, SignedEnvelope rating) =>
        SignedEnvelope.Seal(author.Keys, EnvelopeTypes.Rating, rating.Payload, rating.Time, slot: ByAuthor + rating.Slot);

    /// <summary>Returns a rating's slot in the index. An author has two slots for each payee and scope.</summary>
    internal static string GetIndexSlot(VerifiedRating rating) => GetSlot(rating.Ratee, rating.Entry.Scope, rating.Entry.ReceiptId, Audience.Public);

    /// <summary>Returns whether a record is the result of <see cref="SealAuthorCopy"/>.</summary>
    internal static bool IsAuthorCopy(SignedEnvelope record) => record.Slot.StartsWith(ByAuthor, StringComparison.Ordinal);

    private static IndexPlacement? Place(SignedEnvelope envelope, DateTimeOffset now)
    {
        if (ReadVerified(envelope) is not { } rating || ValidateTime(rating, now).Length > 0 || !Enum.IsDefined(rating.Entry.Scope))
        {
            return null;
        }

        var subject = IsAuthorCopy(envelope) ? ByAuthor + rating.Rater : rating.Ratee;
        return new IndexPlacement(GetKey(subject), GetIndexSlot(rating))
        {
            Subject = subject,
            Topic = IsAuthorCopy(envelope) ? null : Topics.ReputationFor(subject),
            Priority = envelope.Time.WallMs + (rating.Entry.Scope == RatingScope.Automatic ? 0 : AgentRatingLead.TotalMilliseconds),
            Urgency = Urgency.Immediate,
        };
    }

    /// <summary>Reads a rating from a verified envelope, whatever its dates. Returns null if the rating is invalid.</summary>
    internal static VerifiedRating? ReadVerified(SignedEnvelope envelope) =>
        envelope.Type == EnvelopeTypes.Rating && envelope.Bytes.Length <= MaxBytes && HasValidPayload(envelope) ? Read(envelope, out _) : null;

    // Peers count only a rater's latest ratings, so a fixed number of slots bounds the circle's records. An automatic rating never replaces an agent's rating.
    private static string GetSlot(string payee, RatingScope scope, string requestId, Audience audience)
    {
        var slotCount = audience.IsPublic ? PublicSlots : CircleSlots;
        var slot = SHA256.HashData(Encoding.UTF8.GetBytes(requestId))[0] % slotCount;
        return $"rating/{payee}/{(int)scope}/{slot}";
    }

    private static VerifiedRating? Read(SignedEnvelope envelope, out string reason)
    {
        var rating = Rating.Parser.ParseFrom(envelope.Payload.Span);
        if (ReadReceipt(rating.Receipt.Memory, out reason) is not { } receipt)
        {
            return null;
        }

        reason = rating switch
        {
            { Value: < -Scale or > Scale } => $"the rating must be between -{Scale} and {Scale}",
            _ when receipt.Content.Payer != envelope.Author.ToString() => "the receipt belongs to a different payer",
            _ when HasExpiry(envelope.Bytes) || HasExpiry(receipt.Bytes) => "ratings and receipts must not have an expiry time",
            _ => "",
        };
        if (reason.Length > 0)
        {
            return null;
        }

        var entry = CreateEntry(receipt, (double)rating.Value / Scale, envelope.Time) with
        {
            Scope = rating.Scope,
            RecordId = envelope.Audience.IsPublic ? null : envelope.Id,
            Session = rating.Session.Length == SessionTagBytes ? Convert.ToHexStringLower(rating.Session.Span) : "",
        };
        return new VerifiedRating(receipt.Payee, receipt.Content.Payer, entry, envelope);
    }

    /// <summary>
    /// Checks a rating's timestamps against the current time. Returns an empty string if they are acceptable, and otherwise the reason why they are not. The
    /// result depends on the local clock, so a rejected rating may be accepted by another peer or at another time.
    /// </summary>
    private static string ValidateTime(VerifiedRating verified, DateTimeOffset now)
    {
        var paidAt = verified.Entry.PaidAt;
        var ratedAt = verified.Entry.RatedAt;
        var latestAllowed = now + SignedEnvelope.MaxClockSkew;
        if (paidAt > latestAllowed || ratedAt > latestAllowed)
        {
            return "the rating or its receipt is dated in the future";
        }

        return now - paidAt > MaxAge ? $"the receipt is more than {MaxAge.TotalDays:0} days old" : "";
    }

    /// <summary>Creates the entry that represents a rating in storage.</summary>
    internal static RatingEntry CreateEntry(SignedReceipt receipt, double value, HybridTime time) =>
        new(receipt.Content.RequestId, value, receipt.Content.AmountMicro, receipt.PaidAt, EncodeStamp(time));

    /// <summary>
    /// Computes a tag that groups a payer's calls by session. A session ID can derive from a guessable idempotency key, so the tag is the hash of a
    /// deterministic signature that only the payer can compute.
    /// </summary>
    private static ReadOnlySpan<byte> ComputeSessionTag(PeerIdentity payer, string session) =>
        SHA256.HashData(payer.Keys.Sign(Encoding.UTF8.GetBytes("hyperspace-session:" + session))).AsSpan(0, SessionTagBytes);

    /// <summary>Encodes a hybrid logical clock time as a single number that sorts in the same order.</summary>
    internal static ulong EncodeStamp(HybridTime time) => (time.WallMs << CounterBits) | Math.Min(time.Counter, (1u << CounterBits) - 1);

    /// <summary>Extracts the wall-clock time from an encoded hybrid logical clock time, with millisecond precision.</summary>
    internal static DateTimeOffset DecodeStamp(ulong stamp) => FromUnixMs(stamp >> CounterBits);

    private static DateTimeOffset FromUnixMs(ulong wallMs) => DateTimeOffset.FromUnixTimeMilliseconds((long)wallMs);

    /// <summary>
    /// Verifies and parses an envelope without comparing its timestamps with the current time. The timestamps are checked separately, because clocks differ
    /// between peers.
    /// </summary>
    private static SignedEnvelope? Open(ReadOnlyMemory<byte> data, int maxBytes, string type, out string reason)
    {
        if (data.Length > maxBytes)
        {
            reason = $"the envelope exceeds {maxBytes} bytes";
            return null;
        }

        if (SignedEnvelope.OpenAsSigned(data, out reason) is not { } envelope)
        {
            return null;
        }

        if (envelope.Type != type || !HasValidPayload(envelope))
        {
            reason = $"the envelope is not a valid {type}";
            return null;
        }

        return envelope;
    }

    // A payee could otherwise issue a receipt that expires before the payer's rating arrives.
    private static bool HasExpiry(ReadOnlyMemory<byte> envelope) => Envelope.Parser.ParseFrom(envelope.Span).ExpiresMs != 0;

    private static bool HasValidPayload(SignedEnvelope envelope) =>
        envelope.Type == EnvelopeTypes.Rating ? envelope.TryParse(Rating.Parser) is not null : envelope.TryParse(ServiceReceipt.Parser) is not null;
}
