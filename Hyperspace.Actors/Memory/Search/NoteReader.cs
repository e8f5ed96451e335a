using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Models;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>
/// Has the user's model read what was found by its words, and orders it by both. An answer does not wait long: what the model has not read by then is
/// ordered by its words, and read for the next question. Safe from any thread.
/// </summary>
/// <param name="model">The model.</param>
/// <param name="time">The time.</param>
/// <param name="failed">Is told why the model gave no vector of a question.</param>
internal sealed class NoteReader(TextEmbedder model, TimeProvider time, Action<string> failed)
{
    /// <summary>How many notes the model reads for a question.</summary>
    public const int Candidates = 50;

    /// <summary>How long an answer waits for the model.</summary>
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

    /// <summary>Whether it may read private notes: they do not leave this machine.</summary>
    public bool ReadsPrivate => model.IsOnThisMachine;

    /// <summary>Orders notes.</summary>
    /// <param name="question">The question.</param>
    /// <param name="notes">The notes with their scores by words; 0: those that have none of its words.</param>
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
            // What is there by now counts.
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

    /// <summary>The vectors of a note's parts, when they are there.</summary>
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
            // The model is down, which is said with the question, or chokes on this text. The next question tries again.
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
