using System.Collections.Immutable;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks.Execution;

/// <summary>The worker and input selected for a step.</summary>
/// <param name="Worker">The tool to call, or null if the step is a nested plan or an approval.</param>
/// <param name="Input">The tool's parameters or the nested plan's input, as JSON text.</param>
/// <param name="Price">The worker's price, or null if it is unknown.</param>
internal sealed record StepRouted(ToolId? Worker, string Input, Amount? Price = null);

/// <content>Decides when steps are routed, called, retried and ended.</content>
internal sealed partial record TaskExecution
{
    // After a restart, this peer has to reconnect first, so a resumed attempt gets the longest heartbeat timeout.
    private static readonly TimeSpan ResumedAge = TimeSpan.FromMinutes(4);

    private static readonly TimeSpan RetryDiscoveryTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan WorkerDiscoveryTimeout = TimeSpan.FromSeconds(8);

    /// <summary>The steps that are searching for a worker, calling a worker, or waiting for a retry. The collection is empty once the task has ended.</summary>
    private ImmutableDictionary<string, ActiveStep> ActiveSteps { get; init; } = ImmutableDictionary<string, ActiveStep>.Empty;

    private Amount Zero => Amount.Zero(State!.Begun.Budget.Currency);

    /// <summary>Handles the result of a worker search.</summary>
    public TaskExecution OnRouted(string stepId, Reply<StepRouted> route, DateTimeOffset now)
    {
        if (IsOverdue || !ActiveSteps.TryGetValue(stepId, out var active))
        {
            return this;
        }

        var step = State!.GetStep(stepId);
        if (!route.IsRefused)
        {
            var (worker, input, price) = route.Value;
            return Persist(new TaskEvents.StepStarted(stepId, step.Attempt + 1, worker, input, now) { PriceMicro = price?.MicroUnits });
        }

        var searchingSince = active.SearchingSince ?? now;
        return route.Refusal.Code switch
        {
            // All workers are busy. Retry them with backoff until the task times out.
            ErrorCodes.RateLimited or ErrorCodes.Timeout or ErrorCodes.JournalFailed => ScheduleRetry(
                stepId,
                active with
                {
                    Declined = [],
                    Progress = "waiting for a free worker",
                }
            ),

            // A peer that has just started has not discovered every worker yet, and a worker that disconnected may return.
            ErrorCodes.NotFound when now - searchingSince < (step.Attempt == 0 ? WorkerDiscoveryTimeout : RetryDiscoveryTimeout) => ScheduleRetry(
                stepId,
                active with
                {
                    SearchingSince = searchingSince,
                    Progress = "searching for a worker",
                }
            ),
            _ => EndStep(step, new StepResult(StepOutcome.Fatal, null, route.Refusal, Zero), now),
        };
    }

    /// <summary>Handles a worker's reply to an attempt at a step.</summary>
    public TaskExecution OnToolReplied(string stepId, int attempt, Reply<InvocationResult> reply, DateTimeOffset now) =>
        FindActiveAttempt(stepId, attempt) is { } step ? OnResult(step, StepResult.From(reply, step.Step.OutputSchema, Zero), now) : this;

    /// <summary>Handles the reply from a subtask that was started to run a step. A subtask replies when it ends or its questions change.</summary>
    public TaskExecution OnSubtaskReplied(string stepId, int attempt, Reply<TaskView> reply, DateTimeOffset now)
    {
        if (FindActiveAttempt(stepId, attempt) is not { } step)
        {
            return this;
        }

        if (reply.Value is { EndedAt: null } live)
        {
            return OnSubtaskAsked(step, live, now);
        }

        return OnResult(step, StepResult.From(reply, step.Step.OutputSchema, Zero), now);
    }

    /// <summary>Handles the timeout of a worker's heartbeats by searching for a replacement. The call to the worker stays in flight.</summary>
    public TaskExecution OnWorkerLost(string stepId, int attempt) =>
        FindActiveAttempt(stepId, attempt) is { } step ? RouteReplacement(step, isUnsent: false) : this;

    /// <summary>
    /// Handles the result of a search for a replacement for an unreachable worker. If a replacement is available, one journal write ends the current
    /// attempt and starts the next. Otherwise the step stays with the unreachable worker.
    /// </summary>
    public TaskExecution OnReplacementRouted(TaskEffects.RouteReplacement search, Reply<StepRouted> route, DateTimeOffset now)
    {
        var id = search.Step.Step.Id;
        if (FindActiveAttempt(id, search.Step.Attempt) is not { } step || IsEnding(step))
        {
            return this;
        }

        if (route.Value is not { Worker: { } other } replacement || other == step.Worker)
        {
            return search.IsUnsent ? ScheduleRetry(id, ActiveSteps[id]) : Watch(step, now - ActiveSteps[id].StartedAt);
        }

        var error = new Refusal(ErrorCodes.PeerUnreachable, $"The worker {step.Worker} was unreachable and was replaced.");

        // An unsent call has already reported its own failure.
        return (search.IsUnsent ? this : Emit(new TaskEffects.ReportUnresponsive(step.Worker!.Value))).Persist(
            new TaskEvents.StepEnded(id, step.Attempt, StepOutcome.Replaced, null, error, Zero, now),
            new TaskEvents.StepStarted(id, step.Attempt + 1, other, replacement.Input, now) { PriceMicro = replacement.Price?.MicroUnits }
        );
    }

    /// <summary>Returns whether an attempt at a step is still running.</summary>
    public bool IsRunning(string stepId, int attempt) => FindActiveAttempt(stepId, attempt) is not null;

    /// <summary>Retries a step after the retry delay has passed, either by calling the worker again or by searching for a worker again.</summary>
    public TaskExecution OnRetryDue(string stepId)
    {
        if (!ActiveSteps.TryGetValue(stepId, out var active))
        {
            return this;
        }

        if (State!.GetStep(stepId) is not { Status: WorkStatus.Working } running)
        {
            return Route(State.GetStep(stepId), active);
        }

        return IsEnding(running) ? this : Call(running, active);
    }

    /// <summary>Records a progress report. Reports from any peer other than the step's worker are ignored.</summary>
    public TaskExecution OnProgressed(string stepId, string peer, string progress)
    {
        if (!ActiveSteps.TryGetValue(stepId, out var active))
        {
            return this;
        }

        var step = State!.GetStep(stepId);
        if (step.Worker is not { } worker || !worker.Value.StartsWith(peer + "/", StringComparison.Ordinal))
        {
            return this;
        }

        return WithActive(stepId, active with { Progress = progress, ProgressedAttempt = step.Attempt }).Emit(new TaskEffects.NotifyWatchers());
    }

    private TaskExecution StartSteps(DateTimeOffset now)
    {
        var next = this;
        if (State!.Steps.Exists(step => step.Status == WorkStatus.Failed))
        {
            // The task has failed, so do not start steps that are still waiting for a worker.
            foreach (var waiting in State.Steps.Where(step => step.Status == WorkStatus.Waiting))
            {
                next = next.WithoutActive(waiting.Step.Id);
            }
        }

        if (Funding == FundingPhase.Funded)
        {
            var age = IsRecovered ? ResumedAge : TimeSpan.Zero;
            foreach (var step in State.GetRunningSteps().Where(IsInactive))
            {
                next = next.Call(step, new ActiveStep { StartedAt = now - age }).Watch(step, age).StartTimeout(step, now);
            }
        }

        foreach (var ready in State.GetReadySteps().Where(step => !IsOverdue && IsInactive(step)))
        {
            next = next.Route(ready, new ActiveStep());
        }

        return next;

        bool IsInactive(StepState step) => !ActiveSteps.ContainsKey(step.Step.Id);
    }

    // Without a reserved budget the step becomes inactive, and StartSteps calls its worker after funding. An approval has no worker.
    private TaskExecution OnStepStarted(TaskEvents.StepStarted started)
    {
        if (Funding != FundingPhase.Funded || State!.GetStep(started.StepId) is not { Status: WorkStatus.Working } step)
        {
            return WithoutActive(started.StepId);
        }

        var previous = ActiveSteps.GetValueOrDefault(started.StepId) ?? new ActiveStep();
        var active = previous with { SearchingSince = null, Progress = null, StartedAt = started.At };
        return Call(step, active).Watch(step, TimeSpan.Zero).StartTimeout(step, started.At);
    }

    private TaskExecution OnStepEnded(TaskEvents.StepEnded ended)
    {
        if (!IsOverdue && ActiveSteps.TryGetValue(ended.StepId, out var active) && State!.GetStep(ended.StepId) is { Status: WorkStatus.Waiting } step)
        {
            return Route(step, ended.End == StepOutcome.Declined ? active : active with { Backoff = StepRetryPolicy.InitialBackoff });
        }

        return WithoutActive(ended.StepId);
    }

    private TaskExecution OnResult(StepState step, StepResult result, DateTimeOffset now)
    {
        var id = step.Step.Id;
        var active = ActiveSteps[step.Step.Id];
        if (IsEnding(step) && result.End is not (StepOutcome.Done or StepOutcome.Asked))
        {
            // The call was aborted. OnCallEnded receives its outcome.
            return this;
        }

        if (result.End is null)
        {
            // Unless the call was never sent, it may still be running or already paid for, so repeat the same call to get its outcome.
            return result.Error is { IsUnsent: true } && !step.IsPinned ? RouteReplacement(step, isUnsent: true) : ScheduleRetry(id, active);
        }

        if (result.End == StepOutcome.Declined && step.Worker is { } worker)
        {
            return WithActive(id, active with { Declined = active.Declined.Add(worker) }).EndStep(step, result, now);
        }

        return EndStep(step, result, now);
    }

    private TaskExecution EndStep(StepState step, StepResult result, DateTimeOffset now)
    {
        var ended = new TaskEvents.StepEnded(step.Step.Id, step.Attempt, result.End!.Value, result.Output, result.Error, result.Cost, now)
        {
            Text = result.Text,
            Blocks = result.Blocks,
        };
        var exceeded = TaskEndings.CheckLimits(State!, step, ended, IsOverdue);
        if (exceeded is not null)
        {
            ended = new TaskEvents.StepEnded(step.Step.Id, step.Attempt, StepOutcome.Fatal, null, exceeded, result.Cost, now);
        }

        // The caller ends with either the result or the price.
        var task =
            (exceeded is not null || result.IsUndeliverable) && step.Worker is { } worker
                ? Emit(new TaskEffects.Abandon(step.Step.Id, step.Attempt, worker))
                : this;

        // A nested plan can still be waiting for an answer when another step fails the task.
        var next = TaskState.Apply(State, ended);
        return next.DecideEnd(now) is { } taskEnded
            ? task.Emit(new TaskEffects.Persist([ended, taskEnded]) { StepsToCancel = [.. next.GetRunningSteps()] })
            : task.Persist(ended);
    }

    private TaskExecution Route(StepState step, ActiveStep active) => WithActive(step.Step.Id, active).Emit(new TaskEffects.Route(step, active.Declined));

    private TaskExecution Call(StepState step, ActiveStep active) =>
        WithActive(step.Step.Id, active).Emit(step.Worker is { } worker ? new TaskEffects.CallTool(step, worker) : new TaskEffects.RunSubtask(step));

    private TaskExecution Watch(StepState step, TimeSpan age) =>
        step is { Worker: { } worker, IsPinned: false } ? Emit(new TaskEffects.WatchWorker(step.Step.Id, step.Attempt, worker, age)) : this;

    private TaskExecution RouteReplacement(StepState step, bool isUnsent) =>
        Emit(new TaskEffects.RouteReplacement(step, ActiveSteps[step.Step.Id].Declined.Union(step.FailedWorkers).Add(step.Worker!.Value), isUnsent));

    private TaskExecution ScheduleRetry(string stepId, ActiveStep active) =>
        WithActive(stepId, active with { Backoff = StepRetryPolicy.GetNextBackoff(active.Backoff) })
            .Emit(new TaskEffects.ScheduleRetry(stepId, active.Backoff));

    // Returns null for a late reply to an earlier attempt or to an ended task.
    private StepState? FindActiveAttempt(string stepId, int attempt)
    {
        if (!ActiveSteps.ContainsKey(stepId))
        {
            return null;
        }

        var step = State!.GetStep(stepId);
        return step.Attempt == attempt && step.Status == WorkStatus.Working ? step : null;
    }

    private TaskExecution WithActive(string stepId, ActiveStep active) => this with { ActiveSteps = ActiveSteps.SetItem(stepId, active) };

    private TaskExecution WithoutActive(string stepId) => this with { ActiveSteps = ActiveSteps.Remove(stepId) };
}
