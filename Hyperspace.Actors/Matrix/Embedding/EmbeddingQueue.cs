using Hyperspace.Actors.Models.Embedding;

namespace Hyperspace.Actors.Matrix.Embedding;

/// <summary>
/// Selects the capabilities to embed next. New capabilities go first, in batches. Failed capabilities are retried one at a time, because a single text can fail
/// a whole request.
/// </summary>
internal sealed class EmbeddingQueue
{
    private const int MaxDoublings = 5;
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, int> _failures = new(StringComparer.Ordinal);
    private int _consecutiveFailures;

    /// <summary>The delay before the next request. The delay is zero unless the last request returned no vectors.</summary>
    public TimeSpan Pause =>
        _consecutiveFailures == 0
            ? TimeSpan.Zero
            : TimeSpan.FromSeconds(Math.Min(MaxPause.TotalSeconds, 1 << Math.Min(_consecutiveFailures - 1, MaxDoublings)));

    /// <summary>Returns the capability ids for the next request.</summary>
    /// <param name="missing">The ids of the capabilities that have no vector.</param>
    public IReadOnlyList<string> Next(IEnumerable<string> missing)
    {
        var (untried, again, least) = (new List<string>(), (string?)null, int.MaxValue);
        foreach (var id in missing)
        {
            if (!_failures.TryGetValue(id, out var failures))
            {
                untried.Add(id);
                if (untried.Count == ModelEmbedder.MaxTexts)
                {
                    break;
                }
            }
            else if (failures < least)
            {
                (again, least) = (id, failures);
            }
        }

        return untried.Count > 0 ? untried
            : again is null ? []
            : [again];
    }

    /// <summary>Records the result of an embedding request.</summary>
    /// <param name="given">The capabilities that received a vector.</param>
    /// <param name="failed">The capabilities that did not receive a vector.</param>
    public void Completed(IReadOnlyCollection<string> given, IReadOnlyCollection<string> failed)
    {
        _consecutiveFailures = given.Count > 0 || failed.Count == 0 ? 0 : _consecutiveFailures + 1;
        foreach (var id in given)
        {
            _failures.Remove(id);
        }

        foreach (var id in failed)
        {
            _failures[id] = _failures.GetValueOrDefault(id) + 1;
        }
    }

    /// <summary>Clears the failure count of a capability that was removed or changed.</summary>
    public void Forget(string id) => _failures.Remove(id);
}
