using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The limits on the number of records stored for a task type's playbook. There is one record per author and bullet.</summary>
/// <param name="Own">The maximum number of this peer's counters. <see cref="OwnInsights"/> selects the counters to evict.</param>
/// <param name="Others">The maximum number of counters of all other authors combined.</param>
/// <param name="OwnTombstones">
/// The maximum number of bullets that this peer can prune permanently. At the limit the peer stops pruning instead of evicting tombstones, so that no pruned
/// bullet reappears.
/// </param>
/// <param name="OthersTombstones">The maximum number of tombstones of all other authors combined.</param>
/// <param name="PerAuthor">The maximum number of counters, and of tombstones, of any single other author.</param>
internal sealed record PlaybookLimits(int Own, int Others, int OwnTombstones = 4_096, int OthersTombstones = 2_048, int PerAuthor = 512)
{
    /// <summary>The default limits: 512 local counters and 2,048 counters of other authors. The limit per other author equals the local limit.</summary>
    public static PlaybookLimits Default { get; } = new(512, 2_048);
}

/// <summary>
/// A CRDT that holds peers' reflections on one task type. For each author and bullet it stores the latest signed grow-only counter and grow-only tombstone. The
/// state is independent of ordering, duplicates and network partitions. Bullets derived from runs are not stored here; <see cref="IReflector"/> computes them.
/// <see cref="Playbook"/> interprets this state and never modifies it.
/// </summary>
internal sealed class PlaybookState
{
    private readonly AuthorPool<InsightRecord> _own;
    private readonly AuthorPool<InsightRecord> _others;
    private readonly AuthorPool<TombstoneRecord> _ownTombstones;
    private readonly AuthorPool<TombstoneRecord> _othersTombstones;

    private PlaybookState(
        string self,
        AuthorPool<InsightRecord> own,
        AuthorPool<InsightRecord> others,
        AuthorPool<TombstoneRecord> ownTombstones,
        AuthorPool<TombstoneRecord> othersTombstones
    )
    {
        Self = self;
        _own = own;
        _others = others;
        _ownTombstones = ownTombstones;
        _othersTombstones = othersTombstones;
    }

    /// <summary>This peer's id.</summary>
    public string Self { get; }

    /// <summary>All counters, by descending evidence.</summary>
    public IReadOnlyList<InsightRecord> Records => field ??= [.. _own.Records.Concat(_others.Records).Order(InsightRecord.MostEvidenceFirst)];

    /// <summary>All tombstones, by descending amount of covered evidence.</summary>
    public IReadOnlyList<TombstoneRecord> Tombstones =>
        field ??= [.. _ownTombstones.Records.Concat(_othersTombstones.Records).Order(TombstoneRecord.MostSeenFirst)];

    /// <summary>The distinct signed envelopes of the stored records, by descending evidence.</summary>
    public IEnumerable<SignedEnvelope> Envelopes =>
        Records
            .Select(record => record.Envelope)
            .Concat(Tombstones.Select(tombstone => tombstone.Envelope))
            .DistinctBy(envelope => envelope.Id, StringComparer.Ordinal);

    /// <summary>Creates an empty state.</summary>
    public static PlaybookState Empty(string self, PlaybookLimits limits) =>
        new(
            self,
            AuthorPool<InsightRecord>.Empty(limits.Own, int.MaxValue, InsightRecord.MostEvidenceFirst),
            AuthorPool<InsightRecord>.Empty(limits.Others, limits.PerAuthor, InsightRecord.MostEvidenceFirst),
            AuthorPool<TombstoneRecord>.Empty(limits.OwnTombstones, int.MaxValue, TombstoneRecord.MostSeenFirst),
            AuthorPool<TombstoneRecord>.Empty(limits.OthersTombstones, limits.PerAuthor, TombstoneRecord.MostSeenFirst)
        );

    /// <summary>Returns this peer's counters for a bullet, or null if there are none.</summary>
    public InsightRecord? OwnRecord(string bulletId) => _own.Find(Self, bulletId);

    /// <summary>Merges a verified envelope. Returns the same instance if nothing changes, and also sets a refusal if the envelope is invalid.</summary>
    public PlaybookState Merge(SignedEnvelope envelope, string taskType, out Refusal? refusal) =>
        PlaybookRecords.Read(envelope, taskType, out refusal) is { } records ? Merge(records) : this;

    /// <summary>Merges the records. Returns the same instance if all of them are already known or rank too low for a full pool.</summary>
    public PlaybookState Merge(PlaybookRecords records)
    {
        var (own, others, ownTombstones, othersTombstones) = (_own, _others, _ownTombstones, _othersTombstones);
        foreach (var tombstone in records.Tombstones)
        {
            (ownTombstones, othersTombstones) =
                tombstone.Author == Self ? (ownTombstones.Merge(tombstone), othersTombstones) : (ownTombstones, othersTombstones.Merge(tombstone));
        }

        foreach (var record in records.Insights)
        {
            (own, others) =
                record.Author == Self
                    ? (own.Merge(record, mine => OwnInsights.Last(mine, id => ownTombstones.Find(Self, id))), others)
                    : (own, others.Merge(record));
        }

        return
            ReferenceEquals(own, _own)
            && ReferenceEquals(others, _others)
            && ReferenceEquals(ownTombstones, _ownTombstones)
            && ReferenceEquals(othersTombstones, _othersTombstones)
            ? this
            : new PlaybookState(Self, own, others, ownTombstones, othersTombstones);
    }

    /// <summary>
    /// Returns valid deltas with the absolute values of this peer's counters after a reflection, or an empty list if nothing changes. A run counts only once
    /// per bullet. Tags on bullets that have no reflection record are ignored, because derived bullets are credited by the runs themselves.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="reflection">The new insights and the tags of existing bullets.</param>
    /// <param name="trajectoryId">The id of the run that was reflected on, or null if the run has no id.</param>
    /// <param name="read">The playbook built from this state. Other authors' bullets are signed with the spelling that this playbook shows.</param>
    public IReadOnlyList<PlaybookDelta> Reflect(string taskType, Reflection reflection, string? trajectoryId, Playbook read)
    {
        var counts = new Dictionary<string, BulletCount>(StringComparer.Ordinal);
        foreach (var insight in reflection.Insights)
        {
            Count(PlaybookRules.IdOf(taskType, insight.Section, insight.Text), insight.Effect, () =>
                new BulletCount { Section = insight.Section, Text = insight.Text }
            );
        }

        var known = reflection.Tags.Count == 0 ? [] : Records.Select(record => record.BulletId).ToHashSet(StringComparer.Ordinal);
        foreach (var tag in reflection.Tags)
        {
            if (known.Contains(tag.BulletId) && read.SpellingOf(tag.BulletId) is (var section, var text))
            {
                Count(tag.BulletId, tag.Effect, () => new BulletCount { Section = section, Text = text });
            }
        }

        return [.. counts.Values.Chunk(PlaybookRules.MaxBulletsPerDelta).Select(chunk => new PlaybookDelta { TaskType = taskType, Bullets = { chunk } })];

        void Count(string id, BulletEffect? effect, Func<BulletCount> fresh)
        {
            // An evicted counter resumes from the values in the tombstone. If it restarted at zero, the tombstone would cover the new evidence.
            var mine = OwnRecord(id)?.Count ?? (_ownTombstones.Find(Self, id)?.Of(Self) is { } covered ? Covered(fresh(), covered) : null);
            if (counts.ContainsKey(id) || (mine is not null && (effect is null || (trajectoryId is not null && mine.Sources.Contains(trajectoryId)))))
            {
                return;
            }

            var count = mine?.Clone() ?? fresh();
            count.Helpful = Math.Min(PlaybookRules.MaxCount, count.Helpful + (effect == BulletEffect.Helpful ? 1UL : 0));
            count.Harmful = Math.Min(PlaybookRules.MaxCount, count.Harmful + (effect == BulletEffect.Harmful ? 1UL : 0));
            count.Neutral = Math.Min(PlaybookRules.MaxCount, count.Neutral + (effect == BulletEffect.Neutral ? 1UL : 0));
            if (trajectoryId is not null)
            {
                // Keep the newest sources, because those runs are the most likely to be reflected on again.
                count.Sources.Add(trajectoryId);
                while (count.Sources.Count > PlaybookRules.MaxSources)
                {
                    count.Sources.RemoveAt(0);
                }
            }

            counts[id] = count;
        }

        static BulletCount Covered(BulletCount count, BulletEvidence evidence)
        {
            (count.Helpful, count.Harmful, count.Neutral) = (evidence.Helpful, evidence.Harmful, evidence.Neutral);
            return count;
        }
    }

    /// <summary>
    /// Returns a delta with this peer's tombstones for ineffective bullets, or null if nothing changes. Only evidence from authors with earned trust counts,
    /// because a tombstone is permanent and provisional trust is not. Local tombstones are never evicted. When their pool is full, ineffective bullets are
    /// hidden based on their counters alone.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="read">The playbook built from this state.</param>
    public PlaybookDelta? Prune(string taskType, Playbook read)
    {
        var earned = read.Weights.Earned;
        var records = Records.Where(record => earned.Of(record.Author) > 0).ToLookup(record => record.BulletId, StringComparer.Ordinal);
        var room = _ownTombstones.Room;
        var delta = new PlaybookDelta { TaskType = taskType };
        foreach (var id in read.All.Where(bullet => bullet.IsToBePruned).SelectMany(bullet => bullet.Members).Distinct(StringComparer.Ordinal))
        {
            var known = _ownTombstones.Find(Self, id);
            if (
                delta.Tombstones.Count < PlaybookRules.MaxBulletsPerDelta
                && (known is not null || room > 0)
                && TombstoneRecord.Covering(id, records[id], Self, known) is { } tombstone
            )
            {
                room -= known is null ? 1 : 0;
                delta.Tombstones.Add(tombstone);
            }
        }

        return delta.Tombstones.Count > 0 ? delta : null;
    }
}
