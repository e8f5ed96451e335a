using Hyperspace.Actors.Tasks;
using Hyperspace.Actors.Tasks.Routing;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Tasks;

/// <summary>
/// Simulates worker selection for 20 callers and agents of unknown skill that are each busy 15% of the time. It compares the production rule with the best
/// known rule and with an ideal rule that knows every agent's skill. Some agents inflate their ratings through strangers, whose ratings have little weight
/// (docs/learning.md).
/// </summary>
internal static class RoutingSimulation
{
    private const int Askers = 20;
    private const int Tasks = 4_000;
    private const int First = 400;
    private const int Runs = 100;
    private const int Candidates = 32;
    private const double Busy = 0.15;
    private const double MaxLoss = 0.03;
    private const int MaxBids = 20;

    // // Half of the other callers' outcomes are rated and reach this caller. Fake ratings from strangers count as two successes.
    private const double Heard = 0.5;
    private const double Praise = 2;

    private enum Rule
    {
        Ours,
        Best,
        Ideal,
    }

    /// <summary>Returns the success rate of each rule and the number of bids per offer.</summary>
    public static IReadOnlyList<Figure> Run(Action<string> tell)
    {
        var figures = new List<Figure>();
        foreach (var (agents, liars) in new[] { (30, 0.0), (30, 0.2), (1_000, 0.2) })
        {
            var (ours, best, ideal) = (Success(Rule.Ours, agents, liars), Success(Rule.Best, agents, liars), Success(Rule.Ideal, agents, liars));
            var of = $"{agents} agents{(liars > 0 ? $", {liars:P0} with fake ratings" : "")}";
            tell($"{of}: first tasks {ours.First:0.00}, last tasks {ours.Last:0.00}; best rule {best.First:0.00}, {best.Last:0.00}; ideal {ideal.Last:0.00}");
            figures.Add(
                new Figure($"success rate of the first 400 tasks, {of}", ours.First, "", best.First, "best rule", AtLeast: Math.Round(best.First - MaxLoss, 3))
            );
            figures.Add(new Figure($"success rate of the last 400 of 4,000 tasks, {of}", ours.Last, "", best.Last, "best rule", AtLeast: Math.Round(best.Last - MaxLoss, 3)));
        }

        figures.AddRange(new[] { 30, 1_000 }.Select(agents => new Figure($"bids per offer, {agents} agents", Bids(agents), "", AtMost: MaxBids)));
        return figures;
    }

    private static (double First, double Last) Success(Rule rule, int agents, double liars)
    {
        var outcomes = Enumerable.Range(0, Runs).AsParallel().Select(seed => One(rule, agents, liars, new Random(seed))).ToList();
        return (outcomes.Average(o => o.First), outcomes.Average(o => o.Last));
    }

    private static (double First, double Last) One(Rule rule, int agents, double liars, Random random)
    {
        var skill = Enumerable.Range(0, agents).Select(_ => 0.2 + (0.6 * random.NextDouble())).ToArray();
        var (all, own) = (new WorkerRecord[agents], new Dictionary<(int Asker, int Agent), WorkerRecord>());
        var (first, last) = (0, 0);
        for (var task = 0; task < Tasks; task++)
        {
            var asker = random.Next(Askers);
            var free = Enumerable.Range(0, agents).Where(_ => random.NextDouble() >= Busy).ToList();

            // // When there are many agents, a search returns those with the highest reputation.
            var asked = rule == Rule.Ideal ? free : [.. free.OrderByDescending(i => ReputationOf(i)).ThenBy(_ => random.Next()).Take(Candidates)];
            var chosen = asked.MaxBy(i =>
                rule switch
                {
                    Rule.Ours => WorkerRanking.Expected(own.GetValueOrDefault((asker, i)), ReputationOf(i)),
                    Rule.Best => (all[i].Successes + 1.0) / (all[i].Runs + 2.0),
                    _ => skill[i],
                }
            );
            var well = random.NextDouble() < skill[chosen];
            all[chosen] += new WorkerRecord(well ? 1 : 0, 1);
            own[(asker, chosen)] = own.GetValueOrDefault((asker, chosen)) + new WorkerRecord(well ? 1 : 0, 1);
            first += well && task < First ? 1 : 0;
            last += well && task >= Tasks - First ? 1 : 0;
        }

        return (first / (double)First, last / (double)First);

        double ReputationOf(int agent)
        {
            var praise = agent < agents * liars ? Praise : 0;
            return ((all[agent].Successes * Heard) + praise + 1) / ((all[agent].Runs * Heard) + praise + 2);
        }
    }

    private static double Bids(int agents)
    {
        var random = new Random(1);
        return Enumerable
            .Range(0, Runs * 10)
            .Average(_ => Enumerable.Range(0, agents).Count(_ => random.NextDouble() >= Busy && random.NextDouble() < TaskOffers.ChanceOf(agents)));
    }
}
