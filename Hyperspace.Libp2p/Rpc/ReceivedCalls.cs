namespace Hyperspace.Libp2p.Rpc;

/// <summary>The ids of the latest inbound calls, so that a request that is repeated on another connection is served once. This type is thread-safe.</summary>
internal sealed class ReceivedCalls(int capacity, TimeProvider time)
{
    // A repeat does not include its own time in transit in the age that it reports.
    private static readonly TimeSpan MaxTransitTime = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private readonly HashSet<(PeerId Caller, ulong Id)> _ids = [];
    private readonly Queue<((PeerId Caller, ulong Id) Call, long At)> _byAge = new();
    private long? _newestForgotten;

    /// <summary>
    /// Records a call. Returns false if the call was already received. Also returns false for a retry if the id of its first attempt may already have been
    /// evicted.
    /// </summary>
    /// <param name="caller">The calling peer.</param>
    /// <param name="id">The call id.</param>
    /// <param name="repeatedAfter">The time since the caller sent the first copy, or zero for the first copy.</param>
    public bool TryAdd(PeerId caller, ulong id, TimeSpan repeatedAfter)
    {
        lock (_gate)
        {
            var now = time.GetTimestamp();
            Evict(now);

            if (MayBeForgotten(repeatedAfter, now))
            {
                return false;
            }

            if (!_ids.Add((caller, id)))
            {
                return false;
            }

            _byAge.Enqueue(((caller, id), now));
            return true;
        }
    }

    private void Evict(long now)
    {
        while (_byAge.TryPeek(out var oldest))
        {
            if (_byAge.Count < capacity && time.GetElapsedTime(oldest.At, now) < RpcLimits.CallIdRetention)
            {
                return;
            }

            _byAge.Dequeue();
            _ids.Remove(oldest.Call);
            _newestForgotten = oldest.At;
        }
    }

    private bool MayBeForgotten(TimeSpan repeatedAfter, long now) =>
        repeatedAfter > TimeSpan.Zero && _newestForgotten is { } at && time.GetElapsedTime(at, now) <= repeatedAfter + MaxTransitTime;
}
