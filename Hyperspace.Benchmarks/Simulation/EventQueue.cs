using System.Diagnostics.CodeAnalysis;

namespace Hyperspace.Benchmarks.Simulation;

/// <summary>
/// A queue of events ordered by virtual time in milliseconds. Events in the same millisecond keep their scheduling order. Near events are stored in a timing
/// wheel with one slot per millisecond, because a heap of millions of events would dominate the run time. Distant events are stored in a heap.
/// </summary>
internal sealed class EventQueue<T>
{
    private const int Slots = 8192;
    private readonly List<T>[] _wheel = new List<T>[Slots];
    private readonly PriorityQueue<T, (long At, long Order)> _far = new();
    private long _order;
    private int _readIndex;
    private int _nearCount;

    public EventQueue()
    {
        for (var i = 0; i < Slots; i++)
        {
            _wheel[i] = [];
        }
    }

    /// <summary>The virtual milliseconds since the start.</summary>
    public long Now { get; private set; }

    /// <summary>The number of pending events.</summary>
    public int Count => _nearCount + _far.Count;

    /// <summary>Schedules an event. An event with a time in the past is scheduled for the current time.</summary>
    public void Schedule(long at, T item)
    {
        at = Math.Max(at, Now);
        if (at - Now < Slots)
        {
            _wheel[at % Slots].Add(item);
            _nearCount++;
        }
        else
        {
            _far.Enqueue(item, (at, _order++));
        }
    }

    /// <summary>
    /// Dequeues the next event that is due by <paramref name="until"/> and advances <see cref="Now"/> to its time. If no event is due, advances
    /// <see cref="Now"/> to <paramref name="until"/> and returns false.
    /// </summary>
    public bool TryDequeue(long until, [MaybeNullWhen(false)] out T item)
    {
        while (true)
        {
            var slot = _wheel[Now % Slots];
            if (_readIndex < slot.Count)
            {
                item = slot[_readIndex++];
                _nearCount--;
                return true;
            }

            slot.Clear();
            _readIndex = 0;
            if (Now >= until)
            {
                item = default;
                return false;
            }

            Advance(until);
        }
    }

    private void Advance(long until)
    {
        Now =
            _nearCount > 0 ? Now + 1
            : _far.TryPeek(out _, out var next) ? Math.Min(next.At, until)
            : until;
        while (_far.TryPeek(out var item, out var when) && when.At - Now < Slots)
        {
            _far.Dequeue();
            _wheel[when.At % Slots].Add(item);
            _nearCount++;
        }
    }
}
