using Hyperspace.Host.Process;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Host;

public sealed class IdleGarbageCollectorTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly IdleGarbageCollector _collection;
    private long _allocated;
    private long _heap;
    private long _live;
    private int _collections;
    private int _inBackground;

    public IdleGarbageCollectorTests()
    {
        _collection = new IdleGarbageCollector(
            _time,
            () => (_allocated, _heap),
            () => _collections++,
            () => (_heap, _inBackground) = (Math.Min(_heap, _live), _inBackground + 1)
        );
        _time.Advance(IdleGarbageCollector.InitialDelay);
    }

    public void Dispose() => _collection.Dispose();

    [Fact]
    public void Idle_peer_collects_only_once_after_startup()
    {
        AdvanceIntervals(100, allocating: 100_000);

        Assert.Equal(1, _collections);
    }

    [Fact]
    public void Peer_collects_once_when_it_becomes_idle_after_work()
    {
        AdvanceIntervals(1, IdleGarbageCollector.WorkBytes);
        AdvanceIntervals(IdleGarbageCollector.IdleIntervals - 1, 0);
        Assert.Equal(1, _collections);

        AdvanceIntervals(1, 0);
        Assert.Equal(2, _collections);

        AdvanceIntervals(100, 0);
        Assert.Equal(2, _collections);
    }

    [Fact]
    public void Short_pauses_between_bursts_do_not_trigger_a_collection()
    {
        for (var burst = 0; burst < 10; burst++)
        {
            AdvanceIntervals(1, IdleGarbageCollector.WorkBytes);
            AdvanceIntervals(IdleGarbageCollector.IdleIntervals - 1, 0);
        }

        Assert.Equal(1, _collections);
    }

    [Theory]
    [InlineData(IdleGarbageCollector.MaxHeapBytes, 2)]
    [InlineData(IdleGarbageCollector.MaxHeapBytes + 1, 1)]
    public void Large_heap_gets_a_blocking_collection_only_if_it_was_mostly_garbage(long live, int collections)
    {
        (_heap, _live) = (10 * IdleGarbageCollector.MaxHeapBytes, live);
        AdvanceIntervals(1, IdleGarbageCollector.WorkBytes);
        AdvanceIntervals(100, 0);

        Assert.Equal((collections, 1), (_collections, _inBackground));
    }

    private void AdvanceIntervals(int intervals, long allocating)
    {
        for (var i = 0; i < intervals; i++)
        {
            _allocated += allocating;
            _time.Advance(IdleGarbageCollector.Interval);
        }
    }
}
