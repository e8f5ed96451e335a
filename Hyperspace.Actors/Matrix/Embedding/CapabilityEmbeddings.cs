using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix.Embedding;

/// <summary>
/// The vectors of capabilities and of the latest queries, and which capabilities are embedded next. Follows a <see cref="CapabilityIndex"/>. For one
/// thread at a time.
/// </summary>
internal sealed class CapabilityEmbeddings
{
    private const int MaxQueries = 256;

    private readonly CapabilityIndex _index;
    private readonly EmbeddingRanker _ranker;
    private readonly EmbeddingQueue _queue = new();
    private readonly Dictionary<string, float[]> _queries = new(StringComparer.Ordinal);
    private readonly Queue<string> _queryOrder = new();

    /// <summary>Reads the vectors that a model made before.</summary>
    public CapabilityEmbeddings(MatrixStore store, CapabilityIndex index, string model)
    {
        (_index, _ranker) = (index, new EmbeddingRanker(store, model));
        index.Removed += _ranker.Remove;
        index.Removed += _queue.Forget;
    }

    /// <summary>How long to wait before the next batch; zero unless the last one failed.</summary>
    public TimeSpan Pause => _queue.Pause;

    /// <summary>Whether the vector of a query is missing, and would find something.</summary>
    public bool Needs(string query) => _ranker.Count > 0 && !_queries.ContainsKey(query);

    /// <summary>The capabilities nearest to a query; none while its vector is missing.</summary>
    public IReadOnlyList<Scored> Rank(string query) => _queries.TryGetValue(query, out var vector) ? _ranker.Rank(vector) : [];

    /// <summary>Keeps the vector of a query in place of the oldest one.</summary>
    public void PutQuery(string query, float[] vector)
    {
        if (_queries.TryAdd(query, vector))
        {
            _queryOrder.Enqueue(query);
        }

        if (_queryOrder.Count > MaxQueries)
        {
            _queries.Remove(_queryOrder.Dequeue());
        }
    }

    /// <summary>How many capabilities have a vector, and how many there are.</summary>
    public (int Done, int Total) Progress => (_ranker.Count, _index.Count);

    /// <summary>The capabilities to embed next; empty when all have a vector.</summary>
    public IReadOnlyList<Capability> NextBatch() => [.. _queue.Next(_index.Ids.Where(id => !_ranker.Contains(id))).Select(_index.Find).OfType<Capability>()];

    /// <summary>Keeps the vectors of a batch, except of capabilities that were removed or changed meanwhile.</summary>
    /// <param name="batch">The batch.</param>
    /// <param name="vectors">Its vectors in the same order; missing or null where there is none.</param>
    public void PutBatch(IReadOnlyList<Capability> batch, IReadOnlyList<float[]?> vectors)
    {
        List<string> given = [],
            failed = [];
        for (var i = 0; i < batch.Count; i++)
        {
            var capability = batch[i];
            if (_index.Find(capability.Id) is not { } known || TextOf(known) != TextOf(capability))
            {
                continue;
            }

            if (vectors.ElementAtOrDefault(i) is { } vector)
            {
                _ranker.Put(capability.Id, vector);
                given.Add(capability.Id);
            }
            else
            {
                failed.Add(capability.Id);
            }
        }

        _queue.Completed(given, failed);
    }

    /// <summary>The text of a capability that is embedded.</summary>
    public static string TextOf(Capability capability) =>
        ModelEmbedder.Cut($"{CapabilityIndex.Spaced(capability.Name)}: {capability.Description} {string.Join(' ', capability.Tags)}");
}
