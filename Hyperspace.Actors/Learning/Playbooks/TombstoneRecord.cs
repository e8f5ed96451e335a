using System.Collections.Frozen;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>A signed record that an author pruned a lesson from the playbook. It includes the outcome counts that led to the decision.</summary>
internal sealed class TombstoneRecord : IBulletRecord
{
    private readonly FrozenDictionary<string, BulletEvidence> _seen;
    private readonly BulletEvidence _unlistedAuthors;

    /// <summary>Creates a record from a validated tombstone.</summary>
    public TombstoneRecord(BulletTombstone tombstone, SignedEnvelope envelope)
    {
        BulletId = tombstone.BulletId;
        Envelope = envelope;
        Author = envelope.Author.ToString();
        _seen = tombstone.Seen.ToFrozenDictionary(seen => seen.Author, BulletEvidence.From, StringComparer.Ordinal);
        _unlistedAuthors = tombstone.Others is { } others ? BulletEvidence.From(others) : default;
    }

    /// <inheritdoc/>
    public string BulletId { get; }

    /// <inheritdoc/>
    public string Author { get; }

    /// <summary>The envelope that the author signed.</summary>
    public SignedEnvelope Envelope { get; }

    /// <summary>
    /// A comparer for records of pruned lessons (tombstones) that puts those with the highest rating counts first. The counts only grow, so an author's newer
    /// tombstone for a lesson sorts before the older one.
    /// </summary>
    public static IComparer<TombstoneRecord> MostCoveredFirst { get; } =
        Comparer<TombstoneRecord>.Create(
            (a, b) =>
            {
                var order = b.GetTotalCovered().CompareTo(a.GetTotalCovered());
                order = order != 0 ? order : b.Envelope.Time.CompareTo(a.Envelope.Time);
                order = order != 0 ? order : string.CompareOrdinal(a.Envelope.Id, b.Envelope.Id);
                return order != 0 ? order : string.CompareOrdinal(a.BulletId, b.BulletId);
            }
        );

    /// <summary>
    /// Creates the record of a pruned lesson (a tombstone) from the lesson's current rating counts. No count ever decreases: all counts in the
    /// <paramref name="previous"/> tombstone are carried over, even if the underlying ratings have been evicted. Only a limited number of authors are listed
    /// individually, but the peer that prunes the lesson is always listed if it has rated the lesson. Returns null if nothing changes.
    /// </summary>
    /// <param name="bulletId">The bullet's id.</param>
    /// <param name="records">The counters of trusted authors to cover. Only evidence beyond these values will count afterward.</param>
    /// <param name="self">The peer id of the tombstone's author.</param>
    /// <param name="previous">The author's previous tombstone for the bullet, or null if there is none.</param>
    public static BulletTombstone? CreateCovering(string bulletId, IEnumerable<InsightRecord> records, string self, TombstoneRecord? previous)
    {
        var seen = new Dictionary<string, BulletEvidence>(previous?._seen ?? FrozenDictionary<string, BulletEvidence>.Empty, StringComparer.Ordinal);
        var hasGrown = false;
        foreach (var author in records.GroupBy(record => record.Author, StringComparer.Ordinal))
        {
            var evidence = author.Aggregate(default(BulletEvidence), (sum, record) => sum.Plus(record.Evidence)).CappedAt(PlaybookRules.MaxCount);
            var before = previous?.GetCoveredEvidence(author.Key) ?? default;
            if (evidence.Subtract(before).Total > 0)
            {
                hasGrown = true;
                seen[author.Key] = evidence.Max(before);
            }
        }

        if (!hasGrown)
        {
            return null;
        }

        // Reserve a slot for this peer, so that no other author has to be removed to make room for it later.
        var slots = PlaybookRules.MaxAuthorsSeen - (seen.ContainsKey(self) ? 0 : 1);
        var ranked = seen.OrderByDescending(entry => entry.Key == self)
            .ThenByDescending(entry => entry.Value.Total)
            .ThenBy(entry => entry.Key, StringComparer.Ordinal)
            .ToList();
        var others = ranked.Skip(slots).Aggregate(previous?._unlistedAuthors ?? default, (max, entry) => max.Max(entry.Value));
        var tombstone = new BulletTombstone { BulletId = bulletId, Others = others.Total > 0 ? others.ToSeen("") : null };
        tombstone.Seen.AddRange(ranked.Take(slots).OrderBy(entry => entry.Key, StringComparer.Ordinal).Select(entry => entry.Value.ToSeen(entry.Key)));
        return tombstone;
    }

    /// <summary>
    /// Returns an author's rating counts as they were when the lesson was pruned. All authors that this record does not list individually share one set of
    /// counts, which is returned for any of them.
    /// </summary>
    public BulletEvidence GetCoveredEvidence(string author) => _seen.TryGetValue(author, out var seen) ? seen : _unlistedAuthors;

    /// <summary>Returns an author's counts of ratings for the lesson at the time it was pruned, or null if this record does not list the author.</summary>
    public BulletEvidence? FindListedEvidence(string author) => _seen.TryGetValue(author, out var seen) ? seen : null;

    private ulong GetTotalCovered() => _seen.Values.Aggregate(_unlistedAuthors.Total, (sum, seen) => sum + seen.Total);
}
