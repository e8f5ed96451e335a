using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Tests.Engine;

public class RuntimeSchedulerTests
{
    [Fact]
    public async Task Scheduled_action_runs_once_or_repeats_until_canceled()
    {
        await using var engine = await EngineFixture.StartAsync(_ => { });
        var scheduler = engine.System.Scheduler;
        Assert.IsType<RuntimeScheduler>(scheduler);

        var (once, third, canceled) = (new TaskCompletionSource(), new TaskCompletionSource(), new TaskCompletionSource());
        using var never = new Cancelable(scheduler);
        scheduler.Advanced.ScheduleOnce(TimeSpan.FromMilliseconds(20), canceled.SetResult, never);
        never.Cancel();
        scheduler.Advanced.ScheduleOnce(TimeSpan.FromMilliseconds(40), once.SetResult);
        await once.Task.WaitAsync(EngineFixture.Timeout);

        var times = 0;
        using var again = new Cancelable(scheduler);
        scheduler.Advanced.ScheduleRepeatedly(
            TimeSpan.Zero,
            TimeSpan.FromMilliseconds(5),
            () =>
            {
                if (Interlocked.Increment(ref times) == 3)
                {
                    again.Cancel();
                    third.SetResult();
                }
                else
                {
                    throw new InvalidOperationException("This exception must not stop the schedule.");
                }
            },
            again
        );
        await third.Task.WaitAsync(EngineFixture.Timeout);
        Assert.False(canceled.Task.IsCompleted);
    }

    [Fact]
    public async Task Scheduling_fails_after_the_actor_system_terminates()
    {
        await using var engine = await EngineFixture.StartAsync(_ => { });
        var scheduler = engine.System.Scheduler;
        await engine.StopAsync();

        // Stopping the scheduler is the last step of an actor system's shutdown.
        await Eventually.TrueAsync(() => Record.Exception(() => scheduler.Advanced.ScheduleOnce(TimeSpan.Zero, () => { })) is SchedulerException);
        await engine.StartAgainAsync();
    }
}
