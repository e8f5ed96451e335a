using System.Diagnostics;
using System.Globalization;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>A fault that is injected into a multi-process peer.</summary>
internal enum Disturbance
{
    /// <summary>No fault has been injected yet.</summary>
    None,

    /// <summary>The leader is killed.</summary>
    Kill,

    /// <summary>The leader is stopped gracefully.</summary>
    Leave,

    /// <summary>A cluster member is killed.</summary>
    KillMember,

    /// <summary>A cluster member is stopped gracefully.</summary>
    LeaveMember,

    /// <summary>The peer's database is restarted.</summary>
    Restart,
}

/// <summary>Tracks the longest time that any caller waited for a response after each kind of fault. This type is thread-safe.</summary>
/// <param name="tell">Receives a message for each long wait.</param>
internal sealed class Silences(Action<string> tell)
{
    private static readonly TimeSpan Long = TimeSpan.FromSeconds(1);
    private readonly Action<string> _tell = tell;
    private readonly Lock _gate = new();
    private readonly Dictionary<Disturbance, TimeSpan> _longest = [];
    private readonly List<Caller> _callers = [];
    private Disturbance _now;
    private long _since = Stopwatch.GetTimestamp();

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
    public void Begin(Disturbance disturbance)
    {
        lock (_gate)
        {
            (_now, _since) = (disturbance, Stopwatch.GetTimestamp());
        }
    }

    /// <summary>Counts the time since each caller's last response as downtime, to cover callers that never recovered.</summary>
    public void End()
    {
        _callers.ForEach(caller => caller.EndSilence());
    }

    /// <summary>Returns the maximum downtime after a kind of fault, in seconds.</summary>
    public double SecondsAfter(Disturbance disturbance)
    {
        lock (_gate)
        {
            return _longest.GetValueOrDefault(disturbance).TotalSeconds;
        }
    }

    internal sealed class Caller(Silences all, string name)
    {
        private long? _last;

        /// <summary>The number of responses that the caller received.</summary>
        public int Answers { get; private set; }

        /// <summary>Records that the caller received a response.</summary>
        public void Answered()
        {
            EndSilence();
            Answers++;
        }

        internal void EndSilence()
        {
            lock (all._gate)
            {
                var now = Stopwatch.GetTimestamp();
                var silence = Stopwatch.GetElapsedTime(_last ?? now, now);
                if (silence > all._longest.GetValueOrDefault(all._now))
                {
                    all._longest[all._now] = silence;
                }

                if (silence > Long && all._now != Disturbance.None)
                {
                    var after = Stopwatch.GetElapsedTime(all._since, now);
                    all._tell(
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"  {name}: no response for {silence.TotalSeconds:0.0} s, until {after.TotalSeconds:0.0} s after the fault"
                        )
                    );
                }

                _last = now;
            }
        }
    }
}
