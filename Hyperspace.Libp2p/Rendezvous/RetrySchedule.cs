namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>Decides when a repeated job is due. The delay starts at one second and doubles. This type does no I/O and is not thread-safe.</summary>
/// <param name="maxDelay">The maximum delay.</param>
/// <param name="quickAttempts">The number of attempts before the delay starts to double.</param>
internal sealed class RetrySchedule(TimeSpan maxDelay, int quickAttempts = 0)
{
    private const int MaxRestartsPerWindow = 6;
    private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RestartWindow = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan ThrottledDelay = TimeSpan.FromMinutes(1);

    private DateTimeOffset _endedAt;
    private DateTimeOffset _windowStart;
    private TimeSpan _delay;
    private int _attempts;
    private int _restarts;

    /// <summary>Whether the job has started and not yet ended.</summary>
    public bool IsRunning { get; private set; }

    /// <summary>Returns the time until the job is due. The job is due immediately if the clock was set back.</summary>
    public TimeSpan GetWait(DateTimeOffset now)
    {
        if (now < _endedAt)
        {
            return TimeSpan.Zero;
        }

        var dueAt = _endedAt + _delay;
        return now >= dueAt ? TimeSpan.Zero : dueAt - now;
    }

    /// <summary>Marks the job as running.</summary>
    public void Start() => IsRunning = true;

    /// <summary>Ends an attempt and increases the delay.</summary>
    public void BackOff(DateTimeOffset now)
    {
        End(now, ExponentialBackoff.GetDelay(InitialDelay, _attempts - quickAttempts, maxDelay));
        _attempts++;
    }

    /// <summary>Ends an attempt that succeeded, and schedules the next one.</summary>
    public void RepeatAfter(DateTimeOffset now, TimeSpan delay)
    {
        _attempts = 0;
        End(now, delay);
    }

    /// <summary>
    /// Resets the backoff. If restarts are frequent, the delay is only reduced to one minute, because a remote peer can trigger restarts by reconnecting.
    /// </summary>
    public void Restart(DateTimeOffset now)
    {
        if ((now - _windowStart).Duration() >= RestartWindow)
        {
            _windowStart = now;
            _restarts = 0;
        }

        _restarts++;
        if (_restarts > MaxRestartsPerWindow)
        {
            _delay = Min(_delay, ThrottledDelay);
            return;
        }

        _attempts = 0;
        _delay = Min(_delay, InitialDelay);
    }

    private static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private void End(DateTimeOffset now, TimeSpan delay)
    {
        IsRunning = false;
        _endedAt = now;
        _delay = delay;
    }
}
