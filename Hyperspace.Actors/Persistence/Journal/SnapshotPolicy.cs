namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>
/// Decides when to snapshot a large state: after a minimum number of events, and only once those events are at least as large as the snapshot. As a result,
/// snapshots write no more bytes than events do, and recovery reads at most about twice the snapshot's size.
/// </summary>
/// <param name="minEvents">The minimum number of events between two snapshots.</param>
internal sealed class SnapshotPolicy(int minEvents)
{
    private long _events;
    private long _bytes;

    /// <summary>Counts an event that was persisted or recovered.</summary>
    public void RecordEvent(int bytes) => (_events, _bytes) = (_events + 1, _bytes + bytes);

    /// <summary>Returns whether a snapshot is due, and resets the counters if it is.</summary>
    /// <param name="bytes">The expected size of the snapshot, in bytes.</param>
    public bool IsDue(long bytes)
    {
        var due = _events >= minEvents && _bytes >= bytes;
        (_events, _bytes) = due ? (0, 0) : (_events, _bytes);
        return due;
    }
}
