using System.Runtime.CompilerServices;

namespace Hyperspace.Actors.Runtime.Search;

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
        var count = 0L;
        var length = 0L;
        var documentFrequencies = new long[terms];
        foreach (var counts in allCounts)
        {
            count += counts.Count;
            length += counts.Length;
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
        var score = 0.0;
        var norm = Norm;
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
