namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// Decides when to take a snapshot of a large state. A snapshot is due when a minimum number of events have been written since the previous snapshot. Together,
/// those events must also be at least as large as the new snapshot. As a result, no more bytes are written for snapshots than for events. Recovery reads at
/// most about twice the snapshot's size.
/// </summary>
/// <param name="minEvents">The minimum number of events between two snapshots.</param>
internal sealed class SnapshotPolicy(int minEvents)
{
    private long _events;
    private long _bytes;

    /// <summary>Counts an event that was persisted or recovered.</summary>
    public void RecordEvent(int bytes)
    {
        _events++;
        _bytes += bytes;
    }

    /// <summary>Returns whether a snapshot is due. If so, starts counting events toward the next one.</summary>
    /// <param name="bytes">The expected size of the snapshot, in bytes.</param>
    public bool TryBeginSnapshot(long bytes)
    {
        if (_events < minEvents || _bytes < bytes)
        {
            return false;
        }

        _events = 0;
        _bytes = 0;
        return true;
    }
}
