using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>Identifies a step at its worker. The step stays there when its call is repeated, so it can outlast several turns.</summary>
/// <param name="Task">The ID of the step's task.</param>
/// <param name="Id">The ID of the step.</param>
/// <param name="Job">The job and the task type. The steps that share them should take similar times.</param>
/// <param name="Depth">The step's <see cref="QueuedWork.Depth"/>.</param>
internal sealed record HeldStep(string Task, string Id, string Job, int Depth);

/// <summary>An event of a <see cref="HeldStep"/>. After any event other than <see cref="Sent"/>, the worker no longer holds the step.</summary>
internal enum StepReport
{
    /// <summary>A call for the step has started.</summary>
    Sent,

    /// <summary>The worker has answered.</summary>
    Delivered,

    /// <summary>The step was canceled, declined or rejected, at no cost.</summary>
    Released,

    /// <summary>The worker has failed, at no cost.</summary>
    Failed,

    /// <summary>The worker has returned a question instead of an answer.</summary>
    Asked,

    /// <summary>The worker has kept the price without an answer.</summary>
    Lost,
}

/// <summary>A snapshot of this peer's own experience with a worker. The default values describe a newcomer.</summary>
internal sealed record TrackRecord
{
    /// <summary>The number of steps that the worker has earned to hold. It is 0 while the window is closed.</summary>
    public int Window { get; init; } = 1;

    /// <summary>Whether the worker has held a step for longer than a refusal takes.</summary>
    public bool IsAtWork { get; init; }

    /// <summary>The time for which steps have waited for the worker without an answer, if that is unusually long. Otherwise null.</summary>
    public TimeSpan? StalledFor { get; init; }

    /// <summary>Whether the worker holds several steps, and has been silent for far longer than any of its answers in the job took.</summary>
    public bool HasStopped { get; init; }

    /// <summary>Whether a step has recently cost money or much time at the worker, without an answer.</summary>
    public bool HasLostStep { get; init; }

    /// <summary>Whether the worker's circuit breaker is open.</summary>
    public bool IsFailing { get; init; }

    /// <summary>The age from which a step of the job is far slower than this worker's steps, or null if it has answered none.</summary>
    public TimeSpan? BackupAge { get; init; }

    /// <summary>The worker's offer, if it has answered so recently that an absence may only be a restart. Otherwise null.</summary>
    public DiscoveredTool? RecentOffer { get; init; }
}

/// <summary>
/// The number of steps that a worker may hold, and the timing of its answers. The window follows only this peer's observations, like TCP's congestion
/// window during slow start (RFC 5681). Times are durations since the queue started.
/// </summary>
/// <param name="size">The size that the worker has earned earlier, or 1.</param>
internal sealed class WorkerWindow(int size)
{
    private const int MaxAnswers = 256;
    private const double Percentile = 0.9;

    // A worker that keeps more than about a ninth of its steps therefore runs out of room.
    private const int PlacesPerLateStep = 8;

    // Honest steps vary twentyfold, so a few answers prove little.
    private const double RatioForOneAnswer = 20;

    private readonly Dictionary<HeldStep, (TimeSpan At, bool IsSent)> _held = [];
    private readonly Queue<(string Job, TimeSpan Duration)> _answers = [];
    private Dictionary<string, TimeSpan> _longestByJob = [];
    private string _job = "";
    private bool _wasNewAtStart;
    private bool _isWanted;
    private TimeSpan _silence;
    private TimeSpan _countedAt;
    private TimeSpan? _answeredAt;
    private TimeSpan? _lostAt;

    /// <summary>The size that the worker has earned, at least 1.</summary>
    public int Size { get; private set; } = size;

    /// <summary>The offer under which the worker was last selected, or null.</summary>
    public DiscoveredTool? Offer { get; set; }

    /// <summary>The time until which the window is closed, because the worker lost a step and had earned nothing.</summary>
    public TimeSpan ClosedUntil { get; private set; }

    /// <summary>Whether the worker holds a step, and has earned nothing yet.</summary>
    public bool HoldsFirstStep => Size == 1 && _held.Count > 0;

    /// <summary>The time until which the worker's first answer may wait for those of its rivals, or null if it is past that point.</summary>
    public TimeSpan? FirstRoundEndsAt => _wasNewAtStart && _held.Count == 0 ? _answeredAt + QueueLimits.FirstRoundTimeout : null;

    /// <summary>The time from which the worker counts as stalled unless it answers, or null if no step waits for it.</summary>
    public TimeSpan? StallsAt => IsAwaited ? _countedAt + Patience - _silence : null;

    private bool IsAwaited => _isWanted || _held.Count > 0;

    private TimeSpan EarnedTime => TimeSpan.FromTicks(Math.Min(Size * QueueLimits.MinLateAge.Ticks, QueueLimits.HangTimeout.Ticks));

    // The steps of a new job may be longer than the earlier ones.
    private TimeSpan Patience => GetLateAge(_job) ?? _longestByJob.Values.Select(ToLateAge).Append(EarnedTime).Max();

    /// <summary>Returns the number of further steps that fit. Subtasks do not count the steps above them, which may be waiting for those subtasks.</summary>
    public int GetRoom(int depth, TimeSpan now) =>
        Size - _held.Where(step => step.Key.Depth >= depth).Sum(step => now - step.Value.At > GetLateAge(step.Key.Job) ? PlacesPerLateStep : 1);

    /// <summary>Returns whether steps have waited unusually long for any answer, whether the worker holds them, fails them or is busy.</summary>
    public bool IsStalled(TimeSpan now) => GetSilence(now) >= Patience;

    /// <summary>Returns a snapshot for the steps of a <see cref="HeldStep.Job"/>.</summary>
    public TrackRecord GetRecord(string job, TimeSpan now) =>
        new()
        {
            Window = now < ClosedUntil ? 0 : Size,
            IsAtWork = _held.Values.Any(step => now - step.At > QueueLimits.MinLateAge / 2),
            StalledFor = IsStalled(now) ? GetSilence(now) : null,
            HasStopped =
                _held.Count > 1 && IsStalled(now) && _longestByJob.TryGetValue(job, out var longest) && GetSilence(now) > longest * GetBackupRatio(job),
            HasLostStep = now - _lostAt < QueueLimits.SlowWorkerCooldown,
            BackupAge = _longestByJob.ContainsKey(job) ? GetBackupAge(job, now) : null,
            RecentOffer = now - _answeredAt < EarnedTime ? Offer : null,
        };

    /// <summary>Records whether steps wait for a slot of the worker.</summary>
    public void SetWanted(bool isWanted, TimeSpan now)
    {
        if (isWanted != _isWanted)
        {
            CountSilence(now);
            _isWanted = isWanted;
        }
    }

    /// <summary>Takes a place for a step whose turn has begun.</summary>
    public void Reserve(HeldStep step, TimeSpan now)
    {
        CountSilence(now);
        if (_held.TryAdd(step, (now, IsSent: false)))
        {
            _job = step.Job;
            _wasNewAtStart = Size == 1;
        }
    }

    /// <summary>Frees the place of a step whose turn has ended, unless the step was sent.</summary>
    public void CancelReservation(HeldStep step, TimeSpan now)
    {
        if (_held.TryGetValue(step, out var held) && !held.IsSent)
        {
            Apply(step, StepReport.Released, now);
        }
    }

    /// <summary>Applies an event of a step.</summary>
    public void Apply(HeldStep step, StepReport report, TimeSpan now)
    {
        if (report == StepReport.Sent)
        {
            Reserve(step, now);
            _held[step] = (_held[step].At, IsSent: true);
            return;
        }

        if (!_held.TryGetValue(step, out var held))
        {
            return;
        }

        CountSilence(now);
        _held.Remove(step);
        switch (report)
        {
            case StepReport.Delivered:
                OnDelivered(step.Job, now - held.At, now);
                break;
            case StepReport.Failed:
                Size = Math.Max(1, Size - 1);
                break;
            case StepReport.Lost:
            case StepReport.Asked when Size == 1:
                OnLost(now);
                break;
        }
    }

    /// <summary>Halves the window for a step that has cost money or much time without an answer. A newcomer's window closes.</summary>
    public void OnLost(TimeSpan now)
    {
        ClosedUntil = Size == 1 && _wasNewAtStart ? now + QueueLimits.SlowWorkerCooldown : ClosedUntil;
        Size = Math.Max(1, Size / 2);
        _lostAt = now;
    }

    private static TimeSpan ToLateAge(TimeSpan longest) => TimeSpan.FromTicks(Math.Max(QueueLimits.LateRatio * longest.Ticks, QueueLimits.MinLateAge.Ticks));

    // Only the worker's own answers count, because a rival's instant wrong answers would make every honest step late.
    private TimeSpan? GetLateAge(string job) => _longestByJob.TryGetValue(job, out var longest) ? ToLateAge(longest) : null;

    // Short steps end first, so running ones count with their age.
    private TimeSpan GetBackupAge(string job, TimeSpan now)
    {
        var answered = _answers.Where(answer => answer.Job == job).Select(answer => answer.Duration);
        var all = answered.Concat(_held.Where(step => step.Key.Job == job).Select(step => now - step.Value.At)).Order().ToList();
        return all[(int)(Percentile * all.Count)] * GetBackupRatio(job);
    }

    private double GetBackupRatio(string job) => QueueLimits.LateRatio + (RatioForOneAnswer / _answers.Count(answer => answer.Job == job));

    private void OnDelivered(string job, TimeSpan duration, TimeSpan now)
    {
        Size = Math.Min(Size + 1, QueueLimits.MaxCallsPerProvider);
        ClosedUntil = default;
        _silence = default;
        _answeredAt = now;
        _answers.Enqueue((job, duration));
        if (_answers.Count > MaxAnswers)
        {
            _answers.Dequeue();
        }

        _longestByJob = _answers.GroupBy(answer => answer.Job, answer => answer.Duration).ToDictionary(times => times.Key, times => times.Max());
    }

    // A worker that nobody has waited for gets a new chance.
    private TimeSpan GetSilence(TimeSpan now) =>
        (now - _countedAt) switch
        {
            var passed when IsAwaited => _silence + passed,
            var passed => passed < QueueLimits.Cooldown ? _silence : default,
        };

    private void CountSilence(TimeSpan now)
    {
        _silence = GetSilence(now);
        _countedAt = now;
    }
}
