using System.Diagnostics;
using Akka.Actor;
using Akka.Configuration;
using Akka.Dispatch;
using Akka.Event;

namespace Hyperspace.Actors.Engine;

/// <summary>Akka's scheduler on the runtime's timers: nothing wakes the process until something is due. Akka's own looks many times a second.</summary>
internal sealed class RuntimeScheduler : SchedulerBase, IDateTimeOffsetNowTimeProvider, IDisposable
{
    private volatile bool _isDisposed;

    /// <summary>Called by Akka, which finds the class by its name.</summary>
    public RuntimeScheduler(Config scheduler, ILoggingAdapter log)
        : base(scheduler, log) { }

    public override TimeSpan MonotonicClock => Stopwatch.GetElapsedTime(0);

    public override TimeSpan HighResMonotonicClock => MonotonicClock;

    protected override DateTimeOffset TimeNow => DateTimeOffset.UtcNow;

    /// <summary>What is due later is not done.</summary>
    public void Dispose() => _isDisposed = true;

    protected override void InternalScheduleTellOnce(TimeSpan delay, ICanTell receiver, object message, IActorRef sender, ICancelable? cancelable) =>
        InternalScheduleOnce(delay, () => receiver.Tell(message, sender), cancelable);

    protected override void InternalScheduleTellRepeatedly(
        TimeSpan initialDelay,
        TimeSpan interval,
        ICanTell receiver,
        object message,
        IActorRef sender,
        ICancelable? cancelable
    ) => InternalScheduleRepeatedly(initialDelay, interval, () => receiver.Tell(message, sender), cancelable);

    protected override void InternalScheduleOnce(TimeSpan delay, Action action, ICancelable? cancelable) =>
        Schedule(delay, Timeout.InfiniteTimeSpan, action, cancelable);

    protected override void InternalScheduleOnce(TimeSpan delay, IRunnable action, ICancelable? cancelable) =>
        InternalScheduleOnce(delay, action.Run, cancelable);

    protected override void InternalScheduleRepeatedly(TimeSpan initialDelay, TimeSpan interval, Action action, ICancelable? cancelable) =>
        Schedule(initialDelay, interval, action, cancelable);

    protected override void InternalScheduleRepeatedly(TimeSpan initialDelay, TimeSpan interval, IRunnable action, ICancelable? cancelable) =>
        InternalScheduleRepeatedly(initialDelay, interval, action.Run, cancelable);

    private void Schedule(TimeSpan delay, TimeSpan interval, Action action, ICancelable? cancelable)
    {
        if (_isDisposed)
        {
            throw new SchedulerException("The actor system has ended: nothing can be scheduled.");
        }

        // Whoever schedules may be in a request, which timers would keep in memory.
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        new Due(this, action, interval).Start(delay, cancelable);
    }

    private sealed class Due
    {
        // Of the runtime's timers: what is due later is due in 49 days.
        private static readonly TimeSpan Longest = TimeSpan.FromMilliseconds(uint.MaxValue - 1);
        private readonly RuntimeScheduler _scheduler;
        private readonly Action _action;
        private readonly TimeSpan _interval;
        private readonly ITimer _timer;
        private CancellationTokenRegistration _canceled;

        public Due(RuntimeScheduler scheduler, Action action, TimeSpan interval)
        {
            (_scheduler, _action, _interval) = (scheduler, action, interval);

            // Not a Timer, which has a finalizer: actors start and cancel several for each call.
            _timer = TimeProvider.System.CreateTimer(static due => ((Due)due!).Act(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public void Start(TimeSpan delay, ICancelable? cancelable)
        {
            _timer.Change(delay < Longest ? delay : Longest, _interval < Longest ? _interval : Longest);
            if (cancelable is not null)
            {
                _canceled = cancelable.Token.UnsafeRegister(static due => ((Due)due!)._timer.Dispose(), this);
            }
        }

        private void Act()
        {
            if (_scheduler._isDisposed || _interval == Timeout.InfiniteTimeSpan)
            {
                _timer.Dispose();
                _canceled.Unregister();
            }

            if (_scheduler._isDisposed)
            {
                return;
            }

            try
            {
                _action();
            }
            catch (Exception e)
            {
                _scheduler.Log.Error(e, "What was scheduled has failed");
            }
        }
    }
}
