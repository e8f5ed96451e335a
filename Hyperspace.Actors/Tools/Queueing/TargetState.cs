using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>The caller's knowledge of one provider's slots and failures. Times are durations since the queue started.</summary>
/// <remarks>A provider gives a caller's oldest grant to that caller's next call, so grants are counted instead of being assigned to calls.</remarks>
internal sealed class TargetState(SlotTarget target)
{
    private const int TroubleToPauseRatio = 8;
    private const int MaxBrokenOffers = 3;
    private const int CooldownToRunRatio = 4;
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(250);

    // The number of concurrent calls that need no grant, because the provider probably has slots for them.
    private int _reportedSlots = 1;

    // The number of grants for which a call is on its way.
    private int _claims;

    // The number of running calls that began before an outage, and may have lost their slots.
    private int _interrupted;

    // The number of calls that can still have taken a grant, with or without a claim.
    private int _unmatchedCalls;

    // The number of times that the provider has refused calls after offering slots, since it last ran one.
    private int _brokenOffers;

    // The time until which a claimed grant may be unused, because its call took the grant of a request that was being withdrawn.
    private TimeSpan _claimsUncertainUntil;

    public SlotTarget Target => target;

    public int Running { get; private set; }

    /// <summary>The open slot requests, oldest first. A granted request has the number of calls that the provider then allowed, and any other 0.</summary>
    public OrderedDictionary<long, int> Requests { get; } = [];

    /// <summary>The number of open slot requests that no call has claimed.</summary>
    public int UnclaimedRequests => Requests.Count - _claims;

    public bool IsIdle => Running == 0 && Requests.Count == 0;

    /// <summary>Whether the provider's last report was that it has no free slot.</summary>
    public bool IsFull { get; private set; }

    public bool IsAbsent { get; private set; }

    /// <summary>The time since which the provider has neither run nor queued work, or null.</summary>
    public TimeSpan? TroubleSince { get; private set; }

    /// <summary>The time before which no slot request is sent.</summary>
    public TimeSpan PausedUntil { get; private set; }

    /// <summary>The breaker. A model's opens at once, because its clients retry only a few times.</summary>
    public CircuitBreaker Breaker { get; } = new(target.IsModel ? 1 : QueueLimits.FailuresBeforePause);

    /// <summary>The error of the latest failure. Null if the provider was only slow or rejected its input, which waiting does not repair.</summary>
    public ProviderError? Error { get; private set; }

    /// <summary>Whether the provider gets only probes, even if there is no other.</summary>
    public bool IsPaused => Breaker.IsOpen && Error is not null;

    /// <summary>The time of the latest failure that the work itself caused, or null.</summary>
    public TimeSpan? BadItemAt { get; set; }

    /// <summary>The start of failures that may be an outage, or null. Failures beside a known bad item are likely bad items too.</summary>
    public TimeSpan? DoubtedSince => Error is null || BadItemAt >= Breaker.DoubtedSince ? null : Breaker.DoubtedSince;

    /// <summary>The window, or null if the provider is no worker of this peer's steps.</summary>
    public WorkerWindow? Window { get; set; }

    /// <summary>The time before which a failing provider gets no probe while a healthy one is present.</summary>
    public TimeSpan YieldsUntil { get; private set; }

    /// <summary>The sum of <see cref="QueueCandidate.TrialShare"/> over the work that others have had since this provider's last turn.</summary>
    public double TrialCredit { get; set; }

    /// <summary>The time at which the provider last had some of this peer's work.</summary>
    public TimeSpan ServedAt { get; private set; }

    /// <summary>The time of the first refusal since the provider last ran some work, or null.</summary>
    public TimeSpan? RefusingSince { get; private set; }

    private int Grants => Requests.Values.Count(allowed => allowed > 0);

    // A request can overtake a call without a grant. That call takes the grant, which must therefore not start another.
    private bool HasGrant => Grants > _claims && IsBelowAllowance;

    private bool IsBelowAllowance => Grants > 0 && Running - _interrupted < Requests.Values.Max();

    /// <summary>Returns whether the provider probably has a slot for another call.</summary>
    public bool HasSlot(TimeSpan now)
    {
        // Each refused call has signed a voucher, so a provider that keeps breaking its offers gets one call at a time.
        var mayTakeMore = Running == 0 || _brokenOffers < MaxBrokenOffers;
        return mayTakeMore && (HasGrant || MayHaveUnusedGrant(now) || Running < _reportedSlots);
    }

    /// <summary>Takes a slot. Returns whether the provider has granted it.</summary>
    public bool Start(bool needsSlot)
    {
        var isGranted = needsSlot && HasGrant;
        _unmatchedCalls = Math.Min(_unmatchedCalls + 1, QueueLimits.MaxLocalCalls);
        _claims += isGranted ? 1 : 0;
        Running++;
        return isGranted;
    }

    /// <summary>Assumes that an unused provider is idle again, so that its next call needs no slot request.</summary>
    public void AssumeIdle(TimeSpan now)
    {
        _reportedSlots = Math.Max(_reportedSlots, 1);
        IsFull = false;
        IsAbsent = false;
        if (now - PausedUntil > QueueLimits.RestartTimeout)
        {
            TroubleSince = null;
            RefusingSince = null;
        }
    }

    /// <summary>Ends a turn. Returns false if the open requests are useless, because the provider does not honor them.</summary>
    public bool End(TurnOutcome outcome, bool wasGranted, TimeSpan now)
    {
        Running--;
        _interrupted = Math.Max(0, _interrupted - 1);
        var isGrantLeft = wasGranted && outcome is TurnOutcome.Unused or TurnOutcome.Broken;
        _claims = Math.Clamp(isGrantLeft ? _claims - 1 : _claims, 0, Running);
        if (outcome is TurnOutcome.Busy or TurnOutcome.Absent or TurnOutcome.Outdated)
        {
            return OnRefused(outcome != TurnOutcome.Busy, wasGranted, now);
        }

        ServedAt = now;
        if (outcome != TurnOutcome.Unused)
        {
            _brokenOffers = 0;
            RefusingSince = null;
            TroubleSince = IsAbsent ? now : null;
        }

        return true;
    }

    /// <summary>Counts a failure. The longer it held its work, the later the provider may delay other work with a probe.</summary>
    public void OnFailed(ProviderError? error, TimeSpan startedAt, TimeSpan now)
    {
        Breaker.OnFailed(startedAt, now);
        Error = error;
        var cooldown = TimeSpan.FromTicks(Math.Min(CooldownToRunRatio * (now - startedAt).Ticks, QueueLimits.SlowWorkerCooldown.Ticks));
        YieldsUntil = error is null ? now + QueueLimits.Cooldown : Breaker.ProbeAt + cooldown;
    }

    /// <summary>Counts a step that timed out or lost to its backup. It counts twice, because it cost more time than an error.</summary>
    public void OnSlow(TimeSpan now)
    {
        OnFailed(error: null, now, now);
        OnFailed(error: null, now, now);
        YieldsUntil = now + QueueLimits.SlowWorkerCooldown;
    }

    /// <summary>Applies a frame of an open slot request.</summary>
    public void OnStatus(long request, SlotStatus status, TimeSpan now)
    {
        if (status.State is not (SlotState.Granted or SlotState.Open))
        {
            SetFull(status.State == SlotState.Absent, now);
            TroubleSince = IsAbsent ? TroubleSince ?? now : null;
            return;
        }

        var allowed = (int)Math.Clamp((long)status.Held + status.Free, 1, int.MaxValue);
        _reportedSlots = status.Free > 0 ? allowed : 0;
        IsFull &= status.Free == 0;
        IsAbsent = false;
        if (status.State == SlotState.Granted)
        {
            Requests[request] = allowed;
        }
        else
        {
            Remove(request);
            PausedUntil = now + MinPause;
        }
    }

    /// <summary>Applies the end of an open slot request.</summary>
    public void OnEnded(long request, bool isUnreachable, TimeSpan now)
    {
        if (isUnreachable || Requests[request] == 0 || _unmatchedCalls == 0)
        {
            Pause(isUnreachable || IsAbsent, now);
        }
        else
        {
            _unmatchedCalls--;
            _claims = Math.Max(0, _claims - 1);
        }

        Remove(request);
    }

    /// <summary>Ends the pause of a provider that has connected again.</summary>
    public void OnConnected(TimeSpan now)
    {
        _interrupted = Running;
        PausedUntil = now;
        TroubleSince = IsAbsent ? now : null;
    }

    /// <summary>Removes and returns the newest request, preferably one without a grant.</summary>
    public long Withdraw(TimeSpan now)
    {
        _claimsUncertainUntil = now + QueueLimits.GrantLifetime;
        var request = Requests.MaxBy(open => (open.Value == 0, open.Key)).Key;
        Remove(request);
        return request;
    }

    private static TimeSpan Clamp(TimeSpan pause) => TimeSpan.FromTicks(Math.Clamp(pause.Ticks, MinPause.Ticks, QueueLimits.RestartTimeout.Ticks));

    private bool MayHaveUnusedGrant(TimeSpan now) => now < _claimsUncertainUntil && IsBelowAllowance;

    private bool OnRefused(bool isAbsent, bool wasGranted, TimeSpan now)
    {
        // Calls that were sent together count as one broken offer.
        var hasBrokenOffer = _reportedSlots > 0 || (wasGranted ? PausedUntil <= now : MayHaveUnusedGrant(now));
        _brokenOffers += hasBrokenOffer ? 1 : 0;
        _claimsUncertainUntil = default;
        RefusingSince ??= now;
        if (!isAbsent && !wasGranted && _brokenOffers < MaxBrokenOffers)
        {
            SetFull(isAbsent: false, now);
            return true;
        }

        Pause(isAbsent, now);
        return false;
    }

    private void Remove(long request)
    {
        Requests.Remove(request);
        _claims = Math.Min(_claims, Grants);
    }

    private void SetFull(bool isAbsent, TimeSpan now)
    {
        // A provider that has been back for a while begins a new outage.
        if (!IsAbsent && now - PausedUntil > QueueLimits.GrantLifetime)
        {
            TroubleSince = null;
        }

        _reportedSlots = 0;
        IsFull = true;
        IsAbsent = isAbsent;
        _interrupted = isAbsent ? Running : _interrupted;
    }

    // A provider that keeps no request cannot wake the queue, so it must be asked again.
    private void Pause(bool isAbsent, TimeSpan now)
    {
        SetFull(isAbsent, now);
        TroubleSince ??= now;
        PausedUntil = now + Clamp(((now - TroubleSince.Value) / TroubleToPauseRatio) + (MinPause * _brokenOffers));
    }
}
