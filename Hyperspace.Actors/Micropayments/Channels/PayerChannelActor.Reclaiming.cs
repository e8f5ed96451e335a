using System.Text.Json;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Closes an idle funded channel, and withdraws its deposit if the payee does not return it. The close request is retried in parallel.</content>
internal sealed partial class PayerChannelActor
{
    // Public nodes limit the range of a log query.
    private const ulong LogBlocks = 500;

    private TimeSpan _checkAfter = TimeSpan.MaxValue;
    private bool _isReclaiming;
    private long _checkedVouchers;

    // Not persisted: after a restart, the failed attempts return their recorded results again.
    private int _withdrawalAttempt = 1;

    /// <summary>The time that the payee has to acknowledge a deposit or to close a channel.</summary>
    private TimeSpan PayeeTimeout => Min(_payer.Deposits.IdleTimeout, ChannelLimits.MaxPayeeTimeout);

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private void RegisterReclaimHandlers()
    {
        Command<DepositCommands.Resume>(_ => ReportDeposits());
        Command<DepositsReported>(reported =>
        {
            if (reported.Failure is { } failure)
            {
                Log.Warning("Failed to report the deposits of {0}; will retry: {1}", State.ChannelKey, failure);
            }
        });
        Command<CheckDeposit>(_ => OnCheckDeposit());
        Command<ClosureReported>(OnClosureReported);
        Command<EscrowRead>(OnEscrowRead);
        Command<WithdrawalSent>(OnWithdrawalSent);
    }

    private void ReportDeposits() =>
        Commit(
            null,
            () =>
            {
                // A deposit that is being planned has a reservation that the state does not show yet.
                if (!_isOpening || !_isReconciled)
                {
                    ReportDepositsAsync(State)
                        .PipeTo(Self, success: refusal => new DepositsReported(refusal?.Message), failure: e => new DepositsReported(e.Message));
                }
            },
            _ => { }
        );

    /// <summary>Schedules the next check of the deposit. Checks are frequent while a change is expected, and then back off.</summary>
    private void ScheduleDepositCheck(bool expectsChange = false)
    {
        if (State.HasDeposit)
        {
            var interval = Min(_payer.Deposits.IdleTimeout / 4, _payer.Timeouts.MaxBackoff);
            _checkAfter = Min(expectsChange ? _payer.Timeouts.MinBackoff : Min(_checkAfter, interval) * 1.25, interval);
            Timers.StartSingleTimer(nameof(CheckDeposit), new CheckDeposit(), _checkAfter);
        }
    }

    private void OnCheckDeposit()
    {
        ScheduleDepositCheck();

        // An old in-flight voucher must not keep the channel open, because a vanished payee never resolves it.
        var isBusy = _waiting.Count > 0 || (!State.InFlight.IsEmpty && State.Vouchers != _checkedVouchers);
        _checkedVouchers = State.Vouchers;
        if (State is { Funded: true, IdleSince: 0 })
        {
            CommitDeferred(new PayerChannelEvents.IdleObserved(Now));
        }
        else if (!isBusy && State.IsIdleFor(_payer.Deposits.IdleTimeout, Now))
        {
            BeginReclaiming();
        }

        if (!_isReclaiming && State.Reclaimable is { Terms: var terms })
        {
            _isReclaiming = true;
            ReadForReclaimAsync(State, terms).PipeTo(Self, failure: e => new EscrowRead(terms, null, ReclaimStep.Wait, null, e.Message));
        }
    }

    private void BeginReclaiming()
    {
        if (State.Funded && State.Decide(new PayerChannelCommands.Close(State.ChannelKey)).Event is { } begun)
        {
            Commit(begun, ResumeClosing, _ => { });
        }
    }

    /// <summary>Starts the follow-up work after an event that changes a funded channel's phase is persisted.</summary>
    private void MonitorDeposit(object evt)
    {
        if (evt is PayerChannelEvents.Proposed or PayerChannelEvents.ClosingBegun)
        {
            ScheduleDepositCheck(expectsChange: true);
        }

        if (
            evt
                is PayerChannelEvents.Confirmed
                    or PayerChannelEvents.TopUpEnded
                    or PayerChannelEvents.Withdrawn
                    or PayerChannelEvents.Closed
                    or PayerChannelEvents.EarlierClosed
            && _payer.Escrows.All.Count > 0
        )
        {
            SetProblem(null);
            Self.Tell(new DepositCommands.Resume(State.ChannelKey));
        }

        if (evt is PayerChannelEvents.ClosingBegun && State.Funded)
        {
            // The credit channel that this channel replaced stayed open, so that its running calls could still be refunded.
            foreach (var replaced in State.ReplacedChannels)
            {
                CloseReplaced(replaced, ActorRefs.Nobody);
            }
        }
    }

    private async Task<ClosureReported> QueryClosedAsync(PayerChannelState state)
    {
        var (standing, _) = await _payer.Payees.GetStatusAsync(state.Payee, state.CreateStatusQuery(state.Terms!, "")).ConfigureAwait(false);
        return new ClosureReported(state.Terms!, standing is { Known: false } or { Closing: true } or { Closed: true });
    }

    private void OnClosureReported(ClosureReported reported)
    {
        if (reported.IsClosed && reported.Terms.Equals(State.Terms))
        {
            BeginReclaiming();
        }
    }

    private async Task<(EscrowChannel? State, Refusal? Refusal)> ReadEscrowAsync(ChannelTerms terms)
    {
        using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout, _payer.Time);
        return _payer.Escrows.Find(terms) is { } escrow
            ? await escrow.ReadAsync(EscrowTarget.FromTerms(terms), deadline.Token).ConfigureAwait(false)
            : (null, Escrows.NotConfigured(terms).Refusal);
    }

    private async Task<EscrowRead> ReadForReclaimAsync(PayerChannelState state, ChannelTerms terms)
    {
        var (escrow, refusal) = await ReadEscrowAsync(terms).ConfigureAwait(false);
        var step = refusal is null ? state.DecideReclaim(escrow, PayeeTimeout, Now) : ReclaimStep.Wait;
        return step == ReclaimStep.End
            ? new EscrowRead(terms, escrow, step, await FindLastTransactionAsync(terms).ConfigureAwait(false), null)
            : new EscrowRead(
                terms,
                escrow,
                step,
                null,
                refusal?.Message ?? (escrow is null ? "The node does not show the deposit. Check rpcUrl in chains.json." : null)
            );
    }

    private void OnEscrowRead(EscrowRead read)
    {
        _isReclaiming = false;
        if (!read.Terms.Equals(State.Reclaimable?.Terms))
        {
            return;
        }

        if (read.Step == ReclaimStep.End)
        {
            EndReclaiming(State.DecideReclaimed(read.Escrow, read.TransactionHash));
        }
        else if (read.Step == ReclaimStep.Wait)
        {
            // A request that waited for gas is sent in the background, so a read can be the first to see it.
            if (read.Escrow is { CloseRequestedAt: > 0 })
            {
                ChannelFaults.Hit(ChannelFaults.PayerWithdrawalStarted);
            }

            SetProblem(read.Failure is null ? null : $"The deposit with {State.Payee} cannot be reclaimed yet. {read.Failure}");
        }
        else
        {
            _isReclaiming = true;
            var hasMatured = read.Step == ReclaimStep.FinishWithdrawal && read.Terms.Equals(State.Terms) && !State.IsWithdrawalMatured;
            Commit(hasMatured ? new PayerChannelEvents.WithdrawalMatured() : null, () => Withdraw(read.Terms, read.Step), _ => { });
        }
    }

    private void Withdraw(ChannelTerms terms, ReclaimStep step)
    {
        var target = EscrowTarget.FromTerms(terms, State.Payee);
        var sending =
            _payer.Escrows.Find(terms) is not { } escrow ? Task.FromResult(Escrows.NotConfigured(terms))
            : step == ReclaimStep.StartWithdrawal ? escrow.StartWithdrawalAsync(target, _withdrawalAttempt)
            : escrow.FinishWithdrawalAsync(target, _withdrawalAttempt);
        sending.PipeTo(
            Self,
            success: result => new WithdrawalSent(terms, step, result),
            failure: e => new WithdrawalSent(terms, step, EscrowResult.Pending(e.Message))
        );
    }

    private void OnWithdrawalSent(WithdrawalSent sent)
    {
        _isReclaiming = false;
        _withdrawalAttempt += sent.Result.IsFailed ? 1 : 0;
        if (!sent.Terms.Equals(State.Reclaimable?.Terms))
        {
            return;
        }

        if (sent.Result.Refusal is { } refusal)
        {
            SetProblem($"Seller {State.Payee} has not returned a deposit, which stays in the escrow until this peer can withdraw it. {refusal.Message}");
            return;
        }

        var isStart = sent.Step == ReclaimStep.StartWithdrawal;
        ChannelFaults.Hit(isStart ? ChannelFaults.PayerWithdrawalStarted : ChannelFaults.PayerWithdrawalFinished);
        Log.Info("Withdrawal of the deposit with {0} {1}", State.Payee, isStart ? "requested" : "completed");
        SetProblem(null);
        ScheduleDepositCheck(expectsChange: !isStart);
    }

    private void EndReclaiming(ChannelBatch ended)
    {
        var resolved = ended.Events.OfType<PayerChannelEvents.Resolved>().Select(e => e.RequestId).ToList();
        resolved.ForEach(requestId => _inFlight.Remove(requestId));
        Commit(
            ended,
            () =>
            {
                resolved.ForEach(requestId => ReplyToWaiters(requestId, State.GetOutcome(requestId) ?? UnknownStatus(requestId)));
                if (ended.Events[^1] is PayerChannelEvents.Closed)
                {
                    ReplyToAll(_closeWaiters, State.GetHistory().Channels.Last(c => c.Phase == ChannelPhase.Closed));
                }

                ProcessQueue();
            },
            failed => ReplyToAll(_closeWaiters, failed)
        );
    }

    private void SetProblem(string? problem)
    {
        if (problem is not null && problem != State.Problem)
        {
            Log.Warning("{0}", problem);
        }

        UpdateTransientState(state => state with { Problem = problem });
    }

    /// <summary>Returns the hash of a channel's latest transaction, or null if recent logs show none. Both escrows index events by channel ID.</summary>
    private async Task<string?> FindLastTransactionAsync(ChannelTerms terms)
    {
        if (_payer.Nodes?.FindNode(terms.ChainId) is not { } node)
        {
            return null;
        }

        try
        {
            var block = (await node.Confirmed.GetAsync(CancellationToken.None).ConfigureAwait(false)).Number;
            var filter = new
            {
                address = Hex.Encode(terms.Escrow.Span),
                fromBlock = RpcValue.Format(block - Math.Min(block, LogBlocks)),
                toBlock = RpcValue.Format(block),
                topics = (string?[])[null, Hex.Encode(ChannelIds.Compute(terms))],
            };
            return
                await node.InvokeAsync("eth_getLogs", CancellationToken.None, filter).ConfigureAwait(false) is { ValueKind: JsonValueKind.Array } logs
                && logs.EnumerateArray().LastOrDefault() is { ValueKind: JsonValueKind.Object } last
                && last.TryGetProperty("transactionHash", out var hash)
                ? Hex.Encode(RpcValue.ReadData(hash, Keccak256.Size))
                : null;
        }
        catch (IOException)
        {
            // The hash is informational, and some nodes serve no logs.
            return null;
        }
    }

    private sealed record CheckDeposit : INotInfluenceReceiveTimeout;

    private sealed record DepositsReported(string? Failure);

    /// <summary>A message that reports whether the payee has stopped accepting vouchers for a channel.</summary>
    private sealed record ClosureReported(ChannelTerms Terms, bool IsClosed);

    private sealed record EscrowRead(ChannelTerms Terms, EscrowChannel? Escrow, ReclaimStep Step, string? TransactionHash, string? Failure);

    private sealed record WithdrawalSent(ChannelTerms Terms, ReclaimStep Step, EscrowResult Result);
}
