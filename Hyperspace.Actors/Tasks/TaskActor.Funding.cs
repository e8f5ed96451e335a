using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks;

/// <content>Reserves the task's budget before the first step and settles it after the last.</content>
internal sealed partial class TaskActor
{
    private void Begin(BudgetResolved priced)
    {
        if (priced.Result is not TaskRequest request)
        {
            Refuse((Refusal)priced.Result);
            return;
        }

        if (TaskValidation.Validate(request) is { } refusal)
        {
            Refuse(refusal);
            return;
        }

        // Store the traceparent so that steps stay in the task's trace after a restart.
        _trace = PeerTelemetry.StartTask(request);
        request = request with { Traceparent = _trace?.Id ?? request.Traceparent };

        // Persist and fund concurrently. If a crash interrupts this, the paying session resolves its open reservation by querying this task.
        var begun = new TaskEvents.Begun(_id, request, request.Budget!.Value, Now);
        Fund(begun);
        PersistEvent(begun, () =>
        {
            SetReceiveTimeout(IdleTimeout);
            StartDeadline();
        });
    }

    private void Fund(TaskEvents.Begun begun)
    {
        _isFunding = true;
        PipeToSelf(FundAsync(begun), refusal => new FundingCompleted(refusal as Refusal));
    }

    private async Task<Refusal?> FundAsync(TaskEvents.Begun begun)
    {
        var add = new TaskListMessages.Add(new(_id, begun.Request.TaskType, begun.Request.SessionId, begun.At));
        var (listed, funded) = (_services.AskAsync<TasksExtensions.TaskLists>(add, WorkerLease), _budget.FundAsync(begun));
        await Task.WhenAll(listed, funded).ConfigureAwait(false);
        return await listed.ConfigureAwait(false) as Refusal ?? await funded.ConfigureAwait(false);
    }

    private void OnFundingCompleted(FundingCompleted funding)
    {
        _isFunding = false;
        if (_state!.Ended is not null)
        {
            // The task ended while it was being funded. Settlement releases the budget.
            if (funding.Refusal is { } late)
            {
                _runCallers.ForEach(runner => runner.Tell(late));
                _runCallers.Clear();
            }

            Continue();
        }
        else if (funding.Refusal is { Code: ErrorCodes.JournalFailed or ErrorCodes.Timeout } && _runCallers.Count == 0)
        {
            // After a restart no caller is waiting for the error, so retry the funding.
            Timers.StartSingleTimer(nameof(FundingCompleted), new Retry(""), MaxBackoff);
        }
        else if (funding.Refusal is { } refusal)
        {
            _runCallers.ForEach(runner => runner.Tell(refusal));
            _runCallers.Clear();
            PersistEvent(new TaskEvents.Ended(WorkStatus.Failed, $"{refusal.Code}: {refusal.Message}", Now), () => OnEnded([]));
        }
        else
        {
            _isFunded = true;
            _runCallers.ForEach(runner => runner.Tell(View()));
            _runCallers.Clear();
            Continue();
        }
    }

    private void Refuse(Refusal refusal)
    {
        _isFunding = false;
        _runCallers.ForEach(runner => runner.Tell(refusal));
        _runCallers.Clear();
        CloseStaleListEntry();
    }

    private void Settle()
    {
        if (_state!.Spent is null && !_isSettling && !_isFunding)
        {
            _isSettling = true;
            var self = Self;
            _budget
                .SettleAsync(_state, () => self.Tell(new SettlingDelayed()), _stopping.Token)
                .PipeTo(
                    Self,
                    success: settlement => new SettlementCompleted(settlement.Spent, settlement.IsPrivate),
                    failure: e =>
                    {
                        if (e is not OperationCanceledException)
                        {
                            Log.Error(e, "Settlement of task {0} failed; retrying.", _id);
                        }

                        return new SettlementCompleted(null, false);
                    }
                );
        }
    }

    private void OnSettlementCompleted(SettlementCompleted settlement)
    {
        _isSettling = false;
        NotifyWaiters();
        if (settlement.Spent is not { } spent)
        {
            Timers.StartSingleTimer(nameof(SettlementCompleted), new Retry(""), MaxBackoff);
            return;
        }

        PersistEvent(new TaskEvents.Settled(spent), () =>
        {
            CloseListEntry();
            if (!settlement.IsPrivate && TaskProjections.ToTrajectory(_state!) is { } run && _services.Registry.TryGet<ActorKeys.Learning>(out var learning))
            {
                learning.Tell(run, Self);
            }
        });
    }

    private void CloseListEntry() =>
        _services
            .Registry.Get<TasksExtensions.TaskLists>()
            .Tell(new TaskListMessages.Close(new(_id, _state!.Ended!.Status, _state.Ended.At, TaskProjections.ToWorkerOutcomes(_state))), Self);

    /// <summary>Closes the list entry of a task that is already settled or never began but is still listed as open.</summary>
    private void CloseStaleListEntry()
    {
        if (_state is { Spent: not null })
        {
            CloseListEntry();
        }
        else if (_state is null && !_isFunding)
        {
            _services.Registry.Get<TasksExtensions.TaskLists>().Tell(new TaskListMessages.Close(new(_id, WorkStatus.Failed, Now, [])), Self);
        }
    }

    private PaymentStatus GetPaymentStatus(TaskCommands.Resolve resolve) =>
        _state switch
        {
            { Spent: { } spent } => new PaymentStatus(resolve.ReservationId, PaymentOutcome.Accepted, spent),
            null when !_isFunding => new PaymentStatus(resolve.ReservationId, PaymentOutcome.Refused, Amount.Zero(Currency.Usdc)),
            _ => new PaymentStatus(resolve.ReservationId, PaymentOutcome.Unknown, Amount.Zero(Currency.Usdc)),
        };

    private sealed record BudgetResolved(object Result);

    private sealed record FundingCompleted(Refusal? Refusal);

    private sealed record SettlementCompleted(Amount? Spent, bool IsPrivate);
}
