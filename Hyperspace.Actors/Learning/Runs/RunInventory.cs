using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The conditions of a list of runs. Null matches every run.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Id">The run's ID.</param>
/// <param name="Verdict">"accepted", "failed" or "unrated".</param>
/// <param name="Lesson">The ID of a lesson that the runs received.</param>
public sealed record RunFilter(string? TaskType, string? Id, string? Verdict, string? Lesson)
{
    /// <summary>The numbers of the runs that match instead of receiving <see cref="Lesson"/>.</summary>
    public IReadOnlyList<long> Numbers { get; init; } = [];
}

/// <summary>A run with its feedback, for a reviewer.</summary>
public sealed record ListedRun(string Id, TrajectoryView Run, LessonExposure Exposure, string Verdict, IReadOnlyList<Contracts.Wire.Feedback> Feedback);

/// <summary>Lists the runs in the <see cref="RunLog"/>. This type is thread-safe.</summary>
public sealed class RunInventory
{
    private const int PageSize = 500;

    // A rare lesson must not cause the whole log to be parsed.
    private const int MaxSearchedForLesson = 20_000;

    private readonly RunLog _log;

    internal RunInventory(RunLog log) => _log = log;

    /// <summary>Returns the matching runs that a scope may see, newest first. They are read as the result is enumerated.</summary>
    public IEnumerable<ListedRun> List(RunFilter filter, ProjectScope scope)
    {
        var runs = filter.Id is null ? ListAll(filter.TaskType) : new[] { _log.Find(RunKeys.GetLocator(filter.Id)) }.OfType<LoggedRun>();
        var visible = runs.Where(run => scope.Includes(run.Playbook.Audience) && scope.Allows(run.Playbook.TaskType));
        foreach (var (index, run) in visible.Where(run => filter.Verdict is null || filter.Verdict == Describe(run.Verdict)).Index())
        {
            var isWanted = filter.Lesson is null || filter.Numbers.Contains(run.Number);
            var content = isWanted || index < MaxSearchedForLesson ? _log.FindContent(run.Number) : null;
            if (content is not null && (isWanted || content.Lessons.Contains(filter.Lesson)))
            {
                var view = TrajectoryMapper.ToView(run.Locator, author: "", run.Playbook.Audience, content.Run);
                yield return new(content.Id, view, new([.. content.Lessons], run.IsHeldOut, run.Share), Describe(run.Verdict), run.Feedback);
            }
        }
    }

    private static string Describe(Verdict? verdict) =>
        verdict?.IsAccepted switch
        {
            true => "accepted",
            false => "failed",
            null => "unrated",
        };

    private IEnumerable<LoggedRun> ListAll(string? taskType)
    {
        for (var page = _log.ListBefore(long.MaxValue, taskType, PageSize); page.Count > 0; page = _log.ListBefore(page[^1].Number, taskType, PageSize))
        {
            foreach (var run in page)
            {
                yield return run;
            }
        }
    }
}
