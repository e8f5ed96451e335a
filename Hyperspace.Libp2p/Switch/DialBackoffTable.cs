using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Tracks the dial backoff for each address of each peer. The delay doubles with each failure, up to a maximum. Each delay is randomly reduced by up to half,
/// so that many peers do not retry simultaneously. When the table is full, the oldest failure is evicted.
/// </summary>
internal sealed class DialBackoffTable(TimeSpan initialBackoff, TimeSpan maxBackoff, int maxEntries, TimeProvider time, Func<double> random)
{
    private readonly Lock _gate = new();
    private readonly BoundedDictionary<(PeerId Peer, Multiaddr Address), Entry> _index = new(maxEntries);

    public int Count
    {
        get
        {
            lock (_gate)
            {
                return _index.Count;
            }
        }
    }

    /// <summary>Returns the time until the address may be dialed again, or zero if it may be dialed now.</summary>
    public TimeSpan GetRemainingDelay(PeerId peer, Multiaddr address)
    {
        lock (_gate)
        {
            if (!_index.TryGetValue((peer, address), out var entry))
            {
                return TimeSpan.Zero;
            }

            var remaining = entry.Wait - time.GetElapsedTime(entry.At);
            return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
        }
    }

    /// <summary>Records a failed dial.</summary>
    public void RecordFailure(PeerId peer, Multiaddr address)
    {
        lock (_gate)
        {
            var failures = (_index.GetValueOrDefault((peer, address))?.Failures ?? 0) + 1;
            _index.SetNewest((peer, address), new Entry(failures, time.GetTimestamp(), ComputeDelay(failures, random())));
        }
    }

    /// <summary>Clears the backoff for all of a peer's addresses after a successful connection.</summary>
    public void RecordSuccess(PeerId peer)
    {
        lock (_gate)
        {
            foreach (var key in _index.Keys.Where(key => key.Peer == peer).ToList())
            {
                _index.Remove(key);
            }
        }
    }

    /// <summary>Clears all backoffs. Used after a network change, which makes earlier failures irrelevant.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _index.Clear();
        }
    }

    /// <summary>Returns the delay after a number of failures. <paramref name="jitter"/> is a random value in [0, 1).</summary>
    internal TimeSpan ComputeDelay(int failures, double jitter)
    {
        var fullDelay = ExponentialBackoff.GetDelay(initialBackoff, failures - 1, maxBackoff).TotalSeconds;
        return TimeSpan.FromSeconds(fullDelay * (0.5 + jitter / 2));
    }

    private sealed record Entry(int Failures, long At, TimeSpan Wait);
}
