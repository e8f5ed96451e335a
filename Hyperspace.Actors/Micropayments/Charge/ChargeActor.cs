using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// Manages the payments (charges) that one payer makes to this peer for HTTP requests. The actor persists each decision of <see cref="ChargeState"/> before
/// replying, and settles charges on chain when they are due. Events that occur during a journal write are batched, so many payments share one disk flush. A
/// failed write stops the actor, because the in-memory state may contain changes that were not persisted.
/// </summary>
internal sealed partial class ChargeActor : JournaledActor, IWithTimers
{
    private const int MaxWaiting = 4096;
    private const int MinEventsPerSnapshot = 1000;
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(10);

    // Wallet addresses are free, so an address that never paid must not occupy memory or the payer list.
    private static readonly TimeSpan NewPayerIdleTimeout = TimeSpan.FromSeconds(2);

    private readonly PayOptions _options;
    private readonly TimeProvider _time;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ChargeTimeouts _times;
    private readonly ChargeSettler _settler;

    // Payments that wait until the payer is on the list of charged payers.
    private readonly Queue<(IActorRef Sender, ChargeCommands.Accept Accept)> _awaitingListing = new();

    // A payment must not be settled until its Served event is in the journal.
    private readonly HashSet<string> _unpersistedServedIds = new(StringComparer.Ordinal);
    private ChargeState _state;

    // The next batch collects applied events and their replies while the current batch is written.
    private List<object> _nextBatchEvents = [];
    private List<(IActorRef To, object Reply)> _nextBatchReplies = [];

    // The current batch's replies are sent when none of its events remains to be written.
    private List<(IActorRef To, object Reply)> _currentBatchReplies = [];
    private int _currentBatchRemaining;

    private bool _isListed;
    private long _snapshotAt;
    private DateTimeOffset _retriedAt;
    private ulong _fundsAtRetry;

    public ChargeActor(PayerKey payerKey, PayOptions options, ChargeTimeouts times, TimeProvider time, IReadOnlyActorRegistry registry, ChargeSettler settler)
        : base("charge-" + payerKey, Journals.Payments)
    {
        _state = new ChargeState(payerKey);
        _options = options;
        _times = times;
        _time = time;
        _registry = registry;
        _settler = settler;

        Recover<SnapshotOffer>(offer =>
        {
            _state = ((ChargeSnapshot)offer.Snapshot).State;
            _snapshotAt = offer.Metadata.SequenceNr;
        });
        Recover<RecoveryCompleted>(_ =>
        {
            Context.SetReceiveTimeout(IsNewPayer ? NewPayerIdleTimeout : IdleTimeout);
            UpdateSettlementTimer();
        });

        Recover<object>(evt => _state = _state.Apply(evt));
        Command<ChargeCommands.Accept>(Accept);
        Command<ChargeCommands.Served>(served => PersistAndReply(_state.Decide(served)));
        Command<ChargeCommands.Failed>(failed => PersistAndReply(_state.Decide(failed, _time.GetUtcNow())));
        Command<ChargeCommands.Get>(_ => PersistAndReply(new ChargeDecision(null, _state.ToView())));
        Command<ChargeCommands.GetUsage>(query => PersistAndReply(_state.Decide(query)));
        Command<ChargeCommands.Settle>(_ =>
        {
            // A sale that is settled immediately must not also poll the node for every earlier sale.
            var settleable = _state.GetSettleable(_time.GetUtcNow()).ToList();
            if (settleable.TrueForAll(payment => _state.Submitted.Contains(payment.Authorization.PaymentId)))
            {
                _queue.ResumePending();
            }

            Settle(settleable);
            PersistAndReply(new ChargeDecision(null, _state.ToView()));
        });
        Command<Listed>(OnListed);
        Command<Tick>(_ => CheckSettlements());
        Command<SettlementProgress>(OnSettlement);
        Command<ReceiveTimeout>(_ => PassivateIfIdle());
        Command<ChargedPayerListed>(_ => { });
        Command<Refusal>(refusal => Log.Warning("Failed to remove {0} from the payer list: {1}", PersistenceId, refusal.Message));
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    private bool IsNewPayer => LastSequenceNr == 0 && !_isListed && _awaitingListing.Count == 0;

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);
        StopAfterJournalFailure();
    }

    private void Accept(ChargeCommands.Accept accept)
    {
        if (_nextBatchReplies.Count + _awaitingListing.Count >= MaxWaiting)
        {
            Sender.Tell(
                new Refusal(ErrorCodes.RateLimited, "Too many payments from this wallet address are waiting to be persisted. Nothing was charged. Try again.")
            );
            return;
        }

        if (IsNewPayer && _state.Decide(accept, _options, _time.GetUtcNow()).Reply is Refusal refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        if (!_isListed)
        {
            // Add the payer to the list before accepting a charge, so that its actor is reactivated after a restart.
            _awaitingListing.Enqueue((Sender, accept));
            if (_awaitingListing.Count == 1)
            {
                _registry
                    .Get<ActorKeys.ChargedPayers>()
                    .AskAsync<object>(new ChargedPayerCommands.Add(_state.PayerKey), ListTimeout)
                    .PipeTo(Self, success: reply => new Listed(reply is ChargedPayerListed), failure: _ => new Listed(false));
            }

            return;
        }

        ProcessAccept(Sender, accept);
    }

    private void OnListed(Listed listed)
    {
        _isListed = listed.Ok;
        Context.SetReceiveTimeout(IdleTimeout);
        while (_awaitingListing.TryDequeue(out var waiting))
        {
            if (listed.Ok)
            {
                ProcessAccept(waiting.Sender, waiting.Accept);
            }
            else
            {
                waiting.Sender.Tell(WriteFailedReply);
            }
        }
    }

    private void ProcessAccept(IActorRef sender, ChargeCommands.Accept accept)
    {
        // The journal stores milliseconds, and the recovered state must equal the live state.
        var now = DateTimeOffset.FromUnixTimeMilliseconds(_time.GetUtcNow().ToUnixTimeMilliseconds());
        var decision = _state.Decide(accept, _options, now);
        if (decision.Reply is ChargeAccepted { IsDuplicate: false } accepted)
        {
            _state = _state with { InService = _state.InService.Add(accepted.PaymentId) };
        }

        PersistAndReply(decision, sender);
        switch (decision.Reply)
        {
            case Refusal { Code: ErrorCodes.PayerOwes } when now - _retriedAt >= RetryInterval || accept.Funds.MicroUnits > _fundsAtRetry:
                _retriedAt = now;
                _fundsAtRetry = accept.Funds.MicroUnits;
                foreach (var retried in _state.GetRetries(now))
                {
                    ApplyAndPersist(retried);
                }

                break;
            case Refusal { Code: ErrorCodes.RateLimited } when !_queue.HasBacklog:
                Settle(_state.GetSettleable(now));
                break;
        }
    }

    private void PersistAndReply(ChargeDecision decision) => PersistAndReply(decision, Sender);

    private void PersistAndReply(ChargeDecision decision, IActorRef replyTo)
    {
        _nextBatchReplies.Add((replyTo, decision.Reply));
        if (decision.Event is { } evt)
        {
            ApplyAndPersist(evt);
        }
        else
        {
            Write();
        }
    }

    private void ApplyAndPersist(object evt)
    {
        _state = _state.Apply(evt);
        _nextBatchEvents.Add(evt);
        if (evt is ChargeEvents.Served served)
        {
            _unpersistedServedIds.Add(served.PaymentId);
        }

        Write();
    }

    /// <summary>Persists the pending events. If a write is already in progress, the events are written together after it completes.</summary>
    private void Write()
    {
        if (_currentBatchRemaining > 0)
        {
            return;
        }

        _currentBatchReplies = _nextBatchReplies;
        _nextBatchReplies = [];
        if (_nextBatchEvents.Count == 0)
        {
            SendReplies();
            return;
        }

        var events = _nextBatchEvents;
        _nextBatchEvents = [];
        _currentBatchRemaining = events.Count;
        PersistAllAsync(events, evt =>
        {
            OnEventPersisted(evt);
            _currentBatchRemaining--;
            if (_currentBatchRemaining == 0)
            {
                OnBatchPersisted(events);
            }
        });
    }

    private void OnEventPersisted(object evt)
    {
        if (evt is ChargeEvents.Served served)
        {
            _unpersistedServedIds.Remove(served.PaymentId);
        }
        else if (evt is ChargeEvents.Submitted submitted)
        {
            Submit(submitted.PaymentId);
        }
        else if (evt is ChargeEvents.Broadcast broadcast)
        {
            Submit(broadcast.PaymentId);
        }

        RecordTelemetry(evt);
        ChargeFaults.HitAfter(evt);
    }

    private void RecordTelemetry(object evt)
    {
        switch (evt)
        {
            case ChargeEvents.Accepted accepted:
                PeerTelemetry.RecordIncome(accepted.Authorization.Value);
                break;
            case ChargeEvents.Refunded refunded when _state.Payments.TryGetValue(refunded.PaymentId, out var payment):
                PeerTelemetry.RecordRefund(new Amount(payment.Micro, payment.Authorization.Value.Currency));
                break;
            case ChargeEvents.Served { UnusedMicro: > 0 } served when _state.Payments.TryGetValue(served.PaymentId, out var payment):
                PeerTelemetry.RecordRefund(new Amount(served.UnusedMicro, payment.Authorization.Value.Currency));
                break;
        }
    }

    private void OnBatchPersisted(List<object> events)
    {
        UpdateSettlementTimer();
        SendReplies();
        if (LastSequenceNr - _snapshotAt >= Math.Max(MinEventsPerSnapshot, _state.Payments.Count) && _nextBatchEvents.Count == 0)
        {
            _snapshotAt = LastSequenceNr;
            SaveSnapshot(new ChargeSnapshot(_state));
        }

        if (!_queue.HasBacklog)
        {
            Settle(_state.GetDueAfter(events, _options, _time.GetUtcNow()));
        }

        if (_nextBatchEvents.Count > 0 || _nextBatchReplies.Count > 0)
        {
            Write();
        }
    }

    private void SendReplies()
    {
        foreach (var (to, reply) in _currentBatchReplies)
        {
            to.Tell(reply);
        }

        _currentBatchReplies = [];
    }

    protected override void ReplyWriteFailed()
    {
        foreach (var (to, _) in _currentBatchReplies.Concat(_nextBatchReplies))
        {
            to.Tell(WriteFailedReply);
        }

        foreach (var (to, _) in _awaitingListing)
        {
            to.Tell(WriteFailedReply);
        }

        _currentBatchReplies = [];
        _nextBatchReplies = [];
        _awaitingListing.Clear();
    }

    private void PassivateIfIdle()
    {
        if (_state.UnsettledMicro > 0 || _currentBatchRemaining > 0 || _awaitingListing.Count > 0 || !_state.InService.IsEmpty)
        {
            return;
        }

        if (_isListed)
        {
            _isListed = false;
            _registry.Get<ActorKeys.ChargedPayers>().Tell(new ChargedPayerCommands.Remove(_state.PayerKey));
        }

        Context.Parent.Tell(new Passivate(StopEntity.Instance));
    }

    private sealed record Listed(bool Ok);

    private sealed record SettlementProgress(string PaymentId, SettlementStep Step);

    private sealed record Tick
    {
        public static readonly Tick Instance = new();
    }
}
