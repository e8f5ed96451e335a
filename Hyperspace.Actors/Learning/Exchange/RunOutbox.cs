using Hyperspace.Actors.Indexing;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Exchange;

/// <summary>Selects the records of one task type that this peer publishes to the index. This type is not thread-safe.</summary>
internal sealed class RunOutbox
{
    private readonly List<PlacedRecord> _pending = [];
    private List<(IndexKey Key, PeerId Author, double Priority)> _rivals = [];

    /// <summary>Whether no record is waiting.</summary>
    public bool IsEmpty => _pending.Count == 0;

    /// <summary>
    /// Queues a record for publication. The record is skipped if a newer record is queued for the same slot, or if the index already has enough equally
    /// good records.
    /// </summary>
    public void Add(PlacedRecord record)
    {
        if (_pending.Exists(other => HasSameSlot(other, record) && other.Envelope.Time.CompareTo(record.Envelope.Time) >= 0))
        {
            return;
        }

        RemoveSlot(record);
        if (!IsSaturated(record))
        {
            _pending.Add(record);
            if (_pending.FindAll(other => other.Placement.Key == record.Placement.Key) is { Count: > RunExchangeLimits.MaxPendingRecords } full)
            {
                _pending.Remove(full.MinBy(other => other.Placement.Priority)!);
            }
        }
    }

    /// <summary>Removes the queued record that has the same index slot as the given record.</summary>
    public void RemoveSlot(PlacedRecord record) => _pending.RemoveAll(other => HasSameSlot(other, record));

    /// <summary>Registers other authors' records that were read from the index, and drops the queued records that they make redundant.</summary>
    public void AddRivals(IEnumerable<PlacedRecord> records)
    {
        // Each author counts once, so a single identity cannot suppress this peer's records.
        _rivals =
        [
            .. _rivals
                .Concat(records.Where(r => !r.IsRetraction).Select(r => (r.Placement.Key, r.Envelope.Author, r.Placement.Priority)))
                .OrderByDescending(rival => rival.Priority)
                .DistinctBy(rival => (rival.Key, rival.Author))
                .GroupBy(rival => rival.Key)
                .SelectMany(rivals => rivals.Take(RunExchangeLimits.SaturationAuthors)),
        ];
        _pending.RemoveAll(IsSaturated);
    }

    /// <summary>Removes and returns the best waiting runs and lessons.</summary>
    public IReadOnlyList<PlacedRecord> TakeBatch()
    {
        var batch = SelectBatch(_pending);
        _pending.RemoveAll(batch.Contains);
        return batch;
    }

    /// <summary>Returns the best <see cref="RunExchangeLimits.MaxBatchRecords"/> records of each key.</summary>
    public static List<PlacedRecord> SelectBatch(IEnumerable<PlacedRecord> records) =>
        [.. records.OrderByDescending(r => r.Placement.Priority).GroupBy(r => r.Placement.Key).SelectMany(g => g.Take(RunExchangeLimits.MaxBatchRecords))];

    private static bool HasSameSlot(PlacedRecord one, PlacedRecord other) =>
        one.Envelope.Type == other.Envelope.Type && one.Placement.Slot == other.Placement.Slot;

    private bool IsSaturated(PlacedRecord record)
    {
        var asGood = record.Placement.Priority - RunExchangeLimits.SaturationInterval.TotalDays;
        return record is { IsLesson: false, IsRetraction: false }
            && _rivals.Count(rival => rival.Key == record.Placement.Key && rival.Priority >= asGood) >= RunExchangeLimits.SaturationAuthors;
    }
}
