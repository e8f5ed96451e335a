using System.Net;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The rate and concurrency limits for inbound connection upgrades.</summary>
/// <param name="PerSecond">The maximum average number of upgrades per second. The burst size is twice this value.</param>
/// <param name="MaxConcurrent">The maximum number of concurrent upgrades.</param>
internal readonly record struct InboundLimits(int PerSecond, int MaxConcurrent);

/// <summary>
/// Limits the rate and concurrency of inbound connection upgrades, both in total and per IP group (one IPv4 address or IPv6 /64). A connection that exceeds its
/// group's limit is rejected without counting toward the total limit.
/// </summary>
internal sealed class InboundConnectionLimiter(InboundLimits total, InboundLimits perIp, TimeProvider time)
{
    private const int SweepThreshold = 1024;

    private readonly Lock _gate = new();
    private readonly Bucket _total = new(total, time);
    private readonly Dictionary<IPAddress, Bucket> _byIp = [];

    /// <summary>The number of IP groups (IPv4 addresses or IPv6 /64 prefixes) being tracked.</summary>
    public int TrackedGroupCount
    {
        get
        {
            lock (_gate)
            {
                return _byIp.Count;
            }
        }
    }

    /// <summary>
    /// Returns whether a connection from the given IP group (IPv4 address or IPv6 /64) may be upgraded. If so, call <see cref="Leave"/> after the upgrade. If
    /// the group is null, only the total limits apply.
    /// </summary>
    public bool TryEnter(IPAddress? group)
    {
        lock (_gate)
        {
            Bucket? groupBucket = null;
            if (group is not null && !_byIp.TryGetValue(group, out groupBucket))
            {
                groupBucket = new Bucket(perIp, time);
            }

            if ((groupBucket is not null && !groupBucket.HasCapacity()) || !_total.HasCapacity())
            {
                return false;
            }

            _total.Take();
            if (groupBucket is not null)
            {
                groupBucket.Take();
                _byIp[group!] = groupBucket;
                Sweep();
            }

            return true;
        }
    }

    /// <summary>Releases the slot of a finished upgrade.</summary>
    public void Leave(IPAddress? group)
    {
        lock (_gate)
        {
            _total.Running--;
            if (group is not null)
            {
                _byIp[group].Running--;
            }
        }
    }

    /// <summary>
    /// Removes the token buckets that are full and have no connection upgrade in progress. There is one bucket per IPv4 address or IPv6 /64. Only the buckets
    /// of recently active addresses remain. Their number is bounded, because the overall rate of new connections is limited.
    /// </summary>
    private void Sweep()
    {
        if (_byIp.Count >= SweepThreshold)
        {
            foreach (var (group, bucket) in _byIp)
            {
                if (bucket.IsIdle())
                {
                    _byIp.Remove(group);
                }
            }
        }
    }

    private sealed class Bucket(InboundLimits limits, TimeProvider time)
    {
        private double _tokens = 2.0 * limits.PerSecond;
        private long _refilledAt = time.GetTimestamp();

        public int Running { get; set; }

        public bool HasCapacity()
        {
            Refill();
            return _tokens >= 1 && Running < limits.MaxConcurrent;
        }

        public bool IsIdle()
        {
            Refill();
            return Running == 0 && _tokens >= 2.0 * limits.PerSecond;
        }

        public void Take()
        {
            _tokens--;
            Running++;
        }

        private void Refill()
        {
            var now = time.GetTimestamp();
            _tokens = Math.Min(2.0 * limits.PerSecond, _tokens + time.GetElapsedTime(_refilledAt, now).TotalSeconds * limits.PerSecond);
            _refilledAt = now;
        }
    }
}
