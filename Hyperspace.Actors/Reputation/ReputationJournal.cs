using Google.Protobuf;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Reputation.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Reputation;

/// <summary>A snapshot of the reputation state. Use <see cref="Restore"/> to convert it back.</summary>
internal sealed record ReputationSnapshot(IReadOnlyDictionary<string, PeerEvidence> Peers, IReadOnlyList<VerifiedReceipt> Receipts)
{
    /// <summary>Creates a snapshot of the state. Only a limited part of the evidence that strangers supplied is included.</summary>
    public static ReputationSnapshot FromState(ReputationState state, DateTimeOffset now) => new(ReputationEviction.SelectForDisk(state, now), state.Receipts);

    /// <summary>
    /// Restores the reputation state from the snapshot. <paramref name="empty"/> is an empty state that supplies the local peer id and the options.
    /// </summary>
    public ReputationState Restore(ReputationState empty) =>
        Receipts.Aggregate(Peers.Aggregate(empty, (state, p) => state.WithRestoredPeer(p.Key, p.Value)), (state, receipt) => state.WithReceipt(receipt));
}

/// <summary>The journal serialization of <see cref="IReputationEvent"/> records and of the reputation snapshot.</summary>
internal static class ReputationJournal
{
    /// <summary>The journal format for all reputation events and the snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<ReplaysUpdated, ReplaysTakenV1>(
                "reputation-replays:1",
                e => new ReplaysTakenV1
                {
                    Source = e.Source,
                    AtTicks = e.At.UtcTicks,
                    Replays =
                    {
                        e.Replays.Select(r => new ReplayV1
                        {
                            PeerId = r.PeerId,
                            Agreed = r.Agreed,
                            Disagreed = r.Disagreed,
                        }),
                    },
                },
                m => new ReplaysUpdated(m.Source, [.. m.Replays.Select(r => new Replay(r.PeerId, r.Agreed, r.Disagreed))], FromTicks(m.AtTicks))
            )
            .Map<CallRecorded, CallNotedV1>(
                "reputation-call:1",
                e => new CallNotedV1
                {
                    PeerId = e.PeerId,
                    Ok = e.Ok,
                    Paid = e.Paid,
                    AtTicks = e.At.UtcTicks,
                    Receipt = e.Receipt is { } receipt ? ByteString.CopyFrom(receipt.Bytes.Span) : ByteString.Empty,
                    SessionId = e.Receipt?.SessionId ?? "",
                    Audience = e.Receipt?.Audience.Value ?? "",
                },
                m => new CallRecorded(m.PeerId, m.Ok, m.Paid, FromTicks(m.AtTicks), m.Receipt.IsEmpty ? null : ReadReceipt(m.Receipt, m.SessionId, m.Audience))
            )
            .Map<RatingAccepted, RatingTakenV1>(
                "reputation-rating:1",
                e => new RatingTakenV1
                {
                    Ratee = e.Ratee,
                    Rater = e.Rater,
                    Entry = ConvertEntry(e.Entry),
                    AtTicks = e.At.UtcTicks,
                    Scope = (int)e.Scope,
                    RatedId = e.RatedId ?? "",
                },
                m => new RatingAccepted(m.Ratee, m.Rater, ConvertEntry(m.Entry), FromTicks(m.AtTicks))
                {
                    Scope = (RatingScope)m.Scope,
                    RatedId = m.RatedId.Length > 0 ? m.RatedId : null,
                }
            )
            .Map<ReputationSnapshot, ReputationSnapshotV1>("reputation-snapshot:1", ConvertSnapshot, ConvertSnapshot);

    private static ReputationSnapshotV1 ConvertSnapshot(ReputationSnapshot snapshot) =>
        new()
        {
            Peers = { snapshot.Peers.OrderBy(p => p.Key, StringComparer.Ordinal).Select(p => ConvertPeer(p.Key, p.Value)) },
            Receipts =
            {
                snapshot.Receipts.Select(r => new HeldReceiptV1
                {
                    Envelope = ByteString.CopyFrom(r.Bytes.Span),
                    SessionId = r.SessionId ?? "",
                    Against = r.FailureWeight,
                    Audience = r.Audience.Value,
                }),
            },
        };

    private static ReputationSnapshot ConvertSnapshot(ReputationSnapshotV1 message) =>
        new(
            message.Peers.ToDictionary(p => p.PeerId, ConvertPeer, StringComparer.Ordinal),
            [.. message.Receipts.Select(r => ReadReceipt(r.Envelope, r.SessionId, r.Audience) with { FailureWeight = r.Against })]
        );

    private static PeerV1 ConvertPeer(string peerId, PeerEvidence record) =>
        new()
        {
            PeerId = peerId,
            Replays = { record.Replays.Select(r => new SourceV1 { Source = r.Key, Tally = ConvertTally(r.Value) }) },
            Recent = ConvertTally(record.RecentPredictions),
            CaughtAtTicks = record.LieDetectedAt?.UtcTicks ?? 0,
            SinceCaught = ConvertTally(record.PredictionsSinceLie),
            Calls = ConvertTally(record.Calls),
            CallsAtTicks = record.CallsUpdatedAt.UtcTicks,
            PaidCalls = record.PaidCalls,
            Raters = { record.Ratings.Raters.Select(r => new RaterV1 { PeerId = r.Key, Entries = { r.Value.Values.Select(ConvertEntry) } }) },
        };

    private static PeerEvidence ConvertPeer(PeerV1 message) =>
        new()
        {
            Replays = PeerEvidence.Empty.Replays.AddRange(message.Replays.Select(r => KeyValuePair.Create(r.Source, ConvertTally(r.Tally)))),
            RecentPredictions = ConvertTally(message.Recent),
            LieDetectedAt = message.CaughtAtTicks == 0 ? null : FromTicks(message.CaughtAtTicks),
            PredictionsSinceLie = ConvertTally(message.SinceCaught),
            Calls = ConvertTally(message.Calls),
            CallsUpdatedAt = FromTicks(message.CallsAtTicks),
            PaidCalls = message.PaidCalls,
            Ratings = RatingBook.Restore(message.Raters.Select(rater => (rater.PeerId, rater.Entries.Select(ConvertEntry)))),
        };

    private static RatingEntryV1 ConvertEntry(RatingEntry entry) =>
        new()
        {
            ReceiptId = entry.ReceiptId,
            Value = entry.Value,
            Micros = entry.PaidMicroUnits,
            PaidAtTicks = entry.PaidAt.UtcTicks,
            Stamp = entry.Stamp,
            Scope = (int)entry.Scope,
            Session = entry.Session,
        };

    private static RatingEntry ConvertEntry(RatingEntryV1 message) =>
        new(message.ReceiptId, message.Value, message.Micros, FromTicks(message.PaidAtTicks), message.Stamp)
        {
            Scope = (RatingScope)message.Scope,
            Session = message.Session,
        };

    private static TallyV1 ConvertTally(Tally tally) => new() { For = tally.For, Against = tally.Against };

    private static Tally ConvertTally(TallyV1? message) => new(message?.For ?? 0, message?.Against ?? 0);

    private static DateTimeOffset FromTicks(long ticks) => new(ticks, TimeSpan.Zero);

    /// <summary>Reads a receipt that was verified before it was persisted.</summary>
    private static VerifiedReceipt ReadReceipt(ByteString envelope, string sessionId, string audience) =>
        Ratings.ReadReceipt(envelope.Memory, out var reason) is { } receipt
            ? receipt with
            {
                SessionId = sessionId.Length > 0 ? sessionId : null,
                Audience = Audience.FromWire(audience) ?? Audience.Private,
            }
            : throw new InvalidDataException($"The journal contains a receipt that fails verification ({reason}). Restore the data directory from a backup.");
}
