using Akka.Actor;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks;

/// <content>Routes, calls, retries and completes steps.</content>
internal sealed partial class TaskActor
{
    private void Route(StepState step, StepEffort effort)
    {
        _efforts[step.Step.Id] = effort;
        var id = step.Step.Id;
        PipeToSelf(_calls.RouteAsync(_state!, step, effort.Declined), answer => new Routed(id, answer!));
    }

    private void OnRouted(Routed routed)
    {
        if (_state!.Ended is not null || !_efforts.TryGetValue(routed.StepId, out var effort))
        {
            return;
        }

        var step = _state.Find(routed.StepId);
        switch (routed.Answer)
        {
            case StepRouted to:
                Happened(new TaskEvents.StepStarted(routed.StepId, step.Attempt + 1, to.Worker, to.Input, Now) { PriceMicro = to.Price?.MicroUnits }, () =>
                {
                    if (_isFunded)
                    {
                        Call(_state.Find(routed.StepId), effort with { LookingSince = null, Progress = null });
                    }
                    else
                    {
                        // The worker is called once the budget is reserved.
                        _efforts.Remove(routed.StepId);
                    }
                });
                break;
            case Refusal { Code: ErrorCodes.RateLimited or ErrorCodes.Timeout or ErrorCodes.JournalFailed }:
                // All workers are busy. Retry them with backoff until the task times out.
                Pause(step, effort with { Declined = [], Progress = "waiting for a free worker" });
                break;
            case Refusal { Code: ErrorCodes.NotFound } when Now - (effort.LookingSince ?? Now) < (step.Attempt == 0 ? JoinTime : Lease):
                // A peer that has just started has not discovered every worker yet, and a worker that disconnected may return.
                Pause(step, effort with { LookingSince = effort.LookingSince ?? Now, Progress = "searching for a worker" });
                break;
            case Refusal refusal:
                StepEnded(step, new StepAnswer(StepEnd.Final, null, $"{refusal.Code}: {refusal.Message}", Amount.Zero(_state.Begun.Budget.Currency)));
                break;
        }
    }

    private void Call(StepState step, StepEffort effort)
    {
        _efforts[step.Step.Id] = effort;
        var (id, attempt) = (step.Step.Id, step.Attempt);
        PipeToSelf(_calls.CallAsync(_state!, step), answer => new Called(id, attempt, answer!));
    }

    private void OnCalled(Called called)
    {
        var (state, step) = (_state!, _state!.Find(called.StepId));
        if (state.Ended is not null || step.Attempt != called.Attempt || !_efforts.TryGetValue(called.StepId, out var effort))
        {
            return;
        }

        var answer = StepAnswer.Of(called.Answer, step.Step.OutputSchema, Amount.Zero(state.Begun.Budget.Currency));
        if (answer.End is null)
        {
            // The call may still be running or already paid for, so repeat the same call to get its outcome. Replace the worker only if it stays unreachable
            // and another worker is available.
            var lostSince = answer.IsLost ? effort.LostSince ?? Now : (DateTimeOffset?)null;
            if (step.Worker is { } lost && Now - (lostSince ?? Now) >= Lease)
            {
                var (id, attempt) = (step.Step.Id, step.Attempt);
                PipeToSelf(_calls.RouteAsync(state, step, new HashSet<ToolId>(effort.Declined) { lost }), other => new Replaced(id, attempt, answer, other!));
            }
            else
            {
                Pause(step, effort with { LostSince = lostSince });
            }

            return;
        }

        if (answer.End == StepEnd.Declined && step.Worker is { } worker)
        {
            _efforts[called.StepId] = effort with { Declined = [.. effort.Declined, worker] };
        }

        StepEnded(step, answer);
    }

    private void OnReplaced(Replaced replaced)
    {
        if (
            _state!.Ended is not null
            || _state.Find(replaced.StepId) is not { } step
            || step.Attempt != replaced.Attempt
            || !_efforts.TryGetValue(replaced.StepId, out var effort)
        )
        {
            return;
        }

        if (replaced.Other is StepRouted { Worker: { } other } && other != step.Worker)
        {
            StepEnded(step, replaced.Answer with { End = StepEnd.Failed });
        }
        else
        {
            Pause(step, effort with { LostSince = Now });
        }
    }

    private void StepEnded(StepState step, StepAnswer answer)
    {
        var id = step.Step.Id;
        var ended = new TaskEvents.StepEnded(id, step.Attempt, answer.End!.Value, answer.Output, answer.Error, answer.Cost, Now);
        if (TaskState.Apply(_state, ended).End(Now) is { } over)
        {
            Happened([ended, over], () => Over([]));
            return;
        }

        Happened(ended, () =>
        {
            if (_efforts.Remove(id, out var effort) && _state!.Find(id) is { Status: WorkStatus.Waiting } again && _state.Ended is null)
            {
                Route(again, answer.End == StepEnd.Declined ? effort : effort with { Pause = FirstPause });
            }
        });
    }

    private void Pause(StepState step, StepEffort effort)
    {
        var next = effort.Pause * 2 < LastPause ? effort.Pause * 2 : LastPause;
        _efforts[step.Step.Id] = effort with { Pause = next };
        Timers.StartSingleTimer($"step:{step.Step.Id}", new Retry(step.Step.Id), effort.Pause);
    }

    private void Retried(string stepId)
    {
        if (stepId.Length == 0)
        {
            Continue();
        }
        else if (_state!.Ended is null && _efforts.TryGetValue(stepId, out var effort))
        {
            var step = _state.Find(stepId);
            if (step.Status == WorkStatus.Working)
            {
                Call(step, effort);
            }
            else
            {
                Route(step, effort);
            }
        }
    }

    private void OnProgressed(TaskMessages.Progressed progressed)
    {
        if (
            _efforts.TryGetValue(progressed.StepId, out var effort)
            && _state!.Find(progressed.StepId).Worker?.Value.StartsWith(progressed.Peer + "/", StringComparison.Ordinal) == true
        )
        {
            _efforts[progressed.StepId] = effort with { Progress = progressed.Progress };
            TellWatchers();
        }
    }

    /// <summary>Cancels the running steps and any subtasks that local agents started for them.</summary>
    private void CancelSteps(List<StepState> running)
    {
        running.ForEach(step => PipeToSelf(_calls.CancelAsync(_id, step), _ => new TaskListMessages.Noted(_id)));
        _services.Registry.Get<TasksExtensions.TaskLists>().Tell(new TaskListMessages.CancelAll(TaskServices.SessionOf(_id)), ActorRefs.NoSender);
    }

    /// <summary>The in-memory retry and progress state of a step. The state is reset on restart.</summary>
    private sealed record StepEffort
    {
        public TimeSpan Pause { get; init; } = FirstPause;

        public HashSet<ToolId> Declined { get; init; } = [];

        public string? Progress { get; init; }

        /// <summary>The time since which no worker has been found for the step, or null if a worker was found.</summary>
        public DateTimeOffset? LookingSince { get; init; }

        /// <summary>The time since which the worker has been unreachable, or null if it is reachable.</summary>
        public DateTimeOffset? LostSince { get; init; }
    }

    private sealed record Routed(string StepId, object Answer);

    private sealed record Called(string StepId, int Attempt, object Answer);

    private sealed record Replaced(string StepId, int Attempt, StepAnswer Answer, object Other);

    private sealed record Retry(string StepId) : INotInfluenceReceiveTimeout;
}
