using System.Data.Common;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The peer-wide dependencies of the ledger.</summary>
internal sealed record LedgerServices(
    PeerOptions Options,
    PeerIdentity Identity,
    HybridClock Clock,
    TimeProvider Time,
    IPeerDirectory? Directory,
    PublicExchange Exchange,
    ISwitch Network,
    IRpc Rpc
);

/// <summary>
/// Maintains this peer's double-entry ledger, which is derived from the payments journal. The actor reads any new journal events before it answers a query. It
/// also closes and publishes settlement rounds, which total each period's payments. The only events that the actor persists itself are about these rounds.
/// Payment processing never waits for the ledger, so the ledger does not slow it down. The actor is the only entity in its shard region.
/// </summary>
internal sealed partial class LedgerActor : JournaledActor, IWithTimers
{
    /// <summary>The entity ID of the single ledger.</summary>
    public const string EntityId = "ledger";

    /// <summary>The maximum number of queries that can be queued while the ledger catches up with the journal.</summary>
    public const int MaxQueuedQueries = 256;

    private const int SnapshotEvery = 100;
    private readonly LedgerServices _services;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly Queue<(Func<LedgerStore, object?> Answer, IActorRef ReplyTo)> _waiting = new();
    private readonly CancellationTokenSource _stopping = new();
    private RoundState _state = new();
    private LedgerStore? _ledger;
    private bool _hasNotice;
    private IActorRef _replyTo = ActorRefs.Nobody;
    private bool _stepping;
    private bool _closing;
    private bool _publishing;

    public LedgerActor(LedgerServices services, IReadOnlyActorRegistry registry)
        : base("ledger", Journals.Payments)
    {
        _services = services;
        _registry = registry;
        Recover<SnapshotOffer>(offer => _state = ((RoundSnapshot)offer.Snapshot).State);
        Recover<LedgerEvents.RoundClosed>(e => _state = _state.Apply(e));
        Recover<LedgerEvents.RoundPublished>(e => _state = _state.Apply(e));
        Recover<RecoveryCompleted>(_ =>
        {
            Self.Tell(Tick.Instance);
            StartExchange();
        });

        Command<LedgerCommands.Start>(_ => ScheduleTick());
        Command<LedgerCommands.GetBalances>(m => WhenCaughtUp(ledger => LedgerQueryHandlers.Handle(ledger.Queries, m)));
        Command<LedgerCommands.GetStatement>(m => WhenCaughtUp(ledger => LedgerQueryHandlers.Handle(ledger.Queries, m)));
        Command<LedgerCommands.GetLines>(m => WhenCaughtUp(ledger => LedgerQueryHandlers.Handle(ledger.Queries, m)));
        Command<LedgerCommands.GetIncome>(m => WhenCaughtUp(ledger => LedgerQueryHandlers.Handle(ledger.Income, ledger.Spending, m)));
        Command<LedgerCommands.Audit>(m => WhenCaughtUp(ledger => BeginAudit(ledger, m)));
        Command<LedgerCommands.CloseRound>(m => WhenCaughtUp(ledger => CloseNextRound(ledger, m)));
        Command<ChannelTotalsReceived>(ContinueAudit);
        Command<AuditEnded>(_ => _auditing = false);
        Command<Tick>(_ =>
        {
            if (_hasNotice || _stepping)
            {
                ScheduleTick();
            }

            if (!_stepping)
            {
                WhenCaughtUp(ledger => CloseNextRound(ledger, request: null), ActorRefs.Nobody);
            }
        });
        Command<Step>(_ => ProjectNextPage());
        Command<PublishEnded>(OnPublishEnded);
        RegisterExchangeHandlers();
        RegisterCompactionHandlers();
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    protected override void PostStop()
    {
        _circleSettlements?.Dispose();
        _publicSettlements?.Dispose();
        _connections?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
        RefuseWaiting(new Refusal(ErrorCodes.Internal, "The ledger stopped before it could respond. Try again."));
        _ledger?.Dispose();
        base.PostStop();
    }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);
        _closing = false;
        _publishing = false;
        ScheduleTick();
    }

    /// <summary>Checks for a due round after a delay. A notice during the delay causes one more check, because it also covers later writes.</summary>
    private void ScheduleTick()
    {
        _hasNotice = Timers.IsTimerActive(nameof(Tick));
        if (!_hasNotice)
        {
            Timers.StartSingleTimer(nameof(Tick), Tick.Instance, ChannelLimits.LedgerDelay);
        }
    }

    private void WhenCaughtUp(Func<LedgerStore, object?> handler, IActorRef? replyTo = null)
    {
        if (_waiting.Count >= MaxQueuedQueries)
        {
            (replyTo ?? Sender).Tell(
                new Refusal(ErrorCodes.RateLimited, $"The ledger is busy: {MaxQueuedQueries} queries are already queued. Try again later.")
            );
            return;
        }

        _waiting.Enqueue((handler, replyTo ?? Sender));
        if (!_stepping)
        {
            _stepping = true;
            Self.Tell(Step.Instance);
        }
    }

    /// <summary>
    /// Applies the next page of journal events to the ledger. Only one page is applied at a time, so that other messages can be handled in between. After the
    /// last page, this method answers the queries that were waiting for the ledger to catch up.
    /// </summary>
    private void ProjectNextPage()
    {
        try
        {
            var ledger = _ledger ?? Open();
            if (ledger.Projection.ProjectPage() == LedgerProjection.PageSize)
            {
                Self.Tell(Step.Instance);
                return;
            }

            _stepping = false;
            for (var count = _waiting.Count; count > 0; count--)
            {
                // Dequeue only after the handler succeeds, so that a failed query is rejected along with the others.
                (var handler, _replyTo) = _waiting.Peek();
                if (handler(ledger) is { } reply)
                {
                    _replyTo.Tell(reply);
                }

                _waiting.Dequeue();
            }
        }
        catch (Exception e) when (e is DbException or DatabaseException or IOException or UnauthorizedAccessException)
        {
            Log.Warning(e, "The ledger file is unavailable and will be reopened on the next query");
            _stepping = false;
            _ledger?.Dispose();
            _ledger = null;
            RefuseWaiting(ToStorageRefusal(e));
            ScheduleTick();
        }
    }

    private static Refusal ToStorageRefusal(Exception e) =>
        new(
            ErrorCodes.Internal,
            $"Cannot access {LedgerFile.FileName} or the payments journal. No funds are affected. "
                + $"Check the disk that holds the data directory, then try again. Reason: {e.Message}"
        );

    private void PersistEvent(RoundEvent evt, IActorRef replyTo, Action then) => PersistFor(replyTo, evt, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotEvery(SnapshotEvery, () => new RoundSnapshot(_state));
            then();
        });

    private LedgerStore Open()
    {
        var ledger = _ledger = LedgerStore.Open(_services.Options, _services.Identity.PeerId.ToString(), out var replaced);
        if (replaced is not null)
        {
            Log.Warning("Discarded {0} because {1}; rebuilding it from the payments journal", LedgerFile.FileName, replaced);
        }

        ledger.EnableReplication(LedgerFile.Shared.GetWriterFactory(_services.Options, Log));
        return ledger;
    }

    private void RefuseWaiting(Refusal refusal)
    {
        while (_waiting.TryDequeue(out var waiting))
        {
            waiting.ReplyTo.Tell(refusal);
        }
    }

    private sealed record Tick
    {
        public static readonly Tick Instance = new();
    }

    private sealed record Step
    {
        public static readonly Step Instance = new();
    }
}
