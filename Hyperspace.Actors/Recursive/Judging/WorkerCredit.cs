using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Occasion = Hyperspace.Contracts.Wire.OutcomeCounts.Types.Occasion;

namespace Hyperspace.Actors.Recursive.Judging;

/// <summary>Applies a rating to one task. The reply is <see cref="TaskRated"/> or a <see cref="Refusal"/>.</summary>
internal sealed record RateTask(TaskId TaskId, TaskEvents.Rated Rating) : ITaskMessage;

/// <summary>Confirms that a task has persisted a rating and counted it, and lists what remains to be done.</summary>
/// <param name="Workers">The IDs of the workers that the rated steps used.</param>
/// <param name="Judged">The changes of their peers' reputations.</param>
/// <param name="Subtasks">The nested plans that the rating also covers.</param>
internal sealed record TaskRated(IReadOnlyList<ToolId> Workers, IReadOnlyList<ReputationCommands.Judged> Judged, IReadOnlyList<TaskId> Subtasks)
{
    /// <summary>Whether the rating came from a run to which the task does not belong.</summary>
    public bool BelongsToOtherRun { get; init; }

    /// <summary>The task that the rated task resumes, or null.</summary>
    public TaskId? ResumedFrom { get; init; }

    /// <summary>The rated steps whose answers came from <see cref="ResumedFrom"/>, which therefore counts their ratings.</summary>
    public IReadOnlyList<string> ReusedSteps { get; init; } = [];
}

/// <summary>Counts one outcome for each attempt at a step. An error is a failure, and an answer is only a use until somebody judges it.</summary>
internal static class WorkerCredit
{
    /// <summary>Returns the outcomes of a task that has just ended.</summary>
    public static IEnumerable<Outcome> GetOutcomes(TaskState task, string self) => task.Steps.SelectMany(step => GetOutcomes(task, step, self));

    /// <summary>Counts a valid rating in place of the earlier one. The failure of a task is never held against the steps that completed.</summary>
    /// <param name="log">The outcomes. The caller saves them.</param>
    /// <param name="task">The task before the rating.</param>
    /// <param name="rating">The rating.</param>
    public static TaskRated Count(OutcomeLog log, TaskState task, TaskEvents.Rated rating)
    {
        if (task.Ratings.IsFromOtherRun(rating))
        {
            return new([], [], []) { BelongsToOtherRun = true };
        }

        var isCompleted = task.Ended!.Status == WorkStatus.Completed;
        var steps = task.Steps.FindAll(step => rating.StepId is null ? isCompleted : step.Step.Id == rating.StepId);
        var after = task.Ratings.Apply(rating);
        var decided = task.Ratings.Accepts(rating) ? steps.FindAll(step => after.Find(step.Step.Id) == rating) : [];
        var subtasks = decided.Where(step => step is { Step.Kind: StepKind.Plan, Status: WorkStatus.Completed, Attempt: > 0 });
        return new(
            [.. steps.SelectMany(step => step.Outcomes).Select(attempt => attempt.Worker).Distinct()],
            [.. decided.SelectMany(step => CountStep(log, task, step, rating))],
            [.. subtasks.Select(step => TaskValidation.GetSubtaskId(task.Begun.Id, step.Step.Id, step.Attempt))]
        )
        {
            ResumedFrom = task.Begun.Request.ResumedFrom,
            ReusedSteps = [.. decided.Where(step => step is { Status: WorkStatus.Completed, Attempt: 0 }).Select(step => step.Step.Id)],
        };
    }

    /// <summary>Judges the latest answers in a worker's history, except those that were rated with their task.</summary>
    /// <param name="log">The outcomes. The caller saves them.</param>
    /// <param name="outcome">The score, with the worker and the audience of one of this peer's histories.</param>
    /// <param name="maxAnswers">The maximum number of answers whose score changes, newest first.</param>
    public static List<ReputationCommands.Judged> CountLatest(OutcomeLog log, Outcome outcome, int maxAnswers)
    {
        List<ReputationCommands.Judged> judged = [];
        log.Update(outcome.Kind, outcome.Subject, outcome.Audience, current =>
        {
            var answers = current.Wire.Latest.Where(answer => !answer.IsError && answer.Precedence <= outcome.Precedence);
            var changed = answers.Where(answer => !answer.HasScore || answer.Score != (float?)outcome.Score).TakeLast(maxAnswers).ToList();
            judged.AddRange(changed.SelectMany(earlier => GetJudged(outcome, earlier)));
            return changed.Aggregate(current, (next, earlier) => next.With(outcome, log.Today, earlier));
        });
        return judged;
    }

    private static IEnumerable<Outcome> GetOutcomes(TaskState task, StepState step, string self) =>
        from attempt in step.Outcomes.Index()
        let request = task.Begun.Request.ForStep(step.Step)
        let worker = attempt.Item.Worker.Value
        // The circle may not know this peer's own workers, and would ignore its opinion of them.
        let isShared = request is { IsShared: true, Audience: not { IsPrivate: true } } && !worker.StartsWith(self, StringComparison.Ordinal)
        let score = attempt.Item.Ok ? (double?)null : 0
        select new Outcome(OutcomeKind.Worker, worker, Outcome.ResultOf(score), isShared ? request.Scope.Audience : request.Scope.Private)
        {
            Occasion = $"{task.Begun.Id} {task.Begun.At.UtcTicks} {step.Step.Id} {attempt.Index}",
            Score = score,
            IsError = !attempt.Item.Ok,
            IsPublic = request is { IsShared: true, Audience.IsPublic: true },
        };

    private static List<ReputationCommands.Judged> CountStep(OutcomeLog log, TaskState task, StepState step, TaskEvents.Rated rating)
    {
        var before = task.Ratings.Find(step.Step.Id);
        var day = DateOnly.FromDateTime((before?.At ?? task.Ended!.At).UtcDateTime);
        List<ReputationCommands.Judged> judged = [];
        foreach (var attempt in GetOutcomes(task, step, log.Self))
        {
            if (attempt.IsError)
            {
                // The error is already counted, but a public rating reports it only now.
                judged.AddRange(attempt.IsPublic ? [new(new ToolId(attempt.Subject).GetProvider(), 0, Audience.Public)] : []);
                continue;
            }

            var outcome = attempt with
            {
                Result = Outcome.ResultOf(rating.Score),
                Score = rating.Score,
                Precedence = (int)rating.Work,
                Replaces = new(day, Outcome.ResultOf(before?.Score), attempt.IsPublic),
            };
            log.Update(outcome.Kind, outcome.Subject, outcome.Audience, history =>
            {
                var next = history.With(outcome, log.Today);
                judged.AddRange(next == history ? [] : GetJudged(outcome, history.FindEarlier(outcome)!));
                return next;
            });
        }

        return judged;
    }

    // Reputation reads the scores from the outcomes, so the messages count only the wrong answers that must stay out of a public rating.
    private static IEnumerable<ReputationCommands.Judged> GetJudged(Outcome outcome, Occasion earlier)
    {
        var provider = new ToolId(outcome.Subject).GetProvider();
        var before = (OutcomeResult)earlier.Result;
        var hiddenFailures = CountHiddenFailure(outcome.Result, outcome.IsPublic) - CountHiddenFailure(before, earlier.IsPublic);
        if (hiddenFailures != 0 || (!outcome.IsPublic && outcome.Result != before))
        {
            yield return new(provider, hiddenFailures, Audience.Private);
        }

        if (outcome.IsPublic)
        {
            yield return new(provider, 0, Audience.Public) { IsCorrection = before != OutcomeResult.Used && before != outcome.Result };
        }

        static int CountHiddenFailure(OutcomeResult result, bool isPublic) => result == OutcomeResult.Failed && !isPublic ? 1 : 0;
    }
}
