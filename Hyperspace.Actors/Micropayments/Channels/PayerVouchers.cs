using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The part of a <see cref="PayerMachine"/> that queues payments and signs their vouchers. A voucher is persisted before it is signed.</summary>
internal sealed class PayerVouchers(PayerMachine machine)
{
    private readonly List<Payment> _queue = [];
    private Flow _preparing = Flow.Completed;
    private bool _isListed;

    /// <summary>The number of queued payments.</summary>
    public int Count => _queue.Count;

    /// <summary>The sum of the payments behind the first one that may cause a deposit, up to the daily limit.</summary>
    public ulong WaitingMicro =>
        _queue
            .Skip(1)
            .Where(payment => payment.Pay is { IsFromToken: false, IsDepositOnly: false })
            .Aggregate(0UL, (sum, payment) => Math.Min(sum + payment.Pay.Price.MicroUnits, Context.Options.DailyLimitMicro));

    /// <summary>The payee's latest report, which is used only for the payments that are queued when it arrives.</summary>
    public CreditReport? Credit { get; set; }

    private PayerChannelState State => machine.State;

    private PayerContext Context => machine.Context;

    private bool IsBlocked => !_preparing.IsCompleted || machine.Deposits.IsOpening || machine.Statements.IsSending;

    public async Flow<object> PayAsync(PayerChannelCommands.Pay pay)
    {
        // A request that needs no new voucher does not wait for other payments.
        var decision = _queue.Count > 0 || IsBlocked || !machine.Outcomes.IsReconciled ? State.Decide(pay) : null;
        var isDecided = decision is PayDecision.Repeat || (decision is PayDecision.Refuse && machine.Outcomes.IsReconciled);
        if (!isDecided)
        {
            if (_queue.Count >= ChannelLimits.MaxWaiting)
            {
                return new Refusal(
                    ErrorCodes.RateLimited,
                    $"Too many payments are queued for this payee (maximum {ChannelLimits.MaxWaiting}). Try again later."
                );
            }

            // A caller resends its payment when a process that may have received it has stopped.
            var payment = _queue.Find(queued => queued.Pay.RequestId == pay.RequestId && queued.Pay == pay);
            if (payment is null)
            {
                payment = new Payment(pay, machine.Clock + Context.Timeouts.QueueTimeout, new Flow<PayDecision>());
                _queue.Add(payment);
            }

            decision = await payment.Decision;
        }

        if (decision is PayDecision.Refuse refuse)
        {
            return refuse.Refusal;
        }

        return await GetAsync(pay.RequestId);
    }

    /// <summary>Signs the latest voucher that was issued for a request. No other method signs a payment.</summary>
    public async Flow<object> GetAsync(string requestId)
    {
        var voucher = State.FindVoucher(requestId);
        await machine.CommitAsync();
        return voucher is var (terms, priceMicro, cumulativeMicro)
            ? new VoucherSigned(requestId, Context.Sign(terms, cumulativeMicro), State.ToAmount(priceMicro)) { Opening = machine.Outcomes.Opening }
            : new Refusal(ErrorCodes.NotFound, $"No payment was found for request {requestId}.");
    }

    public async Flow<object> RaiseAsync(MeteringCommands.Raise raise)
    {
        Refusal? refusal = null;
        while (refusal is null)
        {
            (var raised, refusal) = State.Decide(raise);
            if (raised is not null && Context.Spending.TryTake(raised.ByMicro))
            {
                machine.Append(raised);
                machine.Deposits.TopUpAhead(raise.IsFromToken ? 0 : raised.ByMicro, isStream: true);
                return await GetAsync(raise.RequestId);
            }

            if (raised is not null)
            {
                refusal = await machine.RunAsync(new PayerEffect.Refill(raised.ByMicro)) as Refusal;
            }
            else if (refusal!.Code == ErrorCodes.PaymentOverDeposit && State.UsesEscrow && machine.Deposits.IsAutomatic)
            {
                var funding = await FundAsync(raise.Increment.MicroUnits, isStream: true, raise.IsFromToken);
                refusal = funding as Refusal ?? (funding as CreditReport)?.Obstacle;
            }
            else if (refusal.Code == ErrorCodes.PaymentOverDeposit && !State.UsesEscrow)
            {
                refusal = await machine.Deposits.ExtendCreditAsync(raise.Increment.MicroUnits);
            }
        }

        return refusal;
    }

    /// <summary>Refuses the queued payments of one request, or of all requests.</summary>
    public void Refuse(Refusal refusal, string? requestId = null) =>
        _queue
            .FindAll(payment => requestId is null || payment.Pay.RequestId == requestId)
            .ForEach(payment => Complete(payment, new PayDecision.Refuse(refusal)));

    /// <summary>Refuses the payments that have waited too long.</summary>
    public void Expire()
    {
        while (_queue is [{ Pay.RequestId: var id } first, ..] && first.Deadline < machine.Clock)
        {
            var cause = State.UsesEscrow ? $" {State.Problem ?? "The channel is waiting for a transaction on chain."}" : "";
            var pending = $"{State.InFlight.Count} earlier payments to this payee are still in flight. Try again when the payee is reachable.";
            var refusal = State.InFlight.IsEmpty
                ? new Refusal(ErrorCodes.Timeout, $"The payment for {id} timed out in the queue and was not signed. Try again.{cause}")
                : new Refusal(ErrorCodes.PaymentPending, $"The payment for {id} was not signed because {pending}");
            Complete(first, new PayDecision.Refuse(refusal));
        }
    }

    /// <summary>Serves the queue in order, until a payment must wait.</summary>
    public void Advance()
    {
        while (_queue is [{ Pay: var pay } first, ..] && !IsBlocked)
        {
            if (!machine.Outcomes.IsReconciled)
            {
                _preparing = PayFirstAsync(first);
                continue;
            }

            if (pay is { IsFromToken: false, IsDepositOnly: false } && Credit?.Obstacle == PayerDeposits.TokenCannotDeposit)
            {
                Credit = null;
            }

            var decision = Credit is null ? machine.Deposits.Decide(pay) : State.Decide(pay);
            if (decision is PayDecision.Wait)
            {
                machine.Deposits.TopUpAhead(pay);
                break;
            }

            _preparing = decision switch
            {
                PayDecision.Issue issue => IssueAsync(first, issue),
                PayDecision.Open => RefuseOnFailureAsync(machine.Deposits.ExecuteAsync()),
                PayDecision.QueryCredit => FundAsync(pay),
                _ => Complete(first, decision),
            };
        }

        Credit = null;
    }

    /// <summary>
    /// Opens the first channel to a payee with the vouchers themselves. The payee accepts such an opening only if this peer never had another channel to
    /// it, which proves that there is nothing to reconcile. In every other case, the payment waits for the reconciliation.
    /// </summary>
    private async Flow PayFirstAsync(Payment payment)
    {
        var mustReconcile = machine.Outcomes.MustReconcile || machine.Deposits.IsAutomatic || (!_isListed && State.Terms is not null);
        var opening = mustReconcile
            ? default
            : State.DecideOpeningVoucher(payment.Pay, Context.Identity.Wallet.Address.Span, Context.NewSalt(), Context.Options.ChannelDepositMicro);
        if (opening.Issue is not { } issue)
        {
            await RefuseOnFailureAsync(machine.Outcomes.ReconcileAsync());
        }
        else if (!_isListed)
        {
            _isListed = await RefuseOnFailureAsync(machine.ListAsync());
        }
        else
        {
            await IssueAsync(payment, issue, opening.Proposed);
        }
    }

    private Flow IssueAsync(Payment payment, PayDecision.Issue issue, PayerChannelEvents.Proposed? proposed = null)
    {
        if (!Context.Spending.TryTake(issue.Event.PriceMicro))
        {
            return RefillAsync(payment.Pay);
        }

        machine.Append(proposed);
        machine.Append(issue.Event);
        _ = machine.Outcomes.TrackAsync(payment.Pay);
        machine.Deposits.TopUpAhead(payment.Pay);
        return Complete(payment, issue);
    }

    private async Flow FundAsync(PayerChannelCommands.Pay pay)
    {
        if (Credit is { } credit && machine.Deposits.UseCredit(pay, credit) is { } refusal)
        {
            // The obstacle may not apply to the price of the next payment.
            Credit = credit.Obstacle is null ? credit : null;
            Refuse(refusal, pay.RequestId);
        }
        else if (Credit is not null)
        {
            await RefuseOnFailureAsync(machine.Deposits.ExecuteAsync());
        }
        else if (machine.Deposits.IsAutomatic && !Context.Spending.Covers(pay.Price.MicroUnits))
        {
            // A payment above the daily limit must not cause a deposit.
            await RefillAsync(pay);
        }
        else
        {
            var funding = FundAsync(pay.Price.MicroUnits, pay.IsStream, pay.IsFromToken || pay.IsDepositOnly);
            await RefuseOnFailureAsync(funding);
            Credit = await funding as CreditReport;
        }
    }

    private Flow<object?> FundAsync(ulong priceMicro, bool isStream, bool startsNoDeposit)
    {
        if (startsNoDeposit && machine.Deposits.IsAutomatic)
        {
            return machine.Deposits.FundTokenAsync();
        }

        return machine.Deposits.FundAsync(priceMicro, isStream);
    }

    // The payment stays in the queue, where it can still be canceled.
    private Flow<bool> RefillAsync(PayerChannelCommands.Pay pay) =>
        RefuseOnFailureAsync(machine.RunAsync(new PayerEffect.Refill(pay.Price.MicroUnits)), pay.RequestId);

    /// <summary>Awaits a step that queued payments depend on, and returns whether it succeeded.</summary>
    private async Flow<bool> RefuseOnFailureAsync<T>(Flow<T> step, string? requestId = null)
    {
        if (await step is not Refusal refusal)
        {
            return true;
        }

        Refuse(refusal, requestId);
        return false;
    }

    private Flow<PayDecision> Complete(Payment payment, PayDecision decision)
    {
        _queue.Remove(payment);
        payment.Decision.Complete(decision);
        return payment.Decision;
    }

    private sealed record Payment(PayerChannelCommands.Pay Pay, TimeSpan Deadline, Flow<PayDecision> Decision);
}
