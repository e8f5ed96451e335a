using System.Runtime.CompilerServices;
using Hyperspace.Actors.Memory.Records;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>The corpus statistics for BM25. They are combined across peers, so that a note's score does not depend on which peer stores it.</summary>
/// <param name="Count">The number of documents.</param>
/// <param name="Length">The total number of words in all documents.</param>
/// <param name="DocumentFrequencies">For each query term, the number of documents that contain it.</param>
internal sealed record DocumentCounts(long Count, long Length, long[] DocumentFrequencies)
{
    /// <summary>Returns the counts of an empty corpus.</summary>
    public static DocumentCounts None(int terms) => new(0, 0, new long[terms]);

    /// <summary>Adds up the counts of several corpora.</summary>
    public static DocumentCounts Sum(IEnumerable<DocumentCounts> allCounts, int terms)
    {
        var (count, length, documentFrequencies) = (0L, 0L, new long[terms]);
        foreach (var counts in allCounts)
        {
            (count, length) = (count + counts.Count, length + counts.Length);
            for (var i = 0; i < terms; i++)
            {
                documentFrequencies[i] += counts.DocumentFrequencies[i];
            }
        }

        return new DocumentCounts(count, length, documentFrequencies);
    }

    /// <summary>The document length normalization for this corpus.</summary>
    public LengthNorm Norm => new((double)Count / Math.Max(1, Length));

    /// <summary>Returns a term's inverse document frequency, which is higher for rarer terms.</summary>
    /// <param name="term">The index of the term in the query.</param>
    public double GetIdf(int term) => Math.Max(0, Math.Log(1 + ((Count - DocumentFrequencies[term] + 0.5) / (DocumentFrequencies[term] + 0.5))));

    /// <summary>Returns the BM25 score of one document.</summary>
    /// <param name="frequencies">The frequency of each query term in the document.</param>
    /// <param name="length">The number of words in the document.</param>
    public double Score(ReadOnlySpan<float> frequencies, int length)
    {
        var (score, norm) = (0.0, Norm);
        for (var i = 0; i < frequencies.Length && i < DocumentFrequencies.Length; i++)
        {
            score += frequencies[i] > 0 ? GetIdf(i) * norm.Saturate(frequencies[i], length) : 0;
        }

        return score;
    }
}

/// <summary>The BM25 normalization of term frequency by document length.</summary>
/// <param name="DocumentsPerWord">The reciprocal of the mean document length.</param>
internal readonly record struct LengthNorm(double DocumentsPerWord)
{
    private const double Saturation = 1.2;
    private const double LengthNormalization = 0.75;

    /// <summary>Returns the BM25 weight of a term frequency, which grows with diminishing returns.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public double Saturate(float frequency, int length) =>
        frequency
        * (Saturation + 1)
        / (frequency + (Saturation * (1 - LengthNormalization)) + (length * (Saturation * LengthNormalization * DocumentsPerWord)));
}

/// <summary>A note that matches a query, with the data needed to score it.</summary>
/// <param name="Id">The note's envelope id.</param>
/// <param name="Frequencies">The frequency of each query term in the note, plus its down-weighted frequency in adjacent notes.</param>
/// <param name="Length">The number of words in the note and its adjacent notes.</param>
/// <param name="ScopeFrequencies">The frequency of each query term in the note's scope.</param>
/// <param name="ScopeLength">The number of words in the scope.</param>
/// <param name="IsQuestion">Whether the note is itself a question.</param>
internal sealed record Candidate(string Id, float[] Frequencies, int Length, float[] ScopeFrequencies, int ScopeLength, bool IsQuestion)
{
    /// <summary>The id of the note that replaces this note, or null if it was not replaced.</summary>
    public string? ReplacedBy { get; init; }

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
    /// Returns the lowest score that a note needs to reach the given total. A note's total is its own score plus its session's score, which is assumed here to
    /// be the highest possible.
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
        var (bestItem, bestScope) = (Best(scored.Select(s => s.Item)), Best(scored.Select(s => s.Scope)));
        var ranked = scored
            .Select(s => (s.Candidate, Score: CombineScores(s.Item / bestItem, s.Scope / bestScope, s.Candidate.IsQuestion)))
            .OrderByDescending(s => s.Score)
            .ThenBy(s => s.Candidate.Id, StringComparer.Ordinal)
            .Take(limit)
            .ToList();
        return [.. ranked.Select(s => (s.Candidate, GetTermCoverage(ranked[0].Candidate) * s.Score / ranked[0].Score))];

        static double GetTermCoverage(Candidate candidate) => candidate.Frequencies.Average(frequency => Math.Min(1.0, frequency));

        static double Best(IEnumerable<double> scores) => Math.Max(double.Epsilon, scores.DefaultIfEmpty().Max());
    }
}
