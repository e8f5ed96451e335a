namespace Hyperspace.Libp2p.Relay;

/// <summary>Tracks the remaining data limit for one direction of a relay circuit.</summary>
/// <param name="limit">The limit in bytes, or 0 for no limit.</param>
internal struct ByteBudget(ulong limit)
{
    private readonly bool _limited = limit > 0;
    private ulong _remaining = limit;

    /// <summary>Consumes up to <paramref name="count"/> bytes and returns the number allowed. A smaller result means that the limit was exceeded.</summary>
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
