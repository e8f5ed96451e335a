namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>
/// Decides when to take a snapshot of a large state. A snapshot is due after a minimum number of events, and only if those events together are at least as
/// large as the snapshot. As a result, snapshots never take more bytes to write than the events did. Recovery reads at most about twice the snapshot's size.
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
