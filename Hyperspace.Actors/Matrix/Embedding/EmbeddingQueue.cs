using Hyperspace.Actors.Models.Embedding;

namespace Hyperspace.Actors.Matrix.Embedding;

/// <summary>
/// Selects the capabilities to embed next. New capabilities go first, in batches. Capabilities that failed to embed are retried one at a time, because one bad
/// text can cause a whole request to fail.
/// </summary>
internal sealed class EmbeddingQueue
{
    private const int MaxDoublings = 5;
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, int> _failures = new(StringComparer.Ordinal);
    private int _consecutiveFailures;

    /// <summary>The delay before the next request. The delay is zero unless the last request returned no vectors.</summary>
    public TimeSpan Backoff =>
        _consecutiveFailures == 0
            ? TimeSpan.Zero
            : TimeSpan.FromSeconds(Math.Min(MaxBackoff.TotalSeconds, 1 << Math.Min(_consecutiveFailures - 1, MaxDoublings)));

    /// <summary>Returns the ids of the next batch of capabilities to embed.</summary>
    /// <param name="missing">The ids of the capabilities that have no vector.</param>
    public IReadOnlyList<string> NextBatch(IEnumerable<string> missing)
    {
        var (untried, retry, fewestFailures) = (new List<string>(), (string?)null, int.MaxValue);
        foreach (var id in missing)
        {
            if (!_failures.TryGetValue(id, out var failures))
            {
                untried.Add(id);
                if (untried.Count == ModelEmbedder.MaxBatchSize)
                {
                    break;
                }
            }
            else if (failures < fewestFailures)
            {
                (retry, fewestFailures) = (id, failures);
            }
        }

        return untried.Count > 0 ? untried
            : retry is null ? []
            : [retry];
    }

    /// <summary>Records the result of an embedding request.</summary>
    /// <param name="succeeded">The capabilities that received a vector.</param>
    /// <param name="failed">The capabilities that did not receive a vector.</param>
    public void RecordResult(IReadOnlyCollection<string> succeeded, IReadOnlyCollection<string> failed)
    {
        _consecutiveFailures = succeeded.Count > 0 || failed.Count == 0 ? 0 : _consecutiveFailures + 1;
        foreach (var id in succeeded)
        {
            _failures.Remove(id);
        }

        foreach (var id in failed)
        {
            _failures[id] = _failures.GetValueOrDefault(id) + 1;
        }
    }

    /// <summary>Clears the count of failed embedding attempts for a capability that was removed or changed.</summary>
    public void Remove(string id) => _failures.Remove(id);
}
