using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>
/// The rules for a backup: a second call for a stranger's slow step, at another worker. A backup is persisted before it starts, so a crash cannot pay a
/// third worker. The slower call gets time to finish: canceling it with a refund would rob honest workers, and without one would reward hanging.
/// </summary>
internal static class StepBackups
{
    /// <summary>The attempt number of a backup. No other call has it, so the backup has one idempotency key and runs at most once.</summary>
    public const int Attempt = 0;

    private static readonly string Outrun = ErrorText.Format(ErrorCodes.Timeout, "The step was slow, and another worker answered first.");

    /// <summary>Returns whether a running step can get a backup.</summary>
    public static bool IsAllowed(TaskRequest request, StepState step) =>
        request.ForStep(step.Step) is { Audience.IsPublic: true, ConversationId: null }
        && step is { Step: { Kind: StepKind.TaskType, Work.Length: > 0, Tries: > 1 }, Worker: not null, IsPinned: false };

    /// <summary>Returns a step as its backup's call sees it, or null if it has no backup.</summary>
    public static StepState? GetCall(StepState step) =>
        step.Backup is { } backup
            ? step with
            {
                Attempt = Attempt,
                Worker = backup.Worker,
                Input = backup.Input,
                PriceMicro = backup.PriceMicro,
                Backup = null,
            }
            : null;

    public static StepState Start(StepState step, TaskEvents.BackupStarted started) =>
        step with
        {
            Backup = started,
            Workers = WorkerLists.Union([step.Workers, started.Worker.Value]),
        };

    /// <summary>Makes a backup that has answered first the step's current attempt.</summary>
    public static StepState Promote(StepState step, DateTimeOffset now)
    {
        var backup = step.Backup!;
        var history = step.History.ConvertAll(entry => entry.Attempt.EndedAt is null ? (entry.Attempt with { EndedAt = now, Error = Outrun }, false) : entry);
        return step with
        {
            Worker = backup.Worker,
            Backup = null,
            OutrunCall = step.Status == WorkStatus.Working ? step : null,
            History = history.Add((new StepAttempt(backup.Worker, backup.At, null, Amount.Zero(step.Cost.Currency), null), false)),
        };
    }

    /// <summary>Returns the effect that ends the other call of a step that has ended, if it has one.</summary>
    public static IEnumerable<ITaskEffect> EndOtherCall(StepState step, TimeSpan delay) =>
        (step.OutrunCall ?? GetCall(step)) is { } other ? [new TaskEffects.EndSlowerCall(other, delay)] : [];
}
