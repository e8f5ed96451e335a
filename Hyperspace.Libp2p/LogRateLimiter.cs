namespace Hyperspace.Libp2p;

/// <summary>
/// Rate-limits one kind of log line so that remote peers cannot flood the log. After an initial burst, one line is allowed per interval. Each allowed line
/// reports how many lines were suppressed before it. This type is thread-safe.
/// </summary>
/// <param name="time">The time provider.</param>
/// <param name="burst">The maximum number of lines in a burst.</param>
/// <param name="interval">The time after which one more line is allowed.</param>
public sealed class LogRateLimiter(TimeProvider time, int burst, TimeSpan interval)
{
    private readonly Lock _gate = new();
    private readonly TokenBucket _lines = new(burst, burst * interval);
    private long _suppressed;

    /// <summary>Returns whether the line may be logged now.</summary>
    /// <param name="suffix">A suffix for the line with the number of similar lines suppressed before it, or an empty string if there were none.</param>
    public bool TryTake(out string suffix)
    {
        lock (_gate)
        {
            if (!_lines.TryTake(time.GetUtcNow()))
            {
                _suppressed++;
                suffix = "";
                return false;
            }

            suffix = _suppressed == 0 ? "" : $" ({_suppressed} similar messages suppressed)";
            _suppressed = 0;
            return true;
        }
    }
}
