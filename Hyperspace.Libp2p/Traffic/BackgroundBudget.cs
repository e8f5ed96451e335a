namespace Hyperspace.Libp2p.Traffic;

/// <summary>The state of a <see cref="BackgroundBudget"/>.</summary>
/// <param name="BytesPerDay">The cap, or null if there is none.</param>
/// <param name="Spent">The background bytes sent and received since the start.</param>
/// <param name="IsServingPaused">Whether background work for strangers is refused.</param>
/// <param name="IsOwnPaused">Whether this peer's own background work is skipped too.</param>
/// <param name="ResumesIn">The time until serving resumes if no more bytes are charged. Zero unless serving is paused.</param>
public readonly record struct BudgetState(long? BytesPerDay, long Spent, bool IsServingPaused, bool IsOwnPaused, TimeSpan ResumesIn);

/// <summary>
/// Caps background traffic with two token buckets that refill at the same rate. The first bucket counts all background bytes. When it is empty, work for
/// strangers pauses. The second bucket counts only this peer's own background bytes. When it is empty, this peer's own background work pauses. Strangers
/// therefore get only the unused budget, and cannot pause this peer's work. This type is thread-safe.
/// </summary>
/// <param name="time">The time provider.</param>
public sealed class BackgroundBudget(TimeProvider time)
{
    private readonly Lock _gate = new();
    private long _updatedAt = time.GetTimestamp();
    private long? _bytesPerDay;
    private long _allBytes;
    private long _ownBytes;
    private Bucket _all;
    private Bucket _own;

    /// <summary>The current state.</summary>
    public BudgetState State
    {
        get
        {
            lock (_gate)
            {
                Update();
                return new BudgetState(_bytesPerDay, _all.Charged, _all.IsPaused, _own.IsPaused, _all.ResumesIn);
            }
        }
    }

    /// <summary>Sets the cap on the bytes sent and received per day, or removes it. A new cap starts with full buckets.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The cap is not positive.</exception>
    public void SetCap(long? bytesPerDay)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(bytesPerDay ?? 1, nameof(bytesPerDay));
        lock (_gate)
        {
            if (bytesPerDay != _bytesPerDay)
            {
                Update();
                _bytesPerDay = bytesPerDay;
                _all = new Bucket(_all.Charged, 0, false);
                _own = new Bucket(_own.Charged, 0, false);
            }
        }
    }

    /// <summary>Charges bytes if they are background traffic.</summary>
    internal void Charge(TrafficKind kind, long bytes)
    {
        if (kind is TrafficKind.Own or TrafficKind.Served)
        {
            Interlocked.Add(ref _allBytes, bytes);
            Interlocked.Add(ref _ownBytes, kind == TrafficKind.Own ? bytes : 0);
        }
    }

    private void Update()
    {
        var now = time.GetTimestamp();
        var elapsed = time.GetElapsedTime(_updatedAt, now);
        _updatedAt = now;
        _own = _own.Update(Interlocked.Read(ref _ownBytes), elapsed, _bytesPerDay);
        _all = _all.Update(Interlocked.Read(ref _allBytes), elapsed, _bytesPerDay);
    }

    /// <summary>A token bucket. Its deficit is expressed as the number of days needed to refill it.</summary>
    private readonly record struct Bucket(long Charged, double MissingDays, bool IsPaused)
    {
        private static readonly double EmptyAt = TrafficLimits.Burst.TotalDays;
        private static readonly double ResumeAt = EmptyAt - TrafficLimits.ResumeAfter.TotalDays;

        public TimeSpan ResumesIn => IsPaused ? TimeSpan.FromDays(MissingDays - ResumeAt) : TimeSpan.Zero;

        public Bucket Update(long charged, TimeSpan elapsed, long? bytesPerDay)
        {
            var missing = bytesPerDay is { } rate ? Math.Clamp(MissingDays - elapsed.TotalDays + ((double)(charged - Charged) / rate), 0, 2 * EmptyAt) : 0;
            return new Bucket(charged, missing, IsPaused ? missing > ResumeAt : missing >= EmptyAt);
        }
    }
}
