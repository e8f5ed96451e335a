using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>A queued record. The queue holds no content, so a record that is erased meanwhile cannot leave.</summary>
/// <param name="Id">The record's ID.</param>
/// <param name="Bytes">The record's size, in bytes.</param>
/// <param name="Confirmation">The member's confirmation of the write to which the record belongs.</param>
/// <param name="IsLast">Whether the record is the last one of its write.</param>
internal sealed record QueuedRecord(string Id, int Bytes, TaskCompletionSource<bool> Confirmation, bool IsLast);

/// <summary>The records that wait for one member, and the confirmations that their writes wait for. This type does no I/O and is not thread-safe.</summary>
internal sealed class PushQueue
{
    private readonly Queue<QueuedRecord> _waiting = new();
    private bool _isLate;
    private bool _hasMissed;

    /// <summary>The records of the pending call.</summary>
    public IReadOnlyList<QueuedRecord> InFlight { get; private set; } = [];

    /// <summary>Queues the records of one write. The result is true once the member has stored all of them, and false if the write should not wait.</summary>
    public Task<bool> Add(IReadOnlyList<SignedEnvelope> records)
    {
        if (_waiting.Count + records.Count > SyncLimits.MaxQueuedRecords)
        {
            DropWaiting();
            return Task.FromResult(false);
        }

        var confirmation = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        foreach (var (index, record) in records.Index())
        {
            _waiting.Enqueue(new(record.Id, record.Bytes.Length, confirmation, IsLast: index == records.Count - 1));
        }

        return _isLate ? Task.FromResult(false) : confirmation.Task;
    }

    /// <summary>Returns whether the member has missed a record since the last call of this method, so that only a sync can bring it up to date.</summary>
    public bool TakeMiss() => Interlocked.Exchange(ref _hasMissed, false);

    /// <summary>Moves the next records to <see cref="InFlight"/>: as many as fit a size in bytes, and at least one. Returns false if none is waiting.</summary>
    public bool TakeBatch(int maxBytes)
    {
        var batch = new List<QueuedRecord>();
        while (_waiting.TryPeek(out var next) && (batch.Count == 0 || next.Bytes <= maxBytes))
        {
            maxBytes -= next.Bytes;
            batch.Add(_waiting.Dequeue());
        }

        InFlight = batch;
        return batch.Count > 0;
    }

    /// <summary>Releases all writes, because the pending call is slow. Their records stay queued.</summary>
    public void MarkLate()
    {
        _isLate = true;
        foreach (var record in InFlight.Concat(_waiting))
        {
            record.Confirmation.TrySetResult(false);
        }
    }

    /// <summary>Ends the pending call with the IDs of the records that the member has stored, and whether it missed any of the others.</summary>
    public void Complete(IReadOnlySet<string> stored, bool hasMissed)
    {
        _isLate = false;
        _hasMissed |= hasMissed;
        foreach (var record in InFlight.Where(record => record.IsLast || !stored.Contains(record.Id)))
        {
            record.Confirmation.TrySetResult(stored.Contains(record.Id));
        }
    }

    /// <summary>Drops all records, because the pending call failed.</summary>
    public void Fail()
    {
        MarkLate();
        DropWaiting();
    }

    private void DropWaiting()
    {
        _hasMissed = true;
        while (_waiting.TryDequeue(out var record))
        {
            record.Confirmation.TrySetResult(false);
        }
    }
}
