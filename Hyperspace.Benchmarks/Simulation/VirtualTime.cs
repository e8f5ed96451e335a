namespace Hyperspace.Benchmarks.Simulation;

/// <summary>
/// A virtual clock with an event queue. Time advances only during <see cref="Run"/>. As a <see cref="TimeProvider"/>, it also fires the timers of the code
/// under test. This type is not thread-safe.
/// </summary>
internal sealed class VirtualTime : TimeProvider
{
    private static readonly DateTimeOffset Epoch = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private readonly EventQueue<Action> _events = new();

    /// <summary>The virtual milliseconds since the start.</summary>
    public long Now => _events.Now;

    /// <summary>The number of pending events.</summary>
    public int PendingEvents => _events.Count;

    /// <inheritdoc/>
    public override long TimestampFrequency => 1000;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    /// <summary>Schedules an action to run after the given number of virtual milliseconds.</summary>
    public void Schedule(long milliseconds, Action action) => _events.Schedule(Now + milliseconds, action);

    /// <summary>Advances virtual time and runs the events that become due.</summary>
    public void Run(long milliseconds) => RunUntil(Now + milliseconds, static () => false);

    /// <summary>
    /// Advances virtual time until <paramref name="done"/> returns true or <paramref name="deadline"/> is reached. Returns whether the condition was met.
    /// </summary>
    public bool RunUntil(long deadline, Func<bool> done)
    {
        while (!done())
        {
            if (!_events.TryDequeue(deadline, out var action))
            {
                return done();
            }

            action();
        }

        return true;
    }

    /// <inheritdoc/>
    public override long GetTimestamp() => Now;

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => Epoch.AddMilliseconds(Now);

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class Timer(VirtualTime time, Action callback) : ITimer
    {
        private long _generation;
        private TimeSpan _period;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _period = period;
            Arm(++_generation, dueTime);
            return true;
        }

        public void Dispose() => _generation++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void Arm(long generation, TimeSpan wait)
        {
            if (wait < TimeSpan.Zero)
            {
                return;
            }

            time.Schedule((long)Math.Ceiling(wait.TotalMilliseconds), () =>
            {
                // The timer was changed or disposed after this callback was scheduled.
                if (generation != _generation)
                {
                    return;
                }

                if (_period > TimeSpan.Zero)
                {
                    Arm(generation, _period);
                }

                callback();
            });
        }
    }
}
