using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The limits on the number of records stored for a task type's playbook. Each record holds one author's ratings of one lesson.</summary>
/// <param name="MaxLocal">The maximum number of this peer's counters. <see cref="LocalInsightEviction"/> selects the counters to evict.</param>
/// <param name="MaxRemote">The maximum number of counters of all other authors combined.</param>
/// <param name="MaxLocalTombstones">
/// The maximum number of bullets that this peer can prune permanently. At the limit the peer stops pruning instead of evicting tombstones, so that no pruned
/// bullet reappears.
/// </param>
/// <param name="MaxRemoteTombstones">The maximum number of tombstones of all other authors combined.</param>
/// <param name="MaxPerAuthor">The maximum number of counters, and of tombstones, of any single other author.</param>
internal sealed record PlaybookLimits(int MaxLocal, int MaxRemote, int MaxLocalTombstones = 4_096, int MaxRemoteTombstones = 2_048, int MaxPerAuthor = 512)
{
    /// <summary>The limits for this peer and trusted authors: 8,192 records for each author, and 32,768 for all other authors combined.</summary>
    public static PlaybookLimits Default { get; } = new(8_192, 32_768, MaxPerAuthor: 8_192) { EvictsOldest = true };

    /// <summary>The limits for strangers: 512 records for each author, and 2,048 for all authors combined.</summary>
    public static PlaybookLimits Strangers { get; } = new(0, 2_048);

    /// <summary>
    /// Whether eviction removes another author's oldest record. If false, it removes the record with the fewest ratings, which may be a new lesson.
    /// </summary>
    public bool EvictsOldest { get; init; }
}

/// <summary>
/// A CRDT that holds all peers' ratings of the playbook lessons (bullets) for one task type. For each author and lesson, it stores the latest signed rating
/// counts and the latest record that the lesson was pruned (a tombstone). All stored counts only grow, so reordering, duplicates and network partitions do not
/// affect the state. Lessons that are generated from stored runs are not kept here; <see cref="IReflector"/> computes them. The <see cref="Playbook"/> class
/// reads this state and never modifies it.
/// </summary>
internal sealed class PlaybookState
{
    private readonly AuthorPool<InsightRecord> _local;
    private readonly AuthorPool<InsightRecord> _remote;
    private readonly AuthorPool<TombstoneRecord> _localTombstones;
    private readonly AuthorPool<TombstoneRecord> _remoteTombstones;

    private PlaybookState(
        string self,
        AuthorPool<InsightRecord> local,
        AuthorPool<InsightRecord> remote,
        AuthorPool<TombstoneRecord> localTombstones,
        AuthorPool<TombstoneRecord> remoteTombstones
    )
    {
        Self = self;
        _local = local;
        _remote = remote;
        _localTombstones = localTombstones;
        _remoteTombstones = remoteTombstones;
    }

    /// <summary>This peer's id.</summary>
    public string Self { get; }

    /// <summary>All authors' records, in no particular order.</summary>
    public IReadOnlyList<InsightRecord> Records => field ??= [.. _local.Records, .. _remote.Records];

    /// <summary>
    /// The records of all decisions to prune a playbook lesson. They are sorted by the number of ratings behind each decision, highest first.
    /// </summary>
    public IReadOnlyList<TombstoneRecord> Tombstones =>
        field ??= [.. _localTombstones.Records.Concat(_remoteTombstones.Records).Order(TombstoneRecord.MostCoveredFirst)];

    /// <summary>The signed messages that contain the stored lesson ratings, without duplicates.</summary>
    public IEnumerable<SignedEnvelope> Envelopes =>
        Records
            .Select(record => record.Envelope)
            .Concat(Tombstones.Select(tombstone => tombstone.Envelope))
            .DistinctBy(envelope => envelope.Id, StringComparer.Ordinal);

    /// <summary>Creates an empty state.</summary>
    public static PlaybookState Empty(string self, PlaybookLimits limits) =>
        new(
            self,
            AuthorPool<InsightRecord>.Empty(limits.MaxLocal, int.MaxValue, InsightRecord.MostEvidenceFirst, InsightRecord.NewestFirst),
            AuthorPool<InsightRecord>.Empty(
                limits.MaxRemote,
                limits.MaxPerAuthor,
                InsightRecord.MostEvidenceFirst,
                limits.EvictsOldest ? InsightRecord.NewestFirst : null
            ),
            AuthorPool<TombstoneRecord>.Empty(limits.MaxLocalTombstones, int.MaxValue, TombstoneRecord.MostCoveredFirst),
            AuthorPool<TombstoneRecord>.Empty(limits.MaxRemoteTombstones, limits.MaxPerAuthor, TombstoneRecord.MostCoveredFirst)
        );

    /// <summary>Returns this peer's rating counts for a playbook lesson, or null if there are none.</summary>
    /// <param name="bulletId">The lesson's id.</param>
    /// <param name="audience">The audience of the counts, or null for the public.</param>
    public InsightRecord? FindLocalRecord(string bulletId, Audience? audience = null) =>
        _local.Find(Self, InsightRecord.GetKey(bulletId, audience ?? Audience.Public));

    /// <summary>Returns the counters and tombstones whose envelopes satisfy a predicate, or all of them if the predicate is null.</summary>
    public PlaybookRecords Select(Func<SignedEnvelope, bool>? isIncluded = null) =>
        isIncluded is null
            ? new(Records, Tombstones)
            : new([.. Records.Where(record => isIncluded(record.Envelope))], [.. Tombstones.Where(tombstone => isIncluded(tombstone.Envelope))]);

    /// <summary>Returns the changes that retract this peer's records of a lesson, one for each audience of a scope (default: all).</summary>
    public IReadOnlyList<(PlaybookDelta Delta, Audience Audience)> Retract(string taskType, string bulletId, ProjectScope? scope = null) =>
        [
            .. _local
                .Records.Where(record =>
                    record.BulletId == bulletId && record.HasText && scope?.CanChange(record.Envelope.Audience, record.Count.Project) != false
                )
                .Select(record =>
                    (
                        // With equal counters, the later record wins.
                        new PlaybookDelta { TaskType = taskType, Bullets = { WithCounts(new BulletCount { RetractedId = bulletId }, record.Evidence) } },
                        record.Envelope.Audience
                    )
                ),
        ];

    /// <summary>Returns the ids of retracted lessons for which this peer still has a vote that contains the lesson's text.</summary>
    public IEnumerable<string> FindOrphanedVotes(Playbook current) =>
        Records
            .GroupBy(record => record.BulletId, StringComparer.Ordinal)
            .Where(bullet =>
                bullet.Any(record => record.IsRetraction)
                && !bullet.Any(record => record.IsProposal)
                && bullet.Any(record => record.Author == Self && record.HasText)
                && current.FindDraft(bullet.Key) is not { IsDerived: true }
            )
            .Select(bullet => bullet.Key);

    /// <summary>
    /// Returns the audience for a new tombstone. This is the audience of the lesson's records if they all have the same one, and otherwise the private
    /// audience.
    /// </summary>
    public Audience GetTombstoneAudience(string bulletId, Playbook current) =>
        current
            .Records.Where(record => record.BulletId == bulletId)
            .Select(record => record.Envelope.Audience)
            .Concat(_localTombstones.Find(Self, bulletId) is { } previous ? [previous.Envelope.Audience] : [])
            .Distinct()
            .ToList()
            is [var common]
            ? common
            : Audience.Private;

    /// <summary>
    /// Merges a signed playbook update whose signature is verified. Returns the same instance if nothing changes. If the content is invalid, also sets a
    /// refusal.
    /// </summary>
    public PlaybookState Merge(SignedEnvelope envelope, string taskType, out Refusal? refusal) =>
        PlaybookRecords.Read(envelope, taskType, out refusal) is { } records ? Merge(records) : this;

    /// <summary>
    /// Merges the records. Returns the same instance if every record is either already known or ranked too low to fit within the size limits.
    /// </summary>
    public PlaybookState Merge(PlaybookRecords records)
    {
        var (local, remote, localTombstones, remoteTombstones) = (_local, _remote, _localTombstones, _remoteTombstones);
        foreach (var tombstone in records.Tombstones)
        {
            (localTombstones, remoteTombstones) =
                tombstone.Author == Self ? (localTombstones.Merge(tombstone), remoteTombstones) : (localTombstones, remoteTombstones.Merge(tombstone));
        }

        foreach (var record in records.Insights)
        {
            (local, remote) =
                record.Author == Self
                    ? (local.Merge(record, existing => LocalInsightEviction.SelectRecordToEvict(existing, id => localTombstones.Find(Self, id))), remote)
                    : (local, remote.Merge(record));
        }

        return
            ReferenceEquals(local, _local)
            && ReferenceEquals(remote, _remote)
            && ReferenceEquals(localTombstones, _localTombstones)
            && ReferenceEquals(remoteTombstones, _remoteTombstones)
            ? this
            : new PlaybookState(Self, local, remote, localTombstones, remoteTombstones);
    }

    /// <summary>
    /// Converts the analysis of a run (a reflection) into playbook changes. Returns an empty list if nothing changes. The changes contain this peer's new
    /// rating totals, not increments. A run counts only once per lesson. A lesson that was computed from stored runs is scored directly from those runs. It is
    /// therefore not rated here, unless a peer has also reported it.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="reflection">The new insights and the tags of existing bullets.</param>
    /// <param name="trajectoryId">The id of the run that was reflected on, or null if the run has no id.</param>
    /// <param name="current">The playbook built from this state. Other authors' bullets are signed with the spelling that this playbook shows.</param>
    /// <param name="audience">The audience whose counters change, or null for the public.</param>
    public IReadOnlyList<PlaybookDelta> Reflect(string taskType, Reflection reflection, string? trajectoryId, Playbook current, Audience? audience = null)
    {
        var insights = reflection.Insights.Select(insight =>
            (Lesson: new BulletCount { Section = insight.Section, Text = insight.Text }, Effect: (BulletEffect?)null)
        );
        var votes =
            from tag in reflection.Tags
            let draft = current.FindDraft(tag.BulletId)
            where draft is { Proposals.Count: > 0 }
            select (Lesson: draft.ToVote(), Effect: (BulletEffect?)tag.Effect);
        return
        [
            .. insights
                .Concat(votes)
                .Select(change => Update(taskType, change.Lesson, change.Effect, trajectoryId, current, audience ?? Audience.Public))
                .OfType<PlaybookDelta>()
                .DistinctBy(delta => PlaybookRules.GetBulletId(taskType, delta.Bullets[0])),
        ];
    }

    /// <summary>
    /// Returns the change that reports or rates one lesson, or null if nothing changes. Each change holds only one lesson, so that retracting the lesson
    /// can delete the whole envelope that contains its text.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="lesson">The lesson or vote, without counters.</param>
    /// <param name="effect">The rating to add, or null to only report the lesson.</param>
    /// <param name="trajectoryId">The id of the run that caused the change, or null if there is none.</param>
    /// <param name="current">The playbook built from this state.</param>
    /// <param name="audience">The audience whose counters change.</param>
    public PlaybookDelta? Update(string taskType, BulletCount lesson, BulletEffect? effect, string? trajectoryId, Playbook current, Audience audience)
    {
        var id = PlaybookRules.GetBulletId(taskType, lesson);
        var known = FindLocalRecord(id, audience);

        // The playbook also recognizes legacy votes, which must not be signed again as lessons.
        var proposal =
            known is { IsProposal: true } && current.FindDraft(id)?.Records.Contains(known, ReferenceEqualityComparer.Instance) == true ? known : null;

        // An evicted counter resumes from the values in the tombstone. If it restarted at zero, the tombstone would cover the new evidence.
        var covered = known is null ? _localTombstones.Find(Self, id)?.FindListedEvidence(Self) : null;
        var hasNewTools = lesson.Tools.Count > 0 && !lesson.Tools.Equals(proposal?.Count.Tools);
        var isRepeated = effect is null
            ? covered is not null || (proposal is not null && !hasNewTools)
            : trajectoryId is not null && known?.Count.Sources.Contains(trajectoryId) == true;
        if (isRepeated)
        {
            return null;
        }

        var count = proposal is null ? lesson.Clone() : new BulletCount(proposal.Count) { CreatedMs = proposal.CreatedAt.WallMs };
        var rating = new BulletEvidence(
            effect == BulletEffect.Helpful ? 1UL : 0,
            effect == BulletEffect.Harmful ? 1UL : 0,
            effect == BulletEffect.Neutral ? 1UL : 0
        );
        WithCounts(count, (known?.Evidence ?? covered ?? default).Plus(rating).CappedAt(PlaybookRules.MaxCount));
        if (hasNewTools)
        {
            count.Tools.Clear();
            count.Tools.AddRange(lesson.Tools);
        }

        // Keep the newest sources, because those runs are the most likely to be reflected on again.
        IEnumerable<string> sources = known?.Count.Sources ?? [];
        count.Sources.Clear();
        count.Sources.AddRange(sources.Union(trajectoryId is null ? [] : [trajectoryId]).TakeLast(PlaybookRules.MaxSources));
        return new PlaybookDelta { TaskType = taskType, Bullets = { count } };
    }

    /// <summary>
    /// Returns a playbook change that prunes ineffective lessons, or null if nothing changes. Pruning is permanent, so a lesson's ratings count only if their
    /// authors are trusted. This peer stores a record (tombstone) for each lesson that it prunes, and never evicts these records. Once their number
    /// reaches the limit, further ineffective lessons are hidden but not pruned.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="current">The playbook built from this state.</param>
    public PlaybookDelta? Prune(string taskType, Playbook current)
    {
        var records = current.Records.Where(record => current.Weights.GetWeight(record.Author) > 0).ToLookup(record => record.BulletId, StringComparer.Ordinal);
        var remainingCapacity = _localTombstones.RemainingCapacity;
        var delta = new PlaybookDelta { TaskType = taskType };
        foreach (var id in current.All.Where(bullet => bullet.IsToBePruned).SelectMany(bullet => bullet.Members).Distinct(StringComparer.Ordinal))
        {
            var known = _localTombstones.Find(Self, id);
            if (
                delta.Tombstones.Count < PlaybookRules.MaxBulletsPerDelta
                && (known is not null || remainingCapacity > 0)
                && TombstoneRecord.CreateCovering(id, records[id], Self, known) is { } tombstone
            )
            {
                remainingCapacity -= known is null ? 1 : 0;
                delta.Tombstones.Add(tombstone);
            }
        }

        return delta.Tombstones.Count > 0 ? delta : null;
    }

    private static BulletCount WithCounts(BulletCount count, BulletEvidence evidence)
    {
        (count.Helpful, count.Harmful, count.Neutral) = (evidence.Helpful, evidence.Harmful, evidence.Neutral);
        return count;
    }
}
