using Google.Protobuf;
using Hyperspace.Actors.Network.Reputation.Journal;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>A snapshot of the reputation state. Use <see cref="Restore"/> to convert it back.</summary>
internal sealed record ReputationSnapshot(IReadOnlyDictionary<string, PeerEvidence> Peers, IReadOnlyList<SignedReceipt> Receipts)
{
    /// <summary>Creates a snapshot of the state. Only a limited part of the evidence that strangers supplied is included.</summary>
    public static ReputationSnapshot FromState(ReputationState state, DateTimeOffset now) => new(ReputationEviction.SelectForDisk(state, now), state.Receipts);

    /// <summary>
    /// Restores the reputation state from the snapshot. <paramref name="empty"/> is an empty state that supplies the local peer id and the options.
    /// </summary>
    public ReputationState Restore(ReputationState empty)
    {
        var state = empty;
        foreach (var (peerId, evidence) in Peers)
        {
            state = state.WithRestoredPeer(peerId, evidence);
        }

        foreach (var receipt in Receipts)
        {
            state = state.WithReceipt(receipt);
        }

        return state;
    }
}

/// <summary>The journal serialization of <see cref="ReputationEvent"/> records and of the reputation snapshot.</summary>
internal static class ReputationJournal
{
    private static readonly RecordMapper Mapper = new RecordMapper()
        .Except<PeerEvidence>(nameof(PeerEvidence.Replays), nameof(PeerEvidence.Ratings), nameof(PeerEvidence.ConfidentialFailures))
        .Except<RatingEntry>(nameof(RatingEntry.RecordId));

    /// <summary>The journal format for all reputation events and the snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
            .Map<ReplaysUpdated, ReplaysTakenV1>("reputation-replays:1")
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
                    Rejected = e.IsRejected,
                    IsTask = e.IsTask,
                },
                m => new CallRecorded(m.PeerId, m.Ok, m.Paid, FromTicks(m.AtTicks), m.Receipt.IsEmpty ? null : ReadReceipt(m.Receipt, m.SessionId, m.Audience))
                {
                    IsRejected = m.Rejected,
                    IsTask = m.IsTask,
                }
            )
            .Map<AnswersJudgedWrong, AnswersJudgedWrongV1>("reputation-wrong-answers:1")
            .Map<RatingAccepted, RatingTakenV1>("reputation-rating:1")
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

    private static PeerV1 ConvertPeer(string peerId, PeerEvidence record)
    {
        var message = Mapper.Write(record, new PeerV1 { PeerId = peerId, ConfidentialFailures = { record.ConfidentialFailures } });
        message.Replays.Add(record.Replays.Select(r => new SourceV1 { Source = r.Key, Tally = Mapper.Write(r.Value, new TallyV1()) }));
        foreach (var rater in record.Ratings.Raters)
        {
            var entries = rater.Value.Values.Select(entry => Mapper.Write(entry, new RatingEntryV1()));
            message.Raters.Add(new RaterV1 { PeerId = rater.Key, Entries = { entries } });
        }

        return message;
    }

    private static PeerEvidence ConvertPeer(PeerV1 message) =>
        Mapper.Read<PeerEvidence>(message) with
        {
            Replays = PeerEvidence.Empty.Replays.AddRange(message.Replays.Select(r => KeyValuePair.Create(r.Source, Mapper.Read<Tally>(r.Tally)))),
            ConfidentialFailures = PeerEvidence.Empty.ConfidentialFailures.AddRange(message.ConfidentialFailures),
            Ratings = RatingBook.Restore(message.Raters.Select(rater => (rater.PeerId, rater.Entries.Select(Mapper.Read<RatingEntry>)))),
        };

    private static DateTimeOffset FromTicks(long ticks) => new(ticks, TimeSpan.Zero);

    private static SignedReceipt ReadReceipt(ByteString envelope, string sessionId, string audience)
    {
        if (Ratings.ReadOwnReceipt(envelope.Memory) is not { } receipt)
        {
            throw new InvalidDataException("The journal contains a malformed receipt. Restore the data directory from a backup.");
        }

        return receipt with
        {
            SessionId = sessionId.Length > 0 ? sessionId : null,
            Audience = Audience.FromWire(audience) ?? Audience.Private,
        };
    }
}
