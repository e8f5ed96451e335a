namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// The eviction policy for this peer's bullet counters. Counters that are fully covered by a local tombstone are evicted first, because the tombstone contains
/// their values. Otherwise the policy keeps the counters with the most evidence, and the newest counters, which have not had time to collect evidence.
/// </summary>
internal static class LocalInsightEviction
{
    // One slot in four is reserved for the newest counters.
    private const int NewestShare = 4;

    private static readonly IComparer<InsightRecord> NewestFirst = Comparer<InsightRecord>.Create(
        (a, b) =>
        {
            var order = b.Envelope.Time.CompareTo(a.Envelope.Time);
            order = order != 0 ? order : string.CompareOrdinal(a.Envelope.Id, b.Envelope.Id);
            return order != 0 ? order : string.CompareOrdinal(a.BulletId, b.BulletId);
        }
    );

    /// <summary>Returns the record to evict. The record's rank does not depend on the order of arrival, provided that the tombstones are the same.</summary>
    /// <param name="records">The records, numbering one more than the limit.</param>
    /// <param name="findTombstone">A function that returns this peer's tombstone for a bullet, or null if there is none.</param>
    public static InsightRecord SelectRecordToEvict(IReadOnlyCollection<InsightRecord> records, Func<string, TombstoneRecord?> findTombstone)
    {
        var ranked = records
            .Select(record => (Record: record, Tombstone: findTombstone(record.BulletId)))
            .Select(entry =>
                (
                    entry.Record,
                    entry.Tombstone,
                    Beyond: entry.Record.Evidence.Subtract(entry.Tombstone?.GetCoveredEvidence(entry.Record.Author) ?? default).Total
                )
            )
            .OrderByDescending(entry => entry.Tombstone is null || entry.Beyond > 0)
            .ThenByDescending(entry => entry.Beyond)
            .ThenBy(entry => entry.Record, InsightRecord.MostEvidenceFirst)
            .ToList();
        if (ranked[^1] is { Tombstone: not null, Beyond: 0 } covered)
        {
            return covered.Record;
        }

        var newest = records.Order(NewestFirst).Take((records.Count - 1) / NewestShare).ToHashSet();
        return ranked.FindLast(entry => !newest.Contains(entry.Record)).Record;
    }
}
