using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Manages one outgoing payment channel. The actor opens the channel with the payee, and queues payments while too many vouchers are unconfirmed. Each decision
/// of <see cref="PayerChannelState"/> is persisted before the actor signs or replies. After a restart, the actor asks the payee whether the unconfirmed
/// vouchers were accepted. It also asks if a voucher's outcome is reported as <see cref="PaymentOutcome.Unknown"/> or is not reported in time.
/// </summary>
internal sealed partial class PayerChannelActor : PayChannelActor<PayerChannelState>
{
    private const string SweepTimer = "sweep";
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);
    private readonly PayerContext _payer;
    private readonly VoucherSigner _signer;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly PaymentQueue _waiting;
    private readonly Dictionary<string, VoucherTimeout> _inFlight = new(StringComparer.Ordinal);
    private readonly Dictionary<string, List<IActorRef>> _outcomeWaiters = new(StringComparer.Ordinal);
    private TimeSpan _retryAfter;
    private bool _hasSeenRefunds;

    public PayerChannelActor(ChannelKey channelKey, PayerContext payer, IReadOnlyActorRegistry registry)
        : base(
            "payer-channel-" + channelKey,
            new PayerChannelState(channelKey) { Window = payer.Window },
            state => new PayerChannelSnapshot(state),
            snapshot => ((PayerChannelSnapshot)snapshot).State with { Window = payer.Window },
            (state, e) => state.Apply(e)
        )
    {
        (_payer, _registry) = (payer, registry);
        _signer = new VoucherSigner(payer.Identity.Wallet);
        _waiting = new PaymentQueue(payer.Time, payer.Timeouts.QueueTimeout);
        Command<PayerChannelCommands.Pay>(pay => Pay(pay, Sender));
        Command<PayerChannelCommands.GetVoucher>(repeat => CommitAndReply(null, GetExistingVoucher(repeat.RequestId)));
        Command<PayerChannelCommands.ReportOutcome>(ReportOutcome);
        Command<MeteringCommands.Raise>(Raise);
        Command<MeteringCommands.EndStream>(EndStream);
        Command<PayerChannelCommands.Resolve>(resolve => ReplyWithOutcome(resolve.RequestId, resolve.SessionId, includeRefunds: true));
        Command<PayerChannelCommands.ApplyRefund>(ApplyRefund);
        Command<PayerChannelCommands.Abandon>(Abandon);
        Command<PayerChannelCommands.Get>(_ => CommitAndReply(null, State.ToView()));
        Command<PayerChannelCommands.GetHistory>(_ => CommitAndReply(null, State.GetHistory()));
        Command(AfterReconciliation<PayerChannelCommands.Send>(Send));
        Command<RequestStatus>(OnStatus);
        Command<Sweep>(_ => OnSweep());
        Command<ChannelsReported>(OnChannelsReported);
        RegisterSpendingHandlers();
        RegisterOpenHandlers();
        RegisterFirstVoucherHandlers();
        RegisterTopUpHandlers();
        RegisterCloseHandlers();
        RegisterReclaimHandlers();
    }

    protected override int TrackedRequestCount => State.Requests.Count;

    protected override bool IsIdle =>
        State.InFlight.IsEmpty && _waiting.Count == 0 && !_isOpening && !State.IsClosing && State.ToppingUpMicro == 0 && !State.HasDeposit;

    protected override void PostStop()
    {
        RefuseWaiting(new Refusal(ErrorCodes.Internal, "The payment service stopped before the voucher was signed. Try again."));
        foreach (var waiting in (List<IActorRef>[])[_openWaiters, _topUpWaiters, _closeWaiters])
        {
            ReplyToAll(
                waiting,
                new Refusal(
                    ErrorCodes.Internal,
                    "The payment service stopped before it could report the result. The operation will continue. Check the channel again shortly."
                )
            );
        }

        foreach (var requestId in _outcomeWaiters.Keys.ToList())
        {
            ReplyToWaiters(requestId, UnknownStatus(requestId));
        }

        RefusePostponed(new Refusal(ErrorCodes.Internal, "The payment service stopped before the operation started. Try again."));
        base.PostStop();
    }

    protected override void ReplyWriteFailed()
    {
        base.ReplyWriteFailed();
        RefuseWaiting((Refusal)WriteFailedReply);
    }

    protected override void OnHandOff()
    {
        var channels = _registry.Get<ActorKeys.PayerChannels>();
        if (!IsIdle)
        {
            // Send a message to restart the entity. Its pending work must continue even if no other message arrives.
            channels.Tell(new PayerChannelCommands.Get(State.ChannelKey), ActorRefs.NoSender);
        }

        while (_waiting.TryTake(out var pay, out var sender))
        {
            channels.Tell(pay, sender);
        }
    }

    protected override void OnRecovered()
    {
        Context.SetReceiveTimeout(IdleTimeout);
        _isReconciled = _payer.Reconciled.ContainsKey(State.ChannelKey);

        // The status of the most recently paid call shows whether the earlier calls must be queried too.
        if (State.LastPaid.LastOrDefault(paid => State.MayBeRefunded(paid.RequestId)) is { } last)
        {
            AwaitRefund(last.RequestId, last.SessionId);
        }
        else
        {
            // No refund can have been missed. Checking later would query calls that succeeded, and a payee that has since crashed would refund them as lost.
            _hasSeenRefunds = true;
        }

        foreach (var requestId in State.InFlight.Keys.Concat(State.AwaitedRefunds.Keys.Where(id => !State.InFlight.ContainsKey(id))))
        {
            _inFlight.TryAdd(requestId, new VoucherTimeout(_payer.Timeouts.MinBackoff));
            QueryPayee(requestId);
        }

        if (State.HasDeposit)
        {
            Self.Tell(new DepositCommands.Resume(State.ChannelKey));
            ScheduleDepositCheck(expectsChange: State.IsClosing || State.IdleSince == 0);
        }

        ResumeOpening();
        ResumeTopUp();
        ResumeClosing();
        StartSweeping();
    }

    protected override void OnEventPersisted(object evt)
    {
        ChannelFaults.HitAfter(evt);
        RefundSpending(evt);
        MonitorDeposit(evt);
        if (evt is PayerChannelEvents.Confirmed)
        {
            Log.Info("Outgoing channel opened: {0}", State.ChannelKey);
        }
    }

    private void Pay(PayerChannelCommands.Pay pay, IActorRef sender)
    {
        switch (Decide(pay))
        {
            case PayDecision.Issue issue when _isReconciled && _waiting.Count == 0 && !_isOpening && _payer.Spending.TryTake(pay.Price.MicroUnits):
                PersistAndReply(issue, pay, sender);
                break;
            case var decision and (PayDecision.Repeat or PayDecision.Refuse) when _isReconciled || decision is PayDecision.Repeat:
                PersistAndReply(decision, pay, sender);
                break;
            default:
                if (!_waiting.TryAdd(pay, sender))
                {
                    sender.Tell(
                        new Refusal(
                            ErrorCodes.RateLimited,
                            $"Too many payments are queued for this payee (maximum {ChannelLimits.MaxWaiting}). Try again later."
                        )
                    );
                    return;
                }

                StartSweeping();
                ProcessQueue();
                if (State is { Funded: true, IsClosing: true } && _waiting.Count == 1)
                {
                    Commit(null, ResumeClosing, _ => { });
                }

                break;
        }
    }

    /// <param name="credit">The credit that the payee has just reported, or null if the payee has not been queried.</param>
    private void ProcessQueue(CreditReceived? credit = null)
    {
        ResumeRaises();
        if (IsReconciliationDue)
        {
            if (!TryOpenWithVouchers())
            {
                Reconcile();
            }

            return;
        }

        while (!_isOpening && _waiting.TryPeek(out var pay, out var sender))
        {
            switch (credit is null ? Decide(pay) : State.Decide(pay))
            {
                case PayDecision.Wait:
                    return;
                case PayDecision.Open:
                    _isOpening = true;
                    CallOpen();
                    return;
                case PayDecision.QueryCredit when credit is null && MayDeposit && !_payer.Spending.Covers(pay.Price.MicroUnits):
                    // A payment above the daily limit must not cause a deposit.
                    RefillSpending(pay);
                    return;
                case PayDecision.QueryCredit when credit is null:
                    QueryFunding(pay.Price.MicroUnits);
                    return;
                case PayDecision.QueryCredit when OpenOrTopUp(pay, credit) is { } refusal:
                    _waiting.TryTake(out _, out _);
                    sender.Tell(refusal);

                    // The obstacle may not apply to the price of the next payment.
                    credit = credit.Obstacle is null ? credit : null;
                    break;
                case PayDecision.QueryCredit:
                    return;
                case PayDecision.Issue when !_payer.Spending.TryTake(pay.Price.MicroUnits):
                    RefillSpending(pay);
                    return;
                case var decision:
                    _waiting.TryTake(out _, out _);
                    PersistAndReply(decision, pay, sender);
                    break;
            }
        }
    }

    private void PersistAndReply(PayDecision decision, PayerChannelCommands.Pay pay, IActorRef sender)
    {
        switch (decision)
        {
            case PayDecision.Issue { Event: var issued }:
                var terms = State.Terms!;
                Commit(
                    issued,
                    () =>
                    {
                        sender.Tell(SignVoucher(terms, pay.RequestId, issued.PriceMicro, issued.CumulativeMicro));
                        _inFlight.TryAdd(
                            pay.RequestId,
                            new VoucherTimeout(_payer.Timeouts.MinBackoff)
                            {
                                Due =
                                    _payer.Time.GetTimestamp()
                                    + ToTimestampTicks(pay.IsStream ? _payer.Timeouts.StreamTimeout : _payer.Timeouts.InFlightTimeout),
                            }
                        );
                        StartSweeping();
                    },
                    sender.Tell
                );
                break;
            case PayDecision.Repeat again:
                var known = State.Terms!;
                Commit(null, () => sender.Tell(SignVoucher(known, pay.RequestId, again.PriceMicro, again.CumulativeMicro)), sender.Tell);
                break;
            case PayDecision.Refuse refuse:
                sender.Tell(refuse.Refusal);
                break;
            default:
                throw new InvalidOperationException($"Unexpected payment decision: {decision.GetType().Name}.");
        }
    }

    private void RefuseWaiting(Refusal refusal)
    {
        RefuseRaises(refusal);
        while (_waiting.TryTake(out _, out var sender))
        {
            sender.Tell(refusal);
        }
    }

    private void StartSweeping()
    {
        if ((_waiting.Count > 0 || _inFlight.Count > 0) && !Timers.IsTimerActive(SweepTimer))
        {
            Timers.StartPeriodicTimer(SweepTimer, new Sweep(), _payer.Timeouts.MinBackoff);
        }
    }

    private void OnSweep()
    {
        foreach (var (pay, sender) in _waiting.TakeExpired())
        {
            sender.Tell(
                State.InFlight.IsEmpty
                    ? new Refusal(
                        ErrorCodes.Timeout,
                        $"The payment for {pay.RequestId} timed out in the queue and was not signed. Try again."
                            + (State.Funded ? $" {State.Problem ?? "The channel is waiting for a transaction on chain."}" : "")
                    )
                    : new Refusal(
                        ErrorCodes.PaymentPending,
                        $"The payment for {pay.RequestId} was not signed because {State.InFlight.Count} earlier payments to this payee are still in "
                            + $"flight. Try again when the payee is reachable."
                    )
            );
        }

        var now = _payer.Time.GetTimestamp();
        foreach (var (requestId, timeout) in _inFlight)
        {
            if (!timeout.IsQuerying && timeout.Due <= now)
            {
                QueryPayee(requestId);
            }
        }

        if (_waiting.Count == 0 && _inFlight.Count == 0)
        {
            Timers.Cancel(SweepTimer);
        }
    }

    private object GetExistingVoucher(string requestId) =>
        State.FindVoucher(requestId) is { } known
            ? SignVoucher(known.Terms, requestId, known.PriceMicro, known.CumulativeMicro)
            : new Refusal(ErrorCodes.NotFound, $"No payment was found for request {requestId}.");

    private VoucherSigned SignVoucher(ChannelTerms terms, string requestId, ulong priceMicro, ulong cumulativeMicro) =>
        new(requestId, _signer.Sign(terms, cumulativeMicro), ToAmount(priceMicro)) { Opening = CreateOpening() };

    private Amount ToAmount(ulong micro) => new(micro, State.Terms is { } terms ? Currency.Parse(terms.Currency) : Currency.Usdc);

    /// <summary>Schedules a retry message with exponential backoff.</summary>
    private void ScheduleRetry(object message)
    {
        _retryAfter =
            _retryAfter == TimeSpan.Zero ? _payer.Timeouts.MinBackoff
            : _retryAfter * 2 < _payer.Timeouts.MaxBackoff ? _retryAfter * 2
            : _payer.Timeouts.MaxBackoff;
        Timers.StartSingleTimer(message.GetType().Name, message, _retryAfter);
    }

    private long ToTimestampTicks(TimeSpan time) => (long)(time.TotalSeconds * _payer.Time.TimestampFrequency);

    private sealed record Sweep : INotInfluenceReceiveTimeout;

    /// <summary>The schedule for polling the payee about an unconfirmed voucher or a pending refund.</summary>
    private sealed class VoucherTimeout(TimeSpan backoff)
    {
        public long Due { get; set; }

        public TimeSpan Backoff { get; set; } = backoff;

        public bool IsQuerying { get; set; }
    }
}
