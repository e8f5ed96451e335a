namespace Hyperspace.Host.Process;

/// <summary>
/// Runs a garbage collection when the peer is idle, so that memory used during startup or heavy load is returned to the operating system. The .NET runtime
/// would not do this by itself, because it collects only when it needs more memory.
/// </summary>
internal sealed class IdleGarbageCollector : IDisposable
{
    /// <summary>The delay between startup and the first garbage collection.</summary>
    public static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(5);

    /// <summary>The interval between checks of how much memory was allocated.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The number of consecutive check intervals for which the peer must be idle before a garbage collection runs. This is long enough for idle session actors
    /// to be passivated and the embedding model to be released, so their memory is freed too.
    /// </summary>
    public const int IdleIntervals = 3;

    /// <summary>The allocation threshold, in bytes per check interval, below which the peer counts as idle. The value corresponds to about 100 calls.</summary>
    public const long IdleBytes = 8 << 20;

    /// <summary>The number of bytes that must be allocated after a garbage collection before another collection is run.</summary>
    public const long WorkBytes = 16 << 20;

    /// <summary>
    /// The largest heap, in bytes, for which a blocking garbage collection is run. Larger heaps are collected only in the background, because
    /// <see cref="Collect"/> blocks incoming calls.
    /// </summary>
    public const long MaxHeapBytes = 128 << 20;

    private readonly Func<(long Allocated, long Heap)> _measure;
    private readonly Action _collect;
    private readonly Action _collectInBackground;
    private readonly ITimer _timer;
    private long? _allocatedAtLastCollection;
    private long _allocated;
    private int _idleIntervalCount;
    private bool _isHeapKnown;

    /// <summary>Creates a collector that monitors the current process.</summary>
    public IdleGarbageCollector(TimeProvider time)
        : this(time, () => (GC.GetTotalAllocatedBytes(), GC.GetTotalMemory(forceFullCollection: false)), Collect, CollectInBackground) { }

    /// <param name="time">The clock.</param>
    /// <param name="measure">Returns the total bytes allocated so far and the current heap size in bytes.</param>
    /// <param name="collect">Runs a blocking garbage collection.</param>
    /// <param name="collectInBackground">Starts a background collection, which reveals how much of the heap is garbage.</param>
    public IdleGarbageCollector(TimeProvider time, Func<(long Allocated, long Heap)> measure, Action collect, Action collectInBackground)
    {
        _measure = measure;
        _collect = collect;
        _collectInBackground = collectInBackground;
        _timer = time.CreateTimer(_ => CheckAllocations(), null, InitialDelay, Interval);
    }

    /// <summary>Runs a full, compacting garbage collection and releases all unused memory. Blocks all threads while it runs.</summary>
    public static void Collect() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);

    public void Dispose() => _timer.Dispose();

    private static void CollectInBackground() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);

    private void CheckAllocations()
    {
        var (allocated, heap) = _measure();
        _idleIntervalCount = allocated - _allocated < IdleBytes ? _idleIntervalCount + 1 : 0;
        _allocated = allocated;
        var isDue = _idleIntervalCount >= IdleIntervals && allocated - _allocatedAtLastCollection >= WorkBytes;
        if (_allocatedAtLastCollection is null || (isDue && heap <= MaxHeapBytes))
        {
            _allocatedAtLastCollection = allocated;
            _collect();
        }
        else if (isDue && !_isHeapKnown)
        {
            _collectInBackground();
        }

        _isHeapKnown = isDue;
    }
}
