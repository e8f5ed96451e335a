using System.Runtime.CompilerServices;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>
/// Orders the bullets of a playbook by their relevance to an input, with the scores of <see cref="RecallSearch"/>.
/// This type is thread-safe.
/// </summary>
internal sealed class BulletRanker(VectorStore? vectors = null)
{
    // Lower than for a search, because the task type already shows that the bullets concern the task.
    private const double MinSignificance = 0.7;

    // Keyed by the text's instance, so the terms are released together with the playbook.
    private readonly ConditionalWeakTable<string, IReadOnlyList<uint>> _terms = [];

    /// <summary>Returns the bullets that match the input, most relevant first, followed by the other bullets in their original order.</summary>
    public IReadOnlyList<BulletView> Order(IReadOnlyList<BulletView> bullets, string? input)
    {
        if (bullets.Count < 2 || string.IsNullOrWhiteSpace(input))
        {
            return bullets;
        }

        var query = new SearchQuery(input);
        var cosines = vectors?.Compare(VectorKind.Lesson, input);
        var relevant = bullets
            .Zip(query.Match(bullets.Select(GetTerms)), (bullet, match) => (Bullet: bullet, Match: match.With(cosines, bullet.Id)))
            .Where(scored => RecallGate.GetSignificance(RecallMode.Recall, query, scored.Match, 0, bullets.Count) >= MinSignificance)
            .OrderByDescending(scored => scored.Match.Score * scored.Bullet.Score)
            .Select(scored => scored.Bullet);
        return [.. relevant.UnionBy(bullets, bullet => bullet.Id, StringComparer.Ordinal)];

        IReadOnlyList<uint> GetTerms(BulletView bullet) =>
            _terms.GetValue(bullet.Text, text => SearchTokenizer.GetQueryTerms(string.Join('\n', bullet.AppliesWhen.Prepend(text)), int.MaxValue));
    }

    /// <summary>Omits each rated bullet that nearly repeats a better one. Only the best rated bullets are compared, so the cost is bounded.</summary>
    public IReadOnlyList<BulletView> RemoveDuplicates(IEnumerable<BulletView> bestFirst)
    {
        var seen = new List<Wording>();
        return [.. bestFirst.Where(bullet => bullet.Evidence.Ratings.Count == 0 || seen.Count >= RecallLimits.MaxLessons || IsNew(bullet.Text))];

        bool IsNew(string text)
        {
            seen.Add(new Wording(text));
            return !seen.SkipLast(1).Any(seen[^1].IsDuplicateOf);
        }
    }
}
