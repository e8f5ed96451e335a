using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Models;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>
/// Reranks keyword search results with the configured embedding model. A search waits only briefly for the model. Notes that are not embedded in time are
/// ranked by keywords, and their embeddings are cached for later queries. This type is thread-safe.
/// </summary>
/// <param name="model">The embedding model.</param>
/// <param name="time">The time source.</param>
/// <param name="failed">Called with the reason when a query cannot be embedded.</param>
internal sealed class NoteReader(TextEmbedder model, TimeProvider time, Action<string> failed)
{
    /// <summary>The number of notes that are reranked per query.</summary>
    public const int Candidates = 50;

    /// <summary>The maximum time that a search waits for the model.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    private const int MaxKept = 8192;
    private const int MaxWaiting = 256;
    private const int AtOnce = 4;
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _turn = new(AtOnce);
    private readonly Dictionary<string, Task<IReadOnlyList<float[]?>>> _read = new(StringComparer.Ordinal);
    private readonly Queue<string> _order = new();
    private int _waiting;

    /// <summary>Whether private notes may be embedded. This requires a local model, because private notes must not leave this machine.</summary>
    public bool ReadsPrivate => model.IsOnThisMachine;

    /// <summary>Reranks notes by keyword score and semantic similarity.</summary>
    /// <param name="question">The query text.</param>
    /// <param name="notes">The notes with their keyword scores. A score of 0 means that the note contains no query word.</param>
    public async Task<IReadOnlyList<MemoryNote>> OrderAsync(string question, IReadOnlyList<MemoryNote> notes)
    {
        var asked = AskAsync(ModelEmbedder.Cut(Redaction.Apply(question)));
        var read = notes.Select(Read).ToList();
        try
        {
            await Task.WhenAll([asked, .. read]).WaitAsync(Patience, time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // Use the embeddings that have completed so far.
        }

        var vector = asked.IsCompleted ? await asked.ConfigureAwait(false) : null;
        return NoteSimilarity.Order(
            notes,
            [.. read.Select(one => vector is not null && one.IsCompleted ? NoteSimilarity.Of(vector, one.Result.OfType<float[]>()) : null)]
        );
    }

    private async Task<float[]?> AskAsync(string question)
    {
        try
        {
            return (await model.VectorsAsync([question], Patience).ConfigureAwait(false))[0];
        }
        catch (Exception e)
        {
            failed(ModelHttp.ReasonOf(e));
            return null;
        }
    }

    /// <summary>Returns the vectors of a note's chunks from the cache, or starts computing them.</summary>
    private Task<IReadOnlyList<float[]?>> Read(MemoryNote note)
    {
        lock (_gate)
        {
            if (_read.TryGetValue(note.Id, out var known))
            {
                return known;
            }

            if ((!note.Shared && !ReadsPrivate) || _waiting >= MaxWaiting)
            {
                return Task.FromResult<IReadOnlyList<float[]?>>([]);
            }

            _waiting++;
            _order.Enqueue(note.Id);
            if (_order.Count > MaxKept)
            {
                _read.Remove(_order.Dequeue());
            }

            return _read[note.Id] = Task.Run(() => ReadAsync(note));
        }
    }

    private async Task<IReadOnlyList<float[]?>> ReadAsync(MemoryNote note)
    {
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            return NoteSimilarity.PartsOf(note.Content) is { Count: > 0 } parts ? await model.VectorsAsync(parts, ReadTimeout).ConfigureAwait(false) : [];
        }
        catch (Exception)
        {
            // The model is down (reported when the query is embedded) or cannot process this text. The next query retries.
            lock (_gate)
            {
                _read.Remove(note.Id);
            }

            return [];
        }
        finally
        {
            _turn.Release();
            lock (_gate)
            {
                _waiting--;
            }
        }
    }
}
