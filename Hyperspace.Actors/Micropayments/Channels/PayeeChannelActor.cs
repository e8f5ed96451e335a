using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>What payee channels need of their peer.</summary>
/// <param name="Self">This peer, which may close a channel, too.</param>
/// <param name="Terms">All terms on which it is paid, the preferred ones first.</param>
/// <param name="Chains">The chains it is set up for; null: none.</param>
/// <param name="Escrow">Closes channels on chain.</param>
internal sealed record Payee(PayerId Self, IReadOnlyList<PaymentTerms> Terms, IChains? Chains, EscrowTransactions Escrow)
{
    /// <summary>This peer's terms of that token, escrow and chain; the preferred ones when it has none.</summary>
    public PaymentTerms TermsFor(ChannelTerms terms) =>
        Terms.FirstOrDefault(own => own.Token.Equals(terms.Token) && own.Escrow.Equals(terms.Escrow) && own.ChainId == terms.ChainId) ?? Terms[0];
}

/// <summary>
/// One channel that pays this peer: journals what <see cref="PayeeChannelState"/> decides, then replies; looks at the escrow and has it
/// closed.
/// </summary>
internal sealed partial class PayeeChannelActor : PayChannelActor<PayeeChannelState>
{
    // Longer than a paid call runs: what it is asked about a running one is in memory only.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(11);
    private static readonly TimeSpan UnknownTimeout = TimeSpan.FromSeconds(10);
    private readonly IReadOnlyActorRegistry _registry;
    private readonly Payee _payee;
    private bool _isClosing;
    private BalanceWaiters? _waiters;

    public PayeeChannelActor(ChannelId channelId, Payee payee, IReadOnlyActorRegistry registry)
        : base(
            "payee-channel-" + channelId,
            new PayeeChannelState(channelId),
            state => new PayeeChannelSnapshot(state),
            snapshot => ((PayeeChannelSnapshot)snapshot).State,
            (state, e) => state.Apply(e)
        )
    {
        (_payee, _registry) = (payee, registry);
        Command<PayeeChannelCommands.Accept>(Accept);
        Command<ICallCommand>(command => Cluster!.Inbound.Receive(command, Sender));
        Command<PayeeChannelCommands.Take>(take => PersistAndReply(State.Decide(take)));
        Command<PayeeChannelCommands.Spend>(spend => PersistAndReply(State.Decide(spend)));
        Command<MeteringCommands.Meter>(meter => PersistAndReply(State.Decide(meter)));
        Command<MeteringCommands.AwaitBalance>(AwaitBalance);
        Command<BalanceWaiters.Overdue>(overdue => _waiters!.Expire(overdue, State.Overdue));
        Command<PayeeChannelCommands.Delivered>(Delivered);
        Command<PayeeChannelCommands.Refund>(Refund);
        Command<PayeeChannelCommands.Resolve>(resolve => PersistAndReply(State.Decide(resolve)));
        Command<PayeeChannelCommands.Get>(get => PersistAndReply(State.Decide(get)));
        Command<PayeeChannelCommands.GetHighestVoucher>(get => PersistAndReply(State.Decide(get)));
        Command<PayeeChannelCommands.Open>(Open);
        Command<PayeeChannelCommands.OpenOnChain>(Open);
        Command<PayeeChannelCommands.TopUp>(TopUp);
        Command<PayeeChannelCommands.Refresh>(refresh => ReadEscrow(refresh, State.Terms));
        Command<PayeeChannelCommands.Close>(close => PersistAndReply(State.Decide(close, _payee.Self)));
        Command<CloseTransaction>(OnCloseTransaction);
        Command<RetryClose>(_ => CloseInEscrow());
        Command<EscrowRead>(OnEscrowRead);
        Command<Admitted>(admitted =>
            PersistAndReply(
                admitted.Command switch
                {
                    PayeeChannelCommands.TopUp topUp => State.Decide(topUp),
                    PayeeChannelCommands.Refund refund => State.Decide(refund),
                    _ => DecideOpening(admitted.Command, admitted.Escrow),
                }
            )
        );
        Command<Refusal>(refusal => Sender.Tell(refusal));
    }

    protected override int RememberedRequests => State.Requests.Count;

    protected override bool IsIdle => _waiters is not { Count: > 0 } && !State.HasRuns;

    // Anyone may ask after a channel that is not there; its entity must not stay.
    protected override void Recovered()
    {
        Change(state => state with { IsRecovered = true });
        Context.SetReceiveTimeout(State.Terms is null ? UnknownTimeout : IdleTimeout);
        if (State.Phase == ChannelPhase.Closed)
        {
            Release();
        }

        CloseInEscrow();
    }

    protected override void HandOver()
    {
        var channels = _registry.Get<ActorKeys.PayeeChannels>();
        if (State.Phase == ChannelPhase.Closing)
        {
            channels.Tell(new PayeeChannelCommands.Get(State.ChannelId, null), ActorRefs.NoSender);
        }

        _waiters?.HandTo(channels);
    }

    protected override void Written(object happened)
    {
        ChannelFaults.HitAfter(happened);
        _waiters?.Answer(State.Decide);
        switch (happened)
        {
            case PayeeChannelEvents.VoucherTaken taken:
                Context.System.Report(new MoneyEarned(AmountOf(taken.PriceMicro)));
                break;
            case PayeeChannelEvents.Spent spent:
                Context.System.Report(new MoneyEarned(AmountOf(spent.AmountMicro)));
                break;
            case PayeeChannelEvents.Metered metered:
                Context.System.Report(new MoneyEarned(AmountOf(metered.AmountMicro)));
                break;
            case PayeeChannelEvents.Refunded refunded:
                Context.System.Report(new MoneyReturned(AmountOf(refunded.AmountMicro)));
                break;
            case PayeeChannelEvents.Opened opened:
                Log.Info("{0} opened the channel {1} to pay this peer", opened.PayerPeerId, State.ChannelId);
                Context.SetReceiveTimeout(IdleTimeout);
                break;
            case PayeeChannelEvents.Closed closed:
                Log.Info("The channel {0} is closed; it brought {1}", State.ChannelId, AmountOf(closed.SettledMicro));
                Release();
                break;
            case PayeeChannelEvents.ClosingBegun:
                CloseInEscrow();
                break;
            default:
                break;
        }
    }

    private void Accept(PayeeChannelCommands.Accept accept)
    {
        // The channel has moved since the call came. It would take the run for one of this process, where a repeated call would run again.
        if (accept.ForRun && Sender.Path.Address.HasGlobalScope)
        {
            Sender.Tell(new Refusal(ErrorCodes.PeerUnreachable, "The peer has just moved the channel to another of its processes; call again."));
            return;
        }

        var decision = State.Decide(accept);
        ChannelFaults.Hit(ChannelFaults.PayeeAccepting);
        PersistAndReply(decision);
    }

    private Amount AmountOf(ulong micro) => new(micro, Currency.Parse(State.Terms!.Currency));

    /// <summary>What is owed on trust stays a debt; the rest of the credit is free again.</summary>
    private void Release() =>
        _registry
            .Get<ActorKeys.Channels>()
            .Tell(new ChannelListCommands.ReleasePayee(State.ChannelId, State.OnChain ? 0 : State.SettledMicro), ActorRefs.NoSender);

    private void PersistAndReply(PayeeDecision decision)
    {
        var (sender, reply) = (Sender, decision.Reply);
        Commit(
            decision.Event,
            () => sender.Tell(reply),
            refusal =>
                sender.Tell(reply is VoucherAccepted && refusal is Refusal { } why ? new VoucherRefused(State.ChannelId, why.Code, why.Message, null) : refusal)
        );
    }

    // Lost in a crash, it is served again from the same payment at worst: the payer asks with the same request.
    private void Delivered(PayeeChannelCommands.Delivered delivered)
    {
        var decision = State.Decide(delivered);
        if (decision.Event is { } happened)
        {
            CommitLater(happened);
        }

        Sender.Tell(decision.Reply);
    }

    private void Refund(PayeeChannelCommands.Refund refund)
    {
        var decision = State.Decide(refund);
        if (decision.Event is null || State.Covers(refund))
        {
            PersistAndReply(decision);
        }
        else
        {
            AdmitAsync(new ChannelListCommands.AdmitRefund(refund.PayerId.Value), new Admitted(refund, null)).PipeTo(Self, Sender);
        }
    }

    private void AwaitBalance(MeteringCommands.AwaitBalance wait)
    {
        if (State.Decide(wait) is { } answer)
        {
            PersistAndReply(new PayeeDecision(null, answer));
        }
        else if (_waiters is { Count: >= ChannelLimits.MaxWaitingStreams })
        {
            Sender.Tell(
                new Refusal(ErrorCodes.RateLimited, $"{ChannelLimits.MaxWaitingStreams} streams of this channel wait for vouchers already; try again later.")
            );
        }
        else
        {
            (_waiters ??= new BalanceWaiters(Timers)).Add(wait, Sender);
        }
    }
}
