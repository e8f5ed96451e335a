namespace Hyperspace.Actors.Indexing;

/// <summary>
/// Limits the traffic and processing time that each address block can cause. A small request can have a large response, so without this limit one caller could
/// use up an index peer's traffic cap in a minute. This type does no I/O and is not thread-safe.
/// </summary>
internal sealed class CallerAllowances
{
    private readonly Dictionary<object, DateTimeOffset> _refilledAt = [];

    /// <summary>Returns whether an address block has allowance left.</summary>
    public bool Admits(object source, DateTimeOffset now) => _refilledAt.GetValueOrDefault(source) < now.AddDays(1);

    /// <summary>Charges a request's bytes and processing time to an address block. If the table is full, the block with the lowest usage is evicted.</summary>
    public void Charge(object source, int bytes, TimeSpan elapsed, DateTimeOffset now)
    {
        if (!_refilledAt.TryGetValue(source, out var refilledAt) && _refilledAt.Count >= IndexLimits.MaxTrackedCallers)
        {
            _refilledAt.Remove(_refilledAt.MinBy(other => other.Value).Key);
        }

        // The time is bounded, because it can include a suspension of this machine.
        var cost = bytes + (long)(Math.Min(elapsed.TotalSeconds, 10) * IndexLimits.CallerBytesPerSecondOfWork);
        _refilledAt[source] = (refilledAt > now ? refilledAt : now).AddTicks(cost * (TimeSpan.TicksPerDay / IndexLimits.CallerBytesPerDay));
    }
}
