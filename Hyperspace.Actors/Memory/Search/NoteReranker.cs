using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Models;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>
/// Reranks keyword search results with the configured embedding model. A search waits only briefly for the model. If a note's embedding is not ready in time,
/// the note is ranked by keywords alone. The embedding is still cached for later queries. This type is thread-safe.
/// </summary>
/// <param name="model">The embedding model.</param>
/// <param name="time">The time source.</param>
/// <param name="onQueryFailed">Called with the reason when a query cannot be embedded.</param>
internal sealed class NoteReranker(TextEmbedder model, TimeProvider time, Action<string> onQueryFailed)
{
    /// <summary>The number of notes that are reranked per query.</summary>
    public const int CandidateCount = 50;

    /// <summary>The maximum time that a search waits for the model.</summary>
    public static readonly TimeSpan RerankTimeout = TimeSpan.FromSeconds(1);

    private const int MaxCachedNotes = 8192;
    private const int MaxPendingNotes = 256;
    private const int MaxConcurrency = 4;
    private static readonly TimeSpan EmbedTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _concurrencyLimit = new(MaxConcurrency);
    private readonly Dictionary<string, Task<IReadOnlyList<float[]?>>> _embeddingCache = new(StringComparer.Ordinal);
    private readonly Queue<string> _cacheOrder = new();
    private int _pendingCount;

    /// <summary>Whether private notes and circle notes may be embedded. This requires a local model.</summary>
    public bool CanEmbedPrivateNotes => model.IsLocal;

    /// <summary>Reranks notes by keyword score and semantic similarity.</summary>
    /// <param name="query">The query text.</param>
    /// <param name="notes">The notes with their keyword scores. A score of 0 means that the note contains no query word.</param>
    /// <param name="scope">The caller's scope, which limits the sellers of a mesh model.</param>
    public async Task<IReadOnlyList<MemoryNote>> RerankAsync(string query, IReadOnlyList<MemoryNote> notes, ProjectScope scope)
    {
        var queryEmbedding = EmbedQueryAsync(ModelEmbedder.Truncate(Redactor.Apply(query, Audience.Public)), scope);
        var noteEmbeddings = notes.Select(GetEmbeddingsAsync).ToList();
        try
        {
            await Task.WhenAll([queryEmbedding, .. noteEmbeddings]).WaitAsync(RerankTimeout, time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // Use the embeddings that have completed so far.
        }

        var vector = queryEmbedding.IsCompleted ? await queryEmbedding.ConfigureAwait(false) : null;
        return NoteSimilarity.Rerank(
            notes,
            [
                .. noteEmbeddings.Select(embedding =>
                    vector is not null && embedding.IsCompleted ? NoteSimilarity.GetSimilarity(vector, embedding.Result.OfType<float[]>()) : null
                ),
            ]
        );
    }

    private async Task<float[]?> EmbedQueryAsync(string query, ProjectScope scope)
    {
        try
        {
            return (await model.EmbedAsync([query], RerankTimeout, scope: scope).ConfigureAwait(false))[0];
        }
        catch (Exception e)
        {
            onQueryFailed(ModelHttp.DescribeFailure(e));
            return null;
        }
    }

    /// <summary>Returns the vectors of a note's chunks from the cache, or starts computing them.</summary>
    private Task<IReadOnlyList<float[]?>> GetEmbeddingsAsync(MemoryNote note)
    {
        lock (_gate)
        {
            if (_embeddingCache.TryGetValue(note.Id, out var known))
            {
                return known;
            }

            if ((!note.Audience.IsPublic && !CanEmbedPrivateNotes) || _pendingCount >= MaxPendingNotes)
            {
                return Task.FromResult<IReadOnlyList<float[]?>>([]);
            }

            _pendingCount++;
            _cacheOrder.Enqueue(note.Id);
            if (_cacheOrder.Count > MaxCachedNotes)
            {
                _embeddingCache.Remove(_cacheOrder.Dequeue());
            }

            return _embeddingCache[note.Id] = Task.Run(() => EmbedNoteAsync(note));
        }
    }

    private async Task<IReadOnlyList<float[]?>> EmbedNoteAsync(MemoryNote note)
    {
        await _concurrencyLimit.WaitAsync().ConfigureAwait(false);
        try
        {
            return NoteSimilarity.SplitIntoChunks(note.Content) is { Count: > 0 } parts
                ? await model.EmbedAsync(parts, EmbedTimeout).ConfigureAwait(false)
                : [];
        }
        catch (Exception)
        {
            // The model is down (reported when the query is embedded) or cannot process this text. The next query retries.
            lock (_gate)
            {
                _embeddingCache.Remove(note.Id);
            }

            return [];
        }
        finally
        {
            _concurrencyLimit.Release();
            lock (_gate)
            {
                _pendingCount--;
            }
        }
    }
}
