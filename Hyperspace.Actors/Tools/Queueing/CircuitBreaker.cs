namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>
/// Counts consecutive failures between one caller and one provider. An open breaker allows single calls, called probes, with a growing pause. One success
/// closes it. Times are durations since any fixed start.
/// </summary>
/// <param name="threshold">The number of consecutive failures that open the breaker.</param>
internal sealed class CircuitBreaker(int threshold)
{
    private const double PauseGrowth = 1.3;
    private const int MinProbes = 3;
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxGap = TimeSpan.FromMinutes(1);

    private long _failures;
    private long _probes;
    private TimeSpan _firstStartedAt;
    private TimeSpan _failedAt;
    private TimeSpan? _succeededAt;
    private TimeSpan? _closedAt;

    public bool IsOpen => _failures >= threshold;

    /// <summary>Whether the latest call has succeeded.</summary>
    public bool IsSucceeding => _failures == 0 && _succeededAt is not null;

    /// <summary>The start of failures that are too few to tell an outage from a bad item, or null.</summary>
    public TimeSpan? DoubtedSince => _failures > 0 && !IsOpen ? _firstStartedAt : null;

    /// <summary>The start of an open breaker's outage.</summary>
    public TimeSpan OpenedAt { get; private set; }

    /// <summary>The time from which an open breaker allows its next probe.</summary>
    public TimeSpan ProbeAt { get; private set; }

    private TimeSpan Pause => TimeSpan.FromSeconds(Math.Min(MinPause.TotalSeconds * Math.Pow(PauseGrowth, _probes), QueueLimits.MaxProbeInterval.TotalSeconds));

    /// <summary>Returns whether probes have kept failing for <see cref="QueueLimits.OutageTimeout"/> after a time.</summary>
    public bool HasTimedOut(TimeSpan since = default) =>
        IsOpen && _probes >= MinProbes && _failedAt - (since > OpenedAt ? since : OpenedAt) >= QueueLimits.OutageTimeout;

    /// <summary>Returns whether a call has succeeded after a time, and the breaker has stayed closed.</summary>
    public bool WasHealthySince(TimeSpan time) => !IsOpen && _succeededAt >= time && !(_closedAt >= time);

    /// <summary>Returns an independent copy, so that immutable state can hold a breaker.</summary>
    public CircuitBreaker Copy() => (CircuitBreaker)MemberwiseClone();

    /// <summary>Records that a call starts. Returns whether it is a probe.</summary>
    public bool OnStarted(TimeSpan now)
    {
        if (IsOpen)
        {
            _probes++;
            ProbeAt = now + Pause;
        }

        return IsOpen;
    }

    public void OnFailed(TimeSpan startedAt, TimeSpan now)
    {
        // Time without calls is no evidence of an outage.
        var isNew = startedAt - _failedAt > MaxGap;
        _failures = isNew && !IsOpen ? 0 : _failures;
        OpenedAt = isNew || !IsOpen ? now : OpenedAt;
        _firstStartedAt = _failures == 0 ? startedAt : _firstStartedAt;
        _failures++;
        _failedAt = now;
        ProbeAt = now + Pause;
    }

    public void OnSucceeded(TimeSpan startedAt, TimeSpan now)
    {
        // A call from before the failures does not show that they have ended.
        if (_failures > 0 && startedAt < _firstStartedAt)
        {
            return;
        }

        _closedAt = IsOpen ? now : _closedAt;
        _succeededAt = now;
        _failures = 0;
        _probes = 0;
    }
}
