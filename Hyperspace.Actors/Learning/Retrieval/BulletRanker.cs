using System.Runtime.CompilerServices;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>
/// Orders the bullets of a playbook by their relevance to an input, with the scores of <see cref="RecallSearch"/>.
/// This type is thread-safe.
/// </summary>
internal sealed class BulletRanker : IDisposable
{
    // Lower than for a search, because the task type already shows that the bullets concern the task.
    private const double MinSignificance = 0.4;

    private readonly Lazy<Stemmer> _stemmer = new(() => new Stemmer());

    // Keyed by the text's instance, so the terms are released together with the playbook.
    private readonly ConditionalWeakTable<string, uint[]> _terms = [];

    /// <summary>Returns the bullets that match the input, most relevant first, followed by the other bullets in their original order.</summary>
    public IReadOnlyList<BulletView> Order(IReadOnlyList<BulletView> bullets, string? input)
    {
        if (bullets.Count < 2 || string.IsNullOrWhiteSpace(input))
        {
            return bullets;
        }

        var tokenizer = new SearchTokenizer(_stemmer.Value);
        var query = new RecallQuery(input, tokenizer);
        var wanted = query.Terms.SelectMany(window => window).ToHashSet();
        var matches = bullets
            .Select(bullet => (Bullet: bullet, Terms: Array.FindAll(_terms.GetValue(bullet.Text, GetTerms), wanted.Contains)))
            .Where(match => match.Terms.Length > 0)
            .ToList();
        if (matches.Count == 0)
        {
            return bullets;
        }

        var frequencies = matches.SelectMany(match => match.Terms).CountBy(term => term).ToDictionary(term => term.Key, term => (long)term.Value);
        var scorer = new RelevanceScorer(query, tokenizer, bullets.Count, frequencies);

        // Scoring tokenizes a text again, so only the bullets with the rarest shared terms are scored.
        var relevant = matches
            .OrderByDescending(match => match.Terms.Sum(term => Math.Log(1 + ((double)bullets.Count / frequencies[term]))))
            .Take(RecallLimits.MaxLessons)
            .Select(match => (match.Bullet, Match: scorer.Match(match.Bullet.Text, [], bullets.Count)))
            .Where(scored => scored.Match.Significance >= MinSignificance)
            .OrderByDescending(scored => scored.Match.Score * scored.Bullet.Score)
            .Select(scored => scored.Bullet);
        return [.. relevant.UnionBy(bullets, bullet => bullet.Id, StringComparer.Ordinal)];

        uint[] GetTerms(string text) => [.. tokenizer.Tokenize(text).Select(token => token.Term).Distinct()];
    }

    /// <summary>Omits each rated bullet that nearly repeats a better one. Only the best rated bullets are compared, so the cost is bounded.</summary>
    public IReadOnlyList<BulletView> RemoveDuplicates(IEnumerable<BulletView> bestFirst)
    {
        var seen = new List<Wording>();
        return [.. bestFirst.Where(bullet => bullet.IsGenerated || bullet.Ratings.Count == 0 || seen.Count >= RecallLimits.MaxLessons || IsNew(bullet.Text))];

        bool IsNew(string text)
        {
            seen.Add(new Wording(text, new SearchTokenizer(_stemmer.Value)));
            return !seen.SkipLast(1).Any(seen[^1].IsDuplicateOf);
        }
    }

    public void Dispose()
    {
        if (_stemmer.IsValueCreated)
        {
            _stemmer.Value.Dispose();
        }
    }
}
