using Akka.Actor;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks;

/// <content>Routes, calls, retries and completes steps.</content>
internal sealed partial class TaskActor
{
    private void Route(StepState step, StepRetryState retryState)
    {
        _retryStates[step.Step.Id] = retryState;
        var id = step.Step.Id;
        PipeToSelf(_executor.RouteAsync(_state!, step, retryState.Declined), result => new RouteCompleted(id, result!));
    }

    private void OnRouteCompleted(RouteCompleted routed)
    {
        if (_state!.Ended is not null || !_retryStates.TryGetValue(routed.StepId, out var retryState))
        {
            return;
        }

        var step = _state.GetStep(routed.StepId);
        switch (routed.Result)
        {
            case StepRouted to:
                PersistEvent(new TaskEvents.StepStarted(routed.StepId, step.Attempt + 1, to.Worker, to.Input, Now) { PriceMicro = to.Price?.MicroUnits }, () =>
                {
                    if (_isFunded)
                    {
                        Call(_state.GetStep(routed.StepId), retryState with { SearchingSince = null, Progress = null });
                    }
                    else
                    {
                        // The worker is called once the budget is reserved.
                        _retryStates.Remove(routed.StepId);
                    }
                });
                break;
            case Refusal { Code: ErrorCodes.RateLimited or ErrorCodes.Timeout or ErrorCodes.JournalFailed }:
                // All workers are busy. Retry them with backoff until the task times out.
                ScheduleRetry(step, retryState with { Declined = [], Progress = "waiting for a free worker" });
                break;
            case Refusal { Code: ErrorCodes.NotFound }
                when Now - (retryState.SearchingSince ?? Now) < (step.Attempt == 0 ? WorkerDiscoveryTimeout : WorkerLease):
                // A peer that has just started has not discovered every worker yet, and a worker that disconnected may return.
                ScheduleRetry(step, retryState with { SearchingSince = retryState.SearchingSince ?? Now, Progress = "searching for a worker" });
                break;
            case Refusal refusal:
                EndStep(step, new StepResult(StepOutcome.Fatal, null, $"{refusal.Code}: {refusal.Message}", Amount.Zero(_state.Begun.Budget.Currency)));
                break;
        }
    }

    private void Call(StepState step, StepRetryState retryState)
    {
        _retryStates[step.Step.Id] = retryState;
        var (id, attempt) = (step.Step.Id, step.Attempt);
        PipeToSelf(_executor.CallAsync(_state!, step), result => new CallCompleted(id, attempt, result!));
    }

    private void OnCallCompleted(CallCompleted called)
    {
        var (state, step) = (_state!, _state!.GetStep(called.StepId));
        if (state.Ended is not null || step.Attempt != called.Attempt || !_retryStates.TryGetValue(called.StepId, out var retryState))
        {
            return;
        }

        var result = StepResult.From(called.Result, step.Step.OutputSchema, Amount.Zero(state.Begun.Budget.Currency));
        if (result.End is null)
        {
            // The call may still be running or already paid for, so repeat the same call to get its outcome. Replace the worker only if it stays unreachable
            // and another worker is available.
            var unreachableSince = result.IsWorkerUnreachable ? retryState.UnreachableSince ?? Now : (DateTimeOffset?)null;
            if (step.Worker is { } lost && Now - (unreachableSince ?? Now) >= WorkerLease)
            {
                var (id, attempt) = (step.Step.Id, step.Attempt);
                PipeToSelf(_executor.RouteAsync(state, step, new HashSet<ToolId>(retryState.Declined) { lost }), other => new ReplacementRouted(
                    id,
                    attempt,
                    result,
                    other!
                ));
            }
            else
            {
                ScheduleRetry(step, retryState with { UnreachableSince = unreachableSince });
            }

            return;
        }

        if (result.End == StepOutcome.Declined && step.Worker is { } worker)
        {
            _retryStates[called.StepId] = retryState with { Declined = [.. retryState.Declined, worker] };
        }

        EndStep(step, result);
    }

    private void OnReplacementRouted(ReplacementRouted replaced)
    {
        if (
            _state!.Ended is not null
            || _state.GetStep(replaced.StepId) is not { } step
            || step.Attempt != replaced.Attempt
            || !_retryStates.TryGetValue(replaced.StepId, out var retryState)
        )
        {
            return;
        }

        if (replaced.Replacement is StepRouted { Worker: { } other } && other != step.Worker)
        {
            EndStep(step, replaced.Result with { End = StepOutcome.Failed });
        }
        else
        {
            ScheduleRetry(step, retryState with { UnreachableSince = Now });
        }
    }

    private void EndStep(StepState step, StepResult result)
    {
        var id = step.Step.Id;
        var ended = new TaskEvents.StepEnded(id, step.Attempt, result.End!.Value, result.Output, result.Error, result.Cost, Now);
        if (TaskState.Apply(_state, ended).DecideEnd(Now) is { } taskEnded)
        {
            PersistEvent([ended, taskEnded], () => OnEnded([]));
            return;
        }

        PersistEvent(ended, () =>
        {
            if (_retryStates.Remove(id, out var retryState) && _state!.GetStep(id) is { Status: WorkStatus.Waiting } again && _state.Ended is null)
            {
                Route(again, result.End == StepOutcome.Declined ? retryState : retryState with { ScheduleRetry = InitialBackoff });
            }
        });
    }

    private void ScheduleRetry(StepState step, StepRetryState retryState)
    {
        var next = retryState.ScheduleRetry * 2 < MaxBackoff ? retryState.ScheduleRetry * 2 : MaxBackoff;
        _retryStates[step.Step.Id] = retryState with { ScheduleRetry = next };
        Timers.StartSingleTimer($"step:{step.Step.Id}", new Retry(step.Step.Id), retryState.ScheduleRetry);
    }

    private void OnRetry(string stepId)
    {
        if (stepId.Length == 0)
        {
            Continue();
        }
        else if (_state!.Ended is null && _retryStates.TryGetValue(stepId, out var retryState))
        {
            var step = _state.GetStep(stepId);
            if (step.Status == WorkStatus.Working)
            {
                Call(step, retryState);
            }
            else
            {
                Route(step, retryState);
            }
        }
    }

    private void OnProgressed(TaskMessages.Progressed progressed)
    {
        if (
            _retryStates.TryGetValue(progressed.StepId, out var retryState)
            && _state!.GetStep(progressed.StepId).Worker?.Value.StartsWith(progressed.Peer + "/", StringComparison.Ordinal) == true
        )
        {
            _retryStates[progressed.StepId] = retryState with { Progress = progressed.Progress };
            NotifyWatchers();
        }
    }

    /// <summary>Cancels the running steps and any subtasks that local agents started for them.</summary>
    private void CancelSteps(List<StepState> running)
    {
        running.ForEach(step => PipeToSelf(_executor.CancelAsync(_id, step), _ => new TaskListMessages.Acknowledged(_id)));
        _services.Registry.Get<TasksExtensions.TaskLists>().Tell(new TaskListMessages.CancelAll(TaskServices.GetSessionId(_id)), ActorRefs.NoSender);
    }

    /// <summary>The in-memory retry and progress state of a step. The state is reset on restart.</summary>
    private sealed record StepRetryState
    {
        public TimeSpan ScheduleRetry { get; init; } = InitialBackoff;

        public HashSet<ToolId> Declined { get; init; } = [];

        public string? Progress { get; init; }

        /// <summary>The time since which no worker has been found for the step, or null if a worker was found.</summary>
        public DateTimeOffset? SearchingSince { get; init; }

        /// <summary>The time since which the worker has been unreachable, or null if it is reachable.</summary>
        public DateTimeOffset? UnreachableSince { get; init; }
    }

    private sealed record RouteCompleted(string StepId, object Result);

    private sealed record CallCompleted(string StepId, int Attempt, object Result);

    private sealed record ReplacementRouted(string StepId, int Attempt, StepResult Result, object Replacement);

    private sealed record Retry(string StepId) : INotInfluenceReceiveTimeout;
}
