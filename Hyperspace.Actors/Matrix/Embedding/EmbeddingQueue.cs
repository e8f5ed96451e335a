using Hyperspace.Actors.Models.Embedding;

namespace Hyperspace.Actors.Matrix.Embedding;

/// <summary>
/// Which capabilities are embedded next: first new ones, many at once; then failed ones, one at a time, since a single text may make a whole call
/// fail.
/// </summary>
internal sealed class EmbeddingQueue
{
    private const int MaxDoublings = 5;
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, int> _failures = new(StringComparer.Ordinal);
    private int _consecutiveFailures;

    /// <summary>How long to wait before the next call; none unless the last one gave nothing.</summary>
    public TimeSpan Pause =>
        _consecutiveFailures == 0
            ? TimeSpan.Zero
            : TimeSpan.FromSeconds(Math.Min(MaxPause.TotalSeconds, 1 << Math.Min(_consecutiveFailures - 1, MaxDoublings)));

    /// <summary>The next call.</summary>
    /// <param name="missing">The capabilities without a vector.</param>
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

    /// <summary>A call has ended.</summary>
    /// <param name="given">Those of which a vector came.</param>
    /// <param name="failed">Those of which none did.</param>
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

    /// <summary>A capability was removed or has changed.</summary>
    public void Forget(string id) => _failures.Remove(id);
}
