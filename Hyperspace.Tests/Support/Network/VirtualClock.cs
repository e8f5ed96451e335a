using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Hyperspace.Tests.Network;

/// <summary>
/// A clock that jumps to its next timer whenever the process is idle and a test is waiting in <see cref="RunAsync"/>. Computation takes no virtual time, so
/// a slow machine cannot cause a timeout. Idleness is a property of the whole process, so only one virtual clock can exist at a time.
/// </summary>
internal sealed class VirtualClock : TimeProvider, IDisposable
{
    private static readonly DateTimeOffset Start = new(2027, 1, 4, 9, 0, 0, TimeSpan.Zero);

    // Like a machine's uptime, a timestamp is far from zero.
    private const long FirstTimestamp = TimeSpan.TicksPerDay;
    private const int ShortPauses = 20;

    private static int _instances;

    // Guarded by its own monitor, as are _waits and _isDisposed.
    private readonly SortedSet<VirtualTimer> _timers = new(Comparer<VirtualTimer>.Create((a, b) => a.Due.CompareTo(b.Due)));
    private readonly TaskCompletionSource _stalled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _now = FirstTimestamp;
    private long _sequence;
    private int _waits;
    private bool _isDisposed;

    public VirtualClock()
    {
        if (Interlocked.Exchange(ref _instances, 1) != 0)
        {
            throw new InvalidOperationException("Another virtual clock is running. Put the test in Hyperspace.Tests.Network, and dispose its network.");
        }

        new Thread(Drive) { IsBackground = true, Name = "virtual clock" }.UnsafeStart();
    }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    // Each reading takes one tick. As on a real clock, no two readings are equal, and a loop that waits for a fraction of a millisecond ends.
    public override long GetTimestamp() => Interlocked.Increment(ref _now);

    public override DateTimeOffset GetUtcNow() => Start.AddTicks(GetTimestamp() - FirstTimestamp);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new VirtualTimer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Lets time pass until a task completes.</summary>
    /// <exception cref="TimeoutException">The process never became idle, or no timer is left that could complete the task.</exception>
    public async Task RunAsync(Task task)
    {
        AddWaits(1);

        // A timer may complete the task on the clock's thread, where the test must not continue.
        var first = await Task.WhenAny(task, _stalled.Task).ContinueWith(done => done.Result, TaskScheduler.Default).ConfigureAwait(false);
        AddWaits(-1);
        await first.ConfigureAwait(false);
    }

    public void Dispose()
    {
        lock (_timers)
        {
            _isDisposed = true;
            _timers.Clear();
            Monitor.Pulse(_timers);
        }

        Volatile.Write(ref _instances, 0);
    }

    // Thread.Sleep takes at least a millisecond, and on a busy machine Thread.Yield gives a whole time slice to another process.
    private static void PauseBriefly() => _ = OperatingSystem.IsWindows() ? Thread.Yield() : SleepMicroseconds(20) == 0;

    [DllImport("libc", EntryPoint = "usleep")]
    private static extern int SleepMicroseconds(uint microseconds);

    private void AddWaits(int count)
    {
        lock (_timers)
        {
            _waits += count;
            Monitor.Pulse(_timers);
        }
    }

    private void Drive()
    {
        var (polls, firstPollAt) = (0, 0L);
        while (WaitForTest(ref polls))
        {
            if (ProcessIdleness.IsIdle() && TakeNext() is { } timer)
            {
                timer.Fire();
                polls = 0;
            }
            else if (++polls < ShortPauses)
            {
                firstPollAt = Stopwatch.GetTimestamp();
                PauseBriefly();
            }
            else if (Stopwatch.GetElapsedTime(firstPollAt) < HangGuard.Program)
            {
                Thread.Sleep(1);
            }
            else
            {
                _stalled.SetException(new TimeoutException($"Virtual time cannot advance: {ProcessIdleness.Describe()}, {_timers.Count} timers."));
                return;
            }
        }
    }

    private bool WaitForTest(ref int polls)
    {
        lock (_timers)
        {
            while (_waits == 0 && !_isDisposed)
            {
                polls = 0;
                Monitor.Wait(_timers);
            }

            return !_isDisposed;
        }
    }

    private VirtualTimer? TakeNext()
    {
        lock (_timers)
        {
            if (_waits == 0 || _timers.Min is not { } timer)
            {
                return null;
            }

            Interlocked.Add(ref _now, Math.Max(0, timer.Due.Timestamp - Volatile.Read(ref _now)));
            timer.Repeat();
            return timer;
        }
    }

    private sealed class VirtualTimer(VirtualClock clock, TimerCallback callback, object? state) : ITimer
    {
        private readonly ExecutionContext? _context = ExecutionContext.Capture();
        private TimeSpan _period;
        private bool _isDisposed;

        public (long Timestamp, long Sequence) Due { get; private set; }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            // The system's timers have the same limits.
            ArgumentOutOfRangeException.ThrowIfLessThan((long)dueTime.TotalMilliseconds, -1);
            ArgumentOutOfRangeException.ThrowIfGreaterThan((long)dueTime.TotalMilliseconds, uint.MaxValue - 1);
            lock (clock._timers)
            {
                clock._timers.Remove(this);
                if (!_isDisposed && !clock._isDisposed && (long)dueTime.TotalMilliseconds != Timeout.Infinite)
                {
                    (Due, _period) = ((clock.GetTimestamp() + dueTime.Ticks, ++clock._sequence), period);
                    clock._timers.Add(this);
                }

                return !_isDisposed;
            }
        }

        public void Repeat() => Change(_period > TimeSpan.Zero ? _period : Timeout.InfiniteTimeSpan, _period);

        public void Fire() => ExecutionContext.Run(_context ?? ExecutionContext.Capture()!, callback.Invoke, state);

        public void Dispose()
        {
            lock (clock._timers)
            {
                _isDisposed = true;
                clock._timers.Remove(this);
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
