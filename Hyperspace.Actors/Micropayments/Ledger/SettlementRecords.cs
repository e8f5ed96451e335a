using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>A verified settlement record.</summary>
/// <param name="Author">The author's peer ID.</param>
/// <param name="Time">The signing time, according to the author's clock.</param>
/// <param name="Content">The parsed settlement.</param>
/// <param name="Envelope">The signed envelope.</param>
internal sealed record ReceivedSettlement(string Author, HybridTime Time, Settlement Content, SignedEnvelope Envelope);

/// <summary>Signs, validates and parses settlement records. This type does no I/O.</summary>
public static class SettlementRecords
{
    /// <summary>The maximum size of a settlement envelope, in bytes.</summary>
    public const int MaxBytes = GossipEnvelopes.MaxBytes;

    /// <summary>
    /// The maximum number of lines in one settlement record, where each line holds the net amount for one counterparty. A settlement round with more lines is
    /// published as several records, called parts.
    /// </summary>
    public const int MaxLines = 512;

    /// <summary>The maximum number of records (parts) into which one settlement round is split.</summary>
    public const int MaxParts = 64;

    private const int MaxPeerIdLength = 128;

    // Rounds reuse their slots, which bounds a circle's records. A prime spreads the rounds over all slots, whatever their period.
    private const int CircleSlots = 67;

    // The maximum age of a round when it is first received.
    private static readonly TimeSpan MaxAge = TimeSpan.FromDays(7);

    /// <summary>The rules for public settlements. A subject is an author's ID, and each round has its own topic.</summary>
    internal static RecordKind Kind { get; } =
        new(
            new IndexKind(EnvelopeTypes.Settlement, Place)
            {
                MaxAge = MaxAge,
                MaxRecordBytes = MaxBytes,
                MaxRecordsPerKey = MaxParts,
            }
        )
        {
            TopicPrefix = Topics.Settlements,
            GetPeer = author => author,
            Reads = new(author => [GetKey(author)], MaxBytes),
        };

    /// <summary>
    /// Creates the signed envelopes that publish a settlement round. Counterparties without a peer ID are omitted, which keeps their wallet addresses
    /// private. No peer could confirm their amounts anyway. Lines about a circle's members go into separate envelopes that only that circle receives.
    /// </summary>
    internal static IReadOnlyList<SignedEnvelope> Seal(
        PeerIdentity identity,
        LedgerEvents.RoundClosed round,
        HybridClock clock,
        IPeerDirectory? directory = null
    )
    {
        var parts = round
            .Lines.Where(line => PeerId.TryParse(line.Counterparty, out _))
            .GroupBy(line => directory?.GetPaymentAudience(line.Counterparty) ?? Audience.Public)
            .OrderBy(lines => lines.Key.Value, StringComparer.Ordinal)
            .SelectMany(lines => lines.Chunk(MaxLines).Select(chunk => (Audience: lines.Key, Lines: chunk)))
            .Take(MaxParts)
            .ToList();

        var publicCount = parts.Count(part => part.Audience.IsPublic);
        var envelopes = new List<SignedEnvelope>();
        foreach (var (index, (audience, lines)) in parts.Index())
        {
            // A public record does not reveal the number of the circles' parts.
            var partCount = audience.IsPublic ? publicCount : parts.Count;
            var settlement = new Settlement
            {
                RoundMs = (ulong)round.StartMs,
                Part = (uint)index,
                Parts = (uint)partCount,
                Lines =
                {
                    lines.Select(l => new SettlementLine
                    {
                        Counterparty = l.Counterparty,
                        Currency = l.Currency,
                        NetMicro = l.NetMicro,
                        PositionMicro = l.PositionMicro,
                    }),
                },
            };

            var slotCount = audience.IsPublic ? SettlementLimits.IndexSlots : CircleSlots;
            var slot = $"settlement/{round.StartMs / 1000 % slotCount}/{index}";
            envelopes.Add(SignedEnvelope.Seal(identity.Keys, EnvelopeTypes.Settlement, settlement.ToByteArray(), clock.Next(), audience: audience, slot: slot));
        }

        return envelopes;
    }

    /// <summary>Verifies and parses an untrusted settlement envelope. Returns null and a reason if verification fails or a limit is exceeded.</summary>
    internal static ReceivedSettlement? Read(ReadOnlyMemory<byte> data, DateTimeOffset now, out string reason)
    {
        if (data.Length > MaxBytes)
        {
            reason = $"the envelope exceeds {MaxBytes} bytes";
            return null;
        }

        return SignedEnvelope.Open(data, now, out reason) is { } envelope ? Read(envelope, now, out reason) : null;
    }

    /// <summary>Returns the index key of an author's settlements. The peers that store this key are called the author's ledger peers.</summary>
    internal static IndexKey GetKey(string author) => IndexKey.For("settlements", author);

    /// <summary>
    /// Signs an excerpt of a settlement record that contains only one counterparty's lines. The counterparty's traffic therefore does not grow with the
    /// number of other counterparties. The excerpt is dated just before the full record, so that the full record replaces it.
    /// </summary>
    internal static SignedEnvelope SealExcerpt(PeerIdentity identity, ReceivedSettlement record, string counterparty)
    {
        var excerpt = new Settlement
        {
            RoundMs = record.Content.RoundMs,
            Part = record.Content.Part,
            Parts = record.Content.Parts,
            Excerpt = true,
            Lines = { record.Content.Lines.Where(line => line.Counterparty == counterparty) },
        };
        var justBefore = new HybridTime(record.Time.WallMs - 1, 0);
        return SignedEnvelope.Seal(identity.Keys, EnvelopeTypes.Settlement, excerpt.ToByteArray(), justBefore);
    }

    private static IndexPlacement? Place(SignedEnvelope envelope, DateTimeOffset now)
    {
        var received = Read(envelope, now, out _);
        if (received is null || received.Content.Excerpt)
        {
            return null;
        }

        var content = received.Content;
        var slot = $"{content.RoundMs / 1000 % SettlementLimits.IndexSlots}/{content.Part}";
        return new IndexPlacement(GetKey(received.Author), slot)
        {
            Subject = received.Author,
            Topic = Topics.SettlementsFor(RoundState.FormatName((long)content.RoundMs)),
            Priority = content.RoundMs,
            Urgency = Urgency.Immediate,
        };
    }

    /// <summary>Parses a verified envelope. Returns null and a reason if the settlement is invalid or too old.</summary>
    internal static ReceivedSettlement? Read(SignedEnvelope envelope, DateTimeOffset now, out string reason)
    {
        if (envelope.Type != EnvelopeTypes.Settlement || envelope.TryParse(Settlement.Parser) is not { } settlement)
        {
            reason = "the envelope is not a settlement";
            return null;
        }

        // A circle's records are judged by their author's clock.
        if (!envelope.Audience.IsPublic)
        {
            now = DateTimeOffset.FromUnixTimeMilliseconds((long)envelope.Time.WallMs);
        }

        var author = envelope.Author.ToString();
        reason = ValidateContent(author, settlement, now) ?? "";
        return reason.Length == 0 ? new ReceivedSettlement(author, envelope.Time, settlement, envelope) : null;
    }

    private static string? ValidateContent(string author, Settlement settlement, DateTimeOffset now)
    {
        if (!IsValidStart(settlement.RoundMs, now))
        {
            return $"the round must start on a whole second within the last {MaxAge.TotalDays} days";
        }

        if (settlement.Parts is 0 or > MaxParts || settlement.Part >= settlement.Parts || settlement.Lines.Count is 0 or > MaxLines)
        {
            return $"a round must have 1 to {MaxParts} parts with 1 to {MaxLines} lines each";
        }

        var seen = new HashSet<(string, string)>(settlement.Lines.Count);
        foreach (var line in settlement.Lines)
        {
            if (!IsValidLine(line, author) || !seen.Add((line.Counterparty, line.Currency)))
            {
                return "each line must have a unique, valid counterparty and currency, and the counterparty cannot be the author";
            }
        }

        return null;
    }

    private static bool IsValidStart(ulong roundMs, DateTimeOffset now)
    {
        if (roundMs % 1000 != 0 || roundMs > (ulong)DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())
        {
            return false;
        }

        var nowMs = (ulong)now.ToUnixTimeMilliseconds();
        var isInFuture = roundMs > nowMs + (ulong)SignedEnvelope.MaxClockSkew.TotalMilliseconds;
        var isTooOld = roundMs + (ulong)MaxAge.TotalMilliseconds < nowMs;
        return !isInFuture && !isTooOld;
    }

    private static bool IsValidLine(SettlementLine line, string author) =>
        line.Counterparty.Length <= MaxPeerIdLength
        && PeerId.TryParse(line.Counterparty, out var peer)
        && peer.ToString() == line.Counterparty
        && line.Counterparty != author
        && Currency.TryParse(line.Currency, out _)
        && line is { NetMicro: not long.MinValue, PositionMicro: not long.MinValue };
}
