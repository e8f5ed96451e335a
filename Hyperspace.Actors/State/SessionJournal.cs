using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.State.Journal;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>Maps session events and snapshots to their journal messages (<c>sessions_journal.proto</c>).</summary>
internal static class SessionJournal
{
    private static readonly RecordMapper Mapper = new RecordMapper()
        .Convert<KeptAnswer, ByteString>(answer => answer.ToByteString(), KeptAnswer.Parser.ParseFrom)
        .Except<TraceStep>(nameof(TraceStep.Index));

    /// <summary>The journal format for all session events and the session snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
            .Map<SessionEvents.Begun, SessionBegunV1>("session-begun:1")
            .Map<SessionEvents.AmountReserved, AmountReservedV1>("session-reserved:1")
            .Map<SessionEvents.Committed, ReservationCommittedV1>("session-committed:1")
            .Map<SessionEvents.Refunded, ReservationRefundedV1>("session-refunded:1")
            .Map<SessionEvents.RefundClaimed, RefundClaimedV1>("session-refund-claimed:1")
            .Map<SessionEvents.Released, ReservationReleasedV1>("session-released:1")
            .Map<SessionEvents.Restored, AnswerRestoredV1>("session-restored:1")
            .Map<SessionEvents.UsageReported, UsageReportedV1>("session-usage-reported:1")
            .Map<SessionEvents.Ended, SessionEndedV1>("session-ended:1")
            .Map<SessionState, SessionSnapshotV1>("session-snapshot:1", ToMessage, ToRecord);

    private static SessionSnapshotV1 ToMessage(SessionState state) =>
        new()
        {
            Begun = Mapper.Write(state.Begun, new SessionBegunV1()),
            Ended = state.Ended is null ? null : Mapper.Write(state.Ended, new SessionEndedV1()),
            Open = { state.Open.Values.OrderBy(r => r.ReservationId, StringComparer.Ordinal).Select(r => Mapper.Write(r, new AmountReservedV1())) },
            Completed = { state.Completed.Order(StringComparer.Ordinal) },
            Trace = { state.Trace.Select(step => Mapper.Write(step, new TraceStepV1())) },
            Guard = Mapper.Write(state.Guard, new GuardV1()),
            Refundable =
            {
                state
                    .Refundable.OrderBy(r => r.Key, StringComparer.Ordinal)
                    .Select(r => new RefundableV1
                    {
                        ReservationId = r.Key,
                        ChannelKey = r.Value.ChannelKey,
                        Step = r.Value.Step,
                        TokenId = r.Value.TokenId ?? "",
                    }),
            },
            Meters = { state.Meters.Values.OrderBy(m => m.MeterId, StringComparer.Ordinal).Select(m => Mapper.Write(m, new UsageReportedV1())) },
            Tokens = state.Tokens,
            Keyed = { state.IdempotentOperations.OrderBy(k => k.Key, StringComparer.Ordinal).Select(k => Mapper.Write(k.Value, new KeyedOperationV1())) },
        };

    private static SessionState ToRecord(SessionSnapshotV1 message)
    {
        var begun = Mapper.Read<SessionEvents.Begun>(message.Begun);
        var open = message.Open.Select(Mapper.Read<SessionEvents.AmountReserved>).ToImmutableDictionary(reservation => reservation.ReservationId);
        var trace = message.Trace.Select((step, index) => Mapper.Read<TraceStep>(step) with { Index = index }).ToImmutableList();
        var meters = message.Meters.Select(Mapper.Read<SessionEvents.UsageReported>).ToImmutableDictionary(meter => meter.MeterId);
        var zero = Amount.Zero(begun.Max.Currency);
        return new SessionState
        {
            Begun = begun,
            Ended = message.Ended is null ? null : Mapper.Read<SessionEvents.Ended>(message.Ended),
            Spent = trace.Aggregate(zero, (sum, step) => sum + step.Cost) + meters.Values.Aggregate(zero, (sum, meter) => sum + meter.Cost),
            Meters = meters,
            Tokens = message.Tokens,
            Reserved = open.Values.Aggregate(zero, (sum, reservation) => sum + reservation.Amount),
            Open = open,
            Completed = [.. message.Completed],
            Trace = trace,
            TraceTextBytes = trace.Sum(TraceText.GetTextBytes),
            Guard = Mapper.Read<SessionRateLimitState>(message.Guard),
            Refundable = message.Refundable.ToImmutableDictionary(
                r => r.ReservationId,
                r => (r.ChannelKey, r.Step, r.TokenId.Length > 0 ? r.TokenId : null),
                StringComparer.Ordinal
            ),
        }.WithIdempotentOperations([.. message.Keyed.Select(Mapper.Read<IdempotentOperation>)]);
    }
}
