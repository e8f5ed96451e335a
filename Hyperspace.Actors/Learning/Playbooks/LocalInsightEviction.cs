namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// Chooses which of this peer's rating counters to evict when there are too many. Each counter tracks how well one playbook lesson has worked. A counter is
/// evicted first if its lesson was pruned and it has not changed since. Its values are not lost, because they were saved when the lesson was pruned. Otherwise,
/// the lowest counter is evicted. The newest counters are exempt, because they have not had time to grow. Marks, such as
/// the record of a hidden lesson, are evicted last.
/// </summary>
internal static class LocalInsightEviction
{
    // One slot in four is reserved for the newest counters.
    private const int NewestShare = 4;

    /// <summary>
    /// Returns which of this peer's records of playbook lesson ratings to evict. If the same lessons have been pruned, the result does not depend on the order
    /// in which records arrived.
    /// </summary>
    /// <param name="records">The records, newest first. There is one more record than the limit allows.</param>
    /// <param name="findTombstone">A function that returns this peer's tombstone for a bullet, or null if there is none.</param>
    public static InsightRecord SelectRecordToEvict(IReadOnlyCollection<InsightRecord> records, Func<string, TombstoneRecord?> findTombstone)
    {
        var exempt = (records.Count - 1) / NewestShare;
        (InsightRecord Record, (int Class, ulong Beyond) Worth)? worst = null;
        foreach (var (index, record) in records.Index())
        {
            var tombstone = findTombstone(record.BulletId);
            var beyond = record.Evidence.Subtract(tombstone?.GetCoveredEvidence(record.Author) ?? default).Total;
            var worth = (
                record.IsMark ? 2
                : tombstone is not null && beyond == 0 ? 0
                : index < exempt ? 3
                : 1,
                beyond
            );

            // Among equals, the oldest record comes last and is evicted.
            if (worst is null || worth.CompareTo(worst.Value.Worth) <= 0)
            {
                worst = (record, worth);
            }
        }

        return worst!.Value.Record;
    }
}
