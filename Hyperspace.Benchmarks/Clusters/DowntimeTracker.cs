using System.Diagnostics;
using System.Globalization;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>A fault that is injected into a multi-process peer.</summary>
internal enum ClusterFault
{
    /// <summary>No fault has been injected yet.</summary>
    None,

    /// <summary>The leader is killed.</summary>
    KillLeader,

    /// <summary>The leader is stopped gracefully.</summary>
    StopLeader,

    /// <summary>A follower is killed.</summary>
    KillFollower,

    /// <summary>A follower is stopped gracefully.</summary>
    StopFollower,

    /// <summary>The peer's database is restarted.</summary>
    RestartDatabase,

    /// <summary>A follower is cut off from the other processes.</summary>
    IsolateFollower,

    /// <summary>The leader is cut off from its followers.</summary>
    IsolateLeader,
}

/// <summary>Tracks the longest time that any caller waited for a response after each kind of fault. This type is thread-safe.</summary>
/// <param name="progress">Receives a message for each long wait.</param>
internal sealed class DowntimeTracker(Action<string> progress)
{
    private static readonly TimeSpan LogThreshold = TimeSpan.FromSeconds(1);
    private readonly Action<string> _progress = progress;
    private readonly Lock _gate = new();
    private readonly Dictionary<ClusterFault, TimeSpan> _maxDowntime = [];
    private readonly List<Caller> _callers = [];
    private ClusterFault _currentFault;
    private long _faultTimestamp = Stopwatch.GetTimestamp();

    /// <summary>Registers a caller that calls continuously. Tracking starts with the caller's first response.</summary>
    public Caller Add(string name)
    {
        lock (_gate)
        {
            var caller = new Caller(this, name);
            _callers.Add(caller);
            return caller;
        }
    }

    /// <summary>Attributes all downtime that ends from now on to the given fault.</summary>
    public void Begin(ClusterFault fault)
    {
        lock (_gate)
        {
            (_currentFault, _faultTimestamp) = (fault, Stopwatch.GetTimestamp());
        }
    }

    /// <summary>Counts the time since each caller's last response as downtime, to cover callers that never recovered.</summary>
    public void End()
    {
        _callers.ForEach(caller => caller.EndDowntime());
    }

    /// <summary>Returns the maximum downtime after a kind of fault, in seconds.</summary>
    public double GetMaxDowntimeSeconds(ClusterFault fault)
    {
        lock (_gate)
        {
            return _maxDowntime.GetValueOrDefault(fault).TotalSeconds;
        }
    }

    internal sealed class Caller(DowntimeTracker tracker, string name)
    {
        private long? _lastResponseTimestamp;

        /// <summary>The number of responses that the caller received.</summary>
        public int ResponseCount { get; private set; }

        /// <summary>Records that the caller received a response.</summary>
        public void RecordResponse()
        {
            EndDowntime();
            ResponseCount++;
        }

        internal void EndDowntime()
        {
            lock (tracker._gate)
            {
                var now = Stopwatch.GetTimestamp();
                var downtime = Stopwatch.GetElapsedTime(_lastResponseTimestamp ?? now, now);
                if (downtime > tracker._maxDowntime.GetValueOrDefault(tracker._currentFault))
                {
                    tracker._maxDowntime[tracker._currentFault] = downtime;
                }

                if (downtime > LogThreshold && tracker._currentFault != ClusterFault.None)
                {
                    var after = Stopwatch.GetElapsedTime(tracker._faultTimestamp, now);
                    tracker._progress(
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"  {name}: no response for {downtime.TotalSeconds:0.0} s, until {after.TotalSeconds:0.0} s after the fault"
                        )
                    );
                }

                _lastResponseTimestamp = now;
            }
        }
    }
}
