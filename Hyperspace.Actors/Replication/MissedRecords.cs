using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Replication;

/// <summary>What comparisons with neighbours fetch, as one piece of long work: from the first record that is missing until no comparison runs.</summary>
/// <param name="begin">Begins the work; null: nobody is told.</param>
internal sealed class MissedRecords(Func<WorkItem?> begin)
{
    private readonly Lock _gate = new();
    private WorkItem? _work;
    private int _running;
    private long _fetched;
    private long _missed;

    /// <summary>A comparison runs, until it is disposed.</summary>
    public Part Begin()
    {
        lock (_gate)
        {
            _running++;
        }

        return new Part(this);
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
            if (--_running == 0)
            {
                _work?.Dispose();
                (_work, _fetched, _missed) = (null, 0, 0);
            }
        }
    }

    /// <summary>What one comparison fetches; for one thread at a time.</summary>
    internal sealed class Part(MissedRecords all) : IDisposable
    {
        private int _fetched;
        private int _missed;

        /// <summary>So many records were missing up to now, and so many of them have come.</summary>
        public void Report(int fetched, int missed)
        {
            all.Add(fetched - _fetched, missed - _missed);
            (_fetched, _missed) = (fetched, missed);
        }

        public void Dispose() => all.End();
    }
}
