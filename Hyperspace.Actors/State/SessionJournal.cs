using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.State.Journal;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>Maps session events and snapshots to their journal messages (<c>sessions_journal.proto</c>).</summary>
internal static class SessionJournal
{
    /// <summary>The journal format for all session events and the session snapshot.</summary>
    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<SessionEvents.Begun, SessionBegunV1>("session-begun:1", ToMessage, ToRecord)
            .Map<SessionEvents.AmountReserved, AmountReservedV1>("session-reserved:1", ToMessage, ToRecord)
            .Map<SessionEvents.Committed, ReservationCommittedV1>("session-committed:1", ToMessage, message => new SessionEvents.Committed(
                message.ReservationId,
                ToRecord(message.Step, 0)
            )
            {
                MayBeRefunded = message.MayBeRefunded,
                Answer = message.HasAnswer ? KeptAnswer.Parser.ParseFrom(message.Answer) : null,
            })
            .Map<SessionEvents.Refunded, ReservationRefundedV1>(
                "session-refunded:1",
                record => new ReservationRefundedV1 { ReservationId = record.ReservationId, Amount = ToMessage(record.Amount) },
                message => new SessionEvents.Refunded(message.ReservationId, ToRecord(message.Amount))
            )
            .Map<SessionEvents.RefundClaimed, RefundClaimedV1>(
                "session-refund-claimed:1",
                record => new RefundClaimedV1 { IdempotencyKey = record.IdempotencyKey },
                message => new SessionEvents.RefundClaimed(message.IdempotencyKey)
            )
            .Map<SessionEvents.Released, ReservationReleasedV1>(
                "session-released:1",
                record => new ReservationReleasedV1
                {
                    ReservationId = record.ReservationId,
                    Step = ToMessage(record.Step),
                    MayHaveRun = record.MayHaveRun,
                },
                message => new SessionEvents.Released(message.ReservationId, ToRecord(message.Step, 0)) { MayHaveRun = message.MayHaveRun }
            )
            .Map<SessionEvents.Restored, AnswerRestoredV1>(
                "session-restored:1",
                record => new AnswerRestoredV1
                {
                    IdempotencyKey = record.IdempotencyKey,
                    Step = ToMessage(record.Step),
                    Answer = record.Answer.ToByteString(),
                },
                message => new SessionEvents.Restored(message.IdempotencyKey, ToRecord(message.Step, 0), KeptAnswer.Parser.ParseFrom(message.Answer))
            )
            .Map<SessionEvents.Ended, SessionEndedV1>("session-ended:1", ToMessage, ToRecord)
            .Map<SessionState, SessionSnapshotV1>("session-snapshot:1", ToMessage, ToRecord);

    private static SessionBegunV1 ToMessage(SessionEvents.Begun record)
    {
        var message = new SessionBegunV1
        {
            Id = record.Id.Value,
            Max = ToMessage(record.Max),
            Owner = record.Owner?.Value ?? "",
            AtTicks = record.At.UtcTicks,
        };
        if (record.AgentId is not null)
            message.AgentId = record.AgentId;
        if (record.Context is not null)
            message.Context = record.Context;
        return message;
    }

    private static SessionEvents.Begun ToRecord(SessionBegunV1 message) =>
        new(
            new SessionId(message.Id),
            message.HasAgentId ? message.AgentId : null,
            ToRecord(message.Max),
            message.HasContext ? message.Context : null,
            FromTicks(message.AtTicks),
            message.Owner.Length > 0 ? new(message.Owner) : null
        );

    private static AmountReservedV1 ToMessage(SessionEvents.AmountReserved record)
    {
        var message = new AmountReservedV1
        {
            ReservationId = record.ReservationId,
            Amount = ToMessage(record.Amount),
            Operation = record.Operation,
            AtTicks = record.At.UtcTicks,
        };
        if (record.ChannelKey is not null)
            message.ChannelKey = record.ChannelKey;
        if (record.InputHash is not null)
            message.InputHash = record.InputHash;
        if (record.IdempotencyKey is not null)
            message.IdempotencyKey = record.IdempotencyKey;
        return message;
    }

    private static SessionEvents.AmountReserved ToRecord(AmountReservedV1 message) =>
        new(
            message.ReservationId,
            ToRecord(message.Amount),
            message.Operation,
            message.HasChannelKey ? message.ChannelKey : null,
            message.HasInputHash ? message.InputHash : null,
            FromTicks(message.AtTicks)
        )
        {
            IdempotencyKey = message.HasIdempotencyKey ? message.IdempotencyKey : null,
        };

    private static ReservationCommittedV1 ToMessage(SessionEvents.Committed record)
    {
        var message = new ReservationCommittedV1
        {
            ReservationId = record.ReservationId,
            Step = ToMessage(record.Step),
            MayBeRefunded = record.MayBeRefunded,
        };
        if (record.Answer is not null)
            message.Answer = record.Answer.ToByteString();
        return message;
    }

    private static KeyedOperationV1 ToMessage(IdempotentOperation record)
    {
        var message = new KeyedOperationV1 { Reserved = ToMessage(record.Reserved) };
        if (record.Step is { } step)
            message.Step = step;
        if (record.Answer is not null)
            message.Answer = record.Answer.ToByteString();
        return message;
    }

    private static IdempotentOperation ToRecord(KeyedOperationV1 message) =>
        new(ToRecord(message.Reserved), message.HasStep ? message.Step : null, message.HasAnswer ? KeptAnswer.Parser.ParseFrom(message.Answer) : null);

    private static SessionEndedV1 ToMessage(SessionEvents.Ended record)
    {
        var message = new SessionEndedV1 { AtTicks = record.At.UtcTicks };
        if (record.Result is not null)
            message.Result = record.Result;
        return message;
    }

    private static SessionEvents.Ended ToRecord(SessionEndedV1 message) => new(message.HasResult ? message.Result : null, FromTicks(message.AtTicks));

    private static TraceStepV1 ToMessage(TraceStep step)
    {
        var message = new TraceStepV1
        {
            Kind = step.Kind,
            Name = step.Name,
            StartedTicks = step.StartedAt.UtcTicks,
            DurationTicks = step.Duration.Ticks,
            Cost = ToMessage(step.Cost),
            Ok = step.Ok,
        };
        if (step.Error is not null)
            message.Error = step.Error;
        if (step.Input is not null)
            message.Input = step.Input;
        if (step.Output is not null)
            message.Output = step.Output;
        return message;
    }

    private static TraceStep ToRecord(TraceStepV1 message, int index) =>
        new(
            index,
            message.Kind,
            message.Name,
            FromTicks(message.StartedTicks),
            TimeSpan.FromTicks(message.DurationTicks),
            ToRecord(message.Cost),
            message.Ok,
            message.HasError ? message.Error : null,
            message.HasInput ? message.Input : null,
            message.HasOutput ? message.Output : null
        );

    private static SessionSnapshotV1 ToMessage(SessionState state)
    {
        var guard = new GuardV1
        {
            WindowStartTicks = state.Guard.WindowStart.UtcTicks,
            WindowCount = state.Guard.WindowCount,
            Failures = state.Guard.Failures,
        };
        if (state.Guard.FailedCall is { } call)
            guard.FailedCall = call;
        return new SessionSnapshotV1
        {
            Begun = ToMessage(state.Begun),
            Ended = state.Ended is null ? null : ToMessage(state.Ended),
            Open = { state.Open.Values.OrderBy(reservation => reservation.ReservationId, StringComparer.Ordinal).Select(ToMessage) },
            Completed = { state.Completed.Order(StringComparer.Ordinal) },
            Trace = { state.Trace.Select(ToMessage) },
            Guard = guard,
            Refundable =
            {
                state
                    .Refundable.OrderBy(r => r.Key, StringComparer.Ordinal)
                    .Select(r => new RefundableV1
                    {
                        ReservationId = r.Key,
                        ChannelKey = r.Value.ChannelKey,
                        Step = r.Value.Step,
                    }),
            },
            Keyed = { state.IdempotentOperations.OrderBy(keyed => keyed.Key, StringComparer.Ordinal).Select(keyed => ToMessage(keyed.Value)) },
        };
    }

    private static SessionState ToRecord(SessionSnapshotV1 message)
    {
        var begun = ToRecord(message.Begun);
        var open = message.Open.Select(ToRecord).ToImmutableDictionary(reservation => reservation.ReservationId);
        var trace = message.Trace.Select(ToRecord).ToImmutableList();
        var zero = Amount.Zero(begun.Max.Currency);
        return new SessionState
        {
            Begun = begun,
            Ended = message.Ended is null ? null : ToRecord(message.Ended),
            Spent = trace.Aggregate(zero, (sum, step) => sum + step.Cost),
            Reserved = open.Values.Aggregate(zero, (sum, reservation) => sum + reservation.Amount),
            Open = open,
            Completed = [.. message.Completed],
            Trace = trace,
            TraceTextBytes = trace.Sum(SessionLimits.GetTextBytes),
            Guard = new SessionRateLimitState(
                FromTicks(message.Guard.WindowStartTicks),
                message.Guard.WindowCount,
                message.Guard.HasFailedCall ? message.Guard.FailedCall : null,
                message.Guard.Failures
            ),
            Refundable = message.Refundable.ToImmutableDictionary(r => r.ReservationId, r => (r.ChannelKey, r.Step), StringComparer.Ordinal),
        }.WithIdempotentOperations([.. message.Keyed.Select(ToRecord)]);
    }

    private static MoneyV1 ToMessage(Amount amount) => new() { Micro = amount.MicroUnits, Currency = amount.Currency.Code };

    private static Amount ToRecord(MoneyV1 message) => new(message.Micro, Currency.Parse(message.Currency));

    private static DateTimeOffset FromTicks(long ticks) => new(ticks, TimeSpan.Zero);
}
