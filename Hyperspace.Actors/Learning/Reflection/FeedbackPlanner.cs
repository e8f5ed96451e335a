using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A lesson of the playbook on which a model works.</summary>
internal sealed record KnownLesson(string Id, string Text, StageKind Stage)
{
    /// <summary>The lesson's basis, or null if it does not come from feedback.</summary>
    public FeedbackBasis? Basis { get; init; }

    /// <summary>Whether a person took the lesson down.</summary>
    public bool IsRejected { get; init; }

    /// <summary>Returns whether a run's verdict says anything about the lesson. End users' ratings neither pass nor block a reviewer's lesson.</summary>
    public bool IsJudgedBy(LoggedRun run) =>
        Basis is not null
        && run.Verdict is { } verdict
        && (verdict.IsReviewed || Basis.RestsOnUsers)
        && run.RecordedAt.ToUnixTimeMilliseconds() >= Basis.SinceMs;
}

/// <summary>Decides when a model reflects on feedback or checks lessons, and on which runs. This type does no I/O.</summary>
/// <param name="runs">The latest rated runs that the model may read, newest first.</param>
/// <param name="lessons">The playbook's lessons, newest first.</param>
/// <param name="checks">This peer's checks of them.</param>
/// <param name="now">The current time.</param>
internal sealed class FeedbackPlanner(IReadOnlyList<LoggedRun> runs, IReadOnlyList<KnownLesson> lessons, OwnChecks checks, DateTimeOffset now)
{
    /// <summary>Returns the runs for a reflection, the most valuable first, or an empty list if none is due.</summary>
    public List<LoggedRun> SelectBatch()
    {
        // A failure that an active lesson would have prevented has nothing more to teach.
        var explained = lessons.Where(lesson => lesson.Stage == StageKind.Active).SelectMany(lesson => checks.GetChangedRuns(lesson.Id)).ToHashSet();

        // End users' feedback and outside text hold back every lesson of their prompt, so such runs get prompts of their own.
        var groups = runs.Where(run => !explained.Contains(run.Number)).GroupBy(run => (run.Verdict!.Value.IsReviewed, run.HasOutsideText, run.Fold));
        if (groups.OrderByDescending(group => group.Key.IsReviewed).FirstOrDefault(IsReflectionDue) is not { } due)
        {
            return [];
        }

        // Failed and accepted runs take turns, so that a full prompt has both.
        var failed = due.Where(IsFailed).OrderBy(run => run.IsReflected).Take(FeedbackLimits.MaxBatchRuns);
        var accepted = due.Where(run => !IsFailed(run)).Take(FeedbackLimits.MaxBatchRuns);
        return [.. failed.Index().Concat(accepted.Index()).OrderBy(ranked => ranked.Index).Select(ranked => ranked.Item)];
    }

    /// <summary>Returns the lessons and the runs for a check, oldest run first. Both are empty if none is due.</summary>
    public (List<KnownLesson> Lessons, List<LoggedRun> Runs) SelectCheck()
    {
        // Active and rejected lessons are checked along, so that the selection can tell which candidates repeat them.
        var live = lessons
            .Where(lesson => lesson.Basis is not null && (lesson.Stage != StageKind.Retired || lesson.IsRejected))
            .OrderByDescending(lesson => lesson.Stage == StageKind.Active)
            .Take(FeedbackLimits.MaxCheckedLessons)
            .ToList();
        var window = runs.Take(FeedbackLimits.MaxCheckRuns).Reverse().ToList();
        var due = live.Where(lesson => lesson.Stage is StageKind.Candidate or StageKind.Held && IsCheckDue(lesson, window)).ToList();
        return due.Count == 0 ? ([], []) : (live, window.FindAll(run => due.Exists(lesson => IsUnchecked(lesson, run))));
    }

    private static bool IsFailed(LoggedRun run) => run.Verdict is { IsAccepted: false };

    private bool IsReflectionDue(IEnumerable<LoggedRun> group)
    {
        // Where many runs fail, small batches would spend the day's tokens on the first few hundred runs.
        var recentFailures = group.Take(2 * FeedbackLimits.MaxBatchRuns).Count(IsFailed);
        var fresh = group.Where(run => IsFailed(run) && !run.IsReflected).ToList();
        var isEnough = fresh.Count >= Math.Max(FeedbackLimits.MinNewFailures, recentFailures / 3);
        return (isEnough || fresh.Exists(IsOverdue)) && group.Where(IsFailed).DistinctBy(run => run.Source).Skip(1).Any();
    }

    private bool IsCheckDue(KnownLesson lesson, List<LoggedRun> window)
    {
        var check = checks.Get(lesson.Id);
        var fresh = window.FindAll(run => IsUnchecked(lesson, run) && !OwnChecks.WasSeen(check, run));
        var isFirst = check.FailedChecked + check.AcceptedChecked < FeedbackLimits.MinNewRuns && fresh.Count > check.FailedChecked + check.AcceptedChecked;
        return isFirst
            || fresh.Count >= FeedbackLimits.MinNewRuns
            || fresh.Count(IsFailed) >= FeedbackLimits.MinNewFailures / 2 * Backoff(check)
            || fresh.Exists(IsOverdue);

        // A candidate that stays undecided is checked ever less often.
        static int Backoff(LessonCheck check) => 1 + ((int)Math.Min(check.FailedChecked, 1000) / FeedbackLimits.MinNewFailures);
    }

    private bool IsUnchecked(KnownLesson lesson, LoggedRun run) => run.RatedMs > checks.Get(lesson.Id).Through && lesson.IsJudgedBy(run);

    private bool IsOverdue(LoggedRun run) => now.ToUnixTimeMilliseconds() - run.RatedMs >= FeedbackLimits.MaxDelay.TotalMilliseconds;
}
