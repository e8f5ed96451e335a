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
/// One channel that this peer pays over. Journals what <see cref="PayerChannelState"/> decides, then signs and replies;
/// opens the channel at the payee; lets payments wait for the vouchers in flight; and asks the payee what became of one when
/// nobody else says: after a restart, on <see cref="PaymentOutcome.Unknown"/>, or when word of it is overdue.
/// </summary>
internal sealed partial class PayerChannelActor : PayChannelActor<PayerChannelState>
{
    private const string SweepTimer = "sweep";
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);
    private readonly Payer _payer;
    private readonly VoucherSigner _signer;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly WaitingPayments _waiting;
    private readonly Dictionary<string, VoucherTimeout> _inFlight = new(StringComparer.Ordinal);
    private readonly Dictionary<string, List<IActorRef>> _outcomeWaiters = new(StringComparer.Ordinal);
    private TimeSpan _retryAfter;
    private bool _hasSeenRefunds;

    public PayerChannelActor(ChannelKey channelKey, Payer payer, IReadOnlyActorRegistry registry)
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
        _waiting = new WaitingPayments(payer.Time, payer.Times.MaxWait);
        Command<PayerChannelCommands.Pay>(pay => Pay(pay, Sender));
        Command<PayerChannelCommands.Repeat>(repeat => CommitAndTell(null, Repeated(repeat.RequestId)));
        Command<PayerChannelCommands.ReportOutcome>(ReportOutcome);
        Command<MeteringCommands.Raise>(Raise);
        Command<MeteringCommands.EndStream>(EndStream);
        Command<PayerChannelCommands.Resolve>(resolve => Find(resolve.RequestId, resolve.SessionId, alsoRefunds: true));
        Command<PayerChannelCommands.ApplyRefund>(ApplyRefund);
        Command<PayerChannelCommands.Get>(_ => CommitAndTell(null, State.View()));
        Command<PayerChannelCommands.GetHistory>(_ => CommitAndTell(null, State.History()));
        Command(OnceReconciled<PayerChannelCommands.Send>(Send));
        Command<RequestStatus>(OnStatus);
        Command<Sweep>(_ => OnSweep());
        Command<ChannelsReported>(OnChannelsReported);
        CommandsOfOpening();
        CommandsOfToppingUp();
        CommandsOfClosing();
    }

    protected override int RememberedRequests => State.Requests.Count;

    protected override bool IsIdle => State.InFlight.IsEmpty && _waiting.Count == 0 && !_opening && !State.IsClosing && State.ToppingUpMicro == 0;

    protected override void PostStop()
    {
        RefuseWaiting(new Refusal(ErrorCodes.Internal, "The channel stopped before the voucher was signed. Try again."));
        foreach (var waiting in (List<IActorRef>[])[_openers, _toppers, _closers])
        {
            TellAll(
                waiting,
                new Refusal(
                    ErrorCodes.Internal,
                    "The channel stopped before it could tell what came of that. What was begun goes on; look at the channel in a moment."
                )
            );
        }

        foreach (var requestId in _outcomeWaiters.Keys.ToList())
        {
            AnswerWaiters(requestId, Unknown(requestId));
        }

        RefusePostponed(new Refusal(ErrorCodes.Internal, "The channel stopped before that was begun. Try again."));
        base.PostStop();
    }

    protected override void HandOver()
    {
        var channels = _registry.Get<ActorKeys.PayerChannels>();
        if (!IsIdle)
        {
            // Nobody may ask for it, and what it has begun must go on.
            channels.Tell(new PayerChannelCommands.Get(State.ChannelKey), ActorRefs.NoSender);
        }

        while (_waiting.TryTake(out var pay, out var sender))
        {
            channels.Tell(pay, sender);
        }
    }

    protected override void Recovered()
    {
        Context.SetReceiveTimeout(IdleTimeout);
        _isReconciled = _payer.Reconciled.ContainsKey(State.ChannelKey);

        // The last paid call tells whether the others have to be asked for.
        if (State.LastPaid.LastOrDefault(paid => State.MayBeRefunded(paid.RequestId)) is { } last)
        {
            AwaitRefund(last.RequestId, last.SessionId);
        }

        foreach (var requestId in State.InFlight.Keys.Concat(State.AwaitedRefunds.Keys.Where(id => !State.InFlight.ContainsKey(id))))
        {
            _inFlight.TryAdd(requestId, new VoucherTimeout(_payer.Times.MinBackoff));
            Ask(requestId);
        }

        ResumeOpening();
        ResumeTopUp();
        ResumeClosing();
        StartSweeping();
    }

    protected override void Written(object happened)
    {
        ChannelFaults.HitAfter(happened);
        if (happened is PayerChannelEvents.Confirmed)
        {
            Log.Info("A channel to pay {0} is open", State.ChannelKey);
        }
    }

    private void Pay(PayerChannelCommands.Pay pay, IActorRef sender)
    {
        switch (State.Decide(pay))
        {
            case PayDecision.Issue issue when _isReconciled && _waiting.Count == 0 && !_opening:
                PersistAndReply(issue, pay, sender);
                break;
            case var answer and (PayDecision.Repeat or PayDecision.Refuse) when _isReconciled || answer is PayDecision.Repeat:
                PersistAndReply(answer, pay, sender);
                break;
            default:
                if (!_waiting.TryAdd(pay, sender))
                {
                    sender.Tell(new Refusal(ErrorCodes.RateLimited, $"{ChannelLimits.MaxWaiting} payments to this payee wait already. Try again later."));
                    return;
                }

                StartSweeping();
                Next();
                break;
        }
    }

    /// <param name="credit">What the payee said a moment ago.</param>
    private void Next(CreditReceived? credit = null)
    {
        if (IsReconciliationDue)
        {
            Reconcile();
            return;
        }

        while (!_opening && _waiting.TryPeek(out var pay, out var sender))
        {
            switch (State.Decide(pay))
            {
                case PayDecision.Wait:
                    return;
                case PayDecision.Open:
                    _opening = true;
                    CallOpen();
                    return;
                case PayDecision.AskCredit when credit is null:
                    _opening = true;
                    CreditAsync(pay)
                        .PipeTo(Self, failure: e => new NotOpened(
                            new Refusal(ErrorCodes.Internal, $"The payee could not be asked for its credit: {e.Message} Nothing was signed; try again."),
                            ByPayee: false
                        ));
                    return;
                case PayDecision.AskCredit when MakeRoom(pay, credit) is { } refusal:
                    _waiting.TryTake(out _, out _);
                    sender.Tell(refusal);
                    break;
                case PayDecision.AskCredit:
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
                        sender.Tell(Voucher(terms, pay.RequestId, issued.PriceMicro, issued.CumulativeMicro));
                        _inFlight.TryAdd(
                            pay.RequestId,
                            new VoucherTimeout(_payer.Times.MinBackoff)
                            {
                                Due = _payer.Time.GetTimestamp() + Ticks(pay.Streams ? _payer.Times.MaxStream : _payer.Times.MaxFlight),
                            }
                        );
                        StartSweeping();
                    },
                    sender.Tell
                );
                break;
            case PayDecision.Repeat again:
                var known = State.Terms!;
                Commit(null, () => sender.Tell(Voucher(known, pay.RequestId, again.PriceMicro, again.CumulativeMicro)), sender.Tell);
                break;
            case PayDecision.Refuse refuse:
                sender.Tell(refuse.Refusal);
                break;
            default:
                throw new InvalidOperationException($"{decision.GetType().Name} is not carried out.");
        }
    }

    private void RefuseWaiting(Refusal refusal)
    {
        while (_waiting.TryTake(out _, out var sender))
        {
            sender.Tell(refusal);
        }
    }

    private void StartSweeping()
    {
        if ((_waiting.Count > 0 || _inFlight.Count > 0) && !Timers.IsTimerActive(SweepTimer))
        {
            Timers.StartPeriodicTimer(SweepTimer, new Sweep(), _payer.Times.MinBackoff);
        }
    }

    private void OnSweep()
    {
        foreach (var (pay, sender) in _waiting.TakeOverdue())
        {
            sender.Tell(
                State.InFlight.IsEmpty
                    ? new Refusal(ErrorCodes.Timeout, $"The payment for {pay.RequestId} waited too long and was not signed. Try again.")
                    : new Refusal(
                        ErrorCodes.PaymentPending,
                        $"{State.InFlight.Count} payments to this payee are not settled yet, and no more may be on their way. "
                            + $"{pay.RequestId} was not signed; try again when the payee can be reached."
                    )
            );
        }

        var now = _payer.Time.GetTimestamp();
        foreach (var (requestId, flight) in _inFlight)
        {
            if (!flight.IsAsking && flight.Due <= now)
            {
                Ask(requestId);
            }
        }

        if (_waiting.Count == 0 && _inFlight.Count == 0)
        {
            Timers.Cancel(SweepTimer);
        }
    }

    private object Repeated(string requestId) =>
        State.VoucherOf(requestId) is { } known
            ? Voucher(known.Terms, requestId, known.PriceMicro, known.CumulativeMicro)
            : new Refusal(ErrorCodes.NotFound, $"No payment for {requestId} is remembered.");

    private VoucherSigned Voucher(ChannelTerms terms, string requestId, ulong priceMicro, ulong cumulativeMicro) =>
        new(requestId, _signer.Sign(terms, cumulativeMicro), Micro(priceMicro));

    private Amount Micro(ulong micro) => new(micro, State.Terms is { } terms ? Currency.Parse(terms.Currency) : Currency.Usdc);

    /// <summary>Tries something again by itself, later each time until it has worked.</summary>
    private void Retry(object message)
    {
        _retryAfter =
            _retryAfter == TimeSpan.Zero ? _payer.Times.MinBackoff
            : _retryAfter * 2 < _payer.Times.MaxBackoff ? _retryAfter * 2
            : _payer.Times.MaxBackoff;
        Timers.StartSingleTimer(message.GetType().Name, message, _retryAfter);
    }

    private long Ticks(TimeSpan time) => (long)(time.TotalSeconds * _payer.Time.TimestampFrequency);

    private sealed record Sweep : INotInfluenceReceiveTimeout;

    /// <summary>When the payee is asked about a voucher in flight, or about a call whose price it may give back.</summary>
    private sealed class VoucherTimeout(TimeSpan backoff)
    {
        public long Due { get; set; }

        public TimeSpan Backoff { get; set; } = backoff;

        public bool IsAsking { get; set; }
    }
}
