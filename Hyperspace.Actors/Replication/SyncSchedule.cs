using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Replication;

/// <summary>
/// The queue of neighbors to sync with. Neighbors are synced one at a time, in the order in which they connected. Each neighbor is queued at most once. This
/// type does no I/O and is not thread-safe.
/// </summary>
/// <param name="maxQueueLength">The maximum number of queued neighbors. Additional neighbors are left to the periodic sync.</param>
internal sealed class SyncSchedule(int maxQueueLength = SyncSchedule.DefaultMaxQueueLength)
{
    /// <summary>The default queue limit, which is large enough for the burst of connections at startup.</summary>
    public const int DefaultMaxQueueLength = 16;

    private readonly Queue<PeerId> _queue = new();

    /// <summary>Whether a sync is in progress.</summary>
    public bool IsRunning { get; private set; }

    /// <summary>Whether the queue is empty.</summary>
    public bool IsEmpty => _queue.Count == 0;

    /// <summary>Queues a neighbor, unless it is already queued or the queue is full.</summary>
    public void Add(PeerId peer)
    {
        if (_queue.Count < maxQueueLength && !_queue.Contains(peer))
        {
            _queue.Enqueue(peer);
        }
    }

    /// <summary>Dequeues the next neighbor and marks a sync as in progress. Returns null if a sync is already in progress or the queue is empty.</summary>
    public PeerId? Begin()
    {
        if (IsRunning || !_queue.TryDequeue(out var next))
        {
            return null;
        }

        IsRunning = true;
        return next;
    }

    /// <summary>Marks the current sync as finished.</summary>
    public void End() => IsRunning = false;
}
