using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>A note that matches a query, with the data needed to score it.</summary>
/// <param name="Id">The note's envelope id.</param>
/// <param name="Frequencies">The frequency of each query term in the note, plus its down-weighted frequency in adjacent notes.</param>
/// <param name="Length">The number of words in the note and its adjacent notes.</param>
/// <param name="ScopeFrequencies">The frequency of each query term in the note's scope.</param>
/// <param name="ScopeLength">The number of words in the scope.</param>
/// <param name="IsQuestion">Whether the note is itself a question.</param>
internal sealed record Candidate(string Id, float[] Frequencies, int Length, float[] ScopeFrequencies, int ScopeLength, bool IsQuestion)
{
    /// <summary>The note's metadata, or null if another peer found the note.</summary>
    public NoteInfo? Note { get; init; }
}

/// <summary>The search result from one index.</summary>
/// <param name="Items">The counts over the index's notes, where a note's length includes its adjacent notes.</param>
/// <param name="Scopes">The counts over the index's scopes.</param>
/// <param name="Candidates">The top candidates according to the index's own counts.</param>
internal sealed record RecallResult(DocumentCounts Items, DocumentCounts Scopes, IReadOnlyList<Candidate> Candidates)
{
    /// <summary>The factor applied to the search score of a note whose text is a question. The factor is below 1 because a search looks for answers.</summary>
    public const double QuestionWeight = 0.8;

    // The weight of the scope's score, which is added to each note in the scope.
    private const double ScopeWeight = 0.4;

    /// <summary>
    /// Combines a note's own search score with the score of the session that the note belongs to. Both scores must be normalized, so that the best note and the
    /// best session each score 1.
    /// </summary>
    public static double CombineScores(double item, double scope, bool isQuestion) => (item + (ScopeWeight * scope)) * (isQuestion ? QuestionWeight : 1);

    /// <summary>
    /// Returns the minimum score that a note itself needs to reach the given combined score, assuming that its session has the highest possible score.
    /// </summary>
    public static double GetMinItemScore(double score) => score - ScopeWeight;

    /// <summary>Returns an empty result.</summary>
    public static RecallResult None(int terms) => new(DocumentCounts.None(terms), DocumentCounts.None(terms), []);

    /// <summary>
    /// Returns the result without its BM25 statistics. Use this method when another result already includes the statistics of the same notes.
    /// </summary>
    public RecallResult WithoutCounts(int terms) => None(terms) with { Candidates = Candidates };

    /// <summary>Merges the results of several indexes as if they came from one combined index.</summary>
    public static RecallResult Merge(IReadOnlyCollection<RecallResult> results, int terms) =>
        new(
            DocumentCounts.Sum(results.Select(result => result.Items), terms),
            DocumentCounts.Sum(results.Select(result => result.Scopes), terms),
            [.. results.SelectMany(result => result.Candidates).DistinctBy(candidate => candidate.Id)]
        );

    /// <summary>
    /// Returns the notes that best match the query, best first. The best note's score is the fraction of the query terms that it contains. A term counts
    /// partially if it occurs only in the previous or next note. The scores of the other notes are scaled relative to the best one. A score of 1 means that
    /// every term matched, and a low top score means that no note matches well.
    /// </summary>
    public IReadOnlyList<(Candidate Candidate, double Score)> Rank(int limit)
    {
        var scored = Candidates
            .Select(candidate =>
                (
                    Candidate: candidate,
                    Item: Items.Score(candidate.Frequencies, candidate.Length),
                    Scope: Scopes.Score(candidate.ScopeFrequencies, candidate.ScopeLength)
                )
            )
            .ToList();
        var bestItem = Best(scored.Select(s => s.Item));
        var bestScope = Best(scored.Select(s => s.Scope));
        var ranked = scored
            .Select(s => (s.Candidate, Score: CombineScores(s.Item / bestItem, s.Scope / bestScope, s.Candidate.IsQuestion)))
            .OrderByDescending(s => s.Score)
            .ThenByDescending(s => (s.Candidate.Note?.WallMs, s.Candidate.Note?.Seq))
            .ThenBy(s => s.Candidate.Id, StringComparer.Ordinal)
            .Take(limit)
            .ToList();
        return [.. ranked.Select(s => (s.Candidate, GetTermCoverage(ranked[0].Candidate) * s.Score / ranked[0].Score))];

        static double GetTermCoverage(Candidate candidate) => candidate.Frequencies.Average(frequency => Math.Min(1.0, frequency));

        static double Best(IEnumerable<double> scores) => Math.Max(double.Epsilon, scores.DefaultIfEmpty().Max());
    }
}
