using Hyperspace.Actors.Replication;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>A playbook lesson together with this peer's decision on whether to hide it or remove it permanently.</summary>
/// <param name="View">The bullet as it is returned to callers.</param>
/// <param name="Members">The ids of the near-duplicate bullets in the group, including this bullet's id.</param>
/// <param name="Evidence">The weighted evidence of all authors, excluding evidence that tombstones cover.</param>
/// <param name="IsHidden">Whether the bullet is hidden from callers.</param>
/// <param name="IsToBePruned">
/// Whether this peer should write a tombstone, because the evidence shows that the bullet is ineffective and no local tombstone
/// covers that evidence.
/// </param>
internal sealed record EvaluatedBullet(BulletView View, IReadOnlyList<string> Members, WeightedEvidence Evidence, bool IsHidden, bool IsToBePruned)
{
    /// <summary>
    /// A comparer that sorts playbook lessons from best to worst. Lessons by trusted authors come first, by descending score. An unrated lesson therefore
    /// comes before a lesson that was mostly wrong. Ties are sorted by helpful ratings, then by confirmations, then newest first.
    /// </summary>
    public static IComparer<EvaluatedBullet> BestFirst { get; } =
        Comparer<EvaluatedBullet>.Create(
            (a, b) =>
            {
                var order = (b.View.Authors > 0).CompareTo(a.View.Authors > 0);
                order = order != 0 ? order : b.View.Score.CompareTo(a.View.Score);
                order = order != 0 ? order : b.Evidence.Helpful.CompareTo(a.Evidence.Helpful);
                order = order != 0 ? order : b.View.Confirmations.CompareTo(a.View.Confirmations);
                order = order != 0 ? order : Nullable.Compare(b.View.LearntAt, a.View.LearntAt);
                return order != 0 ? order : string.CompareOrdinal(a.View.Id, b.View.Id);
            }
        );
}

/// <summary>
/// Decides which playbook lessons (bullets) are shown (ADR-0021). A lesson is hidden once enough ratings show that it is ineffective. A peer can also prune the
/// lesson by signing a removal record, called a tombstone. The tombstone lists the lesson's existing ratings, which then no longer count. A pruned lesson is
/// shown again only if it gets enough new helpful ratings from more than one author.
/// </summary>
internal static class BulletPruning
{
    /// <summary>
    /// The minimum number of ratings that a playbook lesson needs before it can be pruned. The same number of new helpful ratings is needed to show a pruned
    /// lesson again.
    /// </summary>
    public const ulong MinEvidence = 3;

    /// <summary>
    /// The minimum number of authors that must rate a pruned playbook lesson as helpful for the lesson to be shown again. This minimum does not apply if this
    /// peer's own runs provide enough helpful ratings.
    /// </summary>
    public const int MinAuthorsToRevive = 2;

    /// <summary>
    /// The trust threshold for accepting other peers' decisions to prune a playbook lesson, in thousandths of full trust. The trust weights of the peers that
    /// pruned the lesson must add up to at least this value. The threshold does not apply if the lesson was also pruned locally.
    /// </summary>
    public const ulong MinTombstoneWeight = WeightedEvidence.Unit / 2;

    /// <summary>
    /// The maximum number of other peers' tombstones (decisions to prune) that are considered for one lesson. The most trusted peers take precedence.
    /// </summary>
    public const int MaxTombstones = 16;

    private const ulong MinWeightedEvidence = MinEvidence * WeightedEvidence.Unit;

    /// <summary>Decides whether to show, hide or prune a group of nearly identical lessons. The first lesson provides the group's id and text.</summary>
    public static EvaluatedBullet Evaluate(IReadOnlyList<BulletDraft> group, AuthorWeights weights)
    {
        var (all, uncovered, isPruned) = CollectEvidence(group, weights);
        var counted = SumWeighted(uncovered, weights);
        var isHidden =
            group[0].IsDeleted || group[0].Review.IsRejected || (isPruned ? !IsRevived(uncovered, counted, weights) : IsIneffective(counted, group[0].Section));
        return new EvaluatedBullet(
            CreateView(group, all, counted.Score, weights),
            [.. group.Select(draft => draft.Id)],
            counted,
            isHidden,
            ShouldPrune(group, weights)
        );
    }

    /// <summary>
    /// Returns true if a playbook lesson has enough ratings to be judged ineffective. A lesson is ineffective if it is harmful at least as often as it is
    /// helpful, or if it never has any effect. The ACE paper calls these cases "problematic" and "unused". The second case does not apply to reported lessons,
    /// because a lesson about a rare error has no effect on most runs.
    /// </summary>
    private static bool IsIneffective(WeightedEvidence evidence, string section) =>
        evidence.IsProven
            ? evidence.Harmful >= evidence.Helpful && evidence.Helpful + evidence.Harmful >= MinWeightedEvidence
            : section != PlaybookSections.Insights && evidence.Neutral >= MinWeightedEvidence;

    private static bool ShouldPrune(IReadOnlyList<BulletDraft> group, AuthorWeights weights)
    {
        if (group.Any(draft => draft.IsDerived))
        {
            return false;
        }

        var (all, uncovered, _) = CollectEvidence(group, weights);
        var isPrunedHere = group.All(draft => draft.Tombstones.Any(tombstone => tombstone.Author == weights.Self));
        return IsIneffective(SumWeighted(uncovered, weights), group[0].Section)
            || (!isPrunedHere && IsIneffective(SumWeighted(all, weights), group[0].Section));
    }

    /// <summary>
    /// Sums each author's ratings for a group of nearly identical playbook lessons. Returns two sets of totals: one of all ratings, and one that omits the
    /// ratings made before a lesson was pruned. Also returns whether any lesson in the group is pruned.
    /// </summary>
    private static (Dictionary<string, BulletEvidence> All, Dictionary<string, BulletEvidence> Beyond, bool IsPruned) CollectEvidence(
        IReadOnlyList<BulletDraft> group,
        AuthorWeights weights
    )
    {
        var all = new Dictionary<string, BulletEvidence>(StringComparer.Ordinal);
        var uncovered = new Dictionary<string, BulletEvidence>(StringComparer.Ordinal);
        var isPruned = false;
        foreach (var draft in group)
        {
            var tombstones = draft.IsDerived ? null : GetEffectiveTombstones(draft, weights);
            isPruned |= tombstones is not null;
            foreach (var (author, evidence) in draft.Evidence)
            {
                all[author] = all.GetValueOrDefault(author).Plus(evidence);
                uncovered[author] = uncovered
                    .GetValueOrDefault(author)
                    .Plus(tombstones is null ? evidence : evidence.Subtract(GetCoveredEvidence(author, tombstones, weights)));
            }
        }

        return (all, uncovered, isPruned);
    }

    private static bool IsRevived(Dictionary<string, BulletEvidence> uncovered, WeightedEvidence counted, AuthorWeights weights) =>
        counted.Helpful > counted.Harmful
        && counted.Helpful >= MinWeightedEvidence
        && (
            uncovered.GetValueOrDefault(weights.Self).Helpful >= MinEvidence
            || uncovered.Count(entry => entry.Value.Helpful > 0 && weights.GetWeight(entry.Key) > 0) >= MinAuthorsToRevive
        );

    /// <summary>
    /// Returns the decisions to prune a playbook lesson (tombstones) that this peer accepts, or null if there are none. A local decision is always accepted.
    /// Without one, decisions by other peers are accepted only if the combined trust in those peers is high enough. In addition, local runs must not have rated
    /// the lesson helpful more often than harmful.
    /// </summary>
    private static List<TombstoneRecord>? GetEffectiveTombstones(BulletDraft draft, AuthorWeights weights)
    {
        var local = draft.Tombstones.FirstOrDefault(tombstone => tombstone.Author == weights.Self);
        var others = draft
            .Tombstones.Where(tombstone => tombstone != local && weights.GetWeight(tombstone.Author) > 0)
            .OrderByDescending(tombstone => weights.GetWeight(tombstone.Author))
            .ThenBy(tombstone => tombstone.Author, StringComparer.Ordinal)
            .Take(MaxTombstones)
            .ToList();
        var localEvidence = draft.Evidence.GetValueOrDefault(weights.Self);
        var isInEffect = local is not null || (SumWeights(others, weights) >= MinTombstoneWeight && localEvidence.Helpful <= localEvidence.Harmful);
        return !isInEffect ? null
            : local is null ? others
            : [local, .. others];
    }

    /// <summary>
    /// Returns how many of an author's ratings of a lesson are ignored because they predate the lesson's removal (pruning). The counts are taken from the
    /// records of that removal. Such a record must come from this peer, or from peers whose combined trust is high enough.
    /// </summary>
    private static BulletEvidence GetCoveredEvidence(string author, List<TombstoneRecord> tombstones, AuthorWeights weights)
    {
        ulong GetAgreedCount(Func<BulletEvidence, ulong> counter)
        {
            ulong weight = 0;
            foreach (
                var (seen, by) in tombstones
                    .Select(tombstone => (counter(tombstone.GetCoveredEvidence(author)), tombstone.Author))
                    .OrderByDescending(entry => entry.Item1)
            )
            {
                weight += weights.GetWeight(by);
                if (weight >= MinTombstoneWeight)
                {
                    return seen;
                }
            }

            return 0;
        }

        return new BulletEvidence(GetAgreedCount(e => e.Helpful), GetAgreedCount(e => e.Harmful), GetAgreedCount(e => e.Neutral));
    }

    private static ulong SumWeights(IEnumerable<TombstoneRecord> tombstones, AuthorWeights weights) =>
        tombstones.Aggregate(0UL, (sum, tombstone) => sum + weights.GetWeight(tombstone.Author));

    private static WeightedEvidence SumWeighted(Dictionary<string, BulletEvidence> evidence, AuthorWeights weights) =>
        evidence.Aggregate(default(WeightedEvidence), (sum, entry) => sum.Plus(entry.Value.CappedAt(Playbook.MaxCountPerAuthor), weights.GetWeight(entry.Key)));

    // The latest representable time. A larger timestamp comes from a faulty clock or means that there is no timestamp.
    private static readonly ulong MaxUnixMs = (ulong)DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();

    private static BulletView CreateView(IReadOnlyList<BulletDraft> group, Dictionary<string, BulletEvidence> all, double score, AuthorWeights weights)
    {
        var trusted = all.Where(entry => weights.GetWeight(entry.Key) > 0).Select(entry => entry.Value).ToList();
        var sum = trusted.Aggregate(default(BulletEvidence), (sum, evidence) => sum.Plus(evidence.CappedAt(Playbook.MaxCountPerAuthor)));
        var lesson = group[0];
        var reports = lesson.Proposals.Where(record => record.Author == lesson.Origin.Author);
        var sent = lesson.Records.Where(record => record.IsProposal && record.Author == lesson.Origin.Author).OrderBy(record => record.CreatedAt);
        return new BulletView(lesson.Id, lesson.Section, lesson.Text, sum.Helpful, sum.Harmful, score, SelectSources(group, weights), trusted.Count)
        {
            LearntAt = group.Min(draft => draft.FirstSeenMs) is var since && since <= MaxUnixMs ? DateTimeOffset.FromUnixTimeMilliseconds((long)since) : null,
            Author = lesson.Origin.Author,

            // An author can send a lesson to several audiences. The widest is shown, even if the lesson awaits review there.
            Audience = sent.Select(record => record.Envelope.Audience).MaxBy(audience => (audience.IsPublic, !audience.IsPrivate)) ?? lesson.Origin.Audience,
            Project = reports.Select(record => record.Count.Project).FirstOrDefault(project => project.Length > 0),
            Origins =
                lesson.Origins.Count > 1 || sent.Skip(1).Any() ? [.. lesson.Origins.OrderBy(origin => origin.Audience.Value, StringComparer.Ordinal)] : [],
            Tools = lesson.GetTools(),
            IsGenerated = lesson.Proposals.Count == 0,
            Status = lesson.Review.PendingIn is null ? LessonStatus.Active : LessonStatus.Pending,
            Confirmations = Math.Max(0, group.SelectMany(draft => draft.Proposals).DistinctBy(record => record.Author).Count() - 1),
            Ratings =
            [
                .. group
                    .SelectMany(draft => draft.Records)
                    .Where(record => record.HasText && record.Count.Helpful + record.Count.Harmful > 0)
                    .AggregateBy(record => record.Author, default(BulletEvidence), (total, record) => total.Plus(record.Evidence))
                    .OrderBy(rating => rating.Key, StringComparer.Ordinal)
                    .Select(rating => new LessonRating(rating.Key, rating.Value.Helpful, rating.Value.Harmful)),
            ],
        };
    }

    /// <summary>
    /// Selects the runs and run analyses to list as the sources of a playbook lesson. The method takes one source from each author in turn, starting with the
    /// most trusted author. Untrusted authors are used only if there are no trusted authors.
    /// </summary>
    private static IReadOnlyList<string> SelectSources(IReadOnlyList<BulletDraft> group, AuthorWeights weights)
    {
        var mostTrusted = Comparer<BulletSource>.Create(
            (a, b) =>
            {
                var order = weights.GetWeight(b.Author).CompareTo(weights.GetWeight(a.Author));
                order = order != 0 ? order : string.CompareOrdinal(a.Id, b.Id);
                return order != 0 ? order : string.CompareOrdinal(a.Author, b.Author);
            }
        );
        var sources = weights.PreferTrusted([.. group.SelectMany(draft => draft.Sources).Distinct()], source => source.Author);
        return
        [
            .. FairShare
                .Order(sources, mostTrusted, source => source.Author)
                .Select(source => source.Id)
                .Distinct(StringComparer.Ordinal)
                .Take(PlaybookRules.MaxSources)
                .Order(StringComparer.Ordinal),
        ];
    }
}
