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
/// One session: persists, then replies; but what costs nothing is written when it ends. It leaves memory only when no reservation is open, so a reservation
/// that is open at recovery was cut off by a crash: it is released when nothing can have been paid for it, and completed by what its payer channel knows
/// otherwise. That channel is also asked after what was paid and may still be given back.
/// </summary>
internal sealed partial class SessionActor : JournaledActor, IWithTimers
{
    /// <summary>What begins the persistence id of a session.</summary>
    public const string Prefix = "session-";

    private static readonly TimeSpan UnbegunLifetime = TimeSpan.FromSeconds(5);

    // Longer than any call runs. A payee that cannot be asked by then is asked when somebody looks at the session again.
    private static readonly TimeSpan RefundTimeout = TimeSpan.FromHours(1);

    private readonly SessionOptions _options;
    private readonly TimeProvider _time;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly List<(IActorRef ReplyTo, SessionCommands.Recall Recall)> _waiting = [];

    // A snapshot holds the whole trace, so the next one waits for as many events as the trace has steps.
    private readonly SnapshotPace _pace;

    // Reservations of free operations, by id: each is written together with what ends it, which saves every free call one of two commits.
    private readonly Dictionary<string, SessionEvents.AmountReserved> _unwritten = new(StringComparer.Ordinal);
    private SessionState? _state;

    public SessionActor(string id, SessionOptions options, TimeProvider time, IReadOnlyActorRegistry registry)
        : base(JournalOf(id), Journals.Default)
    {
        _options = options;
        _time = time;
        _registry = registry;
        _pace = new SnapshotPace(options.SnapshotEvery);

        Recover<SnapshotOffer>(offer => _state = (SessionState)offer.Snapshot);
        Recover<ISessionEvent>(happened =>
        {
            _state = SessionState.Apply(_state, happened);
            _pace.Wrote(1);
        });
        Recover<RecoveryCompleted>(_ => ResolveOpenReservations());

        Command<ISessionMessage>(OnCommand);
        Command<AskChannel>(OnAskChannel);
        Command<PaymentStatus>(OnPaymentStatus);
        Command<Refusal>(refusal => Log.Warning("A payer channel could not tell what became of a payment: {0} {1}", refusal.Code, refusal.Message));
        Command<ReceiveTimeout>(_ => PassivateWhenNothingIsOpen());
        Command<AskGateway>(_ => AskAfterMovedCalls());
        Command<CallsEnded>(OnCallsEnded);
        Command<StopEntity>(_ => HandOver());
    }

    /// <summary>A session's persistence id.</summary>
    public static string JournalOf(string id) => Prefix + id;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object Unwritten =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "The session could not be written, and nothing was done; see that the disk has room, or that the database runs, then try again."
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

        if (command is SessionCommands.Recall recall && _state is not null)
        {
            Recall(recall);
            return;
        }

        if (command is SessionCommands.CheckRefund heard)
        {
            // An open reservation without a timer belongs to a call that still runs here.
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

            // Few ask for an ended session, and agents that begin thousands would have them all in memory.
            if (happened is SessionEvents.Ended)
                PassivateWhenNothingIsOpen();
            else if (_pace.IsDue(_state!.Trace.Count))
                Snapshot();
        });
    }

    private void OnWritten(ISessionEvent written)
    {
        _pace.Wrote(1);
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

    /// <summary>A snapshot has all reservations, so the journal must have them before it.</summary>
    private void Snapshot()
    {
        if (_unwritten.Count == 0)
            SaveSnapshot(_state);
        else
            PersistAllFor(ActorRefs.Nobody, _unwritten.Values.ToArray<ISessionEvent>(), OnWritten, () => SaveSnapshot(_state));
    }

    private void Recall(SessionCommands.Recall recall)
    {
        if (_state!.Find(recall) is { } answer)
        {
            Sender.Tell(answer);
            return;
        }

        // Who waited longest has most likely given up.
        if (_waiting.Count == SessionLimits.Waiting)
        {
            _waiting[0]
                .ReplyTo.Tell(new Refusal(ErrorCodes.RateLimited, $"{SessionLimits.Waiting} callers wait for operations of this session; try again later."));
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

    /// <summary>Nobody waits for what is completed after a crash.</summary>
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
