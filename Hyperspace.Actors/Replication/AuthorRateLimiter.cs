namespace Hyperspace.Actors.Replication;

/// <summary>
/// A fixed-window rate limiter for the messages of each author. The number of authors per window is also limited, because identities are free to create.
/// </summary>
internal sealed class AuthorRateLimiter(int perWindow, TimeSpan window, int maxAuthors)
{
    private readonly Dictionary<string, int> _counts = new(StringComparer.Ordinal);
    private DateTimeOffset _windowEnd = DateTimeOffset.MinValue;

    /// <summary>
    /// Counts one message. Returns false if the author has reached its limit for the current window, or if the author is new and the maximum number of authors
    /// is reached.
    /// </summary>
    public bool TryAcquire(string author, DateTimeOffset now)
    {
        // Also reset if the clock moved backward. Otherwise the window would last until the clock caught up.
        if (now >= _windowEnd || now < _windowEnd - window)
        {
            _counts.Clear();
            _windowEnd = now + window;
        }

        var count = _counts.GetValueOrDefault(author);
        if (count >= perWindow || (count == 0 && _counts.Count >= maxAuthors))
        {
            return false;
        }

        _counts[author] = count + 1;
        return true;
    }
}
