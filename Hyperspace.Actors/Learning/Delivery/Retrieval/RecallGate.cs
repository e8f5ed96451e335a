using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>
/// Decides which matches are good enough to show. Scores and thresholds are absolute, so that a search can return nothing. The thresholds are for 1,000 items.
/// Each item's threshold depends on whether it has a cosine, so a backlog of embeddings or another language needs no special case.
/// </summary>
internal static class RecallGate
{
    /// <summary>A hook shows only lessons with at least this share of the best score.</summary>
    public const double MinShareOfBest = 0.75;

    // A larger collection has better matches by chance.
    private const double ThresholdPerDecade = 0.06;

    /// <summary>Returns a match's score relative to its threshold: at least 1 if the item may be shown.</summary>
    /// <param name="mode">The occasion of the search.</param>
    /// <param name="query">The query.</param>
    /// <param name="match">The match.</param>
    /// <param name="quote">The score of the item's quoted error message.</param>
    /// <param name="count">The number of searched items.</param>
    public static double GetSignificance(RecallMode mode, SearchQuery query, TextMatch match, double quote, int count)
    {
        var score = (match.Cosine ?? 0) + match.Words + quote;
        var offset = ThresholdPerDecade * Math.Log10(Math.Max(SearchQuery.MinCollectionSize, count) / 1000.0);
        var hasAllWords = match.Terms > 0 && match.Terms == query.Terms.Count;
        return (mode, HasModel: match.Cosine is not null) switch
        {
            // An explicit search always finds the texts that have all of its words.
            (RecallMode.Recall, var hasModel) => Math.Max(score / (hasModel ? 0.45 : 0.09), hasAllWords ? 1 : 0),
            (RecallMode.Prompt, true) => score / (0.70 + offset),
            (RecallMode.Prompt, false) => match.Terms > 1 ? score / (0.26 + offset) : 0,
            (_, var hasModel) => score / ((hasModel ? 1.00 : 0.50) + offset),
        };
    }
}
