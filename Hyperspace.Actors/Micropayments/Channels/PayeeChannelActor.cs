using System.Text;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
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
/// Manages the vouchers of one incoming payment channel, and leaves its deposit to <see cref="PayeeDeposit"/>. The actor persists the decisions of
/// <see cref="PayeeChannelState"/> before replying. Trust is checked for each payment. A stranger's payments are limited by credit alone. Only
/// events that pay nothing count toward the quota of journal bytes.
/// </summary>
internal sealed class PayeeChannelActor : PayChannelActor<PayeeChannelState>
{
    public const string PersistenceIdPrefix = "payee-channel-";

    /// <summary>The approximate size of a journal row and its index entries, without the text that the payer chooses.</summary>
    public const ulong RowBytes = 400;

    // A refunded request has written its voucher, its metering and its refund.
    private const int RowsPerRefund = 3;

    private readonly IReadOnlyActorRegistry _registry;
    private readonly PayeeContext _payee;
    private readonly PayeeDeposit _deposit;

    // Shared by the payments that find the escrow state too old.
    private Flow<Refusal?>? _staleRead;
    private ulong _reportedLostMicro;

    // A stream's voucher spends nothing until its tokens are metered. It adds at least a micro-unit, so each metered micro-unit pays for one.
    private ulong _earnedPrepayments;

    public PayeeChannelActor(ChannelId channelId, PayeeContext payee, IReadOnlyActorRegistry registry)
        : base(
            PersistenceIdPrefix + channelId,
            new(new PayeeChannelState(channelId), (state, e) => state.Apply(e)),
            payee.Time,
            state => new PayeeChannelSnapshot(state),
            snapshot => ((PayeeChannelSnapshot)snapshot).State
        )
    {
        _payee = payee;
        _registry = registry;
        _deposit = new(this, payee, registry);
        Serve<PayeeChannelCommands.Accept>(accept => ChargeAsync(() => Decide(accept)));
        Serve<PayeeChannelCommands.StartUnpaid>(start => ReplyAsync(State.Decide(start)));
        Serve<PayeeChannelCommands.Delivered>(MarkDeliveredAsync);
        Serve<PayeeChannelCommands.AddToBalance>(add => ChargeAsync(() => State.Decide(add), add.FirstChargeMicro));
        Serve<MeteringCommands.Meter>(meter => ChargeAsync(() => State.Decide(meter)));
        Serve<PayeeChannelCommands.Refund>(RefundAsync);
        Serve<PayeeChannelCommands.Resolve>(ResolveAsync);
        Serve<PayeeChannelCommands.Reconcile>(ReconcileAsync);
        Serve<PayeeChannelCommands.Get>(get => ReplyAsync(State.Decide(get)));
        Serve<PayeeChannelCommands.GetHighestVoucher>(get => ReplyAsync(State.Decide(get)));
        Serve<PayeeChannelCommands.Open>(_deposit.OpenAsync);
        Serve<PayeeChannelCommands.OpenOnChain>(_deposit.OpenAsync);
        Serve<PayeeChannelCommands.OpenBatch>(_deposit.OpenAsync);
        Serve<PayeeChannelCommands.TopUp>(_deposit.TopUpAsync);
        Serve<PayeeChannelCommands.Refresh>(_ => _deposit.RefreshAsync());
        Serve<PayeeChannelCommands.Close>(close => ReplyAsync(State.Decide(close, payee.Self)));
        Serve<PayeeChannelCommands.AwaitClose>(_ =>
            Unanswered.Count < ChannelLimits.MaxWaiting ? _deposit.AwaitCloseAsync() : Machine.ReplyAsync(State.ToView())
        );
        Serve<EarningsCommands.Get>(get => ReplyAsync(State.Decide(get, _deposit.Now)));
        Serve<EarningsCommands.BeginClaim>(begin => ReplyAsync(State.Decide(begin, _deposit.Now)));
        Serve<EarningsCommands.EndClaim>(_deposit.EndClaimAsync);
        Command<ExpireChannel>(expire =>
            Expire<IPayeeChannelMessage>(
                expire,
                IsIdle && Unanswered.Count == 0 && State is { Phase: ChannelPhase.Closed, OnChain: false },
                new Refusal(ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel.")
            )
        );
    }

    protected override int TrackedRequestCount => State.Requests.Count;

    // Any peer can query a nonexistent channel. An existing channel must outlast a paid call, because running calls are tracked only in memory.
    protected override TimeSpan IdleTimeout => State.Terms is null ? TimeSpan.FromSeconds(1) : TimeSpan.FromMinutes(11);

    protected override bool IsIdle => !State.HasRunningCalls && _deposit.IsIdle;

    private bool UsesStrangerCredit => !State.OnChain && _payee.Quotas.IsStranger(State.PayerPeerId.Value);

    private IActorRef ChannelList => _registry.Get<ActorKeys.Channels>();

    /// <summary>Deletes the journal of a stranger's closed credit channel, and returns whether it did. The channel list keeps the ID and the debt.</summary>
    public static async Task<bool> ExpireAsync(IReadOnlyActorRegistry registry, IdleEntity entity, CancellationToken cancellationToken)
    {
        var id = new ChannelId(entity.Id);
        var decision = await registry
            .Get<ActorKeys.Channels>()
            .AskAsync<object>(new ChannelListActor.CanExpire(id), ChannelLimits.AskTimeout, cancellationToken)
            .ConfigureAwait(false);
        if (decision is not ExpiryDecision { IsExpired: true })
        {
            return false;
        }

        return await entity
            .TryDeleteAsync(registry.Get<ActorKeys.PayeeChannels>(), new ExpireChannel(id, entity.SequenceNr), cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Persists a decision, and then returns its reply.</summary>
    public Flow<object> ReplyAsync(PayeeDecision decision) => Machine.ReplyAsync(decision.Reply, decision.Event);

    /// <summary>Awaits a task that returns null on success.</summary>
    public Flow<Refusal?> AwaitAsync(Task<Refusal?> task) => AwaitAsync(task, ToRefusal);

    /// <summary>Sends a command to the channel list. Returns null on success.</summary>
    public async Flow<Refusal?> AskListAsync(object command) =>
        await AwaitAsync(ChannelList.AskAsync<object>(command, ChannelLimits.AskTimeout), ToRefusal) as Refusal;

    protected override void OnRecovered()
    {
        Machine.State = State with { IsRecovered = true, IsLeaseValid = _payee.Leases is { } leases ? leases.IsValid : null };
        _reportedLostMicro = State.Escrow.LostMicro;
        _ = ReleaseCreditAsync(State);
        _deposit.Advance();
    }

    // The list reserves credit before the opening is persisted. After a crash or a failed write in between, the reservation would count as a debt forever.
    protected override void OnIdle()
    {
        if (State.Terms is null)
        {
            ChannelList.Tell(new ChannelListActor.ReleaseReserved(State.ChannelId), ActorRefs.NoSender);
        }
    }

    protected override void OnHandOff()
    {
        var channels = _registry.Get<ActorKeys.PayeeChannels>();
        Drain<object>(channels.Tell);
        if (State.Phase == ChannelPhase.Closing)
        {
            channels.Tell(new PayeeChannelCommands.Get(State.ChannelId, null), ActorRefs.NoSender);
        }
    }

    protected override void ReplyWriteFailed()
    {
        foreach (var lease in Machine.UnwrittenEvents.Select(evt => (evt as PayeeChannelEvents.VoucherTaken)?.Run).OfType<CallLease>())
        {
            _payee.Leases?.Revoke(lease);
        }

        var unpaid = new VoucherRefused(State.ChannelId, JournalRefusals.Payments.Code, JournalRefusals.Payments.Message, null);
        Drain<object>(
            (command, sender) =>
                sender.Tell(command is PayeeChannelCommands.Accept or PayeeChannelCommands.AddToBalance or MeteringCommands.Meter ? unpaid : WriteFailedReply)
        );
    }

    protected override void OnEventPersisted(object evt)
    {
        _deposit.Advance();
        switch (evt)
        {
            case PayeeChannelEvents.VoucherTaken taken:
                Context.System.Report(new MoneyEarned(State.ToAmount(taken.PriceMicro)));
                break;
            case PayeeChannelEvents.Metered metered:
                Context.System.Report(new MoneyEarned(State.ToAmount(metered.AmountMicro)));
                break;
            case PayeeChannelEvents.Refunded refunded:
                Context.System.Report(new MoneyRefunded(State.ToAmount(refunded.AmountMicro)));

                // A stranger could otherwise receive results without using the allowance.
                if (UsesStrangerCredit && !refunded.WasServed)
                {
                    _payee.Quotas.RefundCreditAsync(refunded.AmountMicro, EstimateBytes(RowsPerRefund, refunded.RequestId)).LogFailure(Log, "count a refund");
                }

                break;
            case PayeeChannelEvents.Recovered:
                Log.Info("Incoming channel {0} was missing payments, which were recovered from the payer's statement", State.ChannelId);
                break;
            case PayeeChannelEvents.Opened opened:
                Log.Info("Incoming channel opened by {0}: {1}", opened.PayerPeerId, State.ChannelId);
                break;
            case PayeeChannelEvents.Closed closed:
                Log.Info("Incoming channel {0} closed with a total of {1}", State.ChannelId, State.ToAmount(closed.SettledMicro));
                _ = ReleaseCreditAsync(State);
                break;
            case PayeeChannelEvents.EscrowObserved seen:
                if (seen.LostMicro > _reportedLostMicro)
                {
                    Log.Warning("The escrow no longer holds {0} of unclaimed earnings on channel {1}", State.ToAmount(seen.LostMicro), State.ChannelId);
                }

                _reportedLostMicro = seen.LostMicro;
                _ = ReleaseCreditAsync(State);
                break;
            case PayeeChannelEvents.PayoutEnded:
                _ = ReleaseCreditAsync(State);
                break;
        }
    }

    private static Refusal ToRefusal(Exception e) => new(ErrorCodes.Timeout, $"This peer's payment service did not respond. Try again. Reason: {e.Message}");

    private static ulong EstimateBytes(ulong rows, string requestId, string? memo = null) =>
        (rows * (RowBytes + (ulong)Encoding.UTF8.GetByteCount(requestId))) + (ulong)Encoding.UTF8.GetByteCount(memo ?? "");

    /// <summary>
    /// Releases the payer's credit once the channel is closed or the escrow covers it. The amount that the payer spent on credit remains a debt. A channel
    /// with earnings to forward stays listed as open, so that the watcher starts its actor after a restart.
    /// </summary>
    private async Flow ReleaseCreditAsync(PayeeChannelState state)
    {
        await Machine.Written;
        if (state is { Phase: ChannelPhase.Closed, Escrow.PayoutDueMicro: 0 })
        {
            ChannelList.Tell(new ChannelListCommands.ReleasePayee(state.ChannelId, state.OnChain ? 0 : state.SettledMicro), ActorRefs.NoSender);
        }
        else if (state is { OnChain: true, Escrow.LostMicro: 0 })
        {
            ChannelList.Tell(new ChannelListActor.ReleaseReserved(state.ChannelId), ActorRefs.NoSender);
        }
    }

    private PayeeDecision Decide(PayeeChannelCommands.Accept accept)
    {
        var decision = State.Decide(accept);
        ChannelFaults.Hit(ChannelFaults.PayeeAccepting);
        return decision;
    }

    /// <summary>Accepts a voucher or spends from the channel, unless the deposit cannot be confirmed or a stranger's payment exceeds a quota.</summary>
    /// <param name="decide">Decides on the current state. It is called again after each wait.</param>
    /// <param name="nextMicro">An amount that is not spent yet, but that the credit allowance must cover.</param>
    private async Flow<object> ChargeAsync(Func<PayeeDecision> decide, ulong nextMicro = 0)
    {
        Refusal? refusal = null;
        while (refusal is null)
        {
            var decision = decide();
            if (decision.Event is not null && State.OnChain && State.IsStale(_deposit.Now))
            {
                var unconfirmed = "The payee cannot confirm that the escrow still holds the deposit. Nothing was charged. Try again later.";
                if (_staleRead is null || _staleRead.IsCompleted)
                {
                    _staleRead = _deposit.ObserveAsync(State.Terms);
                }

                refusal = await _staleRead is { } failure ? new Refusal(ErrorCodes.PeerUnreachable, $"{unconfirmed} {failure.Message}") : null;
            }
            else if (decision.Reply is VoucherAccepted && UsesStrangerCredit && TakeQuotas(decision.Event, nextMicro) is var (quota, units))
            {
                refusal = await AwaitAsync(quota.RefillAsync(units));
            }
            else
            {
                return await ReplyAsync(decision);
            }
        }

        return await ReplyAsync(State.RefuseVoucher(null, refusal.Code, refusal.Message));
    }

    /// <summary>Counts a stranger's payment. Returns null on success, or the quota whose lease must be extended first.</summary>
    private (DailyQuota Quota, ulong Units)? TakeQuotas(object? evt, ulong nextMicro)
    {
        var micro = evt switch
        {
            PayeeChannelEvents.VoucherTaken e => e.PriceMicro,
            PayeeChannelEvents.Metered e => e.AmountMicro,
            _ => 0UL,
        };
        var credit = _payee.Quotas.StrangerCredit;
        if (!credit.Covers(micro + nextMicro) || !credit.TryTake(micro))
        {
            return (credit, micro + nextMicro);
        }

        if (evt is not PayeeChannelEvents.VoucherTaken { PriceMicro: 0 } prepayment)
        {
            _earnedPrepayments += evt is PayeeChannelEvents.Metered ? micro : 0;
            return null;
        }

        if (_earnedPrepayments > 0)
        {
            _earnedPrepayments--;
            return null;
        }

        var bytes = EstimateBytes(1, prepayment.RequestId, prepayment.Memo);
        return _payee.Quotas.StrangerJournal.TryTake(bytes) ? null : (_payee.Quotas.StrangerJournal, bytes);
    }

    private async Flow<object> ResolveAsync(PayeeChannelCommands.Resolve resolve)
    {
        var journal = _payee.Quotas.StrangerJournal;
        var bytes = EstimateBytes(1, resolve.RequestId);
        while (State.Decide(resolve).Event is PayeeChannelEvents.Voided && UsesStrangerCredit && !journal.TryTake(bytes))
        {
            if (await AwaitAsync(journal.RefillAsync(bytes)) is not null && State.Decide(resolve).Event is PayeeChannelEvents.Voided voided)
            {
                // The query is answered without a write, because a payer can neither release a refused payment nor close the channel without the answer.
                Machine.State = State.Apply(voided);
            }
        }

        return await ReplyAsync(State.Decide(resolve));
    }

    private async Flow<object> ReconcileAsync(PayeeChannelCommands.Reconcile statement)
    {
        // A statement buys nothing, so it uses no credit allowance. It can cost its signer nothing, even on a funded channel.
        var needsQuota = _payee.Quotas.IsStranger(statement.PayerId.Value) && State.Decide(statement).Event is not null;
        if (needsQuota)
        {
            var refusal = await AwaitAsync(_payee.Quotas.StrangerJournal.TakeAsync(RowBytes).AsTask());
            if (refusal is not null)
            {
                return refusal;
            }
        }

        return await ReplyAsync(State.Decide(statement));
    }

    // Safe to defer: if a crash loses this event, the call counts as lost and can be refunded.
    private async Flow<object> MarkDeliveredAsync(PayeeChannelCommands.Delivered delivered)
    {
        var decision = State.Decide(delivered);
        Machine.Append(decision.Event);

        // Another process resends the report until it is persisted.
        var repliesAfterCommit = delivered.AwaitsCommit || Sender.Path.Address.HasGlobalScope;
        if (repliesAfterCommit)
        {
            return await Machine.ReplyAsync(decision.Reply);
        }

        return decision.Reply;
    }

    private async Flow<object> RefundAsync(PayeeChannelCommands.Refund refund)
    {
        // Only the payer's claims are limited. A failure that this peer saw, or a result that it never sent, is always refunded.
        var isClaim = refund is { IsAbandoned: true, IsCanceled: false } && State.Decide(refund).Event is not null;
        if (isClaim)
        {
            var refusal = await AdmitClaimAsync(refund);
            if (refusal is not null)
            {
                return refusal;
            }
        }

        return await ReplyAsync(State.Decide(refund));
    }

    private async Flow<Refusal?> AdmitClaimAsync(PayeeChannelCommands.Refund claim)
    {
        // Identities are free, so any money that strangers share could be used up by liars. The result cannot be, and gains a liar nothing.
        if (claim.HasResult && IsUnearned(claim))
        {
            return new Refusal(ErrorCodes.AlreadyServed, "The call's result is stored. Fetch it with tool.result.");
        }

        var micro = claim.Amount.MicroUnits;
        var refusal = await AwaitAsync(_payee.Quotas.Refunds.AdmitClaimAsync(claim.PayerId.Value, $"{claim.ChannelId}/{claim.RequestId}", micro));

        // Concurrent claims can have used what the channel had earned.
        if (refusal is not null || !IsUnearned(claim))
        {
            return refusal;
        }

        // The payer may have the result, so the refund is credit. A call on a credit channel has already used the allowance.
        // The credit is taken in the same step as the refund, so that concurrent claims of one call take it once.
        var credit = _payee.Quotas.StrangerCredit;
        while (refusal is null && State.Decide(claim).Event is not null && !credit.TryTake(micro))
        {
            refusal = await AwaitAsync(credit.RefillAsync(micro));
        }

        return refusal;
    }

    private bool IsUnearned(PayeeChannelCommands.Refund claim) => State.OnChain && !State.HasEarned(claim) && _payee.Quotas.IsStranger(claim.PayerId.Value);

    internal sealed record ExpireChannel(ChannelId ChannelId, long SequenceNr) : IPayeeChannelMessage, IExpireCommand, IInternalMessage;
}
