namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>
/// The waiting work that the same providers may run. Jobs take turns, and each job's items start in order.
/// </summary>
/// <param name="terms">The first item, whose depth, timeouts and search apply to the whole line.</param>
/// <param name="createdAt">The current time.</param>
internal sealed class WaitingLine(QueuedWork terms, TimeSpan createdAt)
{
    private readonly OrderedDictionary<string, SortedDictionary<(long Order, long Arrival), QueuedWork>> _jobsByTurn = [];
    private readonly SortedDictionary<long, (QueuedWork Work, TimeSpan At)> _byAge = [];
    private readonly Dictionary<QueuedWork, (long Order, long Arrival)> _positions = [];
    private long _arrivals;

    public QueuedWork Terms => terms;
    public TimeSpan CreatedAt { get; } = createdAt;
    public int Count => _positions.Count;
    public IEnumerable<QueuedWork> Items => _positions.Keys;
    public (QueuedWork Work, TimeSpan At) Oldest => _byAge.First().Value;
    public IEnumerable<(QueuedWork Work, TimeSpan At)> ByAge => _byAge.Values;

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
            _ when Error is not null => WaitReason.Failing,
            _ => WaitReason.Busy,
        };

    /// <summary>A failing provider's error, if the line has no healthy provider to wait for. Otherwise null.</summary>
    public ProviderError? Error =>
        Providers.TrueForAll(provider => provider.State.IsAbsent || IsFailing(provider.State) || provider.Candidate.Preference == Preference.LastResort)
            ? Providers.Find(provider => !provider.State.IsAbsent && IsFailing(provider.State)).State?.Error
            : null;

    /// <summary>Returns whether a provider's failures make this line wait.</summary>
    public bool IsFailing(TargetState provider) => provider.IsPaused || (terms.IsLastAttempt && provider.DoubtedSince is not null);

    public void Add(QueuedWork work, TimeSpan since)
    {
        _arrivals++;
        _positions[work] = (work.IsRepeat ? -1 : work.Order, _arrivals);
        _byAge[_arrivals] = (work, since);
        _jobsByTurn.TryAdd(work.Job, []);
        _jobsByTurn[work.Job][_positions[work]] = work;
    }

    /// <summary>Returns the item whose turn it is, and moves its job to the end of the line.</summary>
    public QueuedWork Next(bool isProbe = false)
    {
        var (job, items) = _jobsByTurn.GetAt(0);
        _jobsByTurn.RemoveAt(0);
        _jobsByTurn[job] = items;

        // Bad items are often neighbors, so a probe comes from the job's other end.
        return isProbe && items.Last().Value is { IsRepeat: false } last ? last : items.First().Value;
    }

    public void Remove(QueuedWork work)
    {
        _positions.Remove(work, out var position);
        _byAge.Remove(position.Arrival);
        _jobsByTurn[work.Job].Remove(position);
        if (_jobsByTurn[work.Job].Count == 0)
        {
            _jobsByTurn.Remove(work.Job);
        }
    }
}
