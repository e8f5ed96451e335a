using System.Collections.Frozen;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>Decides what happens after a step fails: either another worker retries it, or it has failed for good.</summary>
internal static class StepRetryPolicy
{
    /// <summary>The delay before a call with an unknown outcome is first repeated.</summary>
    public static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(500);

    /// <summary>The maximum delay between retries.</summary>
    public static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    // The worker did not start the step or is temporarily unavailable. These errors do not count as failures of the step.
    private static readonly FrozenSet<string> DeclinedCodes = FrozenSet.ToFrozenSet(
        [
            ErrorCodes.RateLimited,
            ErrorCodes.RefundLimitReached,
            ErrorCodes.PriceChanged,
            ErrorCodes.PaymentRequired,
            ErrorCodes.PaymentInsufficient,
            ErrorCodes.PaymentOverDeposit,
            ErrorCodes.StrangerQuotaExceeded,
            ErrorCodes.ChannelRefused,
            ErrorCodes.ToolNotFound,
            ErrorCodes.BridgeStarting,
        ],
        StringComparer.Ordinal
    );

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

        if (DeclinedCodes.Contains(code))
        {
            return StepOutcome.Declined;
        }

        if (FatalCodes.Contains(code))
        {
            return StepOutcome.Fatal;
        }

        return StepOutcome.Failed;
    }

    /// <summary>Returns whether a step may wait for a worker that has declined it, because the worker was busy or absent, or its record was outdated.</summary>
    public static bool MayWait(StepState step, string code) => CallQueue.Classify(code) is not null || (IsOutdated(code) && !step.IsPinned);

    /// <summary>Returns the outcome of a step's turn after a call.</summary>
    public static TurnOutcome GetTurnOutcome(Reply<InvocationResult> reply) =>
        reply switch
        {
            // The worker will refuse the next steps too, so they should try the other workers first.
            { Refusal.Code: ErrorCodes.StrangerQuotaExceeded or ErrorCodes.ChannelRefused } => TurnOutcome.Failed,
            { Refusal.Code: var code } => IsOutdated(code) ? TurnOutcome.Absent : CallQueue.Classify(code) ?? TurnOutcome.Unused,
            { Value.IsLost: true } => TurnOutcome.Unused,
            { Value.Ok: true } => TurnOutcome.Served,
            _ => TurnOutcome.Failed,
        };

    /// <summary>Returns whether a step has failed permanently, either with a fatal error or because it has used all its tries.</summary>
    public static bool IsExhausted(StepOutcome outcome, int failures, int maxTries) =>
        outcome is StepOutcome.Fatal or StepOutcome.Denied or StepOutcome.Rejected || failures >= maxTries;

    /// <summary>Returns the delay before the next retry: twice the current delay, up to <see cref="MaxBackoff"/>.</summary>
    public static TimeSpan GetNextBackoff(TimeSpan backoff) => backoff * 2 < MaxBackoff ? backoff * 2 : MaxBackoff;

    /// <summary>Returns the error of an attempt that exceeded its timeout.</summary>
    public static Refusal CreateStepTimeout(StepState step) =>
        new(
            ErrorCodes.Timeout,
            step.Step.Timeout is { } timeout
                ? $"The worker {step.Worker} did not finish within {timeout.TotalMilliseconds:0} ms. To wait longer, increase the timeoutMs of the step."
                : $"The worker {step.Worker} reported nothing for {TaskLimits.StandstillTimeout.TotalMinutes:0} minutes. "
                    + "Have it report progress, or set the timeoutMs of the step or the task."
        );

    private static bool IsOutdated(string code) =>
        code is ErrorCodes.PriceChanged or ErrorCodes.PaymentRequired or ErrorCodes.PaymentInsufficient or ErrorCodes.ToolNotFound;
}
