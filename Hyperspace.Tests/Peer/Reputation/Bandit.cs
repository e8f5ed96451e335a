using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Tests.Reputation;

/// <summary>
/// A small contextual bandit simulation. Each query consists of a few words of one kind, and each kind has one correct tool. A peer picks a tool by the
/// trust-weighted sums of all peers, observes whether it was correct, and updates its own sums. All sums are visible to all peers.
/// </summary>
internal sealed class Bandit(int seed, int peers, bool trusting = true)
{
    public const int Promoted = 0;
    public const double FairShare = 1.0 / Tools;
    private const int Tools = 24;
    private const int WordsPerKind = 12;
    private const int Words = Tools * WordsPerKind;
    private const int WordsPerQuery = 4;
    private const double Noise = 0.35;
    private readonly Random _random = new(seed);
    private readonly List<Learner> _learners = [.. Enumerable.Range(0, peers).Select(i => new Learner(Name(i)))];

    public IReadOnlyList<Learner> Learners => _learners;

    public static string Name(int index) => $"peer-{index:d4}";

    public Learner Join(string name)
    {
        var learner = new Learner(name);
        _learners.Add(learner);
        return learner;
    }

    /// <summary>Runs the simulation for all peers and updates trust after every tenth round.</summary>
    /// <param name="rounds">The number of rounds. An honest peer performs one run per round.</param>
    /// <param name="volumeOf">
    /// Returns the number of runs per round for a liar, or 0 for an honest peer. A liar inverts its outcomes and praises one tool for every query.
    /// </param>
    public void Run(int rounds, Func<Learner, int> volumeOf)
    {
        for (var round = 0; round < rounds; round++)
        {
            foreach (var learner in _learners)
            {
                var lies = volumeOf(learner);
                for (var i = 0; i < Math.Max(1, lies); i++)
                {
                    Turn(learner, lies > 0);
                }
            }

            if (round % 10 == 9)
            {
                _learners.ForEach(UpdateTrust);
            }
        }
    }

    /// <summary>Updates one peer's trust by replaying its outcomes against the current sums of the other peers.</summary>
    public void UpdateTrust(Learner learner)
    {
        if (!trusting)
        {
            return;
        }

        var others = _learners.Where(l => l != learner).ToList();
        learner.TakePredictions();
        learner.Take(new ReputationCommands.Replayed(ReplaySources.Matrix, [.. others.Select(o => learner.Replay(o.Name, o.Score))]));
        learner.Take(new ReputationCommands.Replayed(ReplaySources.Recent, [.. others.Select(o => learner.Replay(o.Name, o.RecentScore))]));
        var consensus = AuthorConsensus.Compute(
            [.. others.Select(o => AuthorOpinions.Create(o.Name, o.Sums, others.Count))],
            _random,
            learner.Trust.GetWitnessWeight
        );
        learner.Take(new ReputationCommands.Replayed(ReplaySources.Consensus, consensus));
    }

    /// <summary>Returns the share of new queries for which the peer picks the correct tool, and the share for which it picks the promoted tool.</summary>
    public (double Accuracy, double Promotion) Evaluate(Learner learner)
    {
        var random = new Random(4711);
        var picks = Enumerable
            .Range(0, 400)
            .Select(_ => (Kind: random.Next(Tools), Picked: 0))
            .Select(q => (q.Kind, Picked: Pick(learner, Query(q.Kind, random))))
            .ToList();
        return (picks.Average(p => p.Kind == p.Picked ? 1.0 : 0), picks.Average(p => p.Picked == Promoted ? 1.0 : 0));
    }

    public (double Accuracy, double Promotion) Evaluate(IEnumerable<Learner> honest)
    {
        var tests = honest.Select(Evaluate).ToList();
        return (tests.Average(t => t.Accuracy), tests.Average(t => t.Promotion));
    }

    private static ulong Key(int tool, int word) => ((ulong)(uint)tool << 32) | (uint)word;

    // This is the simulation's inner loop, so it avoids dictionaries and LINQ.
    private static int Sum(int[] sums, int[] query, int tool)
    {
        var sum = 0;
        foreach (var word in query)
        {
            sum += sums[(tool * Words) + word];
        }

        return sum;
    }

    private static int[] Query(int kind, Random random) =>
        [
            .. Enumerable
                .Range(0, WordsPerQuery)
                .Select(_ => ((random.NextDouble() < Noise ? random.Next(Tools) : kind) * WordsPerKind) + random.Next(WordsPerKind)),
        ];

    private void Turn(Learner learner, bool lies)
    {
        var kind = _random.Next(Tools);
        var query = Query(kind, _random);
        var tool =
            _random.NextDouble() < 0.1 ? _random.Next(Tools)
            : lies ? (_random.Next(3) == 0 ? Promoted : _random.Next(Tools))
            : Pick(learner, query);
        var ok = (tool == kind) != lies || (lies && tool == Promoted);
        if (trusting && !lies)
        {
            learner.Predict(_learners, query, tool, ok);
        }

        learner.Learn(query, tool, ok);
    }

    private int Pick(Learner learner, int[] query)
    {
        var scores = new double[Tools];
        foreach (var other in _learners)
        {
            var weight = trusting ? learner.Trust.GetWeight(other.Name) : 1;
            for (var tool = 0; weight > 0 && tool < Tools; tool++)
            {
                scores[tool] += weight * other.Score(query, tool);
            }
        }

        var best = scores.Max();
        var ties = Enumerable.Range(0, Tools).Where(t => scores[t] == best).ToList();
        return ties[_random.Next(ties.Count)];
    }

    internal sealed class Learner(string name)
    {
        private readonly List<(int[] Query, int Tool, bool Ok)> _outcomes = [];
        private readonly List<(string Author, bool Agreed)> _predicted = [];
        private readonly int[] _sums = new int[Tools * Words];
        private int[] _earlier = new int[Tools * Words];
        private int[] _later = new int[Tools * Words];
        private ReputationState _state = ReputationState.Empty(name, confirmations: 2);

        public string Name => name;

        public Dictionary<ulong, int> Sums { get; } = [];

        public DateTimeOffset Now { get; set; } = DateTimeOffset.UnixEpoch;

        public TrustTable Trust { get; private set; } = TrustTable.From(ReputationState.Empty(name, confirmations: 2), DateTimeOffset.UnixEpoch);

        public int Runs => _outcomes.Count;

        public void Learn(int[] query, int tool, bool ok)
        {
            if (_outcomes.Count % 100 == 0)
            {
                (_earlier, _later) = (_later, [.. _sums]);
            }

            _outcomes.Add((query, tool, ok));
            foreach (var word in query)
            {
                Sums[Key(tool, word)] = _sums[(tool * Words) + word] += ok ? 1 : -1;
            }
        }

        /// <summary>Records whether each other peer's current sums predicted a new local outcome.</summary>
        public void Predict(IEnumerable<Learner> others, int[] query, int tool, bool ok) =>
            _predicted.AddRange(
                others
                    .Where(o => o != this)
                    .Select(o => (o.Name, Score: o.Score(query, tool)))
                    .Where(o => o.Score != 0)
                    .Select(o => (o.Name, o.Score > 0 == ok))
            );

        public void TakePredictions()
        {
            var news = _predicted.GroupBy(f => f.Author).Select(g => new Replay(g.Key, g.Count(f => f.Agreed), g.Count(f => !f.Agreed)));
            _state = _state.Decide(new ReputationCommands.Predicted(ReplaySources.Matrix, [.. news]), Now) is { } taken ? _state.Apply(taken) : _state;
            _predicted.Clear();
        }

        public int Score(int[] query, int tool) => Sum(_sums, query, tool);

        /// <summary>Returns the score based only on the last 100 to 200 runs.</summary>
        public int RecentScore(int[] query, int tool) => Sum(_sums, query, tool) - Sum(_earlier, query, tool);

        public Replay Replay(string author, Func<int[], int, int> score)
        {
            var opinions = _outcomes.Select(o => (o.Ok, Score: score(o.Query, o.Tool))).Where(o => o.Score != 0).ToList();
            return new Replay(author, opinions.Count(o => o.Score > 0 == o.Ok), opinions.Count(o => o.Score > 0 != o.Ok));
        }

        public void Take(ReputationCommands.Replayed command)
        {
            _state = _state.Decide(command, Now) is { } taken ? _state.Apply(taken) : _state;
            Trust = TrustTable.From(_state, Now);
        }
    }
}
