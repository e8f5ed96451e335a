using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>Records an outcome for each attempt at a step. An error is a failure, and an answer is only a use until the caller judges it.</summary>
internal static class WorkerCredit
{
    private static readonly TimeSpan SubtaskTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns the outcomes of some steps, with the caller's judgement of their answers if there is one.</summary>
    public static IEnumerable<Outcome> GetOutcomes(TaskState task, IEnumerable<StepState> steps, string self, TaskCommands.Rate? rate = null) =>
        from step in steps
        from attempt in step.Outcomes.Index()
        let request = task.Begun.Request
        let worker = attempt.Item.Worker.Value
        // The circle may not know this peer's own workers, and would ignore its opinion of them.
        let isShared = request is { IsShared: true, Audience: not { IsPrivate: true } } && !worker.StartsWith(self, StringComparison.Ordinal)
        let score = attempt.Item.Ok ? rate?.Reward : 0
        select new Outcome(OutcomeKind.Worker, worker, Outcome.ResultOf(score), isShared ? request.Scope.Audience : request.Scope.Private)
        {
            Occasion = $"{task.Begun.Id} {task.Begun.At.UtcTicks} {step.Step.Id} {attempt.Index}",
            Score = score,
            IsError = !attempt.Item.Ok,
            Precedence = (int)(rate?.Work ?? RatedWork.Session),
        };

    /// <summary>Applies a judgement, also to nested plans. The failure of a task is never held against the steps that completed.</summary>
    public static async Task<Refusal?> RateAsync(TaskServices services, TaskState task, TaskCommands.Rate rate)
    {
        var isCompleted = task.Ended?.Status == WorkStatus.Completed;
        var steps = task.Steps.FindAll(step => rate.StepId is null ? isCompleted : step.Step.Id == rate.StepId);
        if (task.Ended is null)
        {
            return new Refusal(ErrorCodes.Conflict, $"Task {rate.TaskId} has not ended. Rate it when it has a result.");
        }

        if (rate.StepId is not null && steps.IsEmpty)
        {
            var known = string.Join(", ", task.Steps.Select(step => step.Step.Id));
            return new Refusal(ErrorCodes.NotFound, $"Task {rate.TaskId} has no step '{rate.StepId}'. Use one of: {known}.");
        }

        var refusal = await services.Outcomes.SaveAsync(GetOutcomes(task, steps, services.Outcomes.Self, rate)).ConfigureAwait(false);
        ReportToReputation(services, task, steps, rate);
        var subtasks = steps.Where(step => step is { Step.Kind: Plans.StepKind.Plan, Status: WorkStatus.Completed, Attempt: > 0 });
        foreach (var step in subtasks)
        {
            var nested = rate with { TaskId = TaskValidation.GetSubtaskId(rate.TaskId, step.Step.Id, step.Attempt), StepId = null };
            refusal ??= (await services.AskAsync<ActorKeys.Tasks, TaskView>(nested, SubtaskTimeout).ConfigureAwait(false)).Refusal;
        }

        return refusal;
    }

    // Reputation reads the scores from the outcomes, so the message names only the wrong answers that must stay out of a public rating.
    private static void ReportToReputation(TaskServices services, TaskState task, IEnumerable<StepState> steps, TaskCommands.Rate rate)
    {
        if (services.Registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            var audience = task.Begun.Request is { IsShared: true, Audience.IsPublic: true } ? Audience.Public : Audience.Private;
            var hidesFailure = !audience.IsPublic && Outcome.ResultOf(rate.Reward) == OutcomeResult.Failed;
            foreach (var attempts in steps.SelectMany(step => step.Outcomes).GroupBy(attempt => attempt.Worker.Value.Split('/')[0]))
            {
                var wrongAnswers = hidesFailure ? attempts.Count(attempt => attempt.Ok) : 0;
                reputation.Tell(new ReputationCommands.Judged(attempts.Key, wrongAnswers, audience), ActorRefs.NoSender);
            }
        }
    }
}
