using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>Accumulates the BM25 scores of documents, one query term at a time. The buffers are reused across queries. This type is not thread-safe.</summary>
internal sealed class Bm25Accumulator
{
    // The number of documents ahead at which a length is prefetched.
    private const int PrefetchDistance = 32;

    private readonly List<int> _found = [];
    private int[] _termDocuments = [];

    // Stored together, because both values are read together and are usually not in the CPU cache.
    private (float Frequency, float Score)[] _sums = [];

    /// <summary>The documents that contain at least one query term.</summary>
    public ReadOnlySpan<int> Found => CollectionsMarshal.AsSpan(_found);

    /// <summary>The number of documents that contain the current term.</summary>
    public int DocumentFrequency { get; private set; }

    /// <summary>The highest score.</summary>
    public float MaxScore { get; private set; }

    /// <summary>The score of a document.</summary>
    public float this[int document] => _sums[document].Score;

    /// <summary>Starts a new query.</summary>
    /// <param name="documents">The total number of documents.</param>
    public void Begin(int documents)
    {
        // The previous query may have been aborted.
        Clear();
        if (_sums.Length < documents)
        {
            _sums = new (float, float)[2 * documents];
            _termDocuments = new int[2 * documents];
        }
    }

    /// <summary>Resets the scores. Call this method at the end of a query, while the scores are still in the CPU cache.</summary>
    public void Clear()
    {
        foreach (var document in Found)
        {
            _sums[document] = default;
        }

        foreach (var document in _termDocuments.AsSpan(0, DocumentFrequency))
        {
            _sums[document] = default;
        }

        _found.Clear();
        DocumentFrequency = 0;
        MaxScore = float.Epsilon;
    }

    /// <summary>Prefetches a document's running totals into the CPU cache.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Prefetch(int document) => CpuCache.Prefetch(ref _sums[document]);

    /// <summary>
    /// Increases the frequency of the current term in a document. Returns 1 if this is the term's first occurrence in the document, or 0 otherwise.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Add(int document, float frequency)
    {
        ref var sum = ref _sums[document].Frequency;
        var isFirst = sum == 0 ? 1 : 0;
        sum += frequency;
        if (isFirst != 0)
        {
            _termDocuments[DocumentFrequency++] = document;
        }

        return isFirst;
    }

    /// <summary>Adds the current term's contribution to the scores and advances to the next term.</summary>
    /// <param name="counts">The counts over all documents.</param>
    /// <param name="term">The index of the current term in the query.</param>
    /// <param name="lengths">The number of words in each document.</param>
    public void EndTerm(DocumentCounts counts, int term, ReadOnlySpan<int> lengths)
    {
        var rarity = counts.GetIdf(term);
        var norm = counts.Norm;
        var sums = _sums;
        var best = MaxScore;
        ReadOnlySpan<int> documents = _termDocuments.AsSpan(0, DocumentFrequency);
        for (var i = 0; i < documents.Length; i++)
        {
            if (i + PrefetchDistance < documents.Length)
            {
                CpuCache.Prefetch(in lengths[documents[i + PrefetchDistance]]);
            }

            var document = documents[i];
            ref var sum = ref sums[document];
            if (sum.Score == 0)
            {
                _found.Add(document);
            }

            sum.Score += (float)(rarity * norm.Saturate(sum.Frequency, lengths[document]));
            sum.Frequency = 0;
            best = Math.Max(best, sum.Score);
        }

        DocumentFrequency = 0;
        MaxScore = best;
    }
}
