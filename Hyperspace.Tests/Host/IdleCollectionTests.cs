using Hyperspace.Host.Process;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Host;

public sealed class IdleCollectionTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly IdleGarbageCollector _collection;
    private long _allocated;
    private long _heap;
    private long _live;
    private int _collections;
    private int _inBackground;

    public IdleCollectionTests()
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
        Pass(100, allocating: 100_000);

        Assert.Equal(1, _collections);
    }

    [Fact]
    public void Peer_collects_once_when_it_becomes_idle_after_work()
    {
        Pass(1, IdleGarbageCollector.WorkBytes);
        Pass(IdleGarbageCollector.IdleIntervals - 1, 0);
        Assert.Equal(1, _collections);

        Pass(1, 0);
        Assert.Equal(2, _collections);

        Pass(100, 0);
        Assert.Equal(2, _collections);
    }

    [Fact]
    public void Short_pauses_between_bursts_do_not_trigger_a_collection()
    {
        for (var burst = 0; burst < 10; burst++)
        {
            Pass(1, IdleGarbageCollector.WorkBytes);
            Pass(IdleGarbageCollector.IdleIntervals - 1, 0);
        }

        Assert.Equal(1, _collections);
    }

    [Theory]
    [InlineData(IdleGarbageCollector.MaxHeapBytes, 2)]
    [InlineData(IdleGarbageCollector.MaxHeapBytes + 1, 1)]
    public void Large_heap_gets_a_blocking_collection_only_if_it_was_mostly_garbage(long live, int collections)
    {
        (_heap, _live) = (10 * IdleGarbageCollector.MaxHeapBytes, live);
        Pass(1, IdleGarbageCollector.WorkBytes);
        Pass(100, 0);

        Assert.Equal((collections, 1), (_collections, _inBackground));
    }

    private void Pass(int intervals, long allocating)
    {
        for (var i = 0; i < intervals; i++)
        {
            _allocated += allocating;
            _time.Advance(IdleGarbageCollector.Interval);
        }
    }
}
