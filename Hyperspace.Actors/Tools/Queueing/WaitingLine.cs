namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>
/// The waiting work that the same providers may run. Jobs take turns by start-time fair queuing: each item joins the round after its job's previous item,
/// and a new job joins the current round.
/// </summary>
/// <param name="terms">The first item, whose depth, timeouts and search apply to the whole line.</param>
/// <param name="createdAt">The current time.</param>
internal sealed class WaitingLine(QueuedWork terms, TimeSpan createdAt)
{
    private readonly SortedDictionary<(long Round, long Arrival), QueuedWork> _byTurn = [];
    private readonly SortedDictionary<long, (QueuedWork Work, TimeSpan At)> _byAge = [];
    private readonly Dictionary<QueuedWork, (long Round, long Arrival)> _positions = [];
    private readonly Dictionary<string, (long LastRound, int Count)> _jobs = [];
    private long _round;
    private long _arrivals;

    public QueuedWork Terms => terms;
    public TimeSpan CreatedAt { get; } = createdAt;
    public int Count => _positions.Count;
    public IEnumerable<QueuedWork> Items => _byTurn.Values;
    public (QueuedWork Work, TimeSpan At) Oldest => _byAge.First().Value;

    /// <summary>The providers, best first.</summary>
    public List<(QueueCandidate Candidate, TargetState State)> Providers { get; set; } = [];

    /// <summary>The number of the line's latest turn among all lines.</summary>
    public long LastTurn { get; set; }

    /// <summary>The time at which a provider of this line last ran some of this peer's work.</summary>
    public TimeSpan AdvancedAt { get; set; }

    public TimeSpan HadProvidersAt { get; set; } = createdAt;
    public WaitReason? ReportedReason { get; set; }
    public bool IsSearching { get; set; }
    public TimeSpan SearchedAt { get; set; } = createdAt;

    /// <summary>Whether a provider may have appeared or left since the last search began.</summary>
    public bool IsOutdated { get; set; }

    public WaitReason Reason =>
        Providers switch
        {
            [] => WaitReason.NoProvider,
            _ when Providers.TrueForAll(provider => provider.State.IsAbsent) => WaitReason.Absent,
            _ => WaitReason.Busy,
        };

    public void Add(QueuedWork work, TimeSpan since)
    {
        var (lastRound, count) = _jobs.GetValueOrDefault(work.Job);
        var round = work.IsRepeat ? _round : Math.Max(_round, lastRound) + 1;
        _arrivals++;
        _jobs[work.Job] = (Math.Max(round, lastRound), count + 1);
        _positions[work] = (round, _arrivals);
        _byTurn[(round, _arrivals)] = work;
        _byAge[_arrivals] = (work, since);
    }

    /// <summary>Returns the item whose turn it is, and begins its round.</summary>
    public QueuedWork Next()
    {
        var (position, work) = _byTurn.First();
        _round = position.Round;
        return work;
    }

    public void Remove(QueuedWork work)
    {
        _positions.Remove(work, out var position);
        _byTurn.Remove(position);
        _byAge.Remove(position.Arrival);
        _jobs.Remove(work.Job, out var job);
        if (job.Count > 1)
        {
            _jobs[work.Job] = (job.LastRound, job.Count - 1);
        }
    }
}
