namespace Hyperspace.Actors.Matrix;

/// <summary>Batches the capabilities whose sums are needed, and limits the number of concurrent reads. This type is not thread-safe.</summary>
internal sealed class SumsFetchQueue
{
    private readonly Queue<string> _waiting = new();
    private int _readsInFlight;

    /// <summary>Queues each capability, unless it is already queued or the queue is full.</summary>
    public void Add(IEnumerable<string> capabilities)
    {
        foreach (var capability in capabilities.Where(c => _waiting.Count < MatrixExchangeLimits.MaxQueuedCapabilities && !_waiting.Contains(c)))
        {
            _waiting.Enqueue(capability);
        }
    }

    /// <summary>Returns the capabilities of the next read, or null if no read can start. Call <see cref="EndRead"/> after the read.</summary>
    /// <param name="admit">Returns whether to read a capability. A rejected capability leaves the queue.</param>
    public IReadOnlyList<string>? BeginRead(Func<string, bool> admit)
    {
        if (_readsInFlight >= MatrixExchangeLimits.MaxConcurrentReads)
        {
            return null;
        }

        var batch = new List<string>();
        while (batch.Count < MatrixExchangeLimits.MaxCapabilitiesPerRead && _waiting.TryDequeue(out var capability))
        {
            if (admit(capability))
            {
                batch.Add(capability);
            }
        }

        _readsInFlight += batch.Count > 0 ? 1 : 0;
        return batch.Count > 0 ? batch : null;
    }

    /// <summary>Records that a read has ended. The read may have been started before the actor restarted.</summary>
    public void EndRead() => _readsInFlight = Math.Max(0, _readsInFlight - 1);
}
