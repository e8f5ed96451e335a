using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// One peer's view of the lessons (bullets) learned for a task type. Lessons come from comparing stored runs and from analyzing individual runs. Lessons with
/// the same id are merged, nearly identical lessons are grouped, and pruned lessons are hidden. Each author's ratings of a lesson are capped at
/// <see cref="MaxCountPerAuthor"/> and weighted by trust. Peers with the same records and trust weights build the same playbook.
/// </summary>
internal sealed class Playbook
{
    /// <summary>The maximum number of lessons in a context. The same limit applies to strangers' lessons in a playbook.</summary>
    public const int MaxBullets = 512;

    /// <summary>
    /// The cap on the number of helpful, harmful or neutral ratings that one author contributes to a lesson. Each kind of rating is capped separately.
    /// </summary>
    public const ulong MaxCountPerAuthor = 10;

    private readonly Dictionary<string, BulletDraft> _drafts;

    // The evaluations that depend on other lessons: groups of near-duplicates under the id of each member, and replaced lessons.
    private readonly Dictionary<string, EvaluatedBullet> _related;

    private Playbook(Dictionary<string, BulletDraft> drafts, Dictionary<string, EvaluatedBullet> related, AuthorWeights weights) =>
        (_drafts, _related, Weights) = (drafts, related, weights);

    /// <summary>All lessons, including hidden ones, best first.</summary>
    public IReadOnlyList<EvaluatedBullet> All =>
        field ??= [.. (from id in _drafts.Keys let bullet = FindGroup(id)! where bullet.View.Id == id select bullet).Order(EvaluatedBullet.BestFirst)];

    /// <summary>The lessons that replace other lessons, including hidden and pending ones.</summary>
    public IEnumerable<BulletDraft> Corrections => _drafts.Values.Where(draft => draft.Replaces.Count > 0);

    /// <summary>The lessons and votes that the playbook was built from.</summary>
    public IEnumerable<InsightRecord> Records => _drafts.Values.SelectMany(draft => draft.Records).Where(record => record.HasText);

    /// <summary>How much this peer trusted each author when the playbook was built.</summary>
    public AuthorWeights Weights { get; }

    /// <summary>The lessons that are not pruned, deleted or rejected, best first. Pending and replaced lessons are included.</summary>
    public IReadOnlyList<BulletView> Listed => field ??= [.. All.Where(bullet => !bullet.IsHidden).Select(bullet => bullet.View)];

    /// <summary>The lessons that are delivered to this peer's agents, best first: the active lessons, and the pending lessons that this peer wrote.</summary>
    public IReadOnlyList<BulletView> Visible =>
        field ??= [
            .. Listed
                .Where(view =>
                    view.Status == LessonStatus.Active || (view is { Status: LessonStatus.Pending, IsGenerated: false } && view.Author == Weights.Self)
                )
                .Where(view => !GeneratedLessons.IsOverruled(view, Listed)),
        ];

    /// <summary>Builds the playbook.</summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="derived">The bullets derived from the stored runs.</param>
    /// <param name="reflected">The counters and tombstones from peers' reflections.</param>
    /// <param name="weights">The author weights.</param>
    /// <param name="review">The review rules for trusted records. Pass null for strangers' records, which cannot replace other lessons.</param>
    /// <param name="exempt">The bullets that are exempt from review, because they can be derived from runs that need no review.</param>
    /// <param name="previous">An earlier playbook with the same weights and review rules, whose unchanged lessons are reused. May be null.</param>
    public static Playbook Build(
        string taskType,
        IEnumerable<DerivedBullet> derived,
        PlaybookRecords reflected,
        AuthorWeights weights,
        ReviewRules? review = null,
        IEnumerable<DerivedBullet>? exempt = null,
        Playbook? previous = null
    )
    {
        string GetId(DerivedBullet bullet) => PlaybookRules.ComputeBulletId(taskType, bullet.Section, bullet.Text);

        var generated = derived.ToLookup(GetId);
        var exemptIds = (exempt ?? []).Select(GetId).ToHashSet();
        var records = reflected.Insights.ToLookup(record => record.BulletId);
        var tombstones = reflected.Tombstones.ToLookup(tombstone => tombstone.BulletId);
        var drafts = new Dictionary<string, BulletDraft>(records.Count, StringComparer.Ordinal);

        // Votes repeat a lesson's text, but they must not keep it alive after its authors have retracted it or lost this peer's trust.
        foreach (var id in records.Where(bullet => bullet.Any(record => record.IsProposal)).Select(bullet => bullet.Key).Concat(generated.Select(g => g.Key)))
        {
            drafts[id] =
                previous?.FindDraft(id) is { IsDerived: false } known
                && !generated.Contains(id)
                && known.Records.SequenceEqual(records[id], ReferenceEqualityComparer.Instance)
                && known.Tombstones.SequenceEqual(tombstones[id])
                    ? known
                    : CreateDraft(id, [.. generated[id]], [.. records[id]], [.. tombstones[id]], weights, review, exemptIds.Contains(id));
        }

        var replacements = review is null ? [] : FindReplacements(drafts, weights.Self);
        var related = new Dictionary<string, EvaluatedBullet>(StringComparer.Ordinal);
        foreach (var (id, replacement) in replacements)
        {
            if (drafts.GetValueOrDefault(id)?.Evaluated is { } bullet)
            {
                // The lesson stays active in the circles that the correction does not reach.
                var reached = drafts
                    .Values.Where(draft => draft.Replaces.Contains(id))
                    .SelectMany(draft => draft.Origins)
                    .Select(origin => origin.Audience.Owner);
                var unaffected = bullet.View.Origins.Where(origin =>
                    origin.Audience.CircleId is { } circle && !reached.Any(owner => owner == circle || owner == "")
                );
                var view = unaffected.ToList() is [var first, ..] origins
                    ? bullet.View with
                    {
                        Audience = first.Audience,
                        Author = first.Author,
                        Project = first.Project,
                        Origins = origins,
                    }
                    : bullet.View with
                    {
                        Status = LessonStatus.Replaced,
                        ReplacedBy = replacement,
                    };
                related[id] = bullet with { View = view };
            }
        }

        foreach (var group in NearDuplicates.Group(drafts.Values.Where(draft => !replacements.ContainsKey(draft.Id))))
        {
            var bullet = BulletPruning.Evaluate(group, weights);
            group.ForEach(draft => related[draft.Id] = bullet);
        }

        return new Playbook(drafts, related, weights);
    }

    /// <summary>Returns the records and the exact text of a lesson, even if the lesson is hidden. Returns null if the lesson is unknown.</summary>
    public BulletDraft? FindDraft(string bulletId) => _drafts.GetValueOrDefault(bulletId);

    /// <summary>Returns the group of nearly identical lessons that contains a lesson, or null if the id is unknown.</summary>
    public EvaluatedBullet? FindGroup(string bulletId) => _related.GetValueOrDefault(bulletId) ?? FindDraft(bulletId)?.Evaluated;

    /// <summary>
    /// Returns the lesson with the given id, or null if the id is unknown. If the lesson was grouped with nearly identical lessons, returns the lesson that
    /// represents the whole group instead.
    /// </summary>
    public BulletView? Find(string bulletId) => FindGroup(bulletId)?.View;

    /// <summary>
    /// Maps each replaced lesson to its newest correction. Concurrent corrections all stay active. A pending correction applies only on its author's peer.
    /// </summary>
    private static Dictionary<string, string> FindReplacements(Dictionary<string, BulletDraft> drafts, string self)
    {
        var replacements = new Dictionary<string, string>(StringComparer.Ordinal);
        var corrections = drafts.Values.Where(draft =>
            draft.Replaces.Count > 0 && (draft.Review.IsAccepted || (!draft.Review.IsRejected && draft.Origin.Author == self))
        );
        foreach (var correction in corrections.OrderBy(draft => draft.Proposals[0].CreatedAt).ThenBy(draft => draft.Id, StringComparer.Ordinal))
        {
            foreach (var id in correction.Replaces)
            {
                replacements[id] = correction.Id;
            }
        }

        return replacements;
    }

    private static BulletDraft CreateDraft(
        string id,
        List<DerivedBullet> derived,
        List<InsightRecord> records,
        List<TombstoneRecord> tombstones,
        AuthorWeights weights,
        ReviewRules? review,
        bool isExempt
    )
    {
        var proposals = records
            .Where(record => record.IsProposal)
            .OrderBy(record => record.CreatedAt)
            .ThenBy(record => record.Author + record.Key, StringComparer.Ordinal)
            .Select(record => (Record: record, Review: review?.Evaluate(record, records) ?? default))
            .ToList();
        var outcomes = proposals.ConvertAll(proposal => proposal.Review);
        var draft = new BulletDraft(id, derived.Count > 0 ? derived[0].Section : proposals[0].Record.Count.Section, weights)
        {
            Records = records,
            DerivedTools = [.. derived.SelectMany(bullet => bullet.ToolIds)],
            Tombstones = tombstones,
        };
        foreach (var bullet in derived)
        {
            draft.MarkDerived(bullet.Text);
            var runs = bullet.Helpful.Concat(bullet.Harmful).Concat(bullet.Context).ToList();
            var audience = runs.Select(run => run.Audience).Distinct().ToList() is [var common]
                ? common
                : Audience.PrivateTo(runs.FirstOrDefault()?.Audience.Owner ?? "");
            foreach (var run in bullet.Helpful)
            {
                draft.AddEvidence(run.Author, new BulletEvidence(1, 0, 0));
                draft.UpdateFirstSeen(run.Time);
                draft.AddOrigin(run.Time, run.Author, audience);
            }

            foreach (var run in bullet.Harmful)
            {
                draft.AddEvidence(run.Author, new BulletEvidence(0, 1, 0));
            }

            draft.AddSources(runs.Select(run => new BulletSource(run.Id, run.Author)));
            outcomes.Add(review?.Evaluate(runs, isExempt, records) ?? default);
        }

        // The best outcome decides, so a report that awaits review cannot suspend an accepted lesson.
        draft.Review = outcomes.MinBy(outcome => (!outcome.IsAccepted, outcome.IsRejected));
        draft.Proposals = [.. proposals.Where(proposal => proposal.Review.IsAccepted == draft.Review.IsAccepted).Select(proposal => proposal.Record)];
        draft.IsDeleted =
            records.Exists(record => record.Author == weights.Self && record.Count.Mark == BulletMark.Hidden)
            && !proposals.Exists(proposal => proposal.Record.Author == weights.Self);
        foreach (var record in draft.Proposals)
        {
            draft.AddOrigin(record.CreatedAt, record.Author, record.Envelope.Audience, record.Count.Project);
            draft.UpdateFirstSeen(record.CreatedAt);
        }

        foreach (var record in records.Where(record => record.HasText))
        {
            // Case can matter, so a later trusted record must not respell a lesson without review. It has to replace the lesson.
            if (review is null || ReferenceEquals(record, draft.Proposals.ElementAtOrDefault(0)))
            {
                draft.AddSpelling(record.Count.Text, record.Author);
            }

            draft.AddEvidence(record.Author, record.Evidence);
            draft.AddSources(record.Sources.Select(source => new BulletSource(source, record.Author)));
        }

        return draft;
    }
}
