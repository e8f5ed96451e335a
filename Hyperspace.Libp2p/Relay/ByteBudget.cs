namespace Hyperspace.Libp2p.Relay;

/// <summary>Tracks how many more bytes a relay circuit may carry in one direction.</summary>
/// <param name="limit">The limit in bytes, or 0 for no limit.</param>
internal struct ByteBudget(ulong limit)
{
    private readonly bool _limited = limit > 0;
    private ulong _remaining = limit;

    /// <summary>
    /// Deducts up to <paramref name="count"/> bytes from the budget and returns the number deducted. If the result is less than requested, the data limit has
    /// been exceeded.
    /// </summary>
    public int Take(int count)
    {
        if (!_limited)
        {
            return count;
        }

        var taken = (int)Math.Min(_remaining, (ulong)count);
        _remaining -= (ulong)taken;
        return taken;
    }
}
