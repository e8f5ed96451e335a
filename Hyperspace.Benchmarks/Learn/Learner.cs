using System.Collections.Immutable;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// A peer's learned ranking and trust, without actors, a clock or a network. It uses only the parts of the matrix and reputation code that do no I/O.
/// </summary>
internal sealed class Learner
{
    private const int RecentWindowRounds = 6;
    private readonly ToolDescriptionIndex _descriptions;
    private readonly OutcomeRanker _ranker;
    private readonly bool _usesTrust;
    private readonly Random _random;
    private readonly Queue<Dictionary<(string Author, string Tool), OutcomeSums>> _snapshots = new();
    private ReputationState _reputation;
    private LocalOutcomes _localOutcomes = new();
    private readonly Dictionary<string, Tally> _predicted = new(StringComparer.Ordinal);
    private Func<string, double> _getWeight = _ => 1;

    /// <param name="name">The learner's peer ID.</param>
    /// <param name="descriptions">The index of tool descriptions.</param>
    /// <param name="usesTrust">
    /// Whether to apply the trust rules. If false, every author has the same weight as the learner itself, regardless of replay results.
    /// </param>
    /// <param name="random">The source of randomness for the trust rules.</param>
    public Learner(string name, ToolDescriptionIndex descriptions, bool usesTrust, Random random)
    {
        Name = name;
        _descriptions = descriptions;
        _usesTrust = usesTrust;
        _random = random;
        _reputation = ReputationState.Empty(name, new Actors.Runtime.Configuration.LearningOptions().Confirmations);
        Trust = TrustTable.From(_reputation, DateTimeOffset.UnixEpoch);
        _getWeight = usesTrust ? Trust.GetWeight : _ => 1;
        _ranker = new OutcomeRanker(Model, name, GetWeight);
    }

    public string Name { get; }

    public MatrixModel Model { get; } = new();

    public TrustTable Trust { get; private set; }

    public double GetWeight(string author) => _getWeight(author);

    /// <summary>Returns the top-ranked tool for a query, or null if no tool matches.</summary>
    public string? GetTopRanked(string query) => Rank(query).FirstOrDefault();

    /// <summary>Returns the tools that match a query, best first.</summary>
    public IEnumerable<string> Rank(string query) => SearchResultRanker.Order(GetCandidates(query)).Select(static hit => hit.Capability);

    /// <summary>Scores the predictions for a local outcome, and then learns that outcome.</summary>
    public void Learn(BanditRun run)
    {
        var terms = _descriptions.Search(run.Query.Text).Terms;
        var outcome = new LocalOutcome(run.Tool, [.. terms], run.Ok);
        Predict(outcome);
        _localOutcomes = _localOutcomes.With(outcome);
        Publish(run);
    }

    /// <summary>Publishes an outcome under this learner's name. The outcome may be fabricated.</summary>
    public void Publish(BanditRun run) => Model.Record(Name, run.Tool, _descriptions.Search(run.Query.Text).Terms, run.Ok);

    /// <summary>Merges the outcomes that another learner has published.</summary>
    public void MergeFrom(Learner other)
    {
        foreach (var (tool, sums) in other.Model.GetSums(other.Name))
        {
            if (!ReferenceEquals(sums, Model.Find(other.Name, tool)))
            {
                Model.Merge(other.Name, tool, sums);
            }
        }
    }

    /// <summary>Replays the other authors' outcomes against the local outcomes and recomputes their weights.</summary>
    public void UpdateTrust(DateTimeOffset now)
    {
        if (!_usesTrust)
        {
            return;
        }

        if (
            _reputation.Decide(
                new ReputationCommands.Predicted(ReplaySources.Matrix, [.. _predicted.Select(f => new Replay(f.Key, f.Value.For, f.Value.Against))]),
                now
            ) is
            { } predicted
        )
        {
            _reputation = _reputation.Apply(predicted);
        }

        _predicted.Clear();
        ApplyReplays(ReplaySources.Matrix, _localOutcomes.Replay(Model, Name, _ranker.Rarity), now);
        if (_snapshots.Count == RecentWindowRounds)
        {
            ApplyReplays(ReplaySources.Recent, _localOutcomes.Replay(GetChangesSince(_snapshots.Dequeue()), Name, _ranker.Rarity), now);
        }

        var others = Model.Authors.Where(a => a != Name).Order(StringComparer.Ordinal).ToList();
        ApplyReplays(
            ReplaySources.Consensus,
            AuthorConsensus.Compute(others.ConvertAll(a => AuthorOpinions.Create(a, GetOpinions(a), others.Count)), _random, Trust.GetWitnessWeight),
            now
        );
        _snapshots.Enqueue(GetRemoteSums());
        Trust = TrustTable.From(_reputation, now);
        _getWeight = ProvisionalTrust.CreateWeightFunction(Model.Authors, Trust.GetWeight, Trust.GetEarnedWeight);
        _ranker.UpdateWeights(GetWeight);
    }

    /// <summary>Evaluates the learner's ranking on the given queries.</summary>
    public Evaluation Evaluate(ImmutableArray<LabelledQuery> queries) => Evaluation.Create(queries, [.. queries.Select(q => GetTopRanked(q.Text))]);

    private void Predict(LocalOutcome outcome)
    {
        foreach (var author in Model.Authors.Where(a => a != Name && _localOutcomes.IsInformative(outcome)))
        {
            if (LocalOutcomes.Predict(Model.Find(author, outcome.Capability), outcome.Terms.AsSpan(), _ranker.Rarity) is { } good)
            {
                _predicted[author] = _predicted.GetValueOrDefault(author) + Tally.FromOutcome(good == outcome.Good);
            }
        }
    }

    private IReadOnlyList<RankerScores> GetCandidates(string query)
    {
        var matches = _descriptions.Search(query);
        var joined = SearchResultRanker.Join(matches.Lexical, matches.Embedded, _ranker.Rank(matches.Terms));
        return [.. joined.Select(scores => scores with { Balance = _ranker.GetBalance(scores.Capability) })];
    }

    private void ApplyReplays(string source, IReadOnlyList<Replay> replays, DateTimeOffset now) =>
        _reputation = _reputation.Decide(new ReputationCommands.Replayed(source, replays), now) is { } evt ? _reputation.Apply(evt) : _reputation;

    private List<KeyValuePair<ulong, int>> GetOpinions(string author)
    {
        var opinions = new List<KeyValuePair<ulong, int>>();
        foreach (var (tool, sums) in Model.GetSums(author))
        {
            var key = (ulong)Actors.Runtime.Common.Fnv1a.Hash(tool) << 32;
            for (var i = 0; i < sums.Terms.Length; i++)
            {
                opinions.Add(new KeyValuePair<ulong, int>(key | sums.Terms[i], (int)sums.GoodCounts[i] - (int)sums.BadCounts[i]));
            }
        }

        return opinions;
    }

    private Dictionary<(string Author, string Tool), OutcomeSums> GetRemoteSums() =>
        Model
            .Authors.Where(a => a != Name)
            .SelectMany(a => Model.GetSums(a).Select(s => (Key: (a, s.Key), s.Value)))
            .ToDictionary(static s => s.Key, static s => s.Value);

    private MatrixModel GetChangesSince(Dictionary<(string Author, string Tool), OutcomeSums> earlier)
    {
        var changes = new MatrixModel();
        foreach (var (key, sums) in GetRemoteSums())
        {
            if (Subtract(sums, earlier.GetValueOrDefault(key, OutcomeSums.Empty)) is { } more)
            {
                changes.Merge(key.Author, key.Tool, more);
            }
        }

        return changes;
    }

    private static OutcomeSums? Subtract(OutcomeSums after, OutcomeSums before)
    {
        if (after.Outcomes <= before.Outcomes || after.Good < before.Good)
        {
            return null;
        }

        var wire = new MatrixSums { Outcomes = after.Outcomes - before.Outcomes, Good = after.Good - before.Good };
        for (var i = 0; i < after.Terms.Length; i++)
        {
            var at = before.Terms.BinarySearch(after.Terms[i]);
            var (good, bad) = at < 0 ? (0u, 0u) : (before.GoodCounts[at], before.BadCounts[at]);
            if (after.GoodCounts[i] > good || after.BadCounts[i] > bad)
            {
                wire.Terms.Add(after.Terms[i]);
                wire.GoodCounts.Add(after.GoodCounts[i] - good);
                wire.BadCounts.Add(after.BadCounts[i] - bad);
            }
        }

        return OutcomeSums.FromWire(wire);
    }
}
