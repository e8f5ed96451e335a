using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>A run or reflection that a bullet came from, and its author.</summary>
internal readonly record struct BulletSource(string Id, string Author);

/// <summary>A mutable bullet that is assembled first from runs and then from signed records, using this peer's author weights.</summary>
internal sealed class BulletDraft(string id, string section, AuthorWeights weights)
{
    private readonly Dictionary<string, BulletEvidence> _evidence = new(StringComparer.Ordinal);
    private readonly HashSet<BulletSource> _sources = [];
    private ulong _spellingWeight;

    /// <summary>The bullet's id.</summary>
    public string Id => id;

    /// <summary>The playbook section that contains the bullet.</summary>
    public string Section => section;

    /// <summary>
    /// The spelling to display. A bullet's spellings differ only in case and spacing, but such a difference can still denote a different value. A spelling
    /// derived from runs takes precedence, then the spelling of the author with the greatest weight. Ties are broken in ordinal order.
    /// </summary>
    public string Text { get; private set; } = "";

    /// <summary>
    /// Whether the bullet is derived from stored runs. A derived bullet is never pruned, because it is recomputed whenever the stored runs change.
    /// </summary>
    public bool IsDerived { get; private set; }

    /// <summary>The runs and reflections that the bullet came from.</summary>
    public IReadOnlyCollection<BulletSource> Sources => _sources;

    /// <summary>The evidence for the bullet, by author. An author that only proposed the bullet has an entry with zero counts.</summary>
    public IReadOnlyDictionary<string, BulletEvidence> Evidence => _evidence;

    /// <summary>The bullet's tombstones, at most one per author.</summary>
    public IReadOnlyList<TombstoneRecord> Tombstones { get; set; } = [];

    /// <summary>
    /// The time when the bullet's earliest evidence was signed, in Unix milliseconds, or <see cref="ulong.MaxValue"/> if there is no evidence.
    /// </summary>
    public ulong FirstSeenMs { get; private set; } = ulong.MaxValue;

    /// <summary>Records that evidence for the bullet existed at the given time.</summary>
    public void UpdateFirstSeen(HybridTime time) => FirstSeenMs = Math.Min(FirstSeenMs, time.WallMs);

    /// <summary>Marks the bullet as derived from runs and adopts the derived spelling.</summary>
    public void MarkDerived(string text)
    {
        Text = !IsDerived || string.CompareOrdinal(text, Text) < 0 ? text : Text;
        IsDerived = true;
    }

    /// <summary>Adds an author's spelling as a candidate for the displayed text.</summary>
    public void AddSpelling(string spelling, string author)
    {
        var weight = weights.GetWeight(author);
        if (!IsDerived && (Text.Length == 0 || weight > _spellingWeight || (weight == _spellingWeight && string.CompareOrdinal(spelling, Text) < 0)))
        {
            (Text, _spellingWeight) = (spelling, weight);
        }
    }

    /// <summary>Adds runs or reflections that the bullet came from.</summary>
    public void AddSources(IEnumerable<BulletSource> sources) => _sources.UnionWith(sources);

    /// <summary>Adds to an author's evidence.</summary>
    public void AddEvidence(string author, BulletEvidence evidence) => _evidence[author] = _evidence.GetValueOrDefault(author).Plus(evidence);

    /// <summary>Returns the weighted sum of all authors' evidence. Each counter of each author is capped at <see cref="Playbook.MaxCountPerAuthor"/>.</summary>
    public WeightedEvidence GetWeightedEvidence() =>
        _evidence.Aggregate(default(WeightedEvidence), (sum, entry) =>
            sum.Plus(entry.Value.CappedAt(Playbook.MaxCountPerAuthor), weights.GetWeight(entry.Key))
        );
}
