using System.Runtime.CompilerServices;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>
/// Orders the bullets of a playbook by their relevance to an input, with the scores of <see cref="RecallSearch"/>. It does not use the catalog, so a context
/// never waits for an update of the catalog. This type is thread-safe.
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

    public void Dispose()
    {
        if (_stemmer.IsValueCreated)
        {
            _stemmer.Value.Dispose();
        }
    }
}
