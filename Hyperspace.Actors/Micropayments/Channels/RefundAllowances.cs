using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Counts refunds against separate daily allowances. A restart resets them. When the table is full, the least used allowance is forgotten, so that new
/// identities can take nothing from another buyer. This type is thread-safe.
/// </summary>
internal sealed class RefundAllowances(TimeProvider time)
{
    private const double MaxUsage = 2;
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Allowance> _allowances = [];

    /// <summary>Returns whether an allowance has room for a refund.</summary>
    /// <param name="key">The allowance's owner.</param>
    /// <param name="micro">The refund's amount, which earlier purchases can cover.</param>
    /// <param name="weight">The number of <see cref="ChannelLimits.RefundsPerWindow"/> that the refund uses otherwise.</param>
    public bool Covers(string key, ulong micro, double weight)
    {
        lock (_gate)
        {
            return !_allowances.TryGetValue(key, out var allowance) || allowance.EarnedMicro >= micro || allowance.Daily.Covers(weight, time.GetUtcNow());
        }
    }

    /// <summary>Counts a refund. Concurrent calls can overdraw an allowance, which then needs up to a day to recover.</summary>
    public void Spend(string key, ulong micro, double weight)
    {
        lock (_gate)
        {
            var allowance = GetOrAdd(key);
            if (allowance.EarnedMicro >= micro)
            {
                allowance.EarnedMicro -= micro;
            }
            else if (allowance.Daily.GetUsage(time.GetUtcNow()) < MaxUsage)
            {
                allowance.Daily.Spend(weight, time.GetUtcNow());
            }
        }
    }

    /// <summary>Adds the price of a successful call to an allowance.</summary>
    public void Earn(string key, ulong micro)
    {
        lock (_gate)
        {
            GetOrAdd(key).EarnedMicro += micro;
        }
    }

    private Allowance GetOrAdd(string key)
    {
        if (_allowances.TryGetValue(key, out var known))
        {
            return known;
        }

        if (_allowances.Count == ChannelLimits.MaxChannels)
        {
            var now = time.GetUtcNow();
            _allowances.Remove(_allowances.MinBy(entry => (entry.Value.Daily.GetUsage(now), entry.Value.EarnedMicro)).Key);
        }

        return _allowances[key] = new();
    }

    private sealed class Allowance
    {
        public TokenBucket Daily { get; } = new(ChannelLimits.RefundsPerWindow, ChannelLimits.RefundWindow);

        public ulong EarnedMicro { get; set; }
    }
}
