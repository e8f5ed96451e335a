using Hyperspace.Actors.Replication;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>A bullet together with this peer's decision on whether to hide or prune it.</summary>
/// <param name="View">The bullet as it is returned to callers.</param>
/// <param name="Members">The ids of the near-duplicate bullets in the group, including this bullet's id.</param>
/// <param name="Evidence">The weighted evidence of all authors, excluding evidence that tombstones cover.</param>
/// <param name="IsHidden">Whether the bullet is hidden from callers.</param>
/// <param name="IsToBePruned">
/// Whether this peer should write a tombstone, because evidence from authors with earned trust shows that the bullet is ineffective and no local tombstone
/// covers that evidence.
/// </param>
internal sealed record EvaluatedBullet(BulletView View, IReadOnlyList<string> Members, WeighedEvidence Evidence, bool IsHidden, bool IsToBePruned)
{
    /// <summary>A total order: bullets with trusted authors first, then proven bullets, then by descending score.</summary>
    public static IComparer<EvaluatedBullet> BestFirst { get; } =
        Comparer<EvaluatedBullet>.Create(
            (a, b) =>
            {
                var order = (b.View.Authors > 0).CompareTo(a.View.Authors > 0);
                order = order != 0 ? order : b.Evidence.IsProven.CompareTo(a.Evidence.IsProven);
                order = order != 0 ? order : b.View.Score.CompareTo(a.View.Score);
                order = order != 0 ? order : b.Evidence.Helpful.CompareTo(a.Evidence.Helpful);
                return order != 0 ? order : string.CompareOrdinal(a.View.Id, b.View.Id);
            }
        );
}

/// <summary>
/// Decides which bullets are shown (docs/decisions, ADR-0021). A bullet without a tombstone is hidden once there is enough evidence that it is ineffective. For
/// a bullet with a tombstone, the evidence that the tombstone covers no longer counts. That bullet stays hidden until enough new evidence from more than one
/// author supports it.
/// </summary>
internal static class Pruning
{
    /// <summary>The minimum number of outcomes before a bullet is pruned, and the minimum number of new helpful outcomes before it is shown again.</summary>
    public const ulong MinimumEvidence = 3;

    /// <summary>
    /// The minimum number of authors that must report a pruned bullet as helpful before it is shown again. Does not apply if this peer has enough helpful
    /// outcomes itself.
    /// </summary>
    public const int RevivingAuthors = 2;

    /// <summary>The combined trust, in thousandths, that the authors of tombstones need before a peer without a tombstone of its own honors them.</summary>
    public const ulong TombstoneWeight = WeighedEvidence.Unit / 2;

    /// <summary>The maximum number of other authors' tombstones that are evaluated for one bullet. The most trusted authors take precedence.</summary>
    public const int MaxTombstones = 16;

    private const ulong Enough = MinimumEvidence * WeighedEvidence.Unit;

    /// <summary>Evaluates a group of near duplicates. The first bullet provides the group's id and text.</summary>
    public static EvaluatedBullet Evaluate(IReadOnlyList<BulletDraft> group, AuthorWeights weights)
    {
        var (all, beyond, isPruned) = EvidenceOf(group, weights);
        var counted = Weigh(beyond, weights);
        var isHidden = isPruned ? !IsRevived(beyond, counted, weights) : DoesNoGood(counted);
        return new EvaluatedBullet(
            ViewOf(group, all, counted.Score, weights),
            [.. group.Select(draft => draft.Id)],
            counted,
            isHidden,
            IsToBePruned(group, weights.Earned)
        );
    }

    /// <summary>Returns true if there is enough evidence that a bullet is "problematic" or "unused", as defined by ACE.</summary>
    public static bool DoesNoGood(WeighedEvidence evidence) =>
        evidence.IsProven ? evidence.Harmful >= evidence.Helpful && evidence.Helpful + evidence.Harmful >= Enough : evidence.Neutral >= Enough;

    private static bool IsToBePruned(IReadOnlyList<BulletDraft> group, AuthorWeights earned)
    {
        if (group.Any(draft => draft.IsDerived))
        {
            return false;
        }

        var (all, beyond, _) = EvidenceOf(group, earned);
        var isPrunedHere = group.All(draft => draft.Tombstones.Any(tombstone => tombstone.Author == earned.Self));
        return DoesNoGood(Weigh(beyond, earned)) || (!isPrunedHere && DoesNoGood(Weigh(all, earned)));
    }

    /// <summary>Returns all evidence by author, the evidence that the effective tombstones do not cover, and whether any tombstone is in effect.</summary>
    private static (Dictionary<string, BulletEvidence> All, Dictionary<string, BulletEvidence> Beyond, bool IsPruned) EvidenceOf(
        IReadOnlyList<BulletDraft> group,
        AuthorWeights weights
    )
    {
        var all = new Dictionary<string, BulletEvidence>(StringComparer.Ordinal);
        var beyond = new Dictionary<string, BulletEvidence>(StringComparer.Ordinal);
        var isPruned = false;
        foreach (var draft in group)
        {
            var standing = draft.IsDerived ? null : InEffect(draft, weights);
            isPruned |= standing is not null;
            foreach (var (author, evidence) in draft.Evidence)
            {
                all[author] = all.GetValueOrDefault(author).Plus(evidence);
                beyond[author] = beyond.GetValueOrDefault(author).Plus(standing is null ? evidence : evidence.Beyond(SeenOf(author, standing, weights)));
            }
        }

        return (all, beyond, isPruned);
    }

    private static bool IsRevived(Dictionary<string, BulletEvidence> beyond, WeighedEvidence counted, AuthorWeights weights) =>
        counted.Helpful > counted.Harmful
        && counted.Helpful >= Enough
        && (
            beyond.GetValueOrDefault(weights.Self).Helpful >= MinimumEvidence
            || beyond.Count(entry => entry.Value.Helpful > 0 && weights.Of(entry.Key) > 0) >= RevivingAuthors
        );

    /// <summary>
    /// Returns the tombstones that are in effect on this peer, or null if there are none. A local tombstone is always in effect. Other authors' tombstones are
    /// in effect if their combined trust is high enough, unless this peer's runs support the bullet.
    /// </summary>
    private static List<TombstoneRecord>? InEffect(BulletDraft draft, AuthorWeights weights)
    {
        var own = draft.Tombstones.FirstOrDefault(tombstone => tombstone.Author == weights.Self);
        var others = draft
            .Tombstones.Where(tombstone => tombstone != own && weights.Of(tombstone.Author) > 0)
            .OrderByDescending(tombstone => weights.Of(tombstone.Author))
            .ThenBy(tombstone => tombstone.Author, StringComparer.Ordinal)
            .Take(MaxTombstones)
            .ToList();
        var mine = draft.Evidence.GetValueOrDefault(weights.Self);
        var holds = own is not null || (Sum(others, weights) >= TombstoneWeight && mine.Helpful <= mine.Harmful);
        return !holds ? null
            : own is null ? others
            : [own, .. others];
    }

    /// <summary>
    /// Returns the part of an author's counters that is covered, either by this peer's tombstone or by the tombstones of authors with enough combined trust.
    /// </summary>
    private static BulletEvidence SeenOf(string author, List<TombstoneRecord> tombstones, AuthorWeights weights)
    {
        ulong Agreed(Func<BulletEvidence, ulong> counter)
        {
            ulong weight = 0;
            foreach (
                var (seen, by) in tombstones.Select(tombstone => (counter(tombstone.SeenOf(author)), tombstone.Author)).OrderByDescending(entry => entry.Item1)
            )
            {
                weight += weights.Of(by);
                if (weight >= TombstoneWeight)
                {
                    return seen;
                }
            }

            return 0;
        }

        return new BulletEvidence(Agreed(e => e.Helpful), Agreed(e => e.Harmful), Agreed(e => e.Neutral));
    }

    private static ulong Sum(IEnumerable<TombstoneRecord> tombstones, AuthorWeights weights) =>
        tombstones.Aggregate(0UL, (sum, tombstone) => sum + weights.Of(tombstone.Author));

    private static WeighedEvidence Weigh(Dictionary<string, BulletEvidence> evidence, AuthorWeights weights) =>
        evidence.Aggregate(default(WeighedEvidence), (sum, entry) => sum.Plus(entry.Value.CappedAt(Playbook.AuthorCap), weights.Of(entry.Key)));

    // The latest representable time. A larger timestamp comes from a faulty clock or means that there is no timestamp.
    private static readonly ulong LatestMs = (ulong)DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();

    private static BulletView ViewOf(IReadOnlyList<BulletDraft> group, Dictionary<string, BulletEvidence> all, double score, AuthorWeights weights)
    {
        var trusted = all.Where(entry => weights.Of(entry.Key) > 0).Select(entry => entry.Value).ToList();
        var sum = trusted.Aggregate(default(BulletEvidence), (sum, evidence) => sum.Plus(evidence.CappedAt(Playbook.AuthorCap)));
        return new BulletView(group[0].Id, group[0].Section, group[0].Text, sum.Helpful, sum.Harmful, score, SourcesOf(group, weights), trusted.Count)
        {
            LearntAt = group.Min(draft => draft.SinceMs) is var since && since <= LatestMs ? DateTimeOffset.FromUnixTimeMilliseconds((long)since) : null,
        };
    }

    /// <summary>
    /// Selects the sources to list for a bullet. Every author's first source is selected before any author's second, starting with the most trusted author.
    /// Untrusted authors are used only if there are no trusted authors.
    /// </summary>
    private static IReadOnlyList<string> SourcesOf(IReadOnlyList<BulletDraft> group, AuthorWeights weights)
    {
        var mostTrusted = Comparer<BulletSource>.Create(
            (a, b) =>
            {
                var order = weights.Of(b.Author).CompareTo(weights.Of(a.Author));
                order = order != 0 ? order : string.CompareOrdinal(a.Id, b.Id);
                return order != 0 ? order : string.CompareOrdinal(a.Author, b.Author);
            }
        );
        var sources = weights.OfTrusted([.. group.SelectMany(draft => draft.Sources).Distinct()], source => source.Author);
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
