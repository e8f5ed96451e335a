namespace Hyperspace.Host.Process;

/// <summary>
/// Gives the system back the memory that a start or much work took, once the peer is idle. By itself the runtime collects only when it needs more.
/// </summary>
internal sealed class IdleCollection : IDisposable
{
    /// <summary>The first collection comes so long after the start.</summary>
    public static readonly TimeSpan AfterStart = TimeSpan.FromSeconds(5);

    /// <summary>How often it looks at what was allocated.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    /// <summary>Idle intervals in a row before a collection: sessions have left memory by then.</summary>
    public const int IdleIntervals = 5;

    /// <summary>An idle peer allocates less in an interval, in bytes: some fifty calls.</summary>
    public const long IdleBytes = 4 << 20;

    /// <summary>Allocated bytes since the last collection that make another one worth its time.</summary>
    public const long WorkBytes = 64 << 20;

    /// <summary>A larger heap is collected only in the background, in bytes: a call that comes during <see cref="Collect"/> waits for it.</summary>
    public const long MaxHeapBytes = 128 << 20;

    private readonly Func<(long Allocated, long Heap)> _measure;
    private readonly Action _collect;
    private readonly Action _collectInBackground;
    private readonly ITimer _timer;
    private long? _collectedAt;
    private long _allocated;
    private int _idle;
    private bool _isHeapKnown;

    /// <summary>Watches this process.</summary>
    public IdleCollection(TimeProvider time)
        : this(time, () => (GC.GetTotalAllocatedBytes(), GC.GetTotalMemory(forceFullCollection: false)), Collect, CollectInBackground) { }

    /// <param name="time">The clock.</param>
    /// <param name="measure">Bytes that were ever allocated, and bytes of the heap.</param>
    /// <param name="collect">Collects.</param>
    /// <param name="collectInBackground">Finds out how much of the heap is garbage.</param>
    public IdleCollection(TimeProvider time, Func<(long Allocated, long Heap)> measure, Action collect, Action collectInBackground)
    {
        (_measure, _collect, _collectInBackground) = (measure, collect, collectInBackground);
        _timer = time.CreateTimer(_ => Look(), null, AfterStart, Interval);
    }

    /// <summary>Collects all, and keeps nothing in reserve. Every thread waits meanwhile.</summary>
    public static void Collect() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);

    public void Dispose() => _timer.Dispose();

    private static void CollectInBackground() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);

    private void Look()
    {
        var (allocated, heap) = _measure();
        (_idle, _allocated) = (allocated - _allocated < IdleBytes ? _idle + 1 : 0, allocated);
        var isDue = _idle >= IdleIntervals && allocated - _collectedAt >= WorkBytes;
        if (_collectedAt is null || (isDue && heap <= MaxHeapBytes))
        {
            _collectedAt = allocated;
            _collect();
        }
        else if (isDue && !_isHeapKnown)
        {
            _collectInBackground();
        }

        _isHeapKnown = isDue;
    }
}
