using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Benchmarks.Simulation;

namespace Hyperspace.Tests.Simulation;

public class EventQueueTests
{
    [Property]
    public bool Events_are_ordered_by_time_and_then_by_scheduling_order(NonNegativeInt[] times, bool far)
    {
        var queue = new EventQueue<int>();
        var scale = far ? 997 : 1;
        for (var i = 0; i < times.Length; i++)
        {
            queue.Schedule((long)times[i].Get * scale, i);
        }

        var expected = Enumerable.Range(0, times.Length).OrderBy(i => times[i].Get).ToList();
        var taken = new List<int>();
        while (queue.TryDequeue(long.MaxValue / 2, out var item))
        {
            taken.Add(item);
            if (queue.Now != (long)times[item].Get * scale)
            {
                return false;
            }
        }

        return taken.SequenceEqual(expected) && queue.Count == 0;
    }

    [Fact]
    public void Events_scheduled_during_a_run_are_merged_in_order_with_distant_events()
    {
        var queue = new EventQueue<string>();
        queue.Schedule(20_000, "far");
        queue.Schedule(15_000, "mid");
        var seen = new List<(long, string)>();
        while (queue.TryDequeue(100_000, out var item))
        {
            seen.Add((queue.Now, item));
            if (item == "mid")
            {
                queue.Schedule(20_000, "after far");
                queue.Schedule(15_000, "same millisecond");
            }
        }

        Assert.Equal([(15_000, "mid"), (15_000, "same millisecond"), (20_000, "far"), (20_000, "after far")], seen);
        Assert.Equal(100_000, queue.Now);
    }

    [Fact]
    public void Time_stops_at_the_limit_and_an_event_scheduled_in_the_past_is_still_returned()
    {
        var queue = new EventQueue<int>();
        queue.Schedule(50, 1);
        Assert.False(queue.TryDequeue(49, out _));
        Assert.Equal(49, queue.Now);
        queue.Schedule(10, 2);
        Assert.True(queue.TryDequeue(49, out var late));
        Assert.Equal(2, late);
        Assert.True(queue.TryDequeue(50, out var due));
        Assert.Equal(1, due);
    }
}
