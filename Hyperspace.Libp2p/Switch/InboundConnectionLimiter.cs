using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The rate and concurrency limits for inbound connection upgrades.</summary>
/// <param name="PerSecond">The maximum average number of upgrades per second. The burst size is twice this value.</param>
/// <param name="MaxConcurrent">The maximum number of concurrent upgrades.</param>
internal readonly record struct InboundLimits(int PerSecond, int MaxConcurrent);

/// <summary>An inbound connection whose handshake has not finished.</summary>
/// <param name="Group">The IP group whose limits apply, or null if only the total limits apply.</param>
/// <param name="Source">The IP address of the remote host or of its relay, or null if it is unknown.</param>
/// <param name="Abort">Closes the connection.</param>
internal sealed record InboundUpgrade(IPAddress? Group, IPAddress? Source, Action Abort);

/// <summary>
/// Limits the rate and concurrency of inbound connection upgrades, both in total and per IP group (one IPv4 address or IPv6 /64). A connection that exceeds its
/// group's limit is rejected without counting toward the total limit. Hosts at which trusted peers were seen are exempt from the total rate,
/// and their upgrades are replaced last.
/// </summary>
internal sealed class InboundConnectionLimiter(InboundLimits total, InboundLimits perIp, TimeProvider time)
{
    private const int SweepThreshold = 1024;

    private readonly Lock _gate = new();
    private readonly Bucket _total = new(total with { MaxConcurrent = int.MaxValue }, time);
    private readonly List<(InboundUpgrade Upgrade, bool IsPreferred)> _running = [];
    private readonly OrderedDictionary<IPAddress, bool> _preferred = [];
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

    /// <summary>Records the address of a trusted peer.</summary>
    public void Prefer(IPAddress source)
    {
        lock (_gate)
        {
            if (_preferred.TryAdd(IpGroup.From(source), true) && _preferred.Count > SwitchLimits.MaxConnections)
            {
                _preferred.RemoveAt(0);
            }
        }
    }

    /// <summary>
    /// Returns whether a connection may be upgraded. If so, call <see cref="Leave"/> after the upgrade. At the concurrency limit, the oldest upgrade is
    /// aborted, so that idle sockets cannot block new connections.
    /// </summary>
    public bool TryEnter(InboundUpgrade upgrade)
    {
        InboundUpgrade? replaced = null;
        lock (_gate)
        {
            var group = upgrade.Group;
            var isPreferred = upgrade.Source is { } source && _preferred.ContainsKey(IpGroup.From(source));
            Bucket? groupBucket = null;
            if (group is not null && !_byIp.TryGetValue(group, out groupBucket))
            {
                groupBucket = new Bucket(perIp, time);
            }

            if ((groupBucket is not null && !groupBucket.HasCapacity()) || !(isPreferred || _total.HasCapacity()))
            {
                return false;
            }

            if (!isPreferred)
            {
                _total.Take();
            }

            if (groupBucket is not null)
            {
                groupBucket.Take();
                groupBucket.Running++;
                _byIp[group!] = groupBucket;
                Sweep();
            }

            if (_running.Count >= total.MaxConcurrent)
            {
                var oldest = Math.Max(0, _running.FindIndex(entry => !entry.IsPreferred));
                replaced = _running[oldest].Upgrade;
                _running.RemoveAt(oldest);
            }

            _running.Add((upgrade, isPreferred));
        }

        replaced?.Abort();
        return true;
    }

    /// <summary>Releases the slot of a finished upgrade.</summary>
    public void Leave(InboundUpgrade upgrade)
    {
        lock (_gate)
        {
            _running.RemoveAll(entry => ReferenceEquals(entry.Upgrade, upgrade));
            if (upgrade.Group is { } group)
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

        public void Take() => _tokens--;

        private void Refill()
        {
            var now = time.GetTimestamp();
            _tokens = Math.Min(2.0 * limits.PerSecond, _tokens + time.GetElapsedTime(_refilledAt, now).TotalSeconds * limits.PerSecond);
            _refilledAt = now;
        }
    }
}
