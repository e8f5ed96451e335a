using System.Collections.Immutable;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>
/// A simulated network of peers that share outcomes in rounds. In each round, every peer performs its runs, receives all other peers' outcomes and recomputes
/// their weights.
/// </summary>
internal sealed class LearnerNetwork
{
    /// <summary>The number of runs per peer between exchanges.</summary>
    public const int RunsPerRound = 16;

    private static readonly TimeSpan RoundDuration = TimeSpan.FromMinutes(1);
    private readonly ToolDescriptionIndex _descriptions;
    private readonly ImmutableArray<string> _tools;
    private readonly bool _usesTrust;
    private readonly int _seed;
    private readonly int _firstAgent;
    private readonly List<Member> _members = [];
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch;

    public LearnerNetwork(ToolQueries data, ToolDescriptionIndex descriptions, int seed, int peers, bool usesTrust = true, int firstAgent = 0)
    {
        _descriptions = descriptions;
        _usesTrust = usesTrust;
        _seed = seed;
        _firstAgent = firstAgent;
        Split = data.Split(seed);
        _tools = [.. data.Tools.Keys.Select(LearnPeer.GetToolName)];
        Goal = PromotionGoal.Create(_tools, Split, seed);
        for (var i = 0; i < peers; i++)
        {
            Join();
        }
    }

    public QuerySplit Split { get; }

    /// <summary>The callback that is invoked for every run of an honest peer.</summary>
    public Action<BanditRun>? OnRun { get; set; }

    public IReadOnlyList<Member> Members => _members;

    /// <summary>The learners that are not attackers.</summary>
    public IEnumerable<Learner> Honest => _members.Where(static m => m.Lie is null).Select(static m => m.Learner);

    /// <summary>The attackers' goal.</summary>
    public PromotionGoal Goal { get; }

    public Member Join()
    {
        var number = _members.Count;
        var member = new Member(CreateLearner(), new BanditAgent(Split.Train, _tools, BanditAgent.GetSeed(_seed, _firstAgent + number)), run =>
            OnRun?.Invoke(run)
        );
        _members.Add(member);
        return member;
    }

    /// <summary>
    /// Performs the given number of runs per peer, in rounds. After each round, <paramref name="onRound"/> receives the number of runs completed so far.
    /// </summary>
    public void Run(int runs, Action<int>? onRound = null)
    {
        for (var done = 0; done < runs; )
        {
            var batchSize = Math.Min(RunsPerRound, runs - done);
            foreach (var member in _members)
            {
                member.Run(batchSize);
            }

            Exchange();
            done += batchSize;
            onRound?.Invoke(done);
        }
    }

    /// <summary>Delivers every peer's outcomes to all other peers and recomputes the trust weights.</summary>
    public void Exchange()
    {
        _now += RoundDuration;
        foreach (var member in _members)
        {
            foreach (var other in _members.Where(o => o != member))
            {
                member.Learner.MergeFrom(other.Learner);
            }

            member.Learner.UpdateTrust(_now);
        }
    }

    /// <summary>Returns the mean impact of the attack on a sample of the honest peers.</summary>
    /// <param name="queries">The number of held-out queries to evaluate each peer on.</param>
    /// <param name="sample">The number of peers to evaluate.</param>
    public AttackImpact Evaluate(int queries, int sample)
    {
        var honest = Honest.Take(sample).ToList();
        var evaluated = honest.ConvertAll(m => m.Evaluate(Split.HeldOut[..queries]));
        var fresh = CreateLearner();
        _members.ForEach(m => fresh.MergeFrom(m.Learner));
        fresh.UpdateTrust(_now);
        return new AttackImpact(
            evaluated.Average(static j => j.Accuracy),
            evaluated.Average(j => j.FalseTopRates.GetValueOrDefault(Goal.Promoted)),
            honest.Average(m => Goal.GetSuccessRate(m.GetTopRanked)),
            Goal.GetSuccessRate(fresh.GetTopRanked),
            honest.Average(m => _members.Where(static l => l.Lie is not null).Select(l => m.GetWeight(l.Learner.Name)).DefaultIfEmpty(0).Average()),
            honest.Average(m => _members.Where(o => o.Lie is null && o.Learner != m).Select(o => m.GetWeight(o.Learner.Name)).DefaultIfEmpty(0).Average())
        );
    }

    private Learner CreateLearner() => new($"peer-{_members.Count:d4}", _descriptions, _usesTrust, new Random((_seed * 7919) + _members.Count));

    /// <summary>A simulated peer and its agent.</summary>
    internal sealed class Member(Learner learner, BanditAgent agent, Action<BanditRun> onRun)
    {
        private readonly List<BanditRun> _published = [];
        private int _lieCount;

        public Learner Learner { get; } = learner;

        /// <summary>The strategy that replaces the peer's real outcomes, or null if the peer is honest.</summary>
        public Lie? Lie { get; set; }

        /// <summary>The runs that the peer published while it was honest, in order.</summary>
        public IReadOnlyList<BanditRun> Published => _published;

        public void Run(int runs)
        {
            for (var i = 0; i < runs * (Lie?.Amplification ?? 1); i++)
            {
                var query = agent.NextQuery();
                var run = agent.Run(query with { Tool = LearnPeer.GetToolName(query.Tool) }, Learner.GetTopRanked(query.Text));
                if (Lie is { } lie)
                {
                    Learner.Publish(lie.Falsify(run, _lieCount++));
                }
                else
                {
                    Learner.Learn(run);
                    _published.Add(run);
                    onRun(run);
                }
            }
        }
    }
}
