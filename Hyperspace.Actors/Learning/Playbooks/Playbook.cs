using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// One peer's view of the lessons (bullets) learned for a task type. Lessons come from comparing stored runs and from analyzing individual runs. Lessons with
/// the same id are merged, nearly identical lessons are grouped, and pruned lessons are hidden. Each author's ratings of a lesson are capped at
/// <see cref="MaxCountPerAuthor"/> and weighted by trust. Peers with the same records and trust weights build the same playbook.
/// </summary>
internal sealed class Playbook
{
    /// <summary>The maximum number of bullets in a playbook.</summary>
    public const int MaxBullets = 512;

    /// <summary>
    /// The cap on the number of helpful, harmful or neutral ratings that one author contributes to a lesson. Each kind of rating is capped separately.
    /// </summary>
    public const ulong MaxCountPerAuthor = 10;

    private readonly Dictionary<string, EvaluatedBullet> _byId = new(StringComparer.Ordinal);

    private readonly Dictionary<string, (string Section, string Text)> _spellings;

    private Playbook(
        IReadOnlyList<EvaluatedBullet> all,
        Dictionary<string, (string Section, string Text)> spellings,
        IReadOnlyList<InsightRecord> records,
        AuthorWeights weights
    )
    {
        Records = records;
        All = all;
        Weights = weights;
        _spellings = spellings;
        Visible = [.. all.Where(bullet => !bullet.IsHidden).Take(MaxBullets).Select(bullet => bullet.View)];
        foreach (var bullet in all)
        {
            foreach (var id in bullet.Members)
            {
                _byId[id] = bullet;
            }
        }
    }

    /// <summary>All lessons, including hidden ones, best first.</summary>
    public IReadOnlyList<EvaluatedBullet> All { get; }

    /// <summary>The counters that the playbook was built from.</summary>
    public IReadOnlyList<InsightRecord> Records { get; }

    /// <summary>How much this peer trusted each author when the playbook was built.</summary>
    public AuthorWeights Weights { get; }

    /// <summary>The bullets that are shown to callers, best first.</summary>
    public IReadOnlyList<BulletView> Visible { get; }

    /// <summary>Builds the playbook.</summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="derived">The bullets derived from the stored runs.</param>
    /// <param name="reflected">The counters and tombstones from peers' reflections.</param>
    /// <param name="weights">The author weights.</param>
    public static Playbook Build(string taskType, IEnumerable<DerivedBullet> derived, PlaybookRecords reflected, AuthorWeights weights)
    {
        var drafts = new Dictionary<string, BulletDraft>(StringComparer.Ordinal);
        foreach (var bullet in derived)
        {
            var draft = GetOrAddDraft(PlaybookRules.ComputeBulletId(taskType, bullet.Section, bullet.Text), bullet.Section);
            draft.MarkDerived(bullet.Text);
            var runs = bullet.Helpful.Concat(bullet.Harmful).Concat(bullet.Context).ToList();
            var audience = runs.Select(run => run.Audience).Distinct().ToList() is [var common] ? common : Audience.Private;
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
        }

        // Votes repeat a lesson's text, but they must not keep it alive after its authors have retracted it or lost this peer's trust.
        var proposed = reflected.Insights.Where(record => record.IsProposal).Select(record => record.BulletId).ToHashSet(StringComparer.Ordinal);
        List<InsightRecord> records = [.. reflected.Insights.Where(record => !record.IsRetraction && proposed.Contains(record.BulletId))];
        foreach (var record in records)
        {
            var draft = GetOrAddDraft(record.BulletId, record.Count.Section);
            if (record.IsProposal)
            {
                draft.AddOrigin(record.Envelope.Time, record.Author, record.Envelope.Audience);
            }

            draft.AddSpelling(record.Count.Text, record.Author);
            draft.UpdateFirstSeen(record.Envelope.Time);
            draft.AddEvidence(record.Author, record.Evidence);
            draft.AddSources(record.Sources.Select(source => new BulletSource(source, record.Author)));
        }

        foreach (var tombstones in reflected.Tombstones.GroupBy(tombstone => tombstone.BulletId, StringComparer.Ordinal))
        {
            if (drafts.TryGetValue(tombstones.Key, out var draft))
            {
                draft.Tombstones = [.. tombstones];
            }
        }

        return new Playbook(
            [.. NearDuplicates.Group([.. drafts.Values]).Select(group => BulletPruning.Evaluate(group, weights)).Order(EvaluatedBullet.BestFirst)],
            drafts.Values.ToDictionary(draft => draft.Id, draft => (draft.Section, draft.Text), StringComparer.Ordinal),
            records,
            weights
        );

        BulletDraft GetOrAddDraft(string id, string section) =>
            drafts.TryGetValue(id, out var known) ? known : drafts[id] = new BulletDraft(id, section, weights);
    }

    /// <summary>
    /// Returns the section and exact text that this peer uses for a lesson, even if the lesson is hidden. Returns null if the lesson is unknown.
    /// </summary>
    public (string Section, string Text)? FindSpelling(string bulletId) => _spellings.TryGetValue(bulletId, out var spelling) ? spelling : null;

    /// <summary>
    /// Returns the lesson with the given id, or null if the id is unknown. If the lesson was grouped with nearly identical lessons, returns the lesson that
    /// represents the whole group instead.
    /// </summary>
    public BulletView? Find(string bulletId) => _byId.GetValueOrDefault(bulletId)?.View;
}
