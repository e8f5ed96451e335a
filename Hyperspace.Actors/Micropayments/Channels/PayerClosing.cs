using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The part of a <see cref="PayerMachine"/> that closes channels. It also closes an idle funded channel, and withdraws the deposit if the payee does not
/// return it. The close request is retried during a withdrawal.
/// </summary>
internal sealed class PayerClosing(PayerMachine machine)
{
    private const int ChecksPerIdleTimeout = 4;
    private const double CheckBackoffFactor = 1.25;

    private (ChannelTerms? Terms, Flow<object> Reply) _attempt;
    private Flow _retrying = Flow.Completed;
    private Flow _monitoring = Flow.Completed;
    private Flow _reclaiming = Flow.Completed;
    private bool _expectsChange;
    private int _postponedCloses;

    // Not persisted: after a restart, the failed attempts return their recorded results again.
    private int _withdrawalAttempt = 1;

    /// <summary>The time that the payee has to acknowledge a deposit or to close a channel.</summary>
    public TimeSpan PayeeTimeout => Min(IdleTimeout, ChannelLimits.MaxPayeeTimeout);

    private TimeSpan IdleTimeout => machine.Context.Options.Deposits.IdleTimeout;

    private PayerChannelState State => machine.State;

    public void Advance()
    {
        if (_retrying.IsCompleted && State.IsClosing)
        {
            _retrying = RetryAsync(State.Terms!);
        }

        if (_monitoring.IsCompleted && State.HasDeposit)
        {
            _monitoring = MonitorAsync();
        }
    }

    public async Flow<object> CloseAsync(PayerChannelCommands.Close close)
    {
        // A close can complete in the background just before its retry arrives.
        if (FindView(close.ChannelId) is not { Phase: ChannelPhase.Closed })
        {
            var failure = await machine.Outcomes.ReconcileAsync();
            if (failure is not null)
            {
                return failure;
            }
        }

        if (FindView(close.ChannelId) is { Phase: ChannelPhase.Closed } closed)
        {
            return await machine.ReplyAsync(closed);
        }

        // All callers share the channel to a payee, and a token can neither pay gas nor replace a deposit.
        if (close.TokenId is { } token && (token != State.TokenId || State.UsesEscrow || close.ChannelId != State.ToView().ChannelId))
        {
            return new Refusal(ErrorCodes.OperationDenied, "A token can close only a credit channel that it opened. Ask the user to close this channel.");
        }

        if (close.TokenId is not null && State.GetOpenHandles().Any(handle => handle.TokenId != close.TokenId))
        {
            return new Refusal(ErrorCodes.OperationDenied, "Other callers have opened this channel too. Ask the user to close it.");
        }

        if (close.ChannelId is { } id && State.FindReplaced(id) is { } replaced)
        {
            return await AttemptAsync(replaced.Terms);
        }

        // The caller cannot know of a deposit that runs in the background.
        await machine.UntilAsync(() => !State.UsesEscrow || !machine.Deposits.IsBusy, machine.Context.Timeouts.QueueTimeout);
        var (begun, refusal) = State.Decide(close);
        machine.Append(begun);
        if (refusal is not null)
        {
            return refusal;
        }

        return await JoinAsync(State.Terms!);
    }

    /// <summary>Returns whether the payee has stopped accepting vouchers for the funded channel, and if so, starts to reclaim the deposit.</summary>
    public async Flow<bool> DetectClosureAsync()
    {
        if (State is not { Funded: true, IsClosing: false, Terms: { } terms })
        {
            return false;
        }

        var standing = await machine.CallAsync<ChannelStanding>(State.CreateStatusQuery(terms, ""));
        var isClosed = standing.Value is { Known: false } or { Closing: true } or { Closed: true };

        // The channel may have been replaced during the query.
        if (!isClosed || !terms.Equals(State.Terms))
        {
            return false;
        }

        machine.Append(DecideClosing());
        return true;
    }

    /// <summary>Records a payee's valid report that the current channel is closed. A funded channel keeps closing until the escrow confirms it.</summary>
    public void RecordClosure(ChannelStanding standing)
    {
        if (State is { IsOpen: true, InFlight.IsEmpty: true } && standing.Closed && State.DecideClosed(standing) is { } closed)
        {
            machine.Append(DecideClosing());
            _ = machine.CommitAsync(State.UsesEscrow ? null : closed);
            Reclaim();
        }
    }

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private PayerChannelEvents.ClosingBegun? DecideClosing() => State.Decide(new PayerChannelCommands.Close(State.ChannelKey)).Event;

    private PayerChannelView? FindView(ChannelId? id) => State.GetHistory().Channels.FirstOrDefault(channel => channel.ChannelId == id);

    private bool IsClosing(ChannelTerms terms) => State.IsClosing && terms.Equals(State.Terms);

    /// <summary>Returns the running attempt to close a channel, or starts an attempt.</summary>
    private Flow<object> JoinAsync(ChannelTerms terms)
    {
        if (!terms.Equals(_attempt.Terms) || _attempt.Reply.IsCompleted)
        {
            _attempt = (terms, AttemptAsync(terms));
        }

        return _attempt.Reply;
    }

    private async Flow RetryAsync(ChannelTerms terms)
    {
        // The credit channel that a funded channel replaced stayed open, so that its running calls could still be refunded.
        _expectsChange = true;
        if (State.Funded)
        {
            foreach (var replaced in State.ReplacedChannels.ToList())
            {
                _ = AttemptAsync(replaced.Terms);
            }
        }

        for (var retries = 0; IsClosing(terms); retries++)
        {
            var attempt = JoinAsync(terms);
            await machine.UntilAsync(() => attempt.IsCompleted || !IsClosing(terms));
            if (IsClosing(terms))
            {
                var result = await attempt;
                if (result is Refusal { Code: ErrorCodes.PeerUnreachable })
                {
                    machine.Vouchers.Refuse(new Refusal(ErrorCodes.PeerUnreachable, "Could not reach the payee. Nothing was signed. Try again."));
                }
            }

            // A new payment waits for the next channel, so it ends the backoff.
            var wasEmpty = machine.Vouchers.Count == 0;
            await machine.UntilAsync(() => !IsClosing(terms) || (wasEmpty && machine.Vouchers.Count > 0), machine.GetBackoff(retries));
        }
    }

    /// <summary>Makes one attempt to close the current or a replaced channel, once all of its vouchers are resolved. Returns its view or a refusal.</summary>
    private async Flow<object> AttemptAsync(ChannelTerms terms)
    {
        var id = ChannelIds.ToId(ChannelIds.Compute(terms));
        var failure = await machine.Outcomes.ReconcileAsync();
        _ = machine.CommitAsync();
        await machine.UntilAsync(() => failure is not null || State.InFlight.IsEmpty || !IsClosing(terms));
        if (failure is null)
        {
            failure = await ClaimRefundsAsync(terms);
        }

        if ((IsClosing(terms) ? State.CurrentChannel : State.FindReplaced(id)) is not { } channel)
        {
            return await machine.ReplyAsync(FindView(id)!);
        }

        Reply<ChannelReply> response;
        if (failure is null)
        {
            response = await SendFinalVoucherAsync(channel);
        }
        else
        {
            response = failure;
        }

        ChannelFaults.Hit(ChannelFaults.PayerCloseAnswered);
        if (response.Value is not { } reply)
        {
            var remedy = IsClosing(terms) ? "The request will be retried automatically." : "Try again.";
            return new Refusal(ErrorCodes.PeerUnreachable, $"Could not reach the payee to close the channel. {remedy} {response.Refusal!.Message}");
        }

        if (reply.Standing is { } standing)
        {
            RecordClosure(standing);
            if (State.FindReplaced(id) is { Funded: false } replaced)
            {
                machine.Append(PayerDepositRules.DecideClosed(replaced, standing));
            }
        }

        var view = FindView(id)!;
        var reason = PayerMachine.Truncate(reply.RefusedMessage);
        if (view.Phase == ChannelPhase.Closed)
        {
            return await machine.ReplyAsync(view);
        }

        if (reply.RefusedCode.Length == 0 || (channel.Funded && IsClosing(terms)))
        {
            return await machine.ReplyAsync(view with { Phase = ChannelPhase.Closing });
        }

        await machine.CommitAsync(IsClosing(terms) ? new PayerChannelEvents.ClosingRefused(reason) : null);
        return new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to close the channel: {reason}");
    }

    /// <summary>Queries each awaited refund once, because a payee refunds nothing on a closed channel. A running call does not delay the close.</summary>
    private async Flow<Refusal?> ClaimRefundsAsync(ChannelTerms terms)
    {
        // A response can reveal further refunds that the payer missed.
        var queried = new HashSet<string>();
        while (State.AwaitedRefunds.Keys.Where(id => terms.Equals(State.GetTerms(id)) && !queried.Contains(id)).ToList() is [_, ..] due)
        {
            queried.UnionWith(due);
            var queries = due.ConvertAll(id => machine.Outcomes.QueryAsync(id));
            await machine.UntilAsync(() => queries.TrueForAll(query => query.IsCompleted));

            // A payee that is just restarting could fail a query and then accept the close.
            _postponedCloses = queries.TrueForAll(query => query.GetResult()) ? 0 : _postponedCloses + 1;
            if (_postponedCloses is > 0 and <= ChannelLimits.MaxPostponedCloses)
            {
                return new Refusal(ErrorCodes.PeerUnreachable, "The payee did not respond to a query for a pending refund.");
            }
        }

        return null;
    }

    /// <summary>
    /// Sends the final voucher. If the payee's records show more spending or more refunds, retries once with a corrected amount. The payer agrees to a higher
    /// amount only if it has already signed a voucher for that much.
    /// </summary>
    private async Flow<Reply<ChannelReply>> SendFinalVoucherAsync(EarlierChannel channel)
    {
        await machine.CommitAsync();

        // The payee can refund only a deposit that it knows of.
        if (channel.Funded)
        {
            var opened = await machine.CallAsync<ChannelReply>(machine.Deposits.CreateOpening(channel.Terms, isFunded: true));
            if (opened.IsRefused)
            {
                return opened;
            }
        }

        var final = channel.GetFinalMicro(0, 0);
        var response = await SendAsync(final, channel.CallRefundsMicro);
        if (response.Value is not { RefusedCode: ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentStaleVoucher, Standing: { Known: true } standing })
        {
            return response;
        }

        var corrected = channel.GetFinalMicro(Math.Max(standing.SpentMicro, standing.SettledMicro), standing.CallRefundsMicro);
        if (corrected == final)
        {
            return response;
        }

        return await SendAsync(corrected, standing.CallRefundsMicro);

        Flow<Reply<ChannelReply>> SendAsync(ulong micro, ulong refundsMicro) =>
            machine.CallAsync<ChannelReply>(new CloseChannel { Voucher = machine.Context.Sign(channel.Terms, micro), CallRefundsMicro = refundsMicro });
    }

    /// <summary>Checks the deposits until none is left. Checks are frequent while a change is expected, and then back off.</summary>
    private async Flow MonitorAsync()
    {
        var timeouts = machine.Context.Timeouts;
        var vouchers = 0L;
        var interval = Min(IdleTimeout / ChecksPerIdleTimeout, timeouts.MaxBackoff);
        var initialDelay = State.IdleSince == 0 ? Min(timeouts.MinBackoff, interval) : interval;
        for (var delay = initialDelay; State.HasDeposit; delay = Min(delay * CheckBackoffFactor, interval))
        {
            await machine.UntilAsync(() => _expectsChange, delay);
            if (_expectsChange)
            {
                delay = timeouts.MinBackoff;
                _expectsChange = false;
                continue;
            }

            // An old in-flight voucher must not keep the channel open, because a vanished payee never resolves it.
            var isBusy = machine.Vouchers.Count > 0 || (!State.InFlight.IsEmpty && State.Vouchers != vouchers);
            vouchers = State.Vouchers;
            if (State is { UsesEscrow: true, IdleSince: 0 })
            {
                machine.Append(new PayerChannelEvents.IdleObserved(machine.Now));
            }

            if (State.Funded && !isBusy && State.IsIdleFor(IdleTimeout, machine.Now))
            {
                machine.Append(DecideClosing());
            }

            Reclaim();
        }
    }

    private void Reclaim()
    {
        if (_reclaiming.IsCompleted && State.Reclaimable is { } channel)
        {
            _reclaiming = ReclaimAsync(channel.Terms);
        }
    }

    /// <summary>Reads the escrow, and takes the next step that returns the deposit.</summary>
    private async Flow ReclaimAsync(ChannelTerms terms)
    {
        var state = State;
        var read = await machine.RunAsync(new PayerEffect.ReadEscrow(terms));
        var escrow = read as EscrowChannel;
        var step = read is Refusal ? ReclaimStep.Wait : state.DecideReclaim(escrow, PayeeTimeout, machine.Now);
        string? hash = null;
        if (step == ReclaimStep.End)
        {
            hash = await machine.RunAsync(new PayerEffect.FindTransaction(terms)) as string;
        }

        if (!terms.Equals(State.Reclaimable?.Terms))
        {
            return;
        }

        if (step is ReclaimStep.StartWithdrawal or ReclaimStep.FinishWithdrawal)
        {
            await WithdrawAsync(terms, step == ReclaimStep.StartWithdrawal);
            return;
        }

        var problem = (read as Refusal)?.Message ?? "The node does not show the deposit. Check rpcUrl in chains.json.";
        machine.SetProblem(step == ReclaimStep.Wait && escrow is null ? $"The deposit with {State.Payee} cannot be reclaimed yet. {problem}" : null);
        if (step == ReclaimStep.End)
        {
            var ended = State.DecideReclaimed(escrow, hash);
            await machine.CommitAsync(ended);
            foreach (var resolved in ended.Events.OfType<PayerChannelEvents.Resolved>())
            {
                machine.Outcomes.Forget(resolved.RequestId);
            }
        }
        else if (escrow is { CloseRequestedAt: > 0 })
        {
            // A request that waited for gas is sent in the background, so a read can be the first to see it.
            ChannelFaults.Hit(ChannelFaults.PayerWithdrawalStarted);
        }
    }

    private async Flow WithdrawAsync(ChannelTerms terms, bool isStart)
    {
        if (!isStart && terms.Equals(State.Terms) && !State.IsWithdrawalMatured)
        {
            machine.Append(new PayerChannelEvents.WithdrawalMatured());
        }

        await machine.CommitAsync();
        var result = await machine.RunAsync(new PayerEffect.Withdraw(terms, isStart, _withdrawalAttempt));
        if (result is EscrowResult { IsFailed: true })
        {
            _withdrawalAttempt++;
        }

        var refusal = result as Refusal ?? ((EscrowResult)result).Refusal;
        if (refusal is { Message: var cause })
        {
            machine.SetProblem($"Seller {State.Payee} has not returned a deposit, which stays in the escrow until this peer can withdraw it. {cause}");
            return;
        }

        ChannelFaults.Hit(isStart ? ChannelFaults.PayerWithdrawalStarted : ChannelFaults.PayerWithdrawalFinished);
        machine.Log($"Withdrawal of the deposit with {State.Payee} {(isStart ? "requested" : "completed")}");
        machine.SetProblem(null);
        _expectsChange |= !isStart;
    }
}
