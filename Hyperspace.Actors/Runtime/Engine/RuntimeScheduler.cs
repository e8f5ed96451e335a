using Akka.Actor;
using Akka.Configuration;
using Akka.Dispatch;
using Akka.Event;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// An Akka scheduler on the peer's clock, which wakes the process only when an action is due. Akka's default scheduler polls many times a second.
/// </summary>
internal sealed class RuntimeScheduler : SchedulerBase, IDateTimeOffsetNowTimeProvider, IDisposable
{
    private volatile bool _isDisposed;

    /// <summary>Creates the scheduler. Akka calls this constructor by reflection, using the class name from its configuration.</summary>
    public RuntimeScheduler(Config scheduler, ILoggingAdapter log)
        : base(scheduler, log) { }

    /// <summary>The peer's clock. Akka passes no services to a scheduler, so this is set before the peer's first actor starts.</summary>
    public TimeProvider Time { get; set; } = RealTime.Clock;

    public override TimeSpan MonotonicClock => Time.GetElapsedTime(0);

    public override TimeSpan HighResMonotonicClock => MonotonicClock;

    protected override DateTimeOffset TimeNow => Time.GetUtcNow();

    /// <summary>Stops the scheduler. Pending actions are not run.</summary>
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
            throw new SchedulerException("Cannot schedule an action because the actor system has terminated.");
        }

        // The caller may be handling a request. A timer that captured its execution context would keep the request in memory.
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        new ScheduledAction(this, action, interval).Start(delay, cancelable);
    }

    private sealed class ScheduledAction
    {
        // The maximum delay of a .NET timer, about 49 days. Longer delays are clamped to it.
        private static readonly TimeSpan MaxDelay = TimeSpan.FromMilliseconds(uint.MaxValue - 1);
        private readonly RuntimeScheduler _scheduler;
        private readonly Action _action;
        private readonly TimeSpan _interval;
        private readonly ITimer _timer;
        private CancellationTokenRegistration _cancellation;

        public ScheduledAction(RuntimeScheduler scheduler, Action action, TimeSpan interval)
        {
            _scheduler = scheduler;
            _action = action;
            _interval = interval;

            // Avoid the Timer class, which has a finalizer. Actors start and cancel several timers per call.
            _timer = scheduler.Time.CreateTimer(static state => ((ScheduledAction)state!).Run(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public void Start(TimeSpan delay, ICancelable? cancelable)
        {
            _timer.Change(delay < MaxDelay ? delay : MaxDelay, _interval < MaxDelay ? _interval : MaxDelay);
            if (cancelable is not null)
            {
                _cancellation = cancelable.Token.UnsafeRegister(static state => ((ScheduledAction)state!)._timer.Dispose(), this);
            }
        }

        private void Run()
        {
            if (_scheduler._isDisposed || _interval == Timeout.InfiniteTimeSpan)
            {
                _timer.Dispose();
                _cancellation.Unregister();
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
                _scheduler.Log.Error(e, "A scheduled action failed");
            }
        }
    }
}
