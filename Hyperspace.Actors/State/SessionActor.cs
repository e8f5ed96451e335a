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
/// The persistent actor for one session. Each event is persisted before the reply is sent, except that an operation that costs nothing is persisted only when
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

    private static readonly TimeSpan UnstartedTimeout = TimeSpan.FromSeconds(5);

    // Longer than any call can run. If the payee is still unreachable by then, it is queried the next time the session is loaded.
    private static readonly TimeSpan RefundTimeout = TimeSpan.FromHours(1);

    private readonly SessionOptions _options;
    private readonly TimeProvider _time;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly List<(IActorRef ReplyTo, SessionCommands.LookUpIdempotencyKey Recall)> _pendingRecalls = [];

    // A snapshot contains the whole trace, so the next snapshot waits for as many events as the trace has steps.
    private readonly SnapshotPolicy _snapshotSchedule;

    // Reservations of free operations, by id. Each is persisted together with its completion event, so a free call needs one commit instead of two.
    private readonly Dictionary<string, SessionEvents.AmountReserved> _deferredReservations = new(StringComparer.Ordinal);
    private readonly GroupCommit<ISessionEvent> _commits = new();
    private SessionState? _state;
    private TimeSpan _lastUsedAt;
    private bool _isStopping;

    public SessionActor(string id, SessionOptions options, TimeProvider time, IReadOnlyActorRegistry registry)
        : base(GetPersistenceId(id), Journals.Default)
    {
        _options = options;
        _time = time;
        _registry = registry;
        _snapshotSchedule = new SnapshotPolicy(options.MinEventsPerSnapshot);

        Recover<SnapshotOffer>(offer => _state = (SessionState)offer.Snapshot);
        Recover<ISessionEvent>(evt =>
        {
            _state = SessionState.Apply(_state, evt);
            _snapshotSchedule.RecordEvent(1);
        });
        Recover<RecoveryCompleted>(_ =>
        {
            _lastUsedAt = Uptime;
            CheckIdleAfter(IdleTimeout);
            ResolveOpenReservations();
            _funding = _state is null ? SessionFunding.Initial : SessionFunding.Unknown;
        });

        Command<ExpireSession>(expire =>
            Expire<ISessionMessage>(
                expire,
                _commits.IsIdle && _state is { Open.IsEmpty: true, Refundable.IsEmpty: true } && (_state.Ended is not null || !expire.OnlyIfEnded),
                new Refusal(ErrorCodes.SessionNotFound, $"Session '{id}' was deleted after its retention period. Begin a new session.")
            )
        );
        Command<ISessionMessage>(ExecuteWhenFunded);
        Command<DrawCompleted>(OnDrawCompleted);
        Command<RetryDraw>(_ => OnRetryDraw());
        Command<PollPayment>(OnPollPayment);
        Command<RetryMissed>(missed => Self.Tell(new SessionCommands.Abandon(_state!.Begun.Id, missed.Key), ActorRefs.Nobody));
        Command<PaymentStatus>(payment =>
        {
            OnPaymentStatus(payment);
            DrawIfNeeded();
        });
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

    protected override void ReplyWriteFailed()
    {
        _commits.Fail(WriteFailedReply);
        _pendingRecalls.ForEach(waiting => waiting.ReplyTo.Tell(WriteFailedReply));
        _pendingRecalls.Clear();
        while (_unfunded.TryDequeue(out var unfunded))
            unfunded.Caller.Tell(WriteFailedReply);
    }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);

        // The state includes the rejected event, so it must be recovered from the journal.
        StopAfterJournalFailure();
    }

    private void Reply(object reply) => _commits.Reply(Caller, reply);

    private Refusal? CheckScope(ISessionMessage command) =>
        command switch
        {
            ScopedCommand scoped when _state?.IsHiddenFrom(scoped.Scope) == true => SessionState.NotFound(command.SessionId),
            ScopedCommand scoped when _state?.IsUsableIn(scoped.Scope) == false => ProjectScope.Outside(ErrorCodes.SessionNotFound, "The session"),
            _ => null,
        };

    private void OnCommand(ISessionMessage command)
    {
        _lastUsedAt = Uptime;
        var now = _time.GetUtcNow();
        switch (command)
        {
            case SessionCommands.Check check when _state is not null:
                Reply(_funding.Limit(_state, check)!.Check(check, _options.Guard, now));
                break;
            case SessionCommands.LookUpIdempotencyKey recall when _state is not null:
                Timers.Cancel(new RetryMissed(recall.IdempotencyKey));
                Recall(recall);
                break;
            case SessionCommands.CheckRefund checkRefund:
                OnCheckRefund(checkRefund);
                break;
            case SessionCommands.Abandon abandon:
                ClaimRefund(abandon);
                break;
            case SessionCommands.Resolve resolve when _state is not null:
                Self.Tell(new PollPayment(resolve.ReservationId, _options.InitialResolveDelay));
                Execute(command, now);
                break;
            default:
                Execute(command, now);
                break;
        }
    }

    private void OnCheckRefund(SessionCommands.CheckRefund check)
    {
        if (check.Payment is { } payment)
        {
            OnPaymentStatus(payment);
            return;
        }

        // An open reservation without a timer belongs to a call that is still running in this process.
        if (_state?.Refundable.ContainsKey(check.ReservationId) == true || Timers.IsTimerActive(check.ReservationId))
            Self.Tell(new PollPayment(check.ReservationId, _options.InitialResolveDelay));
    }

    private void Execute(ISessionMessage command, DateTimeOffset now)
    {
        var decision = SessionState.Decide(_funding.Limit(_state, command), command, _options.Guard, now);
        if (decision.Refusal is { } refusal)
        {
            Reply(refusal);
            return;
        }

        if (decision.Event is { } evt)
            Append(evt);
        if (decision.Event is SessionEvents.Committed { MayBeRefunded: true } paid)
            PollAfterWrite(paid.ReservationId);
        Reply(decision.Event is SessionEvents.Committed ? _state!.View(withTrace: false) with { Trace = [_state.Trace[^1]] } : CreateReply(_state!, command));
    }

    private void PollAfterWrite(string reservationId) => _commits.Defer(() => Self.Tell(new PollPayment(reservationId, _options.InitialResolveDelay)));

    private void ClaimRefund(SessionCommands.Abandon abandon)
    {
        if (_state?.IdempotentOperations.GetValueOrDefault(abandon.IdempotencyKey)?.Reserved is not { ChannelKey: { } channel } payment)
        {
            Reply(new Refusal(ErrorCodes.NotFound, $"The session has no paid call with idempotency key '{abandon.IdempotencyKey}'."));
            return;
        }

        _registry
            .Get<ActorKeys.PayerChannels>()
            .Tell(new PayerChannelCommands.Abandon(ChannelKey.Parse(channel), payment.ReservationId, abandon.SessionId), Caller);
        if (_state.DecideRefundClaim(abandon.IdempotencyKey) is { } claimed)
        {
            Append(claimed);
            PollAfterWrite(payment.ReservationId);
        }
    }

    /// <summary>Applies an event and adds it to the next write. Later replies wait for that write.</summary>
    private void Append(ISessionEvent evt)
    {
        if (evt is SessionEvents.AmountReserved { Amount.IsZero: true, ChannelKey: null, IdempotencyKey: null } free)
        {
            _deferredReservations.Add(free.ReservationId, free);
            _state = SessionState.Apply(_state, free);
            return;
        }

        var ended = (evt as SessionEvents.Committed)?.ReservationId ?? (evt as SessionEvents.Released)?.ReservationId;
        if (ended is not null && _deferredReservations.Remove(ended, out var reserved))
            _commits.Add(reserved);
        _commits.Add(evt);
        ReportCostAfterWrite(evt);
        _state = SessionState.Apply(_state, evt);
        OnApplied(evt);
        WriteOrStop();
    }

    // Needs the state before the event, in which its reservation is still open.
    private void ReportCostAfterWrite(ISessionEvent evt)
    {
        if (evt is SessionEvents.Committed { Step.Cost.IsZero: false } committed && !IsOwnModelRequest(committed))
            _commits.Defer(() => Context.System.Report(new MoneySpent(committed.Step.Cost)));
        if (_state?.GetTokenCharge(evt) is { } charge && _registry.TryGet<ActorKeys.Tokens>(out var tokens))
            _commits.Defer(() => tokens.Tell(charge, ActorRefs.NoSender));
    }

    private void OnApplied(ISessionEvent evt)
    {
        switch (evt)
        {
            case SessionEvents.Begun:
                CheckIdleAfter(IdleTimeout);
                break;
            case SessionEvents.AmountReserved reservation:
                _commits.Defer(() => WatchPayment(reservation));
                break;
            case SessionEvents.Released { IsDeferred: true }:
                ReplyToPendingRecalls();
                break;
            case SessionEvents.Committed or SessionEvents.Released:
                var done = new SessionStepDone(_state!.Begun.Id, _state.Trace[^1] with { Input = null, Output = null });
                _commits.Defer(() => Context.System.Report(done));
                ReplyToPendingRecalls();
                break;
            case SessionEvents.Ended:
                // Ended sessions are rarely read, and an agent that begins thousands would otherwise keep them all in memory.
                _commits.Defer(PassivateIfIdle);
                break;
        }
    }

    private void WriteOrStop()
    {
        if (_commits.BeginWrite() is { } events)
            Write(events, _state!);
        else if (_isStopping && _commits.IsIdle)
            HandOffWaitersAndStop();
    }

    private void Write(List<ISessionEvent> events, SessionState state)
    {
        events.ForEach(_ => _snapshotSchedule.RecordEvent(1));
        var size = state.Trace.Steps.Count + state.Meters.Count + ((state.Completed.Count + state.RetiredKeys.Count) / IdsPerEvent);
        var isSnapshotDue = state.Ended is null && _snapshotSchedule.TryBeginSnapshot(size);
        if (isSnapshotDue)
        {
            // The snapshot includes the running free operations, so their reservations must precede it in the journal.
            events.AddRange(_deferredReservations.Values);
            _deferredReservations.Clear();
        }

        var remaining = events.Count;
        PersistAllAsync(events, _ =>
        {
            remaining--;
            if (remaining > 0)
                return;
            _commits.EndWrite();
            if (isSnapshotDue)
                SaveSnapshot(state);
            WriteOrStop();
        });
    }

    // A request to this peer's own model counts against the budget, but pays nobody.
    private bool IsOwnModelRequest(SessionEvents.Committed committed) =>
        _state!.Open[committed.ReservationId] is { Operation: SessionCommands.ModelOperation, ChannelKey: null };

    private void Recall(SessionCommands.LookUpIdempotencyKey recall)
    {
        if (_state!.GetRecallReply(recall) is { } reply)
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

        _pendingRecalls.Add((Caller, recall));
    }

    private void ReplyToPendingRecalls() =>
        _pendingRecalls.RemoveAll(waiting =>
        {
            var reply = _state!.GetRecallReply(waiting.Recall);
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
                ServesEndUsers = state.ServesEndUsers,
            },
            SessionCommands.ReportUsage usage => _funding.GetAllowance(state, usage.MeterId),
            SessionCommands.Draw draw => new Drawn(state.Open[draw.ReservationId].Amount, state.Open[draw.ReservationId].Revision),
            SessionCommands.Begin => state.View(withTrace: true),
            SessionCommands.Get get => state.View(withTrace: false) with
            {
                Trace = state.Trace.From(get.From),
                Totals = get.WithTotals ? state.Trace.ListTotals() : null,
            },
            SessionCommands.End end => state.View(withTrace: false) with { Trace = state.Trace.From(end.From) },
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
        var isDrawing = _state is { Ended: null } && (_draw is not null || Timers.IsTimerActive(typeof(RetryDraw)));
        if (_state is null || (_state.Open.IsEmpty && !isDrawing && !MayReceiveRefund(_state)))
            Context.Parent.Tell(new Passivate(StopEntity.Instance));
    }

    private bool MayReceiveRefund(SessionState state) =>
        state.Refundable.Values.Any(paid => _time.GetUtcNow() - state.Trace[paid.Step].StartedAt <= RefundTimeout);

    private sealed record IdleCheck;
}
