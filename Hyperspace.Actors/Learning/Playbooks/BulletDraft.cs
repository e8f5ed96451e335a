using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The origin of a playbook lesson, together with its author. The origin is either a run or the analysis of a run.</summary>
internal readonly record struct BulletSource(string Id, string Author);

/// <summary>
/// A mutable builder for a bullet, which is one lesson in a playbook. The builder collects data first from stored runs and then from peers' signed records.
/// Each author's data is weighted by how much that author is trusted.
/// </summary>
internal sealed class BulletDraft(string id, string section, AuthorWeights weights)
{
    private readonly Dictionary<string, BulletEvidence> _evidence = new(StringComparer.Ordinal);
    private readonly HashSet<BulletSource> _sources = [];
    private ulong _spellingWeight;
    private HybridTime? _originTime;

    /// <summary>The bullet's id.</summary>
    public string Id => id;

    /// <summary>The lessons, votes, retractions and marks that the draft was built from.</summary>
    public IReadOnlyList<InsightRecord> Records { get; init; } = [];

    /// <summary>The ids of the tools that a generated lesson is about.</summary>
    public IReadOnlyList<string> DerivedTools { get; init; } = [];

    /// <summary>The records that proposed the lesson, earliest first. Records that await review are included only if there are no others.</summary>
    public IReadOnlyList<InsightRecord> Proposals { get; set; } = [];

    /// <summary>The ids of the lessons that this lesson corrects.</summary>
    public IReadOnlyList<string> Replaces => Proposals.Count > 0 ? Proposals[0].Count.Replaces : [];

    /// <summary>The outcome of the lesson's review.</summary>
    public ReviewOutcome Review { get; set; }

    /// <summary>Whether the lesson was deleted on this peer.</summary>
    public bool IsDeleted { get; set; }

    /// <summary>Whether the lesson is neither rejected, deleted nor awaiting review.</summary>
    public bool IsAccepted => Review.IsAccepted && !IsDeleted;

    /// <summary>The evaluation of this lesson alone, ignoring near-duplicates and replacements. It is computed once, after the draft is complete.</summary>
    public EvaluatedBullet Evaluated => field ??= BulletPruning.Evaluate([this], weights);

    /// <summary>The features for finding near-duplicates. They are computed once, after the draft is complete.</summary>
    public BulletTextFeatures Features => field ??= BulletTextFeatures.FromText(Text);

    /// <summary>The playbook section that contains the bullet.</summary>
    public string Section => section;

    /// <summary>
    /// The lesson's text, as it is displayed. Authors may write the same lesson with different case or spacing, which can matter if the text contains a
    /// parameter value. Text that was generated from stored runs is preferred. Otherwise, the most trusted author's version is used. Ties are broken by ordinal
    /// string comparison.
    /// </summary>
    public string Text { get; private set; } = "";

    /// <summary>
    /// Whether the lesson was generated from stored runs. Such a lesson is never pruned from the playbook, because it is recomputed whenever the stored runs
    /// change.
    /// </summary>
    public bool IsDerived { get; private set; }

    /// <summary>The runs and run analyses that the playbook lesson was drawn from.</summary>
    public IReadOnlyCollection<BulletSource> Sources => _sources;

    /// <summary>
    /// Each author's counts of how often the lesson was helpful, harmful or neutral. An author that proposed the lesson but never rated it has zero counts.
    /// </summary>
    public IReadOnlyDictionary<string, BulletEvidence> Evidence => _evidence;

    /// <summary>The records of authors' decisions to remove this lesson, at most one per author.</summary>
    public IReadOnlyList<TombstoneRecord> Tombstones { get; set; } = [];

    /// <summary>
    /// The time when the earliest record that supports this lesson was signed, in Unix milliseconds. The value is <see cref="ulong.MaxValue"/> if there is no
    /// such record.
    /// </summary>
    public ulong FirstSeenMs { get; private set; } = ulong.MaxValue;

    /// <summary>Records that the lesson existed at the given time. Only the earliest such time is kept.</summary>
    public void UpdateFirstSeen(HybridTime time) => FirstSeenMs = Math.Min(FirstSeenMs, time.WallMs);

    /// <summary>The author and audience of the earliest record that proposed the lesson.</summary>
    public (string Author, Audience Audience) Origin { get; private set; } = ("", Audience.Private);

    /// <summary>The first report of the lesson in each audience.</summary>
    public List<LessonOrigin> Origins { get; } = [];

    /// <summary>Adds a record that proposed the lesson. <see cref="Origin"/> does not depend on the order of the calls.</summary>
    public void AddOrigin(HybridTime time, string author, Audience audience, string project = "")
    {
        if (!Origins.Exists(origin => origin.Audience == audience))
        {
            Origins.Add(new LessonOrigin(audience, author, project.Length > 0 ? project : null));
        }

        if (
            _originTime is not { } known
            || (time.CompareTo(known) is var order && (order < 0 || (order == 0 && string.CompareOrdinal(author, Origin.Author) < 0)))
        )
        {
            (_originTime, Origin) = (time, (author, audience));
        }
    }

    /// <summary>Returns a vote for the lesson, without counters.</summary>
    public BulletCount ToVote() =>
        new()
        {
            Section = Section,
            Text = Text,
            Replaces = { Replaces },
            IsVote = true,
        };

    /// <summary>Returns the tools that the lesson is about. For each tool, the latest report provides the definition hash.</summary>
    public IReadOnlyList<LessonTool> GetTools() =>
        [
            .. Proposals
                .Reverse()
                .SelectMany(record => record.Count.Tools)
                .Select(tool => new LessonTool(tool.Id, tool.DefinitionHash))
                .Concat(DerivedTools.Select(tool => new LessonTool(tool, "")))
                .DistinctBy(tool => tool.Id)
                .Take(PlaybookRules.MaxTools),
        ];

    /// <summary>Marks the lesson as generated from stored runs, and displays the generated text.</summary>
    public void MarkDerived(string text)
    {
        Text = !IsDerived || string.CompareOrdinal(text, Text) < 0 ? text : Text;
        IsDerived = true;
    }

    /// <summary>Adds one author's wording of the lesson as a candidate for the displayed text.</summary>
    public void AddSpelling(string spelling, string author)
    {
        var weight = weights.GetWeight(author);
        if (!IsDerived && (Text.Length == 0 || weight > _spellingWeight || (weight == _spellingWeight && string.CompareOrdinal(spelling, Text) < 0)))
        {
            (Text, _spellingWeight) = (spelling, weight);
        }
    }

    /// <summary>Records which runs or run analyses the lesson came from.</summary>
    public void AddSources(IEnumerable<BulletSource> sources) => _sources.UnionWith(sources);

    /// <summary>Whether the lesson has any rating or supporting run.</summary>
    public bool HasEvidence { get; private set; }

    /// <summary>Adds to an author's counts of helpful, harmful and neutral outcomes.</summary>
    public void AddEvidence(string author, BulletEvidence evidence)
    {
        _evidence[author] = _evidence.GetValueOrDefault(author).Plus(evidence);
        HasEvidence |= evidence.Total > 0;
    }

    /// <summary>
    /// Returns how often the lesson was helpful, harmful or neutral, summed over all authors and weighted by trust. Each count is capped at
    /// <see cref="Playbook.MaxCountPerAuthor"/> before it is weighted.
    /// </summary>
    public WeightedEvidence GetWeightedEvidence() =>
        _evidence.Aggregate(default(WeightedEvidence), (sum, entry) =>
            sum.Plus(entry.Value.CappedAt(Playbook.MaxCountPerAuthor), weights.GetWeight(entry.Key))
        );
}
