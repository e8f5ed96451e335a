using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Replication;

/// <summary>
/// Reports the progress of all concurrent syncs as a single background job. The job starts when the first missing record is found and ends when no sync is
/// running.
/// </summary>
/// <param name="begin">A function that starts the work item, or returns null if progress is not reported.</param>
internal sealed class SyncProgress(Func<WorkItem?> begin)
{
    private readonly Lock _gate = new();
    private WorkItem? _work;
    private int _activeSyncs;
    private long _fetched;
    private long _missed;

    /// <summary>Registers a running sync. Dispose the returned scope when the sync ends.</summary>
    public SyncScope Begin()
    {
        lock (_gate)
        {
            _activeSyncs++;
        }

        return new SyncScope(this);
    }

    private void Add(long fetched, long missed)
    {
        lock (_gate)
        {
            (_fetched, _missed) = (_fetched + fetched, _missed + missed);
            if (_missed > 0)
            {
                _work ??= begin();
                _work?.Report(_fetched, _missed);
            }
        }
    }

    private void End()
    {
        lock (_gate)
        {
            if (--_activeSyncs == 0)
            {
                _work?.Dispose();
                (_work, _fetched, _missed) = (null, 0, 0);
            }
        }
    }

    /// <summary>The progress of a single sync. This type is not thread-safe.</summary>
    internal sealed class SyncScope(SyncProgress progress) : IDisposable
    {
        private int _fetched;
        private int _missed;

        /// <summary>Reports how many records this sync has found missing so far, and how many of them it has fetched.</summary>
        public void Report(int fetched, int missed)
        {
            progress.Add(fetched - _fetched, missed - _missed);
            (_fetched, _missed) = (fetched, missed);
        }

        public void Dispose() => progress.End();
    }
}
