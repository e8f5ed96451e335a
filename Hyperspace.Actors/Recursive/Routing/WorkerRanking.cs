using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>
/// Chooses the cheapest worker that could be the best one: each is rated by an upper confidence bound on its score. A worker is therefore tried in
/// proportion to the uncertainty about it, and nobody pays more while a cheaper worker satisfies. A worker's claims about itself have no effect.
/// </summary>
internal static class WorkerRanking
{
    // A reputation counts as one judged step for each competing stranger, because a caller cannot try many workers itself.
    private const double MaxPriorWeight = 12;
    private const double Optimism = 0.75;

    // Without jitter, the steps of a plan that is judged as a whole would change their workers in lockstep, and never find the best combination.
    private const double Jitter = 0.4;

    // One answer that is rated 0 puts a worker behind an untried one, and ten ratings tolerate a difference of 0.2.
    private const double RatingMargin = 0.65;

    private const double GoodScore = 0.7;
    private const double MinProvingRatings = 2.5;

    // An unrated worker's reputation is only approximately neutral.
    private const double ReputationMargin = 0.02;

    /// <summary>Returns whether about three or more ratings show that a worker is good.</summary>
    public static bool IsWellRated((double Sum, double Count) ratings) => ratings.Count >= MinProvingRatings && ratings.Sum / ratings.Count >= GoodScore;

    /// <summary>Returns the lower median of some workers' prices in micro-units, or null if all are free. A free worker says nothing about prices.</summary>
    public static decimal? GetUsualPrice(IEnumerable<decimal> prices)
    {
        var paid = prices.Where(price => price > 0).Order().ToList();
        return paid.Count == 0 ? null : paid[(paid.Count - 1) / 2];
    }

    /// <summary>Returns the workers whose ratings do not show that another is better. Errors say nothing about quality, and do not count.</summary>
    /// <param name="workers">The candidates, at least one.</param>
    /// <param name="weigh">Returns the sum of the recent ratings of a worker's answers, and their number.</param>
    public static List<DiscoveredTool> FindContenders(List<DiscoveredTool> workers, Func<DiscoveredTool, (double Sum, double Count)> weigh)
    {
        var rated = workers.ConvertAll(worker => (Worker: worker, Ratings: weigh(worker)));
        var best = rated.Max(one => (one.Ratings.Sum + MinReputationFilter.Unknown) / (one.Ratings.Count + 1));
        return
        [
            .. from one in rated
            let count = one.Ratings.Count
            where count == 0 || (one.Ratings.Sum / count) + (RatingMargin / Math.Sqrt(count + 1)) >= best
            select one.Worker,
        ];
    }

    /// <summary>Returns whether a reputation is worse than that of a newcomer.</summary>
    public static bool IsPoor(double reputation) => reputation < MinReputationFilter.Unknown - ReputationMargin;

    /// <summary>Returns the worker for the next step.</summary>
    /// <param name="workers">The candidates, at least one.</param>
    /// <param name="weigh">Returns the sum of a worker's recent scores, and their number.</param>
    /// <param name="random">The source of the jitter.</param>
    public static DiscoveredTool Choose(IReadOnlyList<DiscoveredTool> workers, Func<DiscoveredTool, (double Sum, double Count)> weigh, Random random)
    {
        // Identities are free, so all strangers together get the benefit of the doubt of two workers.
        var strangers = Math.Max(2, workers.Count(worker => !worker.IsTrusted));
        var optimism = Optimism * 2 / strangers;
        var priorWeight = Math.Min(strangers, MaxPriorWeight);
        return (
            from worker in workers
            let scores = weigh(worker)
            let mean = (scores.Sum + (priorWeight * worker.Reputation)) / (scores.Count + priorWeight)
            let jitter = scores.Count > 0 ? Jitter * (random.NextDouble() - 0.5) : 0
            let isKnownBad = scores.Count == 0 && !worker.IsTrusted && IsPoor(worker.Reputation)
            let bound = isKnownBad ? mean : mean + ((1 + jitter) * optimism / Math.Sqrt(scores.Count + 1))
            orderby Math.Min(1, bound) descending, worker.Definition.Price.MicroUnits, mean descending
            select worker
        ).First();
    }
}
