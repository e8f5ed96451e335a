using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix.Embedding;

/// <summary>
/// Holds the embeddings of capabilities and recent queries, and selects the capabilities to embed next. Tracks changes to a <see cref="CapabilityIndex"/>. This
/// type is not thread-safe.
/// </summary>
internal sealed class CapabilityEmbeddings
{
    private const int MaxCachedQueries = 256;

    private readonly CapabilityIndex _index;
    private readonly EmbeddingRanker _ranker;
    private readonly EmbeddingQueue _queue = new();
    private readonly Dictionary<string, float[]> _queries = new(StringComparer.Ordinal);
    private readonly Queue<string> _queryOrder = new();

    /// <summary>Loads the stored vectors of a model.</summary>
    public CapabilityEmbeddings(MatrixStore store, CapabilityIndex index, string model)
    {
        (_index, _ranker) = (index, new EmbeddingRanker(store, model));
        index.Removed += _ranker.Remove;
        index.Removed += _queue.Remove;
    }

    /// <summary>The delay before the next batch of capabilities is sent to the embedding model. The delay is zero unless the last batch failed.</summary>
    public TimeSpan Backoff => _queue.Backoff;

    /// <summary>
    /// Returns whether a query needs to be embedded. This is the case if the query's vector is not cached and at least one capability has a vector.
    /// </summary>
    public bool NeedsQueryVector(string query) => _ranker.Count > 0 && !_queries.ContainsKey(query);

    /// <summary>Returns the capabilities nearest to a query, or an empty list if the query's vector is not cached.</summary>
    public IReadOnlyList<Scored> Rank(string query) => _queries.TryGetValue(query, out var vector) ? _ranker.Rank(vector, _index.HitLimit) : [];

    /// <summary>Caches a query's vector, evicting the oldest entry if the cache is full.</summary>
    public void PutQuery(string query, float[] vector)
    {
        if (_queries.TryAdd(query, vector))
        {
            _queryOrder.Enqueue(query);
        }

        if (_queryOrder.Count > MaxCachedQueries)
        {
            _queries.Remove(_queryOrder.Dequeue());
        }
    }

    /// <summary>The number of capabilities that have a vector, and the total number of capabilities.</summary>
    public (int Done, int Total) Progress => (_ranker.Count, _index.Count);

    /// <summary>Returns the capabilities to embed next, or an empty list if every capability has a vector.</summary>
    /// <param name="isOnMesh">Whether other peers may run the model. If so, private capabilities are skipped, and a batch has a single audience.</param>
    public IReadOnlyList<Capability> NextBatch(bool isOnMesh)
    {
        var ids = _queue.NextBatch(_index.Ids.Where(id => !_ranker.Contains(id) && !(isOnMesh && _index.GetAudience(id).IsPrivate)));
        return [.. ids.Where(id => !isOnMesh || _index.GetAudience(id) == _index.GetAudience(ids[0])).Select(_index.Find).OfType<Capability>()];
    }

    /// <summary>Stores the vectors of a batch. Capabilities that were removed or changed in the meantime are skipped.</summary>
    /// <param name="batch">The capabilities in the batch.</param>
    /// <param name="vectors">The vectors in batch order. An entry is missing or null if embedding failed for that capability.</param>
    public void PutBatch(IReadOnlyList<Capability> batch, IReadOnlyList<float[]?> vectors)
    {
        List<string> succeeded = [],
            failed = [];
        for (var i = 0; i < batch.Count; i++)
        {
            var capability = batch[i];
            if (_index.Find(capability.Id) is not { } known || GetEmbeddingText(known) != GetEmbeddingText(capability))
            {
                continue;
            }

            if (vectors.ElementAtOrDefault(i) is { } vector)
            {
                // A vector is larger than its capability, and would use most of the strangers' disk quota.
                _ranker.Put(capability.Id, vector, isPersistent: !_index.IsFromStranger(capability.Id));
                succeeded.Add(capability.Id);
            }
            else
            {
                failed.Add(capability.Id);
            }
        }

        _queue.RecordResult(succeeded, failed);
    }

    /// <summary>Returns the text that is embedded for a capability.</summary>
    public static string GetEmbeddingText(Capability capability) =>
        ModelEmbedder.Truncate($"{CapabilityIndex.SplitIdentifiers(capability.Name)}: {capability.Description} {string.Join(' ', capability.Tags)}");
}
