using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tasks.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks.Execution;

/// <content>
/// The timeouts of steps and of the task. A timeout first ends the call to the worker, which yields either the late result or a refund. A result that was ready
/// in time is thus used even if this peer was suspended or stopped at the deadline.
/// </content>
internal sealed partial record TaskExecution
{
    private static readonly TimeSpan MinDefaultStepTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Whether the task's deadline has passed. If true, no new attempts start, and running attempts are being ended.</summary>
    private bool IsOverdue { get; init; }

    /// <summary>The deadline for which the timer is set, or null before the task has begun.</summary>
    private DateTimeOffset? ScheduledDeadline { get; init; }

    /// <summary>
    /// Handles the task's deadline by ending the calls of the running steps and starting a grace period. The task fails when the grace period ends, or
    /// immediately if no step is running.
    /// </summary>
    public TaskExecution OnDeadlinePassed(DateTimeOffset now)
    {
        if (IsOverdue || State!.Ended is not null || !State.GetRunningSteps().Any())
        {
            return End(TaskEndings.CreateTimeout(State!, now));
        }

        var overdue = Emit(new TaskEffects.ScheduleDeadline(TaskLimits.DeadlineGracePeriod)) with { IsOverdue = true };
        foreach (var step in State.GetRunningSteps().Where(step => ActiveSteps.ContainsKey(step.Step.Id)))
        {
            overdue = overdue.EndCall(step);
        }

        return overdue;
    }

    /// <summary>
    /// Handles the timeout of an attempt. A step's explicit timeout always ends the attempt. The default timeout ends it only if the worker reported no
    /// progress and another worker is available.
    /// </summary>
    public TaskExecution OnStepDue(string stepId, int attempt, DateTimeOffset now)
    {
        if (FindActiveAttempt(stepId, attempt) is not { } step || IsEnding(step))
        {
            return this;
        }

        if (step.Step.Timeout is not null)
        {
            return EndCall(step);
        }

        if (ActiveSteps[stepId].ProgressedAttempt == attempt)
        {
            return WithActive(stepId, ActiveSteps[stepId] with { ProgressedAttempt = 0 }).StartTimeout(step, now);
        }

        return Emit(new TaskEffects.FindAlternative(step, step.FailedWorkers.Add(step.Worker!.Value)));
    }

    /// <summary>Ends an attempt that has exceeded the default timeout if another worker was found. Otherwise extends the timeout.</summary>
    public TaskExecution OnAlternativeSearched(string stepId, int attempt, bool isFound, DateTimeOffset now)
    {
        if (FindActiveAttempt(stepId, attempt) is not { } step)
        {
            return this;
        }

        if (isFound)
        {
            return EndCall(step);
        }

        return StartTimeout(step, now);
    }

    /// <summary>
    /// Handles the last reply for an attempt that timed out. If the worker was unreachable, the refund is claimed when the worker is reachable again.
    /// </summary>
    public TaskExecution OnCallEnded(string stepId, int attempt, Reply<InvocationResult> reply, DateTimeOffset now)
    {
        if (FindActiveAttempt(stepId, attempt) is not { } step)
        {
            return this;
        }

        var result = StepResult.From(reply, step.Step.OutputSchema, Zero);
        if (!reply.IsRefused && result is { End: not null, Error: not { Code: ErrorCodes.Timeout } })
        {
            return EndStep(step, result, now);
        }

        var error = IsOverdue ? TaskEndings.CreateTimeout(State!, now).Error : StepRetryPolicy.CreateStepTimeout(step, now - ActiveSteps[stepId].StartedAt);
        var failed = new StepResult(StepOutcome.Failed, null, error, result.Cost) { IsUndeliverable = result.End is null || result.IsUndeliverable };
        var isUnsent = reply.Refusal is { Code: ErrorCodes.NotFound };
        if (isUnsent)
        {
            return EndStep(step, failed, now);
        }

        return Emit(new TaskEffects.ReportUnresponsive(step.Worker!.Value)).EndStep(step, failed, now);
    }

    // By default, an attempt gets half of the task's remaining time, so that the next worker has as much time as this one.
    private TaskExecution StartTimeout(StepState step, DateTimeOffset now)
    {
        var half = State!.GetRemainingTime(now) / 2;
        var isReplaceable = !step.IsPinned && step.Failures + 1 < step.Step.Tries && half >= MinDefaultStepTimeout;
        if (IsOverdue)
        {
            return EndCall(step);
        }

        TimeSpan? defaultTimeout = isReplaceable ? half : null;
        var timeout = step.Step.Timeout ?? defaultTimeout;
        if (step.Worker is not null && timeout is { } delay)
        {
            return Emit(new TaskEffects.ScheduleStepTimeout(step.Step.Id, step.Attempt, delay));
        }

        return this;
    }

    // A nested plan has no call to end. Its subtask has its own deadline.
    private TaskExecution EndCall(StepState step)
    {
        if (step.Worker is not { } worker || IsEnding(step))
        {
            return this;
        }

        var ending = ActiveSteps[step.Step.Id] with { EndingAttempt = step.Attempt };
        return WithActive(step.Step.Id, ending).Emit(new TaskEffects.EndCall(step, worker));
    }

    private bool IsEnding(StepState step) => ActiveSteps[step.Step.Id].EndingAttempt == step.Attempt;
}
