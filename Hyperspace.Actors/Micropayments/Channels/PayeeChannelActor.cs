using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Persistence;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The dependencies that all payee channel actors of a peer share.</summary>
/// <param name="Self">This peer's ID, which is also authorized to close a channel.</param>
/// <param name="Terms">The payment terms that this peer accepts, in order of preference.</param>
/// <param name="Escrows">The escrows that hold the deposits of funded channels.</param>
/// <param name="Quotas">The daily quotas, which limit the credit of strangers.</param>
/// <param name="Time">The time provider.</param>
internal sealed record PayeeContext(PayerId Self, IReadOnlyList<PaymentTerms> Terms, IEscrows Escrows, DailyQuotas Quotas, TimeProvider Time)
{
    /// <summary>The validator of paid calls' leases, or null if the peer is not a cluster.</summary>
    public CallLeaseValidator? Leases { get; init; }

    /// <summary>Returns this peer's payment terms that match a channel's token, escrow and chain. Returns the preferred terms if none match.</summary>
    public PaymentTerms GetMatchingTerms(ChannelTerms terms) =>
        Escrows.Find(terms) is { Domain: not ChannelDomain.Legacy } escrow
            ? GetOffer(escrow)
            : Terms.FirstOrDefault(offered => offered.Token.Equals(terms.Token) && offered.Escrow.Equals(terms.Escrow) && offered.ChainId == terms.ChainId)
                ?? Terms[0];

    /// <summary>Returns the terms on which this peer accepts channels in an escrow.</summary>
    public PaymentTerms GetOffer(IEscrow escrow) => AcceptedPaymentTerms.GetOffer(escrow, Terms[0].Payee.Memory);
}

/// <summary>
/// Manages one incoming payment channel. The actor persists the decisions of <see cref="PayeeChannelState"/> before replying. For an on-chain channel, it also
/// reads the escrow's state and submits the closing transaction.
/// </summary>
internal sealed partial class PayeeChannelActor : PayChannelActor<PayeeChannelState>
{
    public const string PersistenceIdPrefix = "payee-channel-";

    // Must exceed the maximum duration of a paid call, because running calls are tracked only in memory.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(11);
    private static readonly TimeSpan UnknownChannelTimeout = TimeSpan.FromSeconds(1);
    private readonly IReadOnlyActorRegistry _registry;
    private readonly PayeeContext _payee;

    // The commands that are waiting for a quota, the channel list or the chain.
    private readonly Dictionary<long, (object Command, IActorRef Sender)> _suspended = [];
    private long _lastSuspension;
    private BalanceWaiters? _waiters;
    private ulong _reportedLostMicro;

    public PayeeChannelActor(ChannelId channelId, PayeeContext payee, IReadOnlyActorRegistry registry)
        : base(
            PersistenceIdPrefix + channelId,
            new PayeeChannelState(channelId),
            state => new PayeeChannelSnapshot(state),
            snapshot => ((PayeeChannelSnapshot)snapshot).State,
            (state, e) => state.Apply(e)
        )
    {
        (_payee, _registry) = (payee, registry);
        Command<PayeeChannelCommands.Accept>(Accept);
        Command<Resumed>(OnResumed);
        Command<PayeeChannelCommands.AddToBalance>(AddToBalance);
        Command<PayeeChannelCommands.Spend>(spend => Charge(spend, State.Decide(spend)));
        Command<MeteringCommands.Meter>(meter => Charge(meter, State.Decide(meter)));
        Command<CreditRefused>(refused => PersistAndReply(State.RefuseVoucher(null, refused.Refusal.Code, refused.Refusal.Message)));
        Command<MeteringCommands.AwaitBalance>(AwaitBalance);
        Command<BalanceWaiters.WaitTimedOut>(overdue => _waiters!.Expire(overdue, State.GetTimeoutReply));
        Command<PayeeChannelCommands.Delivered>(MarkDelivered);
        Command<PayeeChannelCommands.Refund>(Refund);
        Command<PayeeChannelCommands.Resolve>(Resolve);
        Command<VoidInMemory>(Resolve);
        Command<PayeeChannelCommands.Get>(get => PersistAndReply(State.Decide(get)));
        Command<PayeeChannelCommands.GetHighestVoucher>(get => PersistAndReply(State.Decide(get)));
        Command<ExpireChannel>(expire =>
            Expire<IPayeeChannelMessage>(
                expire,
                IsIdle && State is { Phase: ChannelPhase.Closed, OnChain: false },
                new Refusal(ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel.")
            )
        );
        RegisterOpeningHandlers();
        RegisterEscrowHandlers();
        RegisterPayoutHandlers();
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

    protected override int TrackedRequestCount => State.Requests.Count;

    protected override bool IsIdle =>
        _suspended.Count == 0 && _waiters is not { Count: > 0 } && !State.HasRunningCalls && !_isClosing && State.Escrow.PayoutDueMicro == 0;

    /// <summary>Deletes the journal of a stranger's closed credit channel, and returns whether it did. The channel list keeps the ID and the debt.</summary>
    public static async Task<bool> ExpireAsync(IReadOnlyActorRegistry registry, IdleEntity entity, CancellationToken cancellationToken)
    {
        var id = new ChannelId(entity.Id);
        var decision = await registry
            .Get<ActorKeys.Channels>()
            .AskAsync<object>(new ChannelListActor.CanExpire(id), ChannelLimits.AskTimeout, cancellationToken)
            .ConfigureAwait(false);
        return decision is ExpiryDecision { IsExpired: true }
            && await entity
                .TryDeleteAsync(registry.Get<ActorKeys.PayeeChannels>(), new ExpireChannel(id, entity.SequenceNr), cancellationToken)
                .ConfigureAwait(false);
    }

    // Any peer can query a nonexistent channel, so such an entity is passivated quickly.
    protected override void OnRecovered()
    {
        UpdateTransientState(state => state with { IsRecovered = true, IsLeaseValid = _payee.Leases is { } leases ? leases.IsValid : null });
        Context.SetReceiveTimeout(State.Terms is null ? UnknownChannelTimeout : IdleTimeout);
        _reportedLostMicro = State.Escrow.LostMicro;
        ReleaseCredit();
        CloseInEscrow();
        if (State.Escrow.PayoutDueMicro > 0)
        {
            Self.Tell(new RetryPayout());
        }
    }

    // The list reserves credit before the opening is persisted. After a crash or a failed write in between, the reservation would count as a debt forever.
    protected override void OnIdle()
    {
        if (State.Terms is null)
        {
            _registry.Get<ActorKeys.Channels>().Tell(new ChannelListActor.ReleaseUnopened(State.ChannelId), ActorRefs.NoSender);
        }
    }

    protected override void OnHandOff()
    {
        var channels = _registry.Get<ActorKeys.PayeeChannels>();
        if (State.Phase == ChannelPhase.Closing)
        {
            channels.Tell(new PayeeChannelCommands.Get(State.ChannelId, null), ActorRefs.NoSender);
        }

        _waiters?.ForwardTo(channels);
        foreach (var (id, (command, sender)) in _suspended.Where(entry => entry.Value.Command is IPayeeChannelMessage).ToList())
        {
            _suspended.Remove(id);
            channels.Tell(command, sender);
        }
    }

    /// <summary>Handles the message that a task produces. If the channel moves first, the command starts over in the new process.</summary>
    private void Suspend<T>(object command, Task<T> task, Func<T, object> success, Func<Exception, object>? failure = null)
    {
        var id = ++_lastSuspension;
        _suspended[id] = (command, Sender);
        task.PipeTo(Self, Sender, result => new Resumed(id, success(result)), e => new Resumed(id, failure?.Invoke(e) ?? new Status.Failure(e)));
    }

    private void OnResumed(Resumed resumed)
    {
        if (_suspended.Remove(resumed.Id) && !ReceiveCommand(resumed.Message))
        {
            Unhandled(resumed.Message);
        }
    }

    protected override void OnEventPersisted(object evt)
    {
        ChannelFaults.HitAfter(evt);
        _waiters?.ReplyToReady(State.Decide);
        switch (evt)
        {
            case PayeeChannelEvents.VoucherTaken taken:
                Context.System.Report(new MoneyEarned(ToAmount(taken.PriceMicro)));
                break;
            case PayeeChannelEvents.Spent spent:
                Context.System.Report(new MoneyEarned(ToAmount(spent.AmountMicro)));
                break;
            case PayeeChannelEvents.Metered metered:
                Context.System.Report(new MoneyEarned(ToAmount(metered.AmountMicro)));
                break;
            case PayeeChannelEvents.Refunded refunded:
                Context.System.Report(new MoneyRefunded(ToAmount(refunded.AmountMicro)));

                // A stranger could otherwise receive results without using the allowance.
                if (UsesStrangerCredit && !refunded.WasServed)
                {
                    _payee.Quotas.StrangerCredit.Refund(refunded.AmountMicro);
                }

                break;
            case PayeeChannelEvents.Opened opened:
                Log.Info("Incoming channel opened by {0}: {1}", opened.PayerPeerId, State.ChannelId);
                Context.SetReceiveTimeout(IdleTimeout);
                break;
            case PayeeChannelEvents.Closed closed:
                Log.Info("Incoming channel {0} closed with a total of {1}", State.ChannelId, ToAmount(closed.SettledMicro));
                ReleaseCredit();
                break;
            case PayeeChannelEvents.EscrowObserved seen:
                if (seen.LostMicro > _reportedLostMicro)
                {
                    Log.Warning("The escrow no longer holds {0} of unclaimed earnings on channel {1}", ToAmount(seen.LostMicro), State.ChannelId);
                }

                _reportedLostMicro = seen.LostMicro;
                if (seen.IsForwarded)
                {
                    Self.Tell(new RetryPayout());
                }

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
        var decision = State.Decide(accept);
        ChannelFaults.Hit(ChannelFaults.PayeeAccepting);
        Charge(accept, decision);
    }

    private Amount ToAmount(ulong micro) => new(micro, Currency.Parse(State.Terms!.Currency));

    /// <summary>
    /// Releases the part of the payer's credit that was reserved for a closed channel. The amount that the payer spent on credit remains a debt. A channel with
    /// earnings to forward stays listed as open, so that the watcher starts its actor after a restart.
    /// </summary>
    private void ReleaseCredit()
    {
        if (State is { Phase: ChannelPhase.Closed, Escrow.PayoutDueMicro: 0 })
        {
            _registry
                .Get<ActorKeys.Channels>()
                .Tell(new ChannelListCommands.ReleasePayee(State.ChannelId, State.OnChain ? 0 : State.SettledMicro), ActorRefs.NoSender);
        }
    }

    private void PersistAndReply(PayeeDecision decision)
    {
        var (sender, reply) = (Sender, decision.Reply);
        Commit(
            decision.Event,
            () => sender.Tell(reply),
            refusal =>
            {
                if (decision.Event is PayeeChannelEvents.VoucherTaken { Run: { } lease })
                {
                    _payee.Leases?.Revoke(lease);
                }

                sender.Tell(
                    reply is VoucherAccepted && refusal is Refusal { } failure
                        ? new VoucherRefused(State.ChannelId, failure.Code, failure.Message, null)
                        : refusal
                );
            }
        );
    }

    // Safe to defer: if a crash loses this event, at worst the payer retries the same request and is served again without paying again.
    private void MarkDelivered(PayeeChannelCommands.Delivered delivered)
    {
        var decision = State.Decide(delivered);
        if (Sender.Path.Address.HasGlobalScope)
        {
            // Another process resends the report until it is persisted.
            PersistAndReply(decision);
            return;
        }

        if (decision.Event is { } evt)
        {
            CommitDeferred(evt);
        }

        Sender.Tell(decision.Reply);
    }

    private void Refund(PayeeChannelCommands.Refund refund)
    {
        // A task selects a stranger only as an agent, never as a plain tool.
        if (refund.IsAbandoned && UsesStrangerCredit && !State.IsAgentWork(refund.RequestId))
        {
            Sender.Tell(new Refusal(ErrorCodes.AlreadyServed, "The call was already served."));
            return;
        }

        var decision = State.Decide(refund);
        if (decision.Event is null || State.IsRefundCovered(refund))
        {
            PersistAndReply(decision);
        }
        else
        {
            Suspend(
                refund,
                AdmitAsync(new ChannelListCommands.AdmitRefund(refund.PayerId.Value, $"{refund.ChannelId}/{refund.RequestId}"), new Admitted(refund, null)),
                reply => reply.ToMessage()
            );
        }
    }

    private void AwaitBalance(MeteringCommands.AwaitBalance wait)
    {
        if (State.Decide(wait) is { } reply)
        {
            PersistAndReply(new PayeeDecision(null, reply));
        }
        else if (_waiters is { Count: >= ChannelLimits.MaxWaitingStreams })
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.RateLimited,
                    $"Too many streams are waiting for vouchers on this channel (maximum {ChannelLimits.MaxWaitingStreams}). Try again later."
                )
            );
        }
        else
        {
            (_waiters ??= new BalanceWaiters(Timers)).Add(wait, Sender);
        }
    }

    private sealed record Resumed(long Id, object Message);

    internal sealed record ExpireChannel(ChannelId ChannelId, long SequenceNr) : IPayeeChannelMessage, IExpireCommand, IInternalMessage;
}
