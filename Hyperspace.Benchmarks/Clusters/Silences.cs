using System.Diagnostics;
using System.Globalization;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>What is done to the peer.</summary>
internal enum Disturbance
{
    /// <summary>Nothing yet.</summary>
    None,

    /// <summary>The process that runs it is killed.</summary>
    Kill,

    /// <summary>The process that runs it is told to stop.</summary>
    Leave,

    /// <summary>A process that shares the work is killed.</summary>
    KillMember,

    /// <summary>A process that shares the work is told to stop.</summary>
    LeaveMember,

    /// <summary>Its database restarts.</summary>
    Restart,
}

/// <summary>The longest time that a caller was without an answer after each kind of disturbance. Safe for concurrent use.</summary>
/// <param name="tell">Told of each long one.</param>
internal sealed class Silences(Action<string> tell)
{
    private static readonly TimeSpan Long = TimeSpan.FromSeconds(1);
    private readonly Action<string> _tell = tell;
    private readonly Lock _gate = new();
    private readonly Dictionary<Disturbance, TimeSpan> _longest = [];
    private readonly List<Caller> _callers = [];
    private Disturbance _now;
    private long _since = Stopwatch.GetTimestamp();

    /// <summary>Somebody who calls without a pause, and takes the first answer for the begin.</summary>
    public Caller Add(string name)
    {
        lock (_gate)
        {
            var caller = new Caller(this, name);
            _callers.Add(caller);
            return caller;
        }
    }

    /// <summary>Silences that end from now on belong to this disturbance.</summary>
    public void Begin(Disturbance disturbance)
    {
        lock (_gate)
        {
            (_now, _since) = (disturbance, Stopwatch.GetTimestamp());
        }
    }

    /// <summary>Counts the time since the last answer of those that never got another one.</summary>
    public void End()
    {
        _callers.ForEach(caller => caller.EndSilence());
    }

    /// <summary>The longest after a kind of disturbance, in seconds.</summary>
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

        /// <summary>How many answers it got.</summary>
        public int Answers { get; private set; }

        /// <summary>It got an answer.</summary>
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
                            $"  {name}: {silence.TotalSeconds:0.0} s without an answer, until {after.TotalSeconds:0.0} s after it"
                        )
                    );
                }

                _last = now;
            }
        }
    }
}
