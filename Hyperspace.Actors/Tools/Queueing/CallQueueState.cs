using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>An action that <see cref="CallQueueState"/> requests.</summary>
internal abstract record QueueEffect
{
    /// <summary>Gives work its turn at a provider.</summary>
    public sealed record Start(QueuedWork Work, QueueCandidate Candidate, bool IsGranted, bool IsProbe) : QueueEffect;

    /// <summary>Ends the wait of work that never ran.</summary>
    public sealed record Refuse(QueuedWork Work, Refusal Refusal) : QueueEffect;

    /// <summary>Reports why work is waiting.</summary>
    public sealed record Report(QueuedWork Work, WaitReason Reason, string? Error) : QueueEffect;

    /// <summary>Opens a slot request.</summary>
    public sealed record Request(long Id, SlotTarget Target) : QueueEffect;

    /// <summary>Cancels a slot request.</summary>
    public sealed record Withdraw(long Id) : QueueEffect;

    /// <summary>Searches for a line's providers.</summary>
    public sealed record Search(WaitingLine Line) : QueueEffect;

    /// <summary>Stores the new size of a worker's window.</summary>
    public sealed record SaveWindow(SlotTarget Target, int Size) : QueueEffect;
}

/// <summary>
/// The state machine that decides when and where this peer's calls, steps and model requests start. It does no I/O. Call <see cref="Advance"/> after each
/// input. Times are durations since the queue started.
/// </summary>
/// <remarks>
/// Work goes straight to a provider that probably has a slot. Any other work waits in a line, which keeps slot requests open at its acceptable providers.
/// The first grant starts the line's next item. The queue needs no storage, because waiting work has paid nothing, and a task persists its own steps.
/// </remarks>
/// <param name="self">This peer's ID.</param>
/// <param name="findWindow">Returns the size of the window that a worker had earned before the queue started.</param>
internal sealed class CallQueueState(string self, Func<SlotTarget, int>? findWindow = null)
{
    private static readonly Refusal Full = new(
        ErrorCodes.RateLimited,
        $"{QueueLimits.MaxWaiting} calls and steps are already waiting at this peer. Nothing was paid. Try again when some have finished."
    );

    private static readonly TimeSpan MinSearchInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxSearchInterval = TimeSpan.FromSeconds(30);

    private readonly Dictionary<object, WaitingLine> _lines = [];
    private readonly Dictionary<QueuedWork, WaitingLine> _waiting = [];
    private readonly Dictionary<QueuedWork, (TargetState State, bool IsGranted, bool IsProbe, TimeSpan StartedAt)> _running = [];
    private readonly Dictionary<QueuedWork, TimeSpan> _failedAt = [];
    private readonly Dictionary<SlotTarget, TargetState> _targets = [];
    private readonly Dictionary<string, int> _runningByPeer = [];
    private readonly HashSet<TargetState> _requested = [];
    private readonly List<QueuedWork> _arrived = [];
    private readonly FailedItems _failedItems = new();
    private List<QueueEffect> _effects = [];
    private long _sequence;
    private bool _isStopping;

    /// <summary>The time at which <see cref="Advance"/> must be called without an input, or null.</summary>
    public TimeSpan? WakeAt { get; private set; }

    /// <summary>Adds work to its line.</summary>
    public void Enter(QueuedWork work, TimeSpan now)
    {
        if (_waiting.Count >= QueueLimits.MaxWaiting)
        {
            _effects.Add(new QueueEffect.Refuse(work, Full));
            return;
        }

        var providers = Resolve(work.Candidates);
        if (work.IsRunning)
        {
            Start(work, providers[0].Candidate, providers[0].State, now);
            return;
        }

        foreach (var (_, state) in providers)
        {
            if (!work.IsRepeat && IsUnused(state) && (providers.Count == 1 || state.PausedUntil <= now))
            {
                state.AssumeIdle(now);
            }
        }

        if (work.FailedAgo is { } ago)
        {
            _failedAt[work] = now - ago;
        }

        _failedItems.OnEntered(work, now);
        var line = _lines.GetValueOrDefault(GetKey(work)) ?? new WaitingLine(work, now);
        _lines[GetKey(work)] = line;
        line.Providers = providers.Count > 0 ? providers : line.Providers;

        // Work that providers keep refusing must still reach its standstill timeout.
        line.Add(work, since: work.IsRepeat ? providers.Min(provider => provider.State.RefusingSince) ?? now : now);
        _waiting[work] = line;
        _arrived.Add(work);
    }

    /// <summary>Removes work that is waiting, or ends its turn. Unknown work is ignored.</summary>
    public void Leave(QueuedWork work, TurnOutcome outcome, TimeSpan now, string? error = null)
    {
        var hasFailedBefore = _failedAt.Remove(work, out var failedAt);
        if (!_running.Remove(work, out var turn))
        {
            StopWaiting(work);
            return;
        }

        // Work that keeps failing while other work succeeds is itself the cause.
        var isBadItem = hasFailedBefore && outcome == TurnOutcome.Failed && turn.State.Breaker.WasHealthySince(failedAt);
        if (outcome == TurnOutcome.Served)
        {
            turn.State.Breaker.OnSucceeded(turn.StartedAt, now);
            _failedItems.Remove(work);
        }
        else if (isBadItem)
        {
            turn.State.BadItemAt = now;
        }
        else if (outcome is TurnOutcome.Failed or TurnOutcome.Broken or TurnOutcome.Rejected or TurnOutcome.Declined)
        {
            var pauses = outcome is TurnOutcome.Failed or TurnOutcome.Broken && error is not null;
            turn.State.OnFailed(pauses ? new(error!, work.Owner) : null, turn.StartedAt, now);
        }

        if (outcome == TurnOutcome.Failed && work.IsLastAttempt && !turn.IsProbe)
        {
            _failedItems.Add(work);
        }

        if (work.Step is { } step)
        {
            turn.State.Window!.CancelReservation(step, now);
        }

        AddRunning(turn.State, -1);
        var areRequestsUseful = turn.State.End(outcome, turn.IsGranted, now);
        while (!areRequestsUseful && turn.State.Requests.Count > 0)
        {
            _effects.Add(new QueueEffect.Withdraw(turn.State.Withdraw(now)));
        }
    }

    /// <summary>Records that a provider's step timed out or lost to its backup.</summary>
    public void OnSlow(SlotTarget target, TimeSpan now)
    {
        OnLost(target, now);
        _targets[target].OnSlow(now);
    }

    /// <summary>Applies an event of a step to its worker's window. The offer is that of a selected worker, or null.</summary>
    public void OnStep(SlotTarget target, HeldStep step, StepReport report, TimeSpan now, DiscoveredTool? offer = null) => ChangeWindow(target, window =>
        {
            window.Offer = offer ?? window.Offer;
            window.Apply(step, report, now);
        });

    /// <inheritdoc cref="WorkerWindow.OnLost"/>
    public void OnLost(SlotTarget target, TimeSpan now) => ChangeWindow(target, window => window.OnLost(now));

    /// <summary>Returns the records of some workers, and of all other known workers with their names, for a <see cref="HeldStep.Job"/>.</summary>
    public Dictionary<SlotTarget, TrackRecord> GetTrackRecords(IReadOnlyList<SlotTarget> workers, string job, TimeSpan now)
    {
        var names = workers.Select(worker => worker.Name).ToHashSet();
        var namesakes = _targets.Values.Where(state => state.Window is not null && names.Contains(state.Target.Name)).Select(state => state.Target);
        return workers.Union(namesakes).ToDictionary(target => target, target => GetRecord(_targets.GetValueOrDefault(target) ?? new(target)));

        TrackRecord GetRecord(TargetState state) => GetWindow(state).GetRecord(job, now) with { IsFailing = state.Breaker.IsOpen };
    }

    /// <summary>Returns the recent behavior of a provider.</summary>
    public ProviderHealth GetHealth(SlotTarget target, TimeSpan now) =>
        _targets.GetValueOrDefault(target) is { Breaker.IsOpen: true } state ? new(IsFailing: true, Yields: now < state.YieldsUntil) : default;

    /// <summary>Records that this peer is stopping. Steps other than subtasks then wait for its next start, and calls no longer wait.</summary>
    public void OnStopping() => _isStopping = true;

    /// <summary>Applies a frame of a slot request.</summary>
    public void OnStatus(QueueEffect.Request request, SlotStatus status, TimeSpan now)
    {
        if (FindOpen(request) is { } state)
        {
            state.OnStatus(request.Id, status, now);
            if (!state.Requests.ContainsKey(request.Id))
            {
                _effects.Add(new QueueEffect.Withdraw(request.Id));
            }
        }
    }

    /// <summary>Applies the end of a slot request.</summary>
    public void OnEnded(QueueEffect.Request request, bool isUnreachable, TimeSpan now) => FindOpen(request)?.OnEnded(request.Id, isUnreachable, now);

    /// <summary>Records that a peer has connected.</summary>
    public void OnConnected(string peer, TimeSpan now)
    {
        foreach (var state in _targets.Values.Where(state => state.Target.Peer == peer))
        {
            state.OnConnected(now);
            OnProvidersChanged();
        }
    }

    /// <summary>Records that a provider may have appeared or left.</summary>
    public void OnProvidersChanged()
    {
        foreach (var line in _lines.Values)
        {
            line.IsOutdated = true;
        }
    }

    /// <summary>Applies the result of a search.</summary>
    public void OnSearched(WaitingLine line, Reply<IReadOnlyList<QueueCandidate>> found, TimeSpan now)
    {
        line.IsSearching = false;
        line.SearchedAt = now;
        if (found.IsRefused)
        {
            RefuseAll(line, found.Refusal);
        }
        else
        {
            line.HadProvidersAt = line.Providers.Count > 0 ? now : line.HadProvidersAt;
            line.Providers = Resolve(found.Value);
        }
    }

    /// <summary>Starts all work that can start, and returns the actions to perform.</summary>
    public List<QueueEffect> Advance(TimeSpan now)
    {
        WakeAt = null;
        _lines.Values.Where(line => line.Error is not null).ToList().ForEach(line => ExpireOutage(line, now));
        while (FindNext(now) is var (line, candidate, state))
        {
            var work = line.Next(isProbe: state.IsPaused);
            StopWaiting(work);
            line.LastTurn = ++_sequence;
            line.Providers.ForEach(provider => provider.State.TrialCredit += provider.Candidate.TrialShare);
            Start(work, candidate, state, now);
        }

        foreach (var line in _lines.Values.ToList())
        {
            Expire(line, now);
            ReportReason(line);
        }

        _arrived.Clear();
        UpdateRequests(now);
        foreach (var line in _lines.Values)
        {
            SearchIfDue(line, now);
        }

        var effects = _effects;
        _effects = [];
        return effects;
    }

    private static object GetKey(QueuedWork work) =>
        (
            work.Line,
            work.Depth,
            work.AbsenceTimeout,
            work.EndsAtStandstill,
            work.RunsOnce,
            work.IsLastAttempt,
            work.IsLastAttempt && work.IsWholeTask,
            work.IsBackup,
            work.IsDurable
        );

    private static TimeSpan Max(TimeSpan first, TimeSpan second) => first > second ? first : second;

    private static Preference GetRank(QueueCandidate candidate, TargetState state) =>
        state.Breaker.IsOpen && candidate.Preference < Preference.Failing ? Preference.Failing : candidate.Preference;

    private void Start(QueuedWork work, QueueCandidate candidate, TargetState state, TimeSpan now)
    {
        var isGranted = state.Start(needsSlot: !work.IsRunning);
        var isProbe = !work.IsRunning && state.Breaker.OnStarted(now) && state.IsPaused;

        // A step does not spend its last attempt on a worker that may be as broken as the earlier ones.
        isProbe |= work.IsLastAttempt && candidate.IsUntried && !state.Breaker.WasHealthySince(_failedAt.GetValueOrDefault(work));
        if (work.Step is { } step)
        {
            GetWindow(state).Reserve(step, now);
        }

        state.TrialCredit = 0;
        AddRunning(state, 1);
        _running[work] = (state, isGranted, isProbe, now);
        _effects.Add(new QueueEffect.Start(work, candidate, isGranted, isProbe));
    }

    private (WaitingLine, QueueCandidate, TargetState)? FindNext(TimeSpan now)
    {
        foreach (var line in _lines.Values.OrderBy(line => (line.Terms.IsBackup, -line.Terms.Depth, line.LastTurn)))
        {
            foreach (var (candidate, state) in GetAcceptable(line, now))
            {
                if (state.HasSlot(now) && GetRoom(line, candidate, state, now) > 0)
                {
                    return (line, candidate, state);
                }
            }
        }

        return null;
    }

    /// <summary>Returns the providers that may get a line's next item. Those that are due for a trial come first.</summary>
    private List<(QueueCandidate Candidate, TargetState State)> GetAcceptable(WaitingLine line, TimeSpan now)
    {
        if (_isStopping && line.Terms is { IsDurable: true, Depth: 0 })
        {
            return [];
        }

        var lowest = GetLowestRank(line, now);
        var mayExperiment = line.Terms is { RunsOnce: false, IsBackup: false };
        var acceptable = line.Providers.FindAll(provider => provider.Candidate.Preference <= lowest || IsTrial(provider));
        acceptable.RemoveAll(provider => provider.State.Breaker.IsOpen && !MayProbe(provider.State));
        acceptable.RemoveAll(provider => line.Terms.IsLastAttempt && provider.State.DoubtedSince is { } since && !IsLastAttemptDue(line, since, now));
        return acceptable.Exists(IsTrial) ? [.. acceptable.OrderByDescending(IsTrial)] : acceptable;

        bool IsTrial((QueueCandidate Candidate, TargetState State) provider) =>
            mayExperiment && provider is { Candidate.TrialShare: > 0, State.TrialCredit: >= 1 };

        bool MayProbe(TargetState state) =>
            lowest < Preference.Failing
                ? mayExperiment && state.Running == 0 && IsDue(state.YieldsUntil, now)
                : !state.IsPaused || IsDue(state.Breaker.ProbeAt, now);
    }

    private Preference GetLowestRank(WaitingLine line, TimeSpan now)
    {
        var lowest = line.Terms.IsBackup ? Preference.Standby : Preference.LastResort;
        foreach (var (candidate, state) in line.Providers.Where(provider => !provider.State.IsAbsent && !provider.State.Breaker.HasTimedOut()))
        {
            var rank = GetRank(candidate, state);

            // Work waits for a trusted provider's report of its slots, but not for a stranger's.
            var isFull = (candidate.Track is null ? state.IsFull : !state.HasSlot(now)) || GetRoom(line, candidate, state, now) <= 0;
            rank = rank == Preference.Preferred && isFull ? Preference.Overflow : rank;
            rank = rank < Preference.Standby && line.IsFailing(state) ? Preference.Standby : rank;
            lowest = rank < lowest ? rank : lowest;
        }

        return lowest;
    }

    private bool IsLastAttemptDue(WaitingLine line, TimeSpan doubtedSince, TimeSpan now)
    {
        var mayBeBad = line.Terms.IsWholeTask || AreAllRetried(line.Items);
        var delay = mayBeBad ? QueueLimits.BadItemTimeout : QueueLimits.LastAttemptDelay;
        return IsDue(_failedAt.GetValueOrDefault(line.Oldest.Work, doubtedSince) + delay, now);
    }

    /// <summary>Returns the number of a line's items that a provider may start now, whatever slots it reports.</summary>
    private int GetRoom(WaitingLine line, QueueCandidate candidate, TargetState state, TimeSpan now)
    {
        if (IsAtLimit(state, line))
        {
            return 0;
        }

        if (candidate.Track is not { } selected)
        {
            return int.MaxValue;
        }

        // An instant wrong answer must not earn more steps before anybody can rate it.
        var window = GetWindow(state);
        var awaitsRivals = window.FirstRoundEndsAt is { } end && !IsDue(end, now) && (candidate.AwaitsRating || line.Providers.Exists(IsInFirstRound));
        var hasJustClosed = selected.Window > 0 && now < window.ClosedUntil;
        return awaitsRivals || hasJustClosed ? 0 : window.GetRoom(line.Terms.Depth, now);

        static bool IsInFirstRound((QueueCandidate Candidate, TargetState State) rival) =>
            rival is { Candidate.Track.StalledFor: null, State.Window.HoldsFirstStep: true };
    }

    /// <summary>Returns whether a stranger has stalled, lost its window or recovered since it was selected.</summary>
    private bool HasChanged(TrackRecord selected, WorkerWindow window, TimeSpan now)
    {
        var isStalled = window.StallsAt is { } at ? IsDue(at, now) : window.IsStalled(now);
        return isStalled != selected.StalledFor.HasValue || IsDue(window.ClosedUntil, now) != (selected.Window > 0);
    }

    private WorkerWindow GetWindow(TargetState state) => state.Window ??= new(findWindow?.Invoke(state.Target) ?? 1);

    private void ChangeWindow(SlotTarget target, Action<WorkerWindow> change)
    {
        var window = GetWindow(Resolve([new(target)])[0].State);
        var size = window.Size;
        change(window);
        if (window.Size != size)
        {
            _effects.Add(new QueueEffect.SaveWindow(target, window.Size));
        }
    }

    // The first call to a tool has the room of one more level, so that long calls to a peer's other tools cannot block it.
    private bool IsAtLimit(TargetState state, WaitingLine line)
    {
        var extra = QueueLimits.CallsPerSubtaskLevel * (state.Running == 0 ? line.Terms.Depth + 1 : line.Terms.Depth);
        return state.Target.Peer == self
            ? !state.Target.IsModel && state.Running >= QueueLimits.MaxLocalCalls + extra
            : _runningByPeer.GetValueOrDefault(state.Target.Peer) >= QueueLimits.MaxCallsPerProvider + extra;
    }

    private void UpdateRequests(TimeSpan now)
    {
        var demand = _requested.ToDictionary(state => state, _ => 0);
        foreach (var line in _lines.Values)
        {
            var providers = GetAcceptable(line, now).FindAll(provider => !IsAtLimit(provider.State, line));
            foreach (var (candidate, state) in providers)
            {
                // With many providers, each gets few requests until it has shown that it has many slots.
                var share = Math.Max(state.Running + 1, 4 * QueueLimits.MaxSlotRequests / providers.Count);
                demand[state] = demand.GetValueOrDefault(state) + Math.Clamp(GetRoom(line, candidate, state, now), 0, Math.Min(line.Count, share));
            }
        }

        var targetsPerPeer = demand.Keys.CountBy(state => state.Target.Peer).ToDictionary();
        foreach (var (state, count) in demand)
        {
            // Each request takes one of the streams that a peer allows.
            var max =
                state.IsAbsent || state.IsPaused
                    ? 1
                    : Math.Clamp(2 * QueueLimits.MaxSlotRequests / targetsPerPeer[state.Target.Peer], 1, QueueLimits.MaxSlotRequests);
            SetRequests(state, Math.Min(count, max), now);
        }
    }

    private void SetRequests(TargetState state, int count, TimeSpan now)
    {
        while (state.UnclaimedRequests > count)
        {
            _effects.Add(new QueueEffect.Withdraw(state.Withdraw(now)));
        }

        while (state.UnclaimedRequests < count && IsDue(state.PausedUntil, now))
        {
            state.Requests[++_sequence] = 0;
            _effects.Add(new QueueEffect.Request(_sequence, state.Target));
        }

        state.Window?.SetWanted(count > 0, now);
        _ = count > 0 || state.Requests.Count > 0 ? _requested.Add(state) : _requested.Remove(state);
    }

    // Work that has not run yet gets the whole timeout, or a probe.
    private void ExpireOutage(WaitingLine line, TimeSpan now)
    {
        if (HasTimedOut(since: default))
        {
            var expired = line.ByAge.Where(item => item.Work.FailedAgo is not null || HasTimedOut(item.At)).ToList();
            expired.ForEach(item => RefuseUnrecovered(line, item.Work, QueueLimits.OutageTimeout));
        }

        ExpireBadItems(line, now);

        bool HasTimedOut(TimeSpan since) =>
            line.Providers.TrueForAll(provider =>
                provider.State.IsAbsent ? !(now - provider.State.TroubleSince < QueueLimits.OutageTimeout) : provider.State.Breaker.HasTimedOut(since)
            );
    }

    // Such work uses probes instead of its last attempt, because its workers are paused.
    private void ExpireBadItems(WaitingLine line, TimeSpan now)
    {
        if (!line.Providers.TrueForAll(provider => provider.State is { IsPaused: true, Running: 0 } or { IsAbsent: true }))
        {
            return;
        }

        var workers = line.Providers.ConvertAll(provider => provider.State);
        var waiting = _lines.Values.Where(other => other.Providers.Exists(its => workers.Contains(its.State))).SelectMany(other => other.Items);
        if (AreAllRetried(waiting) || waiting.Take(2).ToList() is [{ IsWholeTask: true }])
        {
            var pausedAt = workers.Max(worker => worker.Breaker.OpenedAt);
            var expired = line.Items.Where(work => GetFailingSince(work, pausedAt) is { } since && IsDue(since + QueueLimits.BadItemTimeout, now));
            expired.ToList().ForEach(work => RefuseUnrecovered(line, work, QueueLimits.BadItemTimeout));
        }
    }

    private bool AreAllRetried(IEnumerable<QueuedWork> waiting) => waiting.All(work => _failedItems.GetRetriedAt(work) is not null);

    // Work counts from its own first failure. Probes are too rare to reach each of many retried items, so those count from the pause at the latest.
    private TimeSpan? GetFailingSince(QueuedWork work, TimeSpan pausedAt)
    {
        TimeSpan? failedAt = _failedAt.TryGetValue(work, out var at) ? at : null;
        TimeSpan? heldSince = _failedItems.GetRetriedAt(work) is { } retriedAt ? Max(retriedAt, pausedAt) : null;
        return failedAt < heldSince ? failedAt : heldSince ?? failedAt;
    }

    private void RefuseUnrecovered(WaitingLine line, QueuedWork work, TimeSpan timeout)
    {
        if (work.FailedAgo is not null)
        {
            _failedItems.Add(work);
        }

        Refuse(work, CallQueue.Unrecovered(line.Error!.ShowTo(work), timeout));
    }

    private void Expire(WaitingLine line, TimeSpan now)
    {
        if (
            _isStopping
            && !line.Terms.IsDurable
            && line.Providers.TrueForAll(provider => provider.State.IsFull || provider.State.IsPaused || IsAtLimit(provider.State, line))
        )
        {
            RefuseAll(line, CallQueue.Stopping);
        }

        // The first item may be waiting for the slot of its probe.
        if (line.Terms.AbsenceTimeout == TimeSpan.Zero && line.Count > 0 && line.Error is not null && GetAcceptable(line, now).Count == 0)
        {
            RefuseAll(line, CallQueue.Absent);
        }

        if (line.Terms.AbsenceTimeout is { } timeout && line.Reason is WaitReason.Absent or WaitReason.NoProvider)
        {
            var since = line.Providers.Max(provider => provider.State.TroubleSince) ?? line.HadProvidersAt;
            if (IsDue(since + timeout, now))
            {
                RefuseAll(line, CallQueue.Absent);
            }
        }

        line.AdvancedAt = line.Providers.Aggregate(line.AdvancedAt, (latest, provider) => Max(latest, provider.State.ServedAt));

        // Running work has its own timeout, so a long step does not fail the steps behind it.
        var mayStandStill = line.Terms.EndsAtStandstill && line.Providers.TrueForAll(provider => provider.State.Running == 0);
        while (mayStandStill && line.Count > 0 && IsDue(Max(line.Oldest.At, line.AdvancedAt) + QueueLimits.StandstillTimeout, now))
        {
            Refuse(line.Oldest.Work, CallQueue.Standstill);
        }
    }

    // The index does not notify the queue, so a line also repeats its search, less often as it ages.
    private void SearchIfDue(WaitingLine line, TimeSpan now)
    {
        line.IsOutdated |= line.Providers.Exists(provider => provider.Candidate.Track is { } selected && HasChanged(selected, GetWindow(provider.State), now));
        var age = line.IsOutdated ? TimeSpan.Zero : line.SearchedAt - line.CreatedAt;
        var interval = age < MaxSearchInterval ? Max(age, MinSearchInterval) : MaxSearchInterval;
        if (line is { Count: > 0, IsSearching: false, Terms.SearchAsync: not null } && IsDue(line.SearchedAt + interval, now))
        {
            line.IsSearching = true;
            line.IsOutdated = false;
            _effects.Add(new QueueEffect.Search(line));
        }
    }

    private void ReportReason(WaitingLine line)
    {
        var reason = line.Reason;
        var uninformed = reason == line.ReportedReason ? _arrived.Where(work => _waiting.GetValueOrDefault(work) == line) : line.Items;
        _effects.AddRange(uninformed.Select(work => new QueueEffect.Report(work, reason, line.Error?.ShowTo(work))));
        line.ReportedReason = reason;
    }

    /// <summary>Returns whether a time has come. Otherwise the queue wakes at that time.</summary>
    private bool IsDue(TimeSpan at, TimeSpan now)
    {
        if (at > now && (WakeAt is null || at < WakeAt))
        {
            WakeAt = at;
        }

        return at <= now;
    }

    private void RefuseAll(WaitingLine line, Refusal refusal) => line.Items.ToList().ForEach(work => Refuse(work, refusal));

    private void Refuse(QueuedWork work, Refusal refusal)
    {
        StopWaiting(work);
        _failedAt.Remove(work);
        _effects.Add(new QueueEffect.Refuse(work, refusal));
    }

    private void StopWaiting(QueuedWork work)
    {
        if (_waiting.Remove(work, out var line))
        {
            line.Remove(work);
            if (line.Count == 0)
            {
                _lines.Remove(GetKey(work));
            }
        }
    }

    private void AddRunning(TargetState state, int change)
    {
        _runningByPeer.Remove(state.Target.Peer, out var count);
        if (count + change > 0)
        {
            _runningByPeer[state.Target.Peer] = count + change;
        }
    }

    private TargetState? FindOpen(QueueEffect.Request request) =>
        _targets.GetValueOrDefault(request.Target) is { } state && state.Requests.ContainsKey(request.Id) ? state : null;

    private bool IsUnused(TargetState state) => state.IsIdle && !_lines.Values.Any(line => line.Providers.Exists(provider => provider.State == state));

    private List<(QueueCandidate Candidate, TargetState State)> Resolve(IReadOnlyList<QueueCandidate> candidates)
    {
        if (_targets.Count > QueueLimits.MaxRememberedTargets)
        {
            _targets.Values.Where(IsUnused).ToList().ForEach(state => _targets.Remove(state.Target));
        }

        foreach (var candidate in candidates.Where(candidate => !_targets.ContainsKey(candidate.Target)))
        {
            _targets[candidate.Target] = new TargetState(candidate.Target);
        }

        return [.. candidates.Select(candidate => (candidate, _targets[candidate.Target]))];
    }
}
