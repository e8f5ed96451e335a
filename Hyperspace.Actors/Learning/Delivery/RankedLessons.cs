using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The lessons for an agent's task type and tools, best first. A run's task chooses among them if not all fit.</summary>
internal sealed class RankedLessons(List<LessonEntry> conventions, List<LessonEntry> advice, RecallSearch search)
{
    /// <summary>The number of a task's characters that are searched for.</summary>
    public const int MaxTaskLength = 2000;

    private const int MaxRelatedLessons = 16;
    private const int MaxRelatedConventions = 32;

    private readonly HashSet<string> _ids = [.. conventions.Concat(advice).Select(entry => entry.Id)];
    private readonly bool _allConventionsFit = SelectedLesson.From(conventions).Sum(lesson => lesson.LineTokens) <= DeliveryLimits.ConventionTokens;

    public IReadOnlyList<LessonEntry> Conventions => conventions;

    public IReadOnlyList<LessonEntry> Advice => advice;

    /// <summary>A task that completes when the leader's lessons change.</summary>
    public Task NextChange { get; init; } = Task.CompletedTask;

    /// <summary>Returns a key that is equal for the runs with the same offer.</summary>
    public static string GetKey(Occasion.Run run)
    {
        var parts = (run.Tools?.SelectMany(tool => new[] { tool, run.Signatures?.GetValueOrDefault(tool) }) ?? [null]).Append(run.TaskType);
        return string.Concat(parts.Select(part => $"{part?.Length}:{part}"));
    }

    public bool Contains(string id) => _ids.Contains(id);

    // The best supported lessons take turns with the matches, because a rule for every task shares no word with it.
    public IEnumerable<LessonEntry> RankConventions(Occasion.Run run)
    {
        if (_allConventionsFit)
        {
            return conventions;
        }

        var matches = run.Messages is null ? Match(run.Task, IsConvention) : [];
        return Rankings.Interleave([matches, conventions, Match(run.SystemPrompt, IsConvention)]);

        bool IsConvention(LessonEntry entry) => _ids.Contains(entry.Id) && PlaybookSections.IsFromFeedback(entry.Lesson);
    }

    /// <summary>Returns the lessons that share the rarest words with a message, best first.</summary>
    public IEnumerable<LessonEntry> Match(string message) => Match(message, entry => _ids.Contains(entry.Id));

    public IEnumerable<LessonEntry> FindRelated(Occasion.Run run)
    {
        // A conversation's request is at its end.
        var task = run.Task ?? "";
        var start = run.UsesMeaning ? 0 : Math.Max(0, task.Length - MaxTaskLength);
        var request = task[(start > 0 && char.IsLowSurrogate(task[start]) ? start + 1 : start)..];
        foreach (var entry in search.FindSimilar(request, entry => _ids.Contains(entry.Id), MaxRelatedLessons, run.UsesMeaning))
        {
            yield return (LessonEntry)entry;
        }
    }

    // A query keeps its first words, and the request is in the last lines.
    private IEnumerable<LessonEntry> Match(string? text, Func<LessonEntry, bool> isIncluded) =>
        search.FindSimilar(string.Join('\n', Enumerable.Reverse($"{text}".Split('\n'))), isIncluded, MaxRelatedConventions).Cast<LessonEntry>();
}
