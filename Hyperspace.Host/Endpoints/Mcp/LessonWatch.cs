using Hyperspace.Contracts.Records;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Observes the calls that follow the lessons for a failed call. A lesson gets one outcome per task, so that a retry loop cannot withhold it. This type is
/// thread-safe.
/// </summary>
internal sealed class LessonWatch
{
    private const int MaxLessons = 256;

    // The value is null once the lesson has its outcome.
    private readonly Dictionary<string, (ToolLesson Lesson, string ToolId, string Error)?> _watched = [];

    /// <summary>Returns the outcomes that a call gives to earlier lessons, and starts to watch the lessons that match its error.</summary>
    /// <param name="toolId">The called tool.</param>
    /// <param name="error">The call's normalized error, or null if it succeeded.</param>
    /// <param name="matches">The lessons that match the error.</param>
    public List<(string LessonId, OutcomeResult Result)> Observe(string toolId, string? error, IEnumerable<ToolLesson> matches)
    {
        lock (_watched)
        {
            // Another failure of a tool does not refute the advice to avoid that tool.
            List<(string LessonId, OutcomeResult Result)> outcomes =
            [
                .. from watch in _watched.Values.OfType<(ToolLesson Lesson, string ToolId, string Error)>()
                let isRetry = watch.ToolId == toolId && !watch.Lesson.Discourages(toolId)
                where error is null ? isRetry || watch.Lesson.Mentions.Substitutes.Contains(toolId) : isRetry && error == watch.Error
                select (watch.Lesson.Item.Id, Outcome.ResultOf(error is null)),
            ];
            outcomes.ForEach(outcome => _watched[outcome.LessonId] = null);
            matches.Take(MaxLessons - _watched.Count).ToList().ForEach(lesson => _watched.TryAdd(lesson.Item.Id, (lesson, toolId, error ?? "")));
            return outcomes;
        }
    }
}
