using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>
/// Limits the traffic and processing time that each address block can cause. A small request can have a large response, so without this limit one caller could
/// use up an index peer's traffic cap in a minute. This type does no I/O and is not thread-safe.
/// </summary>
internal sealed class CallerAllowances
{
    private readonly Dictionary<object, TokenBucket> _buckets = [];

    /// <summary>Returns whether an address block has allowance left.</summary>
    public bool Admits(object source, DateTimeOffset now) => (_buckets.GetValueOrDefault(source)?.GetUsage(now) ?? 0) < 1;

    /// <summary>Charges a request's bytes and processing time to an address block. If the table is full, the block with the lowest usage is evicted.</summary>
    public void Charge(object source, int bytes, TimeSpan elapsed, DateTimeOffset now)
    {
        if (!_buckets.TryGetValue(source, out var bucket) && _buckets.Count >= IndexLimits.MaxTrackedCallers)
        {
            _buckets.Remove(_buckets.MinBy(other => other.Value.GetUsage(now)).Key);
        }

        // The time is bounded, because it can include a suspension of this machine.
        var cost = bytes + (long)(Math.Min(elapsed.TotalSeconds, 10) * IndexLimits.CallerBytesPerSecondOfWork);
        (bucket ?? (_buckets[source] = new(IndexLimits.CallerBytesPerDay, TimeSpan.FromDays(1)))).Spend(cost, now);
    }
}
