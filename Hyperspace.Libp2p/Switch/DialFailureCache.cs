using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Stores the latest failure of each address that is currently failing. At capacity, the oldest failure is evicted. This type is thread-safe.
/// </summary>
internal sealed class DialFailureCache(int max, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly BoundedDictionary<Multiaddr, DialFailure> _last = new(max);

    /// <summary>Records a failed dial.</summary>
    public void RecordFailure(Multiaddr address, IOException failure)
    {
        lock (_gate)
        {
            _last.SetNewest(address, DialFailure.FromException(failure, time.GetUtcNow()));
        }
    }

    /// <summary>Clears the failure for an address after a successful dial.</summary>
    public void RecordSuccess(Multiaddr address)
    {
        lock (_gate)
        {
            _last.Remove(address);
        }
    }

    /// <summary>Returns the latest dial failure for an address. Returns null if the latest dial succeeded or the failure is no longer cached.</summary>
    public DialFailure? Find(Multiaddr address)
    {
        lock (_gate)
        {
            return _last.GetValueOrDefault(address);
        }
    }
}
