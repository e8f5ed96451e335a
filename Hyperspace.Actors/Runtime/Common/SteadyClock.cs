namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// A wall clock that ignores a very large jump of the system clock until the jump has lasted for a while. If the system clock were briefly a year ahead,
/// the peer would otherwise expire notes, run retention and sign records with future dates. None of that can be undone. This type is thread-safe.
/// </summary>
/// <param name="system">The system clock.</param>
public sealed class SteadyClock(TimeProvider system) : TimeProvider
{
    /// <summary>The smallest clock jump that is delayed. Smaller jumps apply immediately, because they are indistinguishable from waking from sleep.</summary>
    public static readonly TimeSpan MinHeldStep = TimeSpan.FromDays(14);

    /// <summary>The time for which a large clock jump is ignored.</summary>
    public static readonly TimeSpan HoldTime = TimeSpan.FromMinutes(2);

    private readonly Lock _gate = new();

    // The accepted wall time minus the monotonic time.
    private long _offsetTicks = system.GetUtcNow().UtcTicks - system.GetElapsedTime(0).Ticks;
    private long _heldSinceTicks;
    private volatile bool _isHolding;

    /// <inheritdoc/>
    public override long TimestampFrequency => system.TimestampFrequency;

    /// <inheritdoc/>
    public override long GetTimestamp() => system.GetTimestamp();

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        system.CreateTimer(callback, state, dueTime, period);

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow()
    {
        var wall = system.GetUtcNow();
        var monotonic = system.GetElapsedTime(0).Ticks;
        var offset = wall.UtcTicks - monotonic;
        if (!_isHolding && Math.Abs(offset - Volatile.Read(ref _offsetTicks)) < TimeSpan.TicksPerSecond)
        {
            return wall;
        }

        lock (_gate)
        {
            if (!_isHolding)
            {
                _heldSinceTicks = monotonic;
            }

            _isHolding = Math.Abs(offset - _offsetTicks) >= MinHeldStep.Ticks && monotonic - _heldSinceTicks < HoldTime.Ticks;
            Volatile.Write(ref _offsetTicks, _isHolding ? _offsetTicks : offset);
            return new DateTimeOffset(monotonic + _offsetTicks, TimeSpan.Zero);
        }
    }
}
