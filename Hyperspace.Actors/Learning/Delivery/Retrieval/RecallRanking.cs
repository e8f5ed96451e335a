using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>
/// Orders relevant items. Evidence changes a score by at most 20% and age by at most 5%, so they affect the order only among items of similar relevance.
/// </summary>
internal static class RecallRanking
{
    private const double OtherProjectFactor = 0.7;
    private const double GeneratedFactor = 0.9;
    private const double EvidenceWeight = 0.4;
    private const double RecencyWeight = 0.05;

    private static readonly TimeSpan RecencyHalfLife = TimeSpan.FromDays(90);

    /// <summary>
    /// Merges each group of near-duplicates into its best item, and returns the items best first. Lessons that are mostly rated wrong come last.
    /// </summary>
    public static List<RecallHit> Rank(IEnumerable<RecallHit> hits, RecallOptions options, DateTimeOffset now)
    {
        var merged = new List<(RecallHit Hit, Wording Wording)>();
        foreach (var hit in Order(hits.Select(hit => hit with { Confirmations = (hit.Entry as LessonEntry)?.Lesson.Evidence.Confirmations ?? 0 })))
        {
            var wording = new Wording(hit.Text);
            var at = merged.FindIndex(other => other.Hit.Entry?.GetType() == hit.Entry?.GetType() && other.Wording.IsDuplicateOf(wording));
            if (at < 0)
            {
                merged.Add((hit, wording));
            }
            else if (!IsDisputed(hit))
            {
                merged[at] = (merged[at].Hit with { Confirmations = merged[at].Hit.Confirmations + hit.Confirmations + 1 }, merged[at].Wording);
            }
        }

        return [.. Order(merged.Select(item => item.Hit))];

        IEnumerable<RecallHit> Order(IEnumerable<RecallHit> items) =>
            items
                .OrderBy(IsDisputed)
                .ThenByDescending(hit => hit.Score * GetFactor(hit, options, now))
                .ThenByDescending(hit => GetFactor(hit, options, now))
                .ThenByDescending(hit => hit.CreatedAt)
                .ThenBy(hit => hit.Id, StringComparer.Ordinal);
    }

    private static double GetFactor(RecallHit hit, RecallOptions options, DateTimeOffset now)
    {
        var lesson = (hit.Entry as LessonEntry)?.Lesson;

        // The runs behind a generated lesson must not lift it above a reported one.
        var score = Math.Min(lesson?.Score ?? 0.5, lesson is { IsGenerated: true } ? 0.5 : 1);

        // Copies of an outdated note must not lift it above its newer version.
        var support = (hit.Note is null ? hit.Confirmations : 0) + ((hit.Entry as RunEntry)?.Reward ?? 0);
        var evidence = (support + (2 * score)) / (support + 2);
        var recency = Math.Pow(0.5, Math.Max(0, (now - hit.CreatedAt) / RecencyHalfLife));
        return (1 + (EvidenceWeight * (evidence - 0.5)) + (RecencyWeight * recency))
            * (hit.IsFromOtherProject(options) ? OtherProjectFactor : 1 + options.Scope.GetNearness(lesson?.Location ?? ""))
            * (lesson is { IsGenerated: true } ? GeneratedFactor : 1);
    }

    private static bool IsDisputed(RecallHit hit) => hit.Entry is LessonEntry entry && entry.Lesson.Stage.Has(StageReasons.Disputed);
}
