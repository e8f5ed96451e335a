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
            .Map<SessionEvents.Resized, ReservationResizedV1>("session-resized:1")
            .Map<SessionEvents.Committed, ReservationCommittedV1>("session-committed:1")
            .Map<SessionEvents.TaskRefused, TaskRefusedV1>("session-task-refused:1")
            .Map<SessionEvents.TaskReplaced, TaskReplacedV1>("session-task-replaced:1")
            .Map<SessionEvents.Resumed, SessionResumedV1>("session-resumed:1")
            .Map<SessionEvents.Refunded, ReservationRefundedV1>("session-refunded:1")
            .Map<SessionEvents.RefundClaimed, RefundClaimedV1>("session-refund-claimed:1")
            .Map<SessionEvents.Released, ReservationReleasedV1>("session-released:1")
            .Map<SessionEvents.Restored, AnswerRestoredV1>("session-restored:1")
            .Map<SessionEvents.UsageReported, UsageReportedV1>("session-usage-reported:1")
            .Map<SessionEvents.Ended, SessionEndedV1>("session-ended:1")
            .Map<SessionEvents.InAccount, InAccountV1>("session-account:1", ToMessage, ToRecord)
            .Map<SessionEvents.Adopted, SessionSnapshotV1>("session-adopted:1", e => ToMessage(e.Account), m => new(ToRecord(m)))
            .Map<SessionState, SessionSnapshotV1>("session-snapshot:1", ToMessage, ToRecord);

    /// <summary>Reads a session from the bytes of its snapshot.</summary>
    public static SessionState ReadSnapshot(byte[] bytes) => ToRecord(SessionSnapshotV1.Parser.ParseFrom(bytes));

    /// <summary>Serializes a session's summary.</summary>
    public static byte[] ToBytes(SessionSummary summary) => Mapper.Write(summary, new SessionSummaryV1()).ToByteArray();

    /// <summary>Reads a session's summary from its bytes.</summary>
    public static SessionSummary ReadSummary(byte[] bytes) => Mapper.Read<SessionSummary>(SessionSummaryV1.Parser.ParseFrom(bytes));

    private static InAccountV1 ToMessage(SessionEvents.InAccount e) =>
        new()
        {
            Task = e.Task,
            Manifest = Format.GetManifest(e.Event),
            Event = UnsafeByteOperations.UnsafeWrap(Format.ToBytes(e.Event)),
        };

    private static SessionEvents.InAccount ToRecord(InAccountV1 m) => new(m.Task, (ISessionEvent)Format.FromBytes(m.Manifest, m.Event.ToByteArray()));

    private static SessionSnapshotV1 ToMessage(SessionState state) =>
        new()
        {
            Begun = Mapper.Write(state.Begun, new SessionBegunV1()),
            Ended = state.Ended is null ? null : Mapper.Write(state.Ended, new SessionEndedV1()),
            Open = { state.Open.Values.OrderBy(r => r.ReservationId, StringComparer.Ordinal).Select(r => Mapper.Write(r, new AmountReservedV1())) },
            Spent = Mapper.Write(state.Spent, new MoneyV1()),
            CompletedIds = ToMessage(state.Completed),
            RetiredKeys = ToMessage(state.RetiredKeys),
            ServesEndUsers = state.ServesEndUsers,
            Trace = { state.Trace.Steps.Select(step => Mapper.Write(step, new TraceStepV1())) },
            DroppedSteps = state.Trace.Dropped,
            UnsettledSteps = { state.Trace.Unsettled.ToDictionary(step => step.Key, step => Mapper.Write(step.Value, new TraceStepV1())) },
            Totals = { state.Trace.ListTotals().Select(total => Mapper.Write(total, new StepTotalV1())) },
            HasPrivateSteps = state.Trace.HasPrivateSteps,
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
            Accounts = { state.Accounts.OrderBy(account => account.Key, StringComparer.Ordinal).Select(account => ToMessage(account.Value)) },
            ClosedAccounts = { state.ClosedAccounts },
            Tokens = state.Tokens,
            FirstBudget = state.FirstBudget is { } first ? Mapper.Write(first, new MoneyV1()) : null,
            BudgetRaises = state.BudgetRaises,
            FinishedTasks = state.FinishedTasks == TaskTally.Empty ? null : ToMessage(state.FinishedTasks),
            Keyed = { state.IdempotentOperations.OrderBy(k => k.Key, StringComparer.Ordinal).Select(k => Mapper.Write(k.Value, new KeyedOperationV1())) },
        };

    private static TaskTallyV1 ToMessage(TaskTally tasks) =>
        new()
        {
            Completed = tasks.Completed,
            Canceled = tasks.Canceled,
            CostMicro = tasks.CostMicro,
            Failures = { tasks.Failures.Values.Select(group => Mapper.Write(group, new FailureGroupV1())) },
        };

    private static TaskTally ReadTally(TaskTallyV1? tasks, SessionTrace trace)
    {
        if (tasks is null)
        {
            return trace.Steps.Where(step => step.Kind == StepKinds.Task).Aggregate(TaskTally.Empty, (tally, step) => tally.Add(step));
        }

        var failures = tasks.Failures.Select(Mapper.Read<FailureGroup>);
        return TaskTally.FromGroups(failures) with { Completed = tasks.Completed, Canceled = tasks.Canceled, CostMicro = tasks.CostMicro };
    }

    private static UsedIdsV1 ToMessage(UsedIds ids) =>
        new()
        {
            Current = { ids.Current.Hashes },
            Previous = { ids.Previous.Hashes },
            RotatedAtTicks = ids.RotatedAt.UtcTicks,
        };

    private static UsedIds ReadIds(UsedIdsV1? ids) =>
        ids is null ? UsedIds.Empty : new(UsedIds.Generation.Of(ids.Current), UsedIds.Generation.Of(ids.Previous), new(ids.RotatedAtTicks, TimeSpan.Zero));

    private static SessionTrace ReadTrace(SessionSnapshotV1 message)
    {
        var empty = new SessionTrace
        {
            Dropped = message.DroppedSteps,
            HasPrivateSteps = message.HasPrivateSteps,
            Unsettled = message.UnsettledSteps.ToImmutableSortedDictionary(s => s.Key, s => Mapper.Read<TraceStep>(s.Value) with { Index = s.Key }),
        };
        var trace = message.Trace.Select(Mapper.Read<TraceStep>).Aggregate(empty, (earlier, step) => earlier.Add(step));
        var totals = message.Totals.Select(Mapper.Read<StepTotal>).ToImmutableDictionary(total => (total.Kind, total.Name), total => total.Cost);
        return message.Spent is null ? trace : trace with { Totals = totals };
    }

    private static SessionState ToRecord(SessionSnapshotV1 message)
    {
        var begun = Mapper.Read<SessionEvents.Begun>(message.Begun);
        var open = message.Open.Select(Mapper.Read<SessionEvents.AmountReserved>).ToImmutableDictionary(reservation => reservation.ReservationId);
        var trace = ReadTrace(message);
        var meters = message.Meters.Select(Mapper.Read<SessionEvents.UsageReported>).ToImmutableDictionary(meter => meter.MeterId);
        var zero = Amount.Zero(begun.Max.Currency);
        return new SessionState
        {
            Begun = begun,
            Ended = message.Ended is null ? null : Mapper.Read<SessionEvents.Ended>(message.Ended),
            Spent = message.Spent is null
                ? trace.Totals.Values.Concat(meters.Values.Select(meter => meter.Cost)).Aggregate(zero, (sum, cost) => sum + cost)
                : Mapper.Read<Amount>(message.Spent),
            Meters = meters,
            MetersByAge = [.. meters.Values.Select(meter => (meter.At, meter.MeterId))],
            ServesEndUsers = message.ServesEndUsers || meters.Values.Any(meter => meter.ServesEndUsers),
            Tokens = message.Tokens,
            FirstBudget = message.FirstBudget is null ? null : Mapper.Read<Amount>(message.FirstBudget),
            BudgetRaises = message.BudgetRaises,
            FinishedTasks = ReadTally(message.FinishedTasks, trace),
            Reserved = open.Values.Aggregate(zero, (sum, reservation) => sum + reservation.Amount),
            Accounts = message.Accounts.Select(ToRecord).ToImmutableDictionary(account => TaskAccounts.GetTask(account.Begun.Id)),
            ClosedAccounts = [.. message.ClosedAccounts],
            OpenTasks = open.Values.Sum(reservation => SessionState.CountTask(reservation.ChannelKey)),
            Open = open,
            Completed = message.Completed.Aggregate(ReadIds(message.CompletedIds), (ids, id) => ids.Add(id, begun.At)),
            RetiredKeys = ReadIds(message.RetiredKeys),
            Trace = trace,
            Guard = Mapper.Read<SessionRateLimitState>(message.Guard),
            Refundable = message.Refundable.ToImmutableDictionary(
                r => r.ReservationId,
                r => (r.ChannelKey, r.Step, r.TokenId.Length > 0 ? r.TokenId : null),
                StringComparer.Ordinal
            ),
        }.WithIdempotentOperations([.. message.Keyed.Select(Mapper.Read<IdempotentOperation>)]);
    }
}
