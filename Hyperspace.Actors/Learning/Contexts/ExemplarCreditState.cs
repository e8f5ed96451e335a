using System.Collections.Immutable;
using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>
/// The limits on the number of counters stored for a task type. A counter holds one peer's report of how often one example run led to success.
/// </summary>
/// <param name="MaxLocal">The maximum number of this peer's counters.</param>
/// <param name="MaxPerAuthor">The maximum number of counters of any single other author.</param>
/// <param name="MaxRemote">The maximum number of counters of all other authors combined.</param>
internal sealed record CreditLimits(int MaxLocal, int MaxPerAuthor, int MaxRemote)
{
    /// <summary>
    /// The default limits on success counters for example runs: 2,048 from this peer, 256 from each other peer, and 4,096 from all other peers combined.
    /// </summary>
    public static CreditLimits Default { get; } = new(2_048, 256, 4_096);
}

/// <summary>
/// Tracks how often each example run led to success. Each reporting peer has one grow-only counter per example. A merge keeps the higher count, so reordering,
/// duplicates and network partitions do not affect the result. When the size limit is reached, the remote peer with the most counters loses its smallest one.
/// Local counters have a separate limit.
/// </summary>
internal sealed class ExemplarCreditState
{
    private static readonly ImmutableSortedDictionary<string, ExemplarCreditRecord> NoAuthors = ImmutableSortedDictionary.Create<string, ExemplarCreditRecord>(
        StringComparer.Ordinal
    );
    private static readonly ImmutableSortedSet<ExemplarCreditRecord> NoRecords = ImmutableSortedSet.Create(ExemplarCreditRecord.MostEvidenceFirst);

    private readonly string _self;
    private readonly CreditLimits _limits;

    // Indexed both ways, so that neither a merge nor a lookup scans all records.
    private readonly ImmutableDictionary<string, ImmutableSortedDictionary<string, ExemplarCreditRecord>> _byExemplar;
    private readonly ImmutableSortedDictionary<string, ImmutableSortedSet<ExemplarCreditRecord>> _byAuthor;
    private readonly int _remoteCount;

    private ExemplarCreditState(
        string self,
        CreditLimits limits,
        ImmutableDictionary<string, ImmutableSortedDictionary<string, ExemplarCreditRecord>> byExemplar,
        ImmutableSortedDictionary<string, ImmutableSortedSet<ExemplarCreditRecord>> byAuthor,
        int remoteCount
    )
    {
        _self = self;
        _limits = limits;
        _byExemplar = byExemplar;
        _byAuthor = byAuthor;
        _remoteCount = remoteCount;
    }

    /// <summary>All records, sorted by author in ordinal order. Each author's records are sorted by count, highest first.</summary>
    public IEnumerable<ExemplarCreditRecord> Records => _byAuthor.Values.SelectMany(records => records);

    /// <summary>
    /// The signed envelopes that hold the success counts of example runs. This peer's envelopes come first, followed by those with the highest counts.
    /// </summary>
    public IEnumerable<Identity.SignedEnvelope> Envelopes =>
        Records
            .OrderByDescending(record => record.Author == _self)
            .ThenBy(record => record, ExemplarCreditRecord.MostEvidenceFirst)
            .Select(record => record.Envelope)
            .DistinctBy(envelope => envelope.Id);

    /// <summary>Creates an empty state.</summary>
    /// <param name="self">This peer's id.</param>
    /// <param name="limits">The limits on the number of counters.</param>
    public static ExemplarCreditState Empty(string self, CreditLimits limits) =>
        new(
            self,
            limits,
            ImmutableDictionary.Create<string, ImmutableSortedDictionary<string, ExemplarCreditRecord>>(StringComparer.Ordinal),
            ImmutableSortedDictionary.Create<string, ImmutableSortedSet<ExemplarCreditRecord>>(StringComparer.Ordinal),
            0
        );

    /// <summary>Returns every peer's success counts for an example run, sorted by peer id in ordinal order.</summary>
    public IEnumerable<ExemplarCreditRecord> GetRecords(string trajectoryId) => _byExemplar.GetValueOrDefault(trajectoryId)?.Values ?? [];

    /// <summary>Returns this peer's signed success counts for an example run, or null if there are none.</summary>
    public ExemplarCreditRecord? FindLocal(string trajectoryId) => _byExemplar.GetValueOrDefault(trajectoryId)?.GetValueOrDefault(_self);

    /// <summary>
    /// Merges a record. Returns the same instance if the record is already known, or if the size limit is reached and the record ranks too low to keep.
    /// </summary>
    public ExemplarCreditState Merge(ExemplarCreditRecord record)
    {
        var known = _byExemplar.GetValueOrDefault(record.TrajectoryId)?.GetValueOrDefault(record.Author);
        if (known is not null && ExemplarCreditRecord.MostEvidenceFirst.Compare(known, record) <= 0)
        {
            return this;
        }

        var grown = (known is null ? this : Without(known)).With(record);
        return grown.FindRecordToEvict(record.Author) is not { } last ? grown
            : ReferenceEquals(last, record) ? this
            : grown.Without(last);
    }

    /// <summary>
    /// Returns the record to evict, or null if no limit is exceeded. The result is the lowest-ranked record of one author. That is the given author if it
    /// exceeds its own limit, and otherwise the remote author with the most records (see <see cref="FairShare"/>).
    /// </summary>
    private ExemplarCreditRecord? FindRecordToEvict(string author)
    {
        var authorRecords = _byAuthor[author];
        if (authorRecords.Count > (author == _self ? _limits.MaxLocal : _limits.MaxPerAuthor))
        {
            return authorRecords[^1];
        }

        if (_remoteCount <= _limits.MaxRemote)
        {
            return null;
        }

        ExemplarCreditRecord? last = null;
        var maxCount = 0;
        foreach (var (other, records) in _byAuthor)
        {
            if (
                other != _self
                && (records.Count > maxCount || (records.Count == maxCount && ExemplarCreditRecord.MostEvidenceFirst.Compare(records[^1], last!) > 0))
            )
            {
                (maxCount, last) = (records.Count, records[^1]);
            }
        }

        return last;
    }

    private ExemplarCreditState With(ExemplarCreditRecord record) =>
        new(
            _self,
            _limits,
            _byExemplar.SetItem(record.TrajectoryId, (_byExemplar.GetValueOrDefault(record.TrajectoryId) ?? NoAuthors).SetItem(record.Author, record)),
            _byAuthor.SetItem(record.Author, (_byAuthor.GetValueOrDefault(record.Author) ?? NoRecords).Add(record)),
            _remoteCount + (record.Author == _self ? 0 : 1)
        );

    private ExemplarCreditState Without(ExemplarCreditRecord record)
    {
        var authors = _byExemplar[record.TrajectoryId].Remove(record.Author);
        var records = _byAuthor[record.Author].Remove(record);
        return new ExemplarCreditState(
            _self,
            _limits,
            authors.IsEmpty ? _byExemplar.Remove(record.TrajectoryId) : _byExemplar.SetItem(record.TrajectoryId, authors),
            records.IsEmpty ? _byAuthor.Remove(record.Author) : _byAuthor.SetItem(record.Author, records),
            _remoteCount - (record.Author == _self ? 0 : 1)
        );
    }
}
