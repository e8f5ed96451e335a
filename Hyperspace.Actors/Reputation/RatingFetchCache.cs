using Hyperspace.Actors.Indexing;

namespace Hyperspace.Actors.Reputation;

/// <summary>
/// Decides which index keys to read for ratings, based on when each key was last read and on the daily budget. This type does no I/O and is not
/// thread-safe.
/// </summary>
internal sealed class RatingFetchCache
{
    // About this many index peers respond to a read, each with the same records.
    private const int Copies = 4;

    private readonly Dictionary<IndexKey, (DateTimeOffset At, bool IsComplete)> _reads = [];
    private DateTimeOffset _dayStart;
    private long _spentBytes;

    /// <summary>Returns whether a key was requested.</summary>
    public bool Contains(IndexKey key) => _reads.ContainsKey(key);

    /// <summary>Selects the keys that need a read, and records that their read has started.</summary>
    /// <param name="keys">The keys, most important first.</param>
    /// <param name="maxAge">The time for which a complete read stays valid.</param>
    /// <param name="isBackground">
    /// Whether this is a background read, which no request waits for. Only background reads use the budget and back off after a failure.
    /// </param>
    /// <param name="now">The current time.</param>
    public IReadOnlyList<IndexKey> Begin(IEnumerable<IndexKey> keys, TimeSpan maxAge, bool isBackground, DateTimeOffset now)
    {
        if ((now - _dayStart).Duration() >= TimeSpan.FromDays(1))
        {
            (_dayStart, _spentBytes) = (now, 0);
        }

        var (due, backoff) = (new List<IndexKey>(), isBackground ? ReputationLimits.MinFetchInterval : TimeSpan.Zero);
        foreach (var key in keys)
        {
            var isFresh = _reads.TryGetValue(key, out var last) && (now - last.At).Duration() < (last.IsComplete ? maxAge : backoff);
            if (isFresh || (isBackground && _spentBytes >= ReputationLimits.MaxFetchBytesPerDay))
            {
                continue;
            }

            due.Add(key);
            _spentBytes += isBackground ? ReputationLimits.LookupCostBytes : 0;
            Set(key, now, isComplete: false);
        }

        return due;
    }

    /// <summary>Records the end of a read.</summary>
    /// <param name="keys">The keys that were read.</param>
    /// <param name="isComplete">Whether an index peer responded for every key.</param>
    /// <param name="backgroundBytes">The total size of the distinct records that a background read returned, or 0 for other reads.</param>
    /// <param name="now">The current time.</param>
    public void End(IEnumerable<IndexKey> keys, bool isComplete, int backgroundBytes, DateTimeOffset now)
    {
        _spentBytes += (long)Copies * backgroundBytes;
        foreach (var key in keys)
        {
            Set(key, now, isComplete);
        }
    }

    private void Set(IndexKey key, DateTimeOffset now, bool isComplete)
    {
        if (_reads.Count >= ReputationLimits.MaxCachedKeys && !_reads.ContainsKey(key))
        {
            _reads.Remove(_reads.MinBy(read => read.Value.At).Key);
        }

        _reads[key] = (now, isComplete);
    }
}
