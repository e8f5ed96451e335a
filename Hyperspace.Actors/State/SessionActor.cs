using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>
/// The persistent actor for one session and the <see cref="TaskAccounts">accounts</see> of its tasks.
/// Each event is persisted before the reply is sent, except that an operation that costs nothing is persisted only when
/// it ends. The actor never passivates while part of the budget is reserved. If an amount is still reserved when the actor recovers, a crash must therefore
/// have interrupted an operation. If that operation cannot have been paid for, the reserved amount is released. Otherwise the actor asks the payment channel
/// how much was paid, and charges the session that amount. The actor also polls the payment channel about payments that may still be refunded.
/// Events apply immediately, and the commands that arrive during a write share the next commit.
/// </summary>
internal sealed partial class SessionActor : JournaledActor, IWithTimers
{
    /// <summary>The prefix of a session's persistence id.</summary>
    public const string Prefix = "session-";

    // The number of used IDs that take as much space in a snapshot as a small event.
    private const int IdsPerEvent = 32;

    private const int EventsPerAccount = 5;

    private static readonly TimeSpan UnstartedTimeout = TimeSpan.FromSeconds(5);

    // Longer than any call can run. If the payee is still unreachable by then, it is queried the next time the session is loaded.
    private static readonly TimeSpan RefundTimeout = TimeSpan.FromHours(1);

    private readonly SessionOptions _options;
    private readonly TimeProvider _time;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly SummaryWriter _summary;
    private readonly List<(IActorRef ReplyTo, SessionCommands.LookUpIdempotencyKey Recall)> _pendingRecalls = [];

    // A snapshot contains the whole trace, so the next snapshot waits for as many events as the trace has steps.
    private readonly SnapshotPolicy _snapshotSchedule;

    // Reservations of free operations, by id. Each is persisted together with its completion event, so a free call needs one commit instead of two.
    private readonly Dictionary<(SessionId, string), ISessionEvent> _deferredReservations = [];
    private readonly DeferredSessions _deferredSessions = DeferredSessions.For(Context.System);
    private readonly GroupCommit<ISessionEvent> _commits = new();
    private readonly TaskReports _taskReports = new();
    private readonly List<IActorRef> _awaitingErasure = [];
    private SessionState? _state;
    private int _savingSnapshots;
    private TimeSpan _lastUsedAt;
    private bool _isStopping;
    private bool _syncsNextWrite;
    private byte[]? _adoptedSnapshot;

    public SessionActor(string id, SessionOptions options, TimeProvider time, IReadOnlyActorRegistry registry, JournalTables journal)
        : base(GetPersistenceId(id), Journals.Default)
    {
        _options = options;
        _time = time;
        _registry = registry;
        _summary = new(journal, options, time);
        _snapshotSchedule = new SnapshotPolicy(options.MinEventsPerSnapshot);

        Recover<SnapshotOffer>(offer => _state = (SessionState)offer.Snapshot);
        Recover<ISessionEvent>(evt =>
        {
            _state = TaskAccounts.Apply(_state, evt);
            _snapshotSchedule.RecordEvent(1);
        });
        Recover<RecoveryCompleted>(_ =>
        {
            _lastUsedAt = Uptime;
            CheckIdleAfter(IdleTimeout);
            ResolveOpenReservations();
        });

        Command<ExpireSession>(expire =>
            Expire<ISessionMessage>(
                expire,
                _commits.IsIdle
                    && (IsAdopted || _state is { Open.IsEmpty: true, Refundable.IsEmpty: true })
                    && (_state!.Ended is not null || !expire.OnlyIfEnded),
                new Refusal(ErrorCodes.SessionNotFound, $"Session '{id}' was deleted after its retention period. Begin a new session.")
            )
        );
        Command<EraseSteps>(OnErase);
        Command<ISessionMessage>(OnMessage);
        Command<Synced>(OnSynced);
        Command<SummaryWriter.Saved>(OnSummarySaved);
        Command<PollPayment>(OnPollPayment);
        Command<RetryMissed>(missed => Self.Tell(new SessionCommands.Abandon(missed.Session, missed.Key), ActorRefs.Nobody));
        Command<PaymentStatus>(OnPolled);
        Command<Refusal>(refusal => Log.Warning("Payment status query to a payer channel failed: {0} {1}", refusal.Code, refusal.Message));
        Command<IdleCheck>(_ => OnIdleCheck());
        Command<PollLeader>(_ => PollRecoveredCalls());
        Command<CallsEnded>(OnCallsEnded);
        Command<StopEntity>(_ =>
        {
            _isStopping = true;
            WriteOrStop();
        });
    }

    /// <summary>Returns the persistence id of a session.</summary>
    public static string GetPersistenceId(string id) => Prefix + id;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "The session could not be persisted, and nothing was done. Check that the disk has free space or that the database is running, then retry."
        );

    private static TimeSpan Uptime => Context.System.Scheduler.MonotonicClock;

    private TimeSpan IdleTimeout => _state is null ? UnstartedTimeout : _options.IdleTimeout;

    /// <summary>Whether this session lives on as an account of its parent. See <see cref="AdoptSession"/>.</summary>
    private bool IsAdopted => _state is { Begun.Parent: not null, Ended: null };

    protected override void ReplyWriteFailed()
    {
        _commits.Fail(WriteFailedReply);
        _pendingRecalls.ForEach(waiting => waiting.ReplyTo.Tell(WriteFailedReply));
        _pendingRecalls.Clear();
    }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);

        // The state includes the rejected event, so it must be recovered from the journal.
        StopAfterJournalFailure();
    }

    protected override void OnSnapshotFinished()
    {
        _savingSnapshots--;
        ConfirmErasures();
    }

    private void OnErase(EraseSteps erase)
    {
        var sender = Sender;
        _summary.OnErased();
        _state = _state is null ? null : new TraceErasure(erase).Apply(_state);
        _commits.Defer(() =>
        {
            _awaitingErasure.Add(sender);
            ConfirmErasures();
        });
    }

    private void ConfirmErasures()
    {
        if (_savingSnapshots == 0 && !_summary.IsSaving)
        {
            _awaitingErasure.ForEach(sender => sender.Tell(Akka.Done.Instance));
            _awaitingErasure.Clear();
        }
    }

    private void Reply(object reply) => _commits.Reply(Sender, reply);

    private SessionState? Find(SessionId id) => _state?.Find(id);

    private void OnMessage(ISessionMessage command)
    {
        _lastUsedAt = Uptime;
        if (IsAdopted)
        {
            _adoptedSnapshot ??= SessionJournal.Format.ToBytes(_state!);
            _registry.Get<ActorKeys.Sessions>().Forward(new AdoptSession(_state!.Begun.Parent!.Value, _adoptedSnapshot, command));
            return;
        }

        var deferred = _deferredSessions.Use(command.SessionId.GetRoot());
        foreach (var earlier in _state is null ? deferred : [])
            Append(Decide(earlier).Events);

        while (command is AdoptSession adopt && _state is not null)
        {
            command = (ISessionMessage)adopt.Command;
            if (Find(command.SessionId) is null && SessionJournal.ReadSnapshot(adopt.Snapshot) is var account && Find(account.Begun.Id) is null)
                Adopt(account);
        }

        OnCommand(Find(command.SessionId), command);
    }

    private void Adopt(SessionState account)
    {
        if (_state!.FindHold(account) is null)
            return;
        Append(new SessionEvents.Adopted(account));
        ResolveOpenReservations(account);
        PollRecoveredCalls();
    }

    private void OnCommand(SessionState? state, ISessionMessage command)
    {
        switch (command)
        {
            case ScopedCommand scoped when state?.IsHiddenFrom(scoped.Scope) == true:
                Reply(SessionState.NotFound(command.SessionId));
                break;
            case ScopedCommand scoped when state?.IsUsableIn(scoped.Scope) == false:
                Reply(ProjectScope.Outside(ErrorCodes.SessionNotFound, "The session"));
                break;
            case SessionCommands.Check check when state is not null:
                Reply(_state!.Limit(state).Check(check, _options.Guard, _time.GetUtcNow()));
                break;
            case SessionCommands.LookUpIdempotencyKey recall:
                Timers.Cancel(new RetryMissed(recall.SessionId, recall.IdempotencyKey));
                Recall(recall);
                break;
            case SessionCommands.ReportTask report:
                OnTaskReported(state, report);
                break;
            case SessionCommands.ExpectTasks expected:
                _taskReports.Apply(expected);
                break;
            case SessionCommands.CheckRefund checkRefund:
                OnCheckRefund(state, checkRefund);
                break;
            case SessionCommands.Abandon abandon:
                ClaimRefund(state, abandon);
                break;
            case SessionCommands.Resolve resolve when state is not null:
                Poll(resolve.SessionId, resolve.ReservationId);
                Execute(command);
                break;
            case SessionCommands.Get when _summary.IsUnsaved:
                Execute(command);
                SaveSummaryIfDue();
                break;
            default:
                Execute(command);
                break;
        }
    }

    private void OnTaskReported(SessionState? state, SessionCommands.ReportTask report)
    {
        if (state?.Open.ContainsKey(report.Task) == true)
            _taskReports.Apply(report);
    }

    private void OnCheckRefund(SessionState? state, SessionCommands.CheckRefund check)
    {
        if (check.Payment is { } payment)
        {
            OnPaymentStatus(check.SessionId, payment);
            return;
        }

        // An open reservation without a timer belongs to a call that is still running in this process.
        if (state?.Refundable.ContainsKey(check.ReservationId) == true || Timers.IsTimerActive((check.SessionId, check.ReservationId)))
            Poll(check.SessionId, check.ReservationId);
    }

    private (ISessionEvent[] Events, Refusal? Refusal) Decide(ISessionMessage command) =>
        TaskAccounts.Decide(_state, command, _options.Guard, _time.GetUtcNow());

    private void Execute(ISessionMessage command)
    {
        var (events, refusal) = Decide(command);
        _syncsNextWrite |= refusal is null && events.Length > 0 && SessionDurability.NeedsSync(Find(command.SessionId), command);
        Append(events);
        if (refusal is not null)
        {
            Reply(refusal);
            return;
        }

        var state = Find(command.SessionId)!;
        var hasAddedStep = command is SessionCommands.Commit && events.Length > 0;
        Reply(hasAddedStep ? state.View(withTrace: false) with { Trace = [.. state.Trace.From(-1)] } : CreateReply(state, command));
    }

    private void ClaimRefund(SessionState? state, SessionCommands.Abandon abandon)
    {
        if (state?.IdempotentOperations.GetValueOrDefault(abandon.IdempotencyKey)?.Reserved is not { ChannelKey: { } channel } payment)
        {
            Reply(new Refusal(ErrorCodes.NotFound, $"The session has no paid call with idempotency key '{abandon.IdempotencyKey}'."));
            return;
        }

        _registry.Get<ActorKeys.PayerChannels>().Forward(new PayerChannelCommands.Abandon(ChannelKey.Parse(channel), payment.ReservationId, abandon.SessionId));
        if (state.DecideRefundClaim(abandon.IdempotencyKey) is { } claimed)
        {
            Append(TaskAccounts.Address(_state, abandon.SessionId, claimed));
            _commits.Defer(() => Poll(abandon.SessionId, payment.ReservationId));
        }
    }

    /// <summary>Applies events and adds them to the next write. Later replies wait for that write.</summary>
    private void Append(params ISessionEvent[] events)
    {
        foreach (var stored in events)
        {
            var (before, evt) = TaskAccounts.Unwrap(_state, stored);
            _state = TaskAccounts.Apply(_state, stored);

            // An account's reservation is never deferred, because a replay must not close the account before it.
            if (stored is SessionEvents.AmountReserved { Amount.IsZero: true, ChannelKey: null, IdempotencyKey: null } free)
            {
                _deferredReservations.Add((before!.Begun.Id, free.ReservationId), stored);
                continue;
            }

            var ended = (evt as SessionEvents.Committed)?.ReservationId ?? (evt as SessionEvents.Released)?.ReservationId;
            if (ended is not null)
                _taskReports.OnCompleted(_state, ended);

            if (ended is not null && _deferredReservations.Remove((before!.Begun.Id, ended), out var reserved))
                _commits.Add(reserved);
            _commits.Add(stored);
            if (before is not null)
                OnApplied(before, evt);
            else if (stored is SessionEvents.Begun)
                CheckIdleAfter(IdleTimeout);
        }

        if (events.Length > 0)
            WriteOrStop();
    }

    // Needs the state before the event, in which its reservation is still open.
    private void OnApplied(SessionState before, ISessionEvent evt)
    {
        var id = before.Begun.Id;
        if (before.GetTokenCharge(evt) is { } charge && _registry.TryGet<ActorKeys.Tokens>(out var tokens))
            _commits.Defer(() => tokens.Tell(charge, ActorRefs.NoSender));
        if (SharedBudgets.CreateSettlement(_state!, before, evt) is { } settlement)
            _commits.Defer(() => _registry.Get<ActorKeys.Sessions>().Tell(settlement, ActorRefs.Nobody));
        switch (evt)
        {
            case SessionEvents.Committed share when SharedBudgets.IsShare(before.Open[share.ReservationId].ChannelKey):
                // The session that paid has reported the step and its cost.
                break;
            case SessionEvents.AmountReserved reservation:
                _commits.Defer(() => WatchPayment(id, reservation));
                break;
            case SessionEvents.Released { IsDeferred: true }:
                ReplyToPendingRecalls();
                break;
            case SessionEvents.Released released:
                OnStepAdded(before, released.Step);
                break;
            case SessionEvents.Committed committed:
                if (!committed.Step.Cost.IsZero && PaysSomeone(before.Open[committed.ReservationId]))
                    _commits.Defer(() => Context.System.Report(new MoneySpent(committed.Step.Cost)));
                if (committed.MayBeRefunded && !Timers.IsTimerActive((id, committed.ReservationId)))
                    _commits.Defer(() => Poll(id, committed.ReservationId));
                OnStepAdded(before, committed.Step);
                break;
            case SessionEvents.Ended when id == _state!.Begun.Id:
                // Ended sessions are rarely read, and an agent that begins thousands would otherwise keep them all in memory.
                _commits.Defer(PassivateIfIdle);
                break;
        }
    }

    private void OnStepAdded(SessionState before, TraceStep step)
    {
        var done = new SessionStepDone(_state!.Begun.Id, step with { Index = before.Trace.Count, Input = null, Output = null });
        _commits.Defer(() => Context.System.Report(done));
        ReplyToPendingRecalls();
    }

    private void WriteOrStop()
    {
        if (_commits.BeginWrite() is { } events)
            Write(events, _state!);
        else if (_isStopping && _commits.IsIdle)
            SummarizeAndStop();
    }

    // The session's next actor could otherwise confirm an erasure while the summary is being written.
    private void SummarizeAndStop()
    {
        SaveSummaryIfDue();
        if (!_summary.IsSaving)
            HandOffWaitersAndStop();
    }

    private void SaveSummaryIfDue()
    {
        if (_summary.IsDue(LastSequenceNr) && _commits.IsIdle && _state is { } state && !IsAdopted && IsSettled(state))
        {
            var read = new SessionCommands.Get(state.Begun.Id, From: -1) { Scope = ProjectScope.Unrestricted };
            _summary.Save((SessionView)CreateReply(state, read), LastSequenceNr, Self);
        }
    }

    private void OnSummarySaved(SummaryWriter.Saved saved)
    {
        _summary.OnSaved(saved, Log);
        ConfirmErasures();
        WriteOrStop();
    }

    private void Write(List<ISessionEvent> events, SessionState state)
    {
        events.ForEach(_ => _snapshotSchedule.RecordEvent(1));
        var size = state.Trace.Steps.Count + state.Meters.Count + ((state.Completed.Count + state.RetiredKeys.Count) / IdsPerEvent);
        var isSnapshotDue = state.Ended is null && _snapshotSchedule.TryBeginSnapshot(size + (state.Accounts.Count * EventsPerAccount));
        if (isSnapshotDue)
        {
            _savingSnapshots++;

            // The snapshot includes the running free operations, so their reservations must precede it in the journal.
            events.AddRange(_deferredReservations.Values);
            _deferredReservations.Clear();
        }

        var needsSync = _syncsNextWrite;
        _syncsNextWrite = false;
        var remaining = events.Count;
        PersistAllAsync(events, _ =>
        {
            remaining--;
            if (remaining > 0)
                return;
            if (isSnapshotDue)
                SaveSnapshot(state);
            if (needsSync)
                JournalSync.RunAsync(Context.System).PipeTo(Self, success: failure => new Synced(failure));
            else
                EndWrite();
        });
    }

    private void OnSynced(Synced synced)
    {
        if (synced.Failure is null)
        {
            EndWrite();
            return;
        }

        // Recovery releases the reservations whose callers were refused.
        _commits.Fail(synced.Failure);
        ReplyWriteFailed();
        StopAfterJournalFailure();
    }

    private void EndWrite()
    {
        _commits.EndWrite();
        WriteOrStop();
    }

    // A request to this peer's own model counts against the budget, but pays nobody. A task's calls were already counted.
    private static bool PaysSomeone(SessionEvents.AmountReserved reservation) =>
        reservation is not { Operation: SessionCommands.ModelOperation, ChannelKey: null } && SessionState.CountTask(reservation.ChannelKey) == 0;

    private object? GetRecallReply(SessionCommands.LookUpIdempotencyKey recall) =>
        Find(recall.SessionId) is { } state ? state.GetRecallReply(recall) : SessionState.NotFound(recall.SessionId);

    private void Recall(SessionCommands.LookUpIdempotencyKey recall)
    {
        if (GetRecallReply(recall) is { } reply)
        {
            Reply(reply);
            return;
        }

        // Drop the oldest waiter, which is the most likely to have timed out.
        if (_pendingRecalls.Count == SessionLimits.MaxWaiters)
        {
            var message = $"Too many callers are waiting for operations of this session; the maximum is {SessionLimits.MaxWaiters}. Retry later.";
            _pendingRecalls[0].ReplyTo.Tell(new Refusal(ErrorCodes.RateLimited, message));
            _pendingRecalls.RemoveAt(0);
        }

        _pendingRecalls.Add((Sender, recall));
    }

    private void ReplyToPendingRecalls() =>
        _pendingRecalls.RemoveAll(waiting =>
        {
            var reply = GetRecallReply(waiting.Recall);
            if (reply is not null)
                _commits.Reply(waiting.ReplyTo, reply);
            return reply is not null;
        });

    private object CreateReply(SessionState state, ISessionMessage command) =>
        command switch
        {
            SessionCommands.Reserve reserve => new Reserved(reserve.SessionId, reserve.ReservationId, reserve.Amount, state.Remaining)
            {
                TokenId = state.Open[reserve.ReservationId].TokenId,
                Share = SharedBudgets.CreateReserve(_state!, state.Open[reserve.ReservationId]),
                ServesEndUsers = state.ServesEndUsers,
            },
            SessionCommands.ReportUsage usage => _state!.GetAllowance(state, usage.MeterId),
            SessionCommands.Begin => state.View(withTrace: true) with { Tasks = _taskReports.GetCounts(state) },
            SessionCommands.Get get => state.View(withTrace: false) with
            {
                Trace = state.Trace.From(get.From),
                Tasks = _taskReports.GetCounts(state),
                Outlay = get.WithTotals ? _state!.GetOutlay(state) : null,
                Totals = get.WithTotals ? state.Trace.ListTotals() : null,
            },
            SessionCommands.End end => state.View(withTrace: false) with
            {
                Trace = state.Trace.From(end.From),
                Tasks = _taskReports.GetCounts(state),
                TasksToCancel = end.Cancels ? [.. state.ListRunningTasks()] : [],
            },
            _ => state.View(withTrace: false),
        };

    // Akka's receive timeout would create a timer for every message.
    private void CheckIdleAfter(TimeSpan delay) => Timers.StartSingleTimer(typeof(IdleCheck), new IdleCheck(), delay);

    private void OnIdleCheck()
    {
        var remaining = _lastUsedAt + IdleTimeout - Uptime;
        CheckIdleAfter(remaining > TimeSpan.Zero ? remaining : IdleTimeout);
        if (remaining <= TimeSpan.Zero)
            PassivateIfIdle();
    }

    private void PassivateIfIdle()
    {
        if (_state is null || IsAdopted || IsSettled(_state))
            Context.Parent.Tell(new Passivate(StopEntity.Instance));
    }

    private bool IsSettled(SessionState session) => session.WithAccounts().All(state => state.Open.IsEmpty && !MayReceiveRefund(state));

    private bool MayReceiveRefund(SessionState state) =>
        state.Refundable.Values.Any(paid => _time.GetUtcNow() - state.Trace[paid.Step].StartedAt <= RefundTimeout);

    private sealed record IdleCheck;

    private sealed record Synced(Refusal? Failure) : INoSerializationVerificationNeeded, IDeadLetterSuppression;
}
