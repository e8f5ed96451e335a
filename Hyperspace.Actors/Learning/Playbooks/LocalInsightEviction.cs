namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// Chooses which of this peer's rating counters to evict when there are too many. Each counter tracks how well one playbook lesson has worked. A counter is
/// evicted first if its lesson was pruned and it has not changed since. Its values are not lost, because they were saved when the lesson was pruned. Otherwise,
/// the lowest counter is evicted. The newest counters are exempt, because they have not had time to grow.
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

    /// <summary>
    /// Returns which of this peer's records of playbook lesson ratings to evict. If the same lessons have been pruned, the result does not depend on the order
    /// in which records arrived.
    /// </summary>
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
