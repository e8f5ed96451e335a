namespace Hyperspace.Libp2p;

/// <summary>
/// Rate-limits one kind of log line so that remote peers cannot flood the log. After an initial burst, one line is allowed per interval, and it reports how
/// many lines were suppressed. This type is thread-safe.
/// </summary>
/// <param name="time">The time provider.</param>
/// <param name="burst">The maximum number of lines in a burst.</param>
/// <param name="interval">The time after which one more line is allowed.</param>
public sealed class LogPace(TimeProvider time, int burst, TimeSpan interval)
{
    private readonly Lock _gate = new();
    private double _lines = burst;
    private long _at = time.GetTimestamp();
    private long _leftOut;

    /// <summary>Returns whether the line may be logged now.</summary>
    /// <param name="more">A suffix for the line with the number of similar lines suppressed before it, or an empty string if there were none.</param>
    public bool TryTake(out string more)
    {
        lock (_gate)
        {
            var now = time.GetTimestamp();
            _lines = Math.Min(burst, _lines + (time.GetElapsedTime(_at, now) / interval));
            _at = now;
            if (_lines < 1)
            {
                _leftOut++;
                more = "";
                return false;
            }

            _lines--;
            more = _leftOut == 0 ? "" : $" ({_leftOut} similar messages suppressed)";
            _leftOut = 0;
            return true;
        }
    }
}
