using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>
/// Searches a list of lessons, whatever their task types and stages. To give lessons to an agent, use <see cref="LessonSelector"/>. This type is thread-safe.
/// </summary>
public sealed class LessonSearch(RecallSearch search)
{
    /// <summary>Returns the lessons that contain every word of a query, and then the most relevant of the others.</summary>
    public async Task<List<LessonEntry>> FindAsync(IReadOnlyList<LessonEntry> lessons, string query, ProjectScope scope)
    {
        var ids = lessons.Select(entry => entry.Id).ToHashSet();
        var options = new RecallOptions(Project: scope.Project)
        {
            Scope = scope,
            IsExplicit = true,
            IncludesRuns = false,
            Admits = lesson => ids.Contains(lesson.Id),
        };
        var hits = await search.SearchAsync(query, options).ConfigureAwait(false);
        var ranks = hits.Index().ToDictionary(hit => hit.Item.Id, hit => hit.Index);

        // The index has only the lessons that agents can receive.
        var words = Fold(query).Split(default(char[]), StringSplitOptions.RemoveEmptyEntries).Select(TrimPunctuation).ToList();
        var matches =
            from entry in lessons
            let text = Fold(string.Join('\n', entry.Lesson.AppliesWhen.Prepend(entry.Text)))
            let hasAllWords = words.TrueForAll(word => text.Contains(word, StringComparison.OrdinalIgnoreCase))
            where hasAllWords || ranks.ContainsKey(entry.Id)
            orderby hasAllWords descending, entry.Lesson.Stage.Kind, ranks.GetValueOrDefault(entry.Id, int.MaxValue), entry.CreatedAt descending
            select entry;
        return [.. matches];
    }

    private static string TrimPunctuation(string word) => word.Trim('"', '\'', '`', '(', ')', ',', '.', ':', ';', '?', '!') is [_, ..] trimmed ? trimmed : word;

    // Keyboards substitute typographic quotes, and the capital form of ß is SS.
    private static string Fold(string text) =>
        UnicodeFolding
            .Fold(text)
            .Replace('’', '\'')
            .Replace('‘', '\'')
            .Replace('“', '"')
            .Replace('”', '"')
            .Replace('„', '"')
            .Replace('ẞ', 'ß')
            .Replace("ß", "ss", StringComparison.Ordinal);
}
