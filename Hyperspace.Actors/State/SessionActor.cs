using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>
/// The persistent actor for one session. Each event is persisted before the reply is sent, except that a free operation is persisted only when it ends. The
/// actor passivates only when no reservation is open, so a reservation that is open at recovery was interrupted by a crash. Such a reservation is released if
/// nothing can have been paid for it, and is otherwise completed from the status that its payer channel reports. The actor also polls that channel for payments
/// that may still be refunded.
/// </summary>
internal sealed partial class SessionActor : JournaledActor, IWithTimers
{
    /// <summary>The prefix of a session's persistence id.</summary>
    public const string Prefix = "session-";

    private static readonly TimeSpan UnbegunLifetime = TimeSpan.FromSeconds(5);

    // Longer than any call can run. If the payee is still unreachable by then, it is queried the next time the session is loaded.
    private static readonly TimeSpan RefundTimeout = TimeSpan.FromHours(1);

    private readonly SessionOptions _options;
    private readonly TimeProvider _time;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly List<(IActorRef ReplyTo, SessionCommands.LookUpIdempotencyKey Recall)> _waiting = [];

    // A snapshot contains the whole trace, so the next snapshot waits for as many events as the trace has steps.
    private readonly SnapshotPolicy _pace;

    // Reservations of free operations, by id. Each is persisted together with its completion event, so a free call needs one commit instead of two.
    private readonly Dictionary<string, SessionEvents.AmountReserved> _unwritten = new(StringComparer.Ordinal);
    private SessionState? _state;

    public SessionActor(string id, SessionOptions options, TimeProvider time, IReadOnlyActorRegistry registry)
        : base(JournalOf(id), Journals.Default)
    {
        _options = options;
        _time = time;
        _registry = registry;
        _pace = new SnapshotPolicy(options.SnapshotEvery);

        Recover<SnapshotOffer>(offer => _state = (SessionState)offer.Snapshot);
        Recover<ISessionEvent>(happened =>
        {
            _state = SessionState.Apply(_state, happened);
            _pace.RecordEvent(1);
        });
        Recover<RecoveryCompleted>(_ => ResolveOpenReservations());

        Command<ISessionMessage>(OnCommand);
        Command<AskChannel>(OnAskChannel);
        Command<PaymentStatus>(OnPaymentStatus);
        Command<Refusal>(refusal => Log.Warning("Payment status query to a payer channel failed: {0} {1}", refusal.Code, refusal.Message));
        Command<ReceiveTimeout>(_ => PassivateWhenNothingIsOpen());
        Command<AskGateway>(_ => AskAfterMovedCalls());
        Command<CallsEnded>(OnCallsEnded);
        Command<StopEntity>(_ => HandOver());
    }

    /// <summary>Returns the persistence id of a session.</summary>
    public static string JournalOf(string id) => Prefix + id;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "The session could not be persisted, and nothing was done. Check that the disk has free space or that the database is running, then retry."
        );

    protected override void PreStart()
    {
        base.PreStart();
        SetReceiveTimeout(UnbegunLifetime);
    }

    private void OnCommand(ISessionMessage command)
    {
        var now = _time.GetUtcNow();
        if (command is SessionCommands.Check check && _state is not null)
        {
            Sender.Tell(_state.Check(check, _options.Guard, now));
            return;
        }

        if (command is SessionCommands.LookUpIdempotencyKey recall && _state is not null)
        {
            Recall(recall);
            return;
        }

        if (command is SessionCommands.CheckRefund heard)
        {
            // An open reservation without a timer belongs to a call that is still running in this process.
            if (_state?.Refundable.ContainsKey(heard.ReservationId) == true || Timers.IsTimerActive(heard.ReservationId))
                Self.Tell(new AskChannel(heard.ReservationId, _options.FirstResolveDelay));
            return;
        }

        if (command is SessionCommands.Resolve resolve && _state is not null)
            Self.Tell(new AskChannel(resolve.ReservationId, _options.FirstResolveDelay));

        var decision = SessionState.Decide(_state, command, _options.Guard, now);
        if (decision.Refusal is { } refusal)
            Sender.Tell(refusal);
        else if (decision.Event is SessionEvents.AmountReserved { Amount.IsZero: true, ChannelKey: null, IdempotencyKey: null } free)
        {
            _unwritten.Add(free.ReservationId, free);
            _state = SessionState.Apply(_state, free);
            Sender.Tell(Reply(_state, command));
        }
        else if (decision.Event is { } happened)
            PersistEvent(Sender, happened, state =>
            {
                Sender.Tell(happened is SessionEvents.Committed ? state.View(withTrace: false) with { Trace = [state.Trace[^1]] } : Reply(state, command));
                if (happened is SessionEvents.Committed { MayBeRefunded: true } paid)
                    Self.Tell(new AskChannel(paid.ReservationId, _options.FirstResolveDelay));
            });
        else
            Sender.Tell(Reply(_state!, command));
    }

    private void PersistEvent(IActorRef replyTo, ISessionEvent happened, Action<SessionState> then)
    {
        var ended = (happened as SessionEvents.Committed)?.ReservationId ?? (happened as SessionEvents.Released)?.ReservationId ?? "";
        ISessionEvent[] events = _unwritten.TryGetValue(ended, out var reserved) ? [reserved, happened] : [happened];
        PersistAllFor(replyTo, events, OnWritten, () =>
        {
            then(_state!);
            if (happened is SessionEvents.Committed or SessionEvents.Released)
            {
                AnswerWaiting();
                Context.System.Report(new SessionStepDone(_state!.Begun.Id, _state.Trace[^1] with { Input = null, Output = null }));
            }

            // Ended sessions are rarely read, and an agent that begins thousands would otherwise keep them all in memory.
            if (happened is SessionEvents.Ended)
                PassivateWhenNothingIsOpen();
            else if (_pace.IsDue(_state!.Trace.Count))
                Snapshot();
        });
    }

    private void OnWritten(ISessionEvent written)
    {
        _pace.RecordEvent(1);
        if (written is SessionEvents.AmountReserved reserved && _unwritten.Remove(reserved.ReservationId))
            return;
        _state = SessionState.Apply(_state, written);
        if (LastSequenceNr == 1)
            SetReceiveTimeout(_options.IdleAfter);
        if (written is SessionEvents.AmountReserved made)
            WatchPayment(made);
        if (written is SessionEvents.Committed { Step.Cost.IsZero: false } committed)
            Context.System.Report(new MoneySpent(committed.Step.Cost));
    }

    /// <summary>Saves a snapshot. The snapshot contains all reservations, so deferred reservations are persisted to the journal first.</summary>
    private void Snapshot()
    {
        if (_unwritten.Count == 0)
            SaveSnapshot(_state);
        else
            PersistAllFor(ActorRefs.Nobody, _unwritten.Values.ToArray<ISessionEvent>(), OnWritten, () => SaveSnapshot(_state));
    }

    private void Recall(SessionCommands.LookUpIdempotencyKey recall)
    {
        if (_state!.Find(recall) is { } answer)
        {
            Sender.Tell(answer);
            return;
        }

        // Drop the oldest waiter, which is the most likely to have timed out.
        if (_waiting.Count == SessionLimits.Waiting)
        {
            _waiting[0]
                .ReplyTo.Tell(new Refusal(ErrorCodes.RateLimited, $"Too many callers are waiting for operations of this session; the maximum is {SessionLimits.Waiting}. Retry later."));
            _waiting.RemoveAt(0);
        }

        _waiting.Add((Sender, recall));
    }

    private void AnswerWaiting() =>
        _waiting.RemoveAll(waiting =>
        {
            var answer = _state!.Find(waiting.Recall);
            if (answer is not null)
                waiting.ReplyTo.Tell(answer);
            return answer is not null;
        });

    /// <summary>Persists an event that no caller is waiting for, such as a completion after a crash.</summary>
    private void PersistUnasked(ISessionEvent happened) => PersistEvent(ActorRefs.Nobody, happened, _ => { });

    private static object Reply(SessionState state, ISessionMessage command) =>
        command switch
        {
            SessionCommands.Reserve reserve => new Reserved(reserve.SessionId, reserve.ReservationId, reserve.Amount, state.Remaining),
            SessionCommands.Begin or SessionCommands.Get or SessionCommands.End => state.View(withTrace: true),
            _ => state.View(withTrace: false),
        };

    private void PassivateWhenNothingIsOpen()
    {
        if (
            _state is null
            || (_state.Open.IsEmpty && _state.Refundable.Values.All(paid => _time.GetUtcNow() - _state.Trace[paid.Step].StartedAt > RefundTimeout))
        )
            Context.Parent.Tell(new Passivate(StopEntity.Instance));
    }
}
