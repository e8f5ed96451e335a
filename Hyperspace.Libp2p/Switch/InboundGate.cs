using System.Net;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The rate and concurrency limits for inbound connection upgrades.</summary>
/// <param name="PerSecond">The maximum average number of upgrades per second. The burst size is twice this value.</param>
/// <param name="AtOnce">The maximum number of concurrent upgrades.</param>
internal readonly record struct InboundLimits(int PerSecond, int AtOnce);

/// <summary>
/// Limits the rate and concurrency of inbound connection upgrades, in total and per IP group. Connections rejected by their group's limit do not consume the
/// shared capacity.
/// </summary>
internal sealed class InboundGate(InboundLimits all, InboundLimits perIp, TimeProvider time)
{
    private const int SweepAt = 1024;

    private readonly Lock _gate = new();
    private readonly Bucket _all = new(all, time);
    private readonly Dictionary<IPAddress, Bucket> _byIp = [];

    /// <summary>The number of tracked IP groups.</summary>
    public int Tracked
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
    /// Returns whether a connection from the IP group may be upgraded. If so, call <see cref="Leave"/> after the upgrade. If the group is null, only the total
    /// limits apply.
    /// </summary>
    public bool TryEnter(IPAddress? group)
    {
        lock (_gate)
        {
            Bucket? own = null;
            if (group is not null && !_byIp.TryGetValue(group, out own))
            {
                own = new Bucket(perIp, time);
            }

            if ((own is not null && !own.HasRoom()) || !_all.HasRoom())
            {
                return false;
            }

            _all.Take();
            if (own is not null)
            {
                own.Take();
                _byIp[group!] = own;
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
            _all.Running--;
            if (group is not null)
            {
                _byIp[group].Running--;
            }
        }
    }

    /// <summary>Evicts idle, fully refilled buckets. The total rate limit bounds the number of remaining buckets.</summary>
    private void Sweep()
    {
        if (_byIp.Count >= SweepAt)
        {
            foreach (var (group, bucket) in _byIp)
            {
                if (bucket.IsFresh())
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

        public bool HasRoom()
        {
            Refill();
            return _tokens >= 1 && Running < limits.AtOnce;
        }

        public bool IsFresh()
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
