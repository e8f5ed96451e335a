namespace Hyperspace.Actors.Replication;

/// <summary>
/// A fixed-window rate limiter for the messages of each author. The number of authors per window is also limited, because an attacker can create any number of
/// peer identities.
/// </summary>
internal sealed class AuthorRateLimiter(int perWindow, TimeSpan window, int maxAuthors)
{
    private readonly Dictionary<string, int> _counts = new(StringComparer.Ordinal);
    private DateTimeOffset _windowEnd = DateTimeOffset.MinValue;

    /// <summary>
    /// Counts one message. Returns false if the author has reached its limit for the current window. Also returns false for a new author if the window already
    /// has the maximum number of authors.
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
