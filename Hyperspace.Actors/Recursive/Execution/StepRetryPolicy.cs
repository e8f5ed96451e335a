using System.Collections.Frozen;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The circumstances of a step's call.</summary>
/// <param name="IsProbe">Whether the worker may have been broken, so that its failure says nothing about the step.</param>
/// <param name="IsStranger">Whether the worker is a stranger that this peer selected.</param>
/// <param name="Exposure">The lessons that the call carried, or null.</param>
internal readonly record struct CallCircumstances(bool IsProbe, bool IsStranger, LessonExposure? Exposure = null);

/// <summary>Decides what happens after a step fails: either another worker retries it, or it has failed for good.</summary>
internal static class StepRetryPolicy
{
    /// <summary>The delay before a call with an unknown outcome is first repeated.</summary>
    public static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(500);

    /// <summary>The maximum delay between retries.</summary>
    public static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    private static readonly Refusal Restarted = new(ErrorCodes.PeerUnreachable, "The worker's peer restarted during the step. Nothing was paid.")
    {
        IsUnsent = true,
    };

    // Any other worker would fail with the same error.
    private static readonly FrozenSet<string> FatalCodes = FrozenSet.ToFrozenSet(
        [
            ErrorCodes.BudgetExceeded,
            ErrorCodes.DailyLimitExceeded,
            ErrorCodes.SessionEnded,
            ErrorCodes.SessionNotFound,
            ErrorCodes.OperationDenied,
            ErrorCodes.LoopDetected,
        ],
        StringComparer.Ordinal
    );

    // The outcome of the call is unknown, so calling another worker could pay twice.
    private static readonly FrozenSet<string> UnknownOutcomeCodes = FrozenSet.ToFrozenSet(
        [ErrorCodes.Timeout, ErrorCodes.PaymentPending, ErrorCodes.PeerUnreachable, ErrorCodes.JournalFailed],
        StringComparer.Ordinal
    );

    /// <summary>
    /// Classifies an attempt at a step by its error code. Returns null if the outcome is unknown, in which case the same call must be repeated.
    /// </summary>
    public static StepOutcome? ClassifyError(string code)
    {
        if (UnknownOutcomeCodes.Contains(code))
        {
            return null;
        }

        if (TurnOutcomes.IsUnavailable(code))
        {
            return StepOutcome.Declined;
        }

        if (FatalCodes.Contains(code))
        {
            return StepOutcome.Fatal;
        }

        return StepOutcome.Failed;
    }

    /// <summary>
    /// Turns an agent's call that its peer lost in a restart, at no cost, into a refusal that uses no attempt. The agent recognizes the repeated task.
    /// </summary>
    public static Reply<InvocationResult> ExcuseRestart(Reply<InvocationResult> reply, StepState step, bool isLocal)
    {
        var isLost = isLocal
            ? reply.Refusal?.Code == ErrorCodes.AlreadyServed
            : reply.Value is { Cost.IsZero: true, Error: { } error } && error.StartsWith(ToolRunResult.LostError, StringComparison.Ordinal);
        return isLost && step.Step.Tries > 1 ? Restarted : reply;
    }

    /// <summary>Returns the worker that may still be running a step, because only its peer restarted, or null.</summary>
    public static ToolId? FindInterruptedWorker(StepState step) => step.Error?.Message == Restarted.Message ? step.Worker : null;

    /// <summary>Returns whether a step may wait for a worker that has not run it.</summary>
    public static bool MayWait(StepState step, string code) =>
        TurnOutcomes.OfRefusal(code) switch
        {
            TurnOutcome.Declined or TurnOutcome.Limited => false,
            TurnOutcome.Outdated => !step.IsPinned || ReleasesAnswer(step, code),
            _ => true,
        };

    /// <summary>Returns whether a step selects a worker again, because the one that asked is no longer offered, as during a deployment.</summary>
    public static bool ReleasesAnswer(StepState step, string? code) =>
        code == ErrorCodes.ToolNotFound && step is { Question: not null, Step: { NamesWorker: false, Tries: > 1 } };

    /// <summary>Returns the outcome of a step's turn after a call, and the error that pauses the worker if it recurs.</summary>
    public static (TurnOutcome Outcome, string? Error) GetTurnOutcome(Reply<InvocationResult> reply, StepState step, bool isStranger) =>
        reply switch
        {
            // A peer that reports its restart is present. A stranger could repeat that claim to keep a step.
            _ when reply.Refusal == Restarted && !isStranger => (TurnOutcome.Unused, null),
            { Refusal.Code: ErrorCodes.InvalidParams or ErrorCodes.TooLarge } => (TurnOutcome.Rejected, null),
            { Refusal: { IsFromProvider: true } refusal } when FatalCodes.Contains(refusal.Code) => (TurnOutcome.Rejected, null),
            { Refusal: { } refusal } => (
                ClassifyError(refusal.Code) == StepOutcome.Failed ? TurnOutcome.Failed : TurnOutcomes.OfRefusal(refusal.Code),
                refusal.ToErrorText()
            ),
            { Value.Ok: true } when step.Step.OutputSchema is not null && StepResult.From(reply, step.Step, step.Cost).End == StepOutcome.Failed => (
                TurnOutcome.Failed,
                null
            ),
            _ => (TurnOutcomes.OfResult(reply.Value!), reply.Value!.Error),
        };

    /// <summary>Returns the meaning of a call for its worker's window, or null if the outcome is unknown, so that the worker still holds the step.</summary>
    /// <param name="reply">The call's result or refusal.</param>
    /// <param name="outcome">The outcome of the call's turn.</param>
    /// <param name="isOver">Whether the attempt had already ended, for example with a cancellation.</param>
    public static StepReport? GetReport(Reply<InvocationResult> reply, TurnOutcome outcome, bool isOver) =>
        reply switch
        {
            { Value: { } result } when outcome == TurnOutcome.Served => WorkerQuestion.Parse(result.Structured) is null
                ? StepReport.Delivered
                : StepReport.Asked,
            _ when isOver => StepReport.Released,
            { Value.IsLost: true } => null,
            { Refusal: { IsUnsent: false } refusal } when ClassifyError(refusal.Code) is null => null,
            { Value.Cost.IsZero: false } or { Refusal.Code: ErrorCodes.AlreadyServed } => StepReport.Lost,
            _ => outcome is TurnOutcome.Failed or TurnOutcome.Broken ? StepReport.Failed : StepReport.Released,
        };

    /// <summary>Applies the circumstances of a call to its result. Also returns whether the step must not return to the worker.</summary>
    public static (StepResult Result, bool ExcludesWorker) Judge(StepState step, StepResult result, CallCircumstances call) =>
        result switch
        {
            { End: StepOutcome.Declined } => (result, step.Worker is not null && !MayWait(step, result.Error!.Code)),
            _ when step.Step.Tries == 1 || step.Question is not null => (result, false),
            { End: StepOutcome.Failed } or { Error.Code: ErrorCodes.LoopDetected } when call.IsProbe && result.Cost.IsZero => (
                result with
                {
                    End = StepOutcome.Probed,
                },
                false
            ),

            // No stranger has the last word on a step while another worker can be asked, even if it keeps the price.
            { End: StepOutcome.Rejected or StepOutcome.Fatal } when call.IsStranger => (
                result with
                {
                    End = call.IsProbe && result.Cost.IsZero ? StepOutcome.Probed : StepOutcome.Failed,
                },
                true
            ),
            _ => (result, false),
        };

    /// <summary>Returns the delay before a step's next call: one second after a probe or its first failure, and twice as long after each further one.</summary>
    public static TimeSpan GetRetryDelay(StepState step, StepOutcome last) =>
        last switch
        {
            StepOutcome.Probed => ExponentialBackoff.GetDelay(InitialBackoff, 1),
            StepOutcome.Failed => ExponentialBackoff.GetDelay(InitialBackoff, step.Failures),
            _ => TimeSpan.Zero,
        };

    /// <summary>Returns whether a step has failed permanently, either with a fatal error or because it has used all its tries.</summary>
    public static bool IsExhausted(StepOutcome outcome, int failures, int maxTries) =>
        outcome is StepOutcome.Fatal or StepOutcome.Denied or StepOutcome.Rejected || failures >= maxTries;

    /// <summary>Returns the delay before the next retry: twice the current delay, up to <see cref="MaxBackoff"/>.</summary>
    public static TimeSpan GetNextBackoff(TimeSpan backoff) => ExponentialBackoff.GetNext(backoff, MaxBackoff);

    /// <summary>Returns whether the timeout of a task left an attempt too little time to judge its worker.</summary>
    public static bool IsCutShort(TimeSpan age, TimeSpan timeout) => age.TotalMinutes < 1 && age < timeout / 2;

    /// <summary>Returns the error of an attempt that exceeded its timeout.</summary>
    public static Refusal CreateStepTimeout(StepState step) =>
        new(
            ErrorCodes.Timeout,
            step.Step.Timeout is { } timeout
                ? $"The worker {step.Worker} did not finish within {timeout.TotalMilliseconds:0} ms. {ResumeRules.StepTimeoutAdvice}"
                : $"The worker {step.Worker} reported nothing for {TaskLimits.StandstillTimeout.TotalMinutes:0} minutes. "
                    + "Have it report progress, or set the timeoutMs of the step or the task."
        );
}
