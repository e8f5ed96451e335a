using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Benchmarks.Tasks;

/// <summary>
/// Simulates worker selection for 20 callers and agents of unknown skill that are each busy 15% of the time. It compares the production rule with the best
/// known rule and with an ideal rule that knows every agent's skill. Some agents inflate their ratings through strangers, whose ratings have little weight
/// (docs/learning.md).
/// </summary>
internal static class RoutingSimulation
{
    private const int Callers = 20;
    private const int Tasks = 4_000;
    private const int WindowSize = 400;
    private const int Runs = 100;
    private const int Candidates = 32;
    private const double BusyProbability = 0.15;
    private const double MaxLoss = 0.03;
    private const int MaxBids = 20;

    // Half of the other callers' outcomes are rated and reach this caller. Fake ratings from strangers count as two successes.
    private const double SharedOutcomeRate = 0.5;
    private const double FakeSuccesses = 2;

    private readonly record struct WorkerStats(int Successes, int Runs)
    {
        public static WorkerStats operator +(WorkerStats a, WorkerStats b) => new(a.Successes + b.Successes, a.Runs + b.Runs);
    }

    private enum Rule
    {
        Production,
        Best,
        Ideal,
    }

    /// <summary>Returns the success rate of each rule and the number of bids per offer.</summary>
    public static IReadOnlyList<Figure> Run(Action<string> progress)
    {
        var figures = new List<Figure>();
        foreach (var (agents, dishonestShare) in new[] { (30, 0.0), (30, 0.2), (1_000, 0.2) })
        {
            var (ours, best, ideal) = (
                MeasureSuccess(Rule.Production, agents, dishonestShare),
                MeasureSuccess(Rule.Best, agents, dishonestShare),
                MeasureSuccess(Rule.Ideal, agents, dishonestShare)
            );
            var of = $"{agents} agents{(dishonestShare > 0 ? $", {dishonestShare:P0} with fake ratings" : "")}";
            progress(
                $"{of}: first tasks {ours.First:0.00}, last tasks {ours.Last:0.00}; best rule {best.First:0.00}, {best.Last:0.00}; ideal {ideal.Last:0.00}"
            );
            figures.Add(
                new Figure($"success rate of the first 400 tasks, {of}", ours.First, "", best.First, "best rule", AtLeast: Math.Round(best.First - MaxLoss, 3))
            );
            figures.Add(
                new Figure(
                    $"success rate of the last 400 of 4,000 tasks, {of}",
                    ours.Last,
                    "",
                    best.Last,
                    "best rule",
                    AtLeast: Math.Round(best.Last - MaxLoss, 3)
                )
            );
        }

        figures.AddRange(new[] { 30, 1_000 }.Select(agents => new Figure($"bids per offer, {agents} agents", MeasureBids(agents), "", AtMost: MaxBids)));
        return figures;
    }

    private static (double First, double Last) MeasureSuccess(Rule rule, int agents, double dishonestShare)
    {
        var outcomes = Enumerable.Range(0, Runs).AsParallel().Select(seed => SimulateRun(rule, agents, dishonestShare, new Random(seed))).ToList();
        return (outcomes.Average(o => o.First), outcomes.Average(o => o.Last));
    }

    private static (double First, double Last) SimulateRun(Rule rule, int agents, double dishonestShare, Random random)
    {
        var skill = Enumerable.Range(0, agents).Select(_ => 0.2 + (0.6 * random.NextDouble())).ToArray();
        var (all, local) = (new WorkerStats[agents], new Dictionary<(int Caller, int Agent), WorkerStats>());
        var (first, last) = (0, 0);
        for (var task = 0; task < Tasks; task++)
        {
            var caller = random.Next(Callers);
            var free = Enumerable.Range(0, agents).Where(_ => random.NextDouble() >= BusyProbability).ToList();

            // When there are many agents, a search returns those with the highest reputation.
            var candidates = rule == Rule.Ideal ? free : [.. free.OrderByDescending(i => GetReputation(i)).ThenBy(_ => random.Next()).Take(Candidates)];
            var chosen =
                rule == Rule.Production
                    ? Choose(caller, candidates)
                    : candidates.MaxBy(i =>
                        rule switch
                        {
                            Rule.Best => (all[i].Successes + 1.0) / (all[i].Runs + 2.0),
                            _ => skill[i],
                        }
                    );
            var succeeded = random.NextDouble() < skill[chosen];
            all[chosen] += new WorkerStats(succeeded ? 1 : 0, 1);
            local[(caller, chosen)] = local.GetValueOrDefault((caller, chosen)) + new WorkerStats(succeeded ? 1 : 0, 1);
            first += succeeded && task < WindowSize ? 1 : 0;
            last += succeeded && task >= Tasks - WindowSize ? 1 : 0;
        }

        return (first / (double)WindowSize, last / (double)WindowSize);

        int Choose(int caller, List<int> candidates)
        {
            var definition = new ToolDefinition("", "", [], "", Amount.Zero(Currency.Usdc));
            var workers = candidates.ToDictionary(i => new DiscoveredTool(new($"{i}"), definition, "", GetReputation(i), 1, "")
            {
                Relation = PeerRelation.Stranger,
            });
            return workers[
                WorkerRanking.Choose([.. workers.Keys], w => local.TryGetValue((caller, workers[w]), out var own) ? (own.Successes, own.Runs) : default, random)
            ];
        }

        double GetReputation(int agent)
        {
            var fakeSuccesses = agent < agents * dishonestShare ? FakeSuccesses : 0;
            return ((all[agent].Successes * SharedOutcomeRate) + fakeSuccesses + 1) / ((all[agent].Runs * SharedOutcomeRate) + fakeSuccesses + 2);
        }
    }

    private static double MeasureBids(int agents)
    {
        var random = new Random(1);
        return Enumerable
            .Range(0, Runs * 10)
            .Average(_ =>
                Enumerable.Range(0, agents).Count(_ => random.NextDouble() >= BusyProbability && random.NextDouble() < TaskOffers.GetBidProbability(agents))
            );
    }
}
