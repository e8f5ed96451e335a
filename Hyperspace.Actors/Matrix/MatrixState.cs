using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// The complete state used to search and rank capabilities, such as tools, backed by a SQLite file. Changes are saved by the next call to
/// <see cref="MatrixStore.Commit"/>, and a new instance loads the last saved state. This type does not depend on actors, the network or a clock, and is not
/// thread-safe.
/// </summary>
internal sealed class MatrixState : IDisposable
{
    private readonly string _localPeerId;
    private readonly ITrust? _trust;
    private readonly MatrixModel _model;
    private readonly MatrixEviction _eviction;
    private readonly StrangerSumsQuota[] _strangerQuotas;
    private readonly OutcomeRanker _outcomes;
    private readonly SearchResultRanker _ranker;
    private readonly RecentSums _recent = new();
    private readonly Dictionary<string, Tally> _predictions = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (string Source, string Capability, ulong Outcomes)> _circleRecords = [];
    private readonly HashSet<(string Source, string Capability)> _unsigned = [];
    private Func<string, double> _weightOf;
    private long _trustVersion = -1;
    private int _weightedAuthorCount;

    /// <summary>Loads the state from a store.</summary>
    /// <param name="store">The backing store.</param>
    /// <param name="self">The id of this peer.</param>
    /// <param name="trust">The source of author weights, or null to weight all authors equally.</param>
    /// <param name="maxSize">The maximum total size of the sums, in the units of <see cref="OutcomeSums.Size"/>.</param>
    /// <param name="directory">The user's trust decisions, or null if no peer is a stranger.</param>
    public MatrixState(MatrixStore store, string self, ITrust? trust, long maxSize = MatrixEviction.MaxSize, IPeerDirectory? directory = null)
    {
        if (directory is not null)
        {
            trust = new SourceTrust(trust, directory);
        }

        Store = store;
        _localPeerId = self;
        _trust = trust;
        _weightOf = trust is null ? _ => 1 : trust.GetWeight;
        _model = new MatrixModel(self);

        // Only part of the strangers' sums fits their disk quota. The rest stays in memory, and is fetched again when a search needs it after a restart.
        var saved = new MatrixModel(self);
        _model.Changed += change =>
        {
            // Members' sums are a view of the record store.
            if (OutcomeSource.IsPublic(change.Author) || _model.IsSelf(change.Author))
            {
                saved.Apply(change);
            }

            if (OutcomeSource.GetPeer(change.Author) == self)
            {
                _unsigned.Add((change.Author, change.Capability));
            }
        };
        store.LoadSums(_model);
        saved.Changed += StoreSums;
        _eviction = new MatrixEviction(_model, trust, maxSize);
        _strangerQuotas = directory is null
            ? []
            : [new(_model, trust!, directory, StrangerSumsQuota.MaxCachedBytes), new(saved, trust!, directory, StrangerSumsQuota.MaxSavedBytes)];
        LocalOutcomes = store.LoadOutcomes();
        Index = new CapabilityIndex(store, self, directory: directory);
        _outcomes = new OutcomeRanker(_model, self, WeightOf);
        _ranker = new SearchResultRanker(Index, _outcomes, trust, directory);
        Index.ApplyStrangerQuota();
        Shrink();
        store.Commit();
    }

    /// <summary>The backing store.</summary>
    public MatrixStore Store { get; }

    /// <summary>Every author's success and failure counts for each capability.</summary>
    public MatrixModel Model => _model;

    /// <summary>The search index of known capabilities.</summary>
    public CapabilityIndex Index { get; }

    /// <summary>This peer's latest outcomes.</summary>
    public LocalOutcomes LocalOutcomes { get; private set; }

    /// <summary>Returns whether this peer may write to a circle. If it may not, its outcomes for that circle stay private.</summary>
    public Func<Audience, bool> CanWrite { private get; init; } = _ => true;

    /// <summary>This peer's shared sums that are newer than their stored records, for example because of a crash or a full disk.</summary>
    public IEnumerable<(Audience Audience, string Capability)> Unsigned =>
        _unsigned.Select(sums => (Audience: OutcomeSource.GetCircle(sums.Source) ?? Audience.Public, sums.Capability)).Where(sums => CanWrite(sums.Audience));

    /// <summary>Returns the capabilities that match a query, best first.</summary>
    public IReadOnlyList<MatrixHit> Search(string query, IReadOnlyList<string> types, int limit, IReadOnlyList<Scored> embedded, ProjectScope? scope = null)
    {
        UpdateWeights();
        return _ranker.Search(query, types, limit, embedded, scope);
    }

    /// <inheritdoc cref="SearchResultRanker.SearchAmong"/>
    public IReadOnlyList<MatrixHit> SearchAmong(MatrixCommands.Search search, IReadOnlyList<Scored> embedded)
    {
        UpdateWeights();
        return _ranker.SearchAmong(search, embedded);
    }

    /// <inheritdoc cref="SearchResultRanker.SearchForPeer"/>
    public IReadOnlyList<MatrixHit> SearchForPeer(MatrixCommands.Search search, Func<Audience, bool> isVisible, IReadOnlyList<Scored> embedded) =>
        _ranker.SearchForPeer(search, isVisible, embedded);

    /// <summary>Returns the score of every capability that matches a query.</summary>
    public IReadOnlyDictionary<string, MatrixMessages.Match> Score(string query, IReadOnlyList<Scored> embedded)
    {
        UpdateWeights();
        return _ranker.Scores(query, embedded);
    }

    /// <summary>
    /// Restricts the requested recipients of an outcome to the capability's audience, so that the capability's ID is not disclosed outside it. Outcomes of
    /// this peer's own capabilities stay private, because other peers would reject them.
    /// </summary>
    public OutcomeSharing Restrict(string capability, OutcomeSharing requested)
    {
        if (MatrixModel.IsOfferedBy(_localPeerId, capability))
        {
            return OutcomeSharing.None;
        }

        var sharing = LimitToAudience(requested, Index.GetAudience(capability));
        return sharing.Audience.CircleId is null || CanWrite(sharing.Audience) ? sharing : sharing with { Audience = Audience.Private };
    }

    private static OutcomeSharing LimitToAudience(OutcomeSharing requested, Audience allowed)
    {
        if (allowed.IsPublic)
        {
            return requested with { PublishesCounts = requested.PublishesCounts || requested.Audience.IsPublic };
        }

        var coversAllowed = requested.Audience.IsPublic || requested.Audience == allowed;
        return coversAllowed ? new OutcomeSharing(allowed, PublishesCounts: false) : OutcomeSharing.None;
    }

    /// <summary>
    /// Records a success or failure that this peer observed for a capability. Returns how many outcomes this peer has now recorded for the capability, or 0 if
    /// this one could not be recorded. If the query is hidden, its words stay in the private sums.
    /// </summary>
    public ulong Learn(string capability, string query, bool good, OutcomeSharing? requested = null, bool hidesQuery = false, bool overturns = false)
    {
        var terms = GetTerms(query);
        var outcome = new LocalOutcome(capability, [.. terms], good);
        RecordPredictions(outcome);
        var (audience, publishesCounts) = Restrict(capability, requested ?? OutcomeSharing.None);

        // The private sums count every outcome. The words are in the sums of exactly one audience, so the ranking counts them once.
        var sharedTerms = hidesQuery ? [] : terms;
        var outcomes = _model.Record(OutcomeSource.Private, capability, audience.IsPrivate || hidesQuery ? terms : [], good, overturns);
        if (outcomes == 0)
        {
            return 0;
        }

        if (audience.CircleId is not null)
        {
            _model.Record(OutcomeSource.Create(_localPeerId, audience), capability, sharedTerms, good, overturns);
        }

        if (publishesCounts)
        {
            // The public sums are ahead if this peer lost its data and fetched them back.
            outcomes = Math.Max(outcomes, _model.Record(_localPeerId, capability, audience.IsPublic ? sharedTerms : [], good, overturns));
        }

        LocalOutcomes = LocalOutcomes.With(outcome);
        Store.PutOutcome(outcome);
        return outcomes;
    }

    /// <summary>
    /// Merges an author's verified sums for a capability. The author can be this peer, when it restores lost data from the index. Returns whether
    /// the sums were new.
    /// </summary>
    public bool Merge(string author, string capability, OutcomeSums sums)
    {
        if (!_eviction.TryAdmit(author, sums.Outcomes) || !_model.Merge(author, capability, sums))
        {
            return false;
        }

        Shrink();
        return true;
    }

    /// <summary>Applies changes of the record store. This peer's own records restore its sums if they are newer, and are never taken away.</summary>
    public void Apply(RecordChanges changes)
    {
        foreach (var id in changes.Removed)
        {
            if (!_circleRecords.Remove(id, out var old))
            {
                continue;
            }

            var held = _model.Find(old.Source, old.Capability);
            if (held.Outcomes == old.Outcomes)
            {
                _model.Apply(new SumsChange(old.Source, old.Capability, held, OutcomeSums.Empty));
            }
        }

        foreach (var record in changes.Added.Where(record => !record.Audience.IsPrivate))
        {
            var source = OutcomeSource.Create(record.Author.ToString(), record.Audience);
            if (MatrixRecords.Read(record) is not var (capability, sums))
            {
                continue;
            }

            var isMerged = _eviction.TryAdmit(source, sums.Outcomes) && _model.Merge(source, capability, sums);
            if (isMerged && !_model.IsSelf(source))
            {
                _circleRecords[record.Id] = (source, capability, sums.Outcomes);
            }
            else if (_model.Find(source, capability).CompareTo(sums) <= 0)
            {
                _unsigned.Remove((source, capability));
            }
        }

        _eviction.Shrink();
    }

    /// <summary>Reapplies the storage quotas for strangers after the user's trust decisions change.</summary>
    public void OnDirectoryChanged()
    {
        Index.ApplyStrangerQuota();
        Shrink();
    }

    /// <summary>Replaces the capabilities that a peer offers. Returns the number that were rejected because the index is full.</summary>
    public int ReplaceOffered(MatrixMessages.Offered offered)
    {
        var valid = offered.Capabilities.Where(c => c.PeerId == offered.PeerId && MatrixModel.IsOfferedBy(offered.PeerId, c.Id)).ToList();
        var indexed = Index.GetIdsByPeer(offered.PeerId).Where(id => !MatrixCommands.SetSkills.Owns(id));
        foreach (var removed in indexed.Except(valid.Select(c => c.Id), StringComparer.Ordinal).ToList())
        {
            Index.Remove(removed);
        }

        var rejected = 0;
        foreach (var capability in valid)
        {
            if (!Index.Put(capability, offered.Expires.ToUnixTimeMilliseconds()))
            {
                rejected++;
            }
        }

        return rejected;
    }

    /// <summary>
    /// Returns how well other authors' reports predicted the tool results that this peer observed later. Each call resets the statistics, so they cover only
    /// the time since the previous call. They are not persisted.
    /// </summary>
    public IReadOnlyList<Replay> TakePredictions()
    {
        IReadOnlyList<Replay> predictions = [.. _predictions.Select(f => new Replay(f.Key, f.Value.For, f.Value.Against))];
        _predictions.Clear();
        return predictions;
    }

    /// <summary>For each other author, returns how well its tool results agree with this peer's own results.</summary>
    public IReadOnlyList<Replay> Replay() => LocalOutcomes.Count == 0 ? [] : LocalOutcomes.Replay(_model, _localPeerId, _outcomes.Rarity);

    /// <summary>Returns how well other authors' recent tool results agree with this peer's own results, with one entry per author.</summary>
    public IReadOnlyList<Replay> ReplayRecent()
    {
        _recent.Update(_model);
        return LocalOutcomes.Count == 0 ? [] : LocalOutcomes.Replay(_model, _localPeerId, _outcomes.Rarity, _recent.GetBaseline);
    }

    /// <summary>
    /// Returns the opinions that other peers have published, so that those peers can be compared with each other. An opinion states whether a capability mostly
    /// succeeded or mostly failed for queries that contain a given word.
    /// </summary>
    public IReadOnlyList<AuthorOpinions> GetOpinions()
    {
        var authors = _model.PublicAuthors.Order(StringComparer.Ordinal).ToList();
        return authors.ConvertAll(a => AuthorOpinions.Create(a, _model.GetSums(a).SelectMany(s => ToOpinions(s.Key, s.Value)), authors.Count));
    }

    public void Dispose() => Store.Dispose();

    // A per-process hash is safe here, because the key is compared only within this process.
    private static IEnumerable<KeyValuePair<ulong, int>> ToOpinions(string capability, OutcomeSums sums)
    {
        var high = (ulong)(uint)capability.GetHashCode(StringComparison.Ordinal) << 32;
        if (sums.Terms.IsEmpty)
        {
            yield return KeyValuePair.Create(high, sums.Good.CompareTo(sums.Outcomes - sums.Good));
        }

        for (var i = 0; i < sums.Terms.Length; i++)
        {
            yield return KeyValuePair.Create(high | sums.Terms[i], sums.GoodCounts[i].CompareTo(sums.BadCounts[i]));
        }
    }

    private static uint[] GetTerms(string query) => SearchTokenizer.GetTermSet(query);

    // Evaluated before the outcome is recorded and published, so an author that predicted it cannot have copied it.
    private void RecordPredictions(LocalOutcome outcome)
    {
        if (!LocalOutcomes.IsInformative(outcome))
        {
            return;
        }

        foreach (var author in _model.PublicAuthors)
        {
            var sums = _model.Find(author, outcome.Capability);
            if (sums.Outcomes > 0 && LocalOutcomes.Predict(sums, outcome.Terms.AsSpan(), _outcomes.Rarity) is { } good)
            {
                _predictions[author] = _predictions.GetValueOrDefault(author) + Tally.FromOutcome(good == outcome.Good);
            }
        }
    }

    private void Shrink()
    {
        Array.ForEach(_strangerQuotas, quota => quota.Shrink());
        _eviction.Shrink();
    }

    private double WeightOf(string author) => _weightOf(author);

    private void UpdateWeights()
    {
        if (_trust is { Version: var version } && (version != _trustVersion || _model.Authors.Count != _weightedAuthorCount))
        {
            _trustVersion = version;
            _weightedAuthorCount = _model.Authors.Count;
            _weightOf = ProvisionalTrust.CreateWeightFunction(_model.OtherAuthors, _trust.GetWeight, _trust.GetEarnedWeight);
            _outcomes.UpdateWeights(WeightOf, author => _trust.GetEarnedWeight(author) == 0);
        }
    }

    private void StoreSums(SumsChange change) => Store.PutSums(change.Author, change.Capability, change.After);
}
