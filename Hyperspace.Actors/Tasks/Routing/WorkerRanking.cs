using Hyperspace.Actors.Tasks.Listing;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks.Routing;

/// <summary>
/// Ranks workers by expected success rate. The estimate combines a worker's reputation with the results that this peer observed for that worker. The reputation
/// counts as much as 12 observed runs, so a worker with no observed runs can still be chosen. A worker's claims about itself have no effect.
/// </summary>
internal static class WorkerRanking
{
    private const double PriorWeight = 12;

    /// <summary>Sorts workers by expected success rate, highest first. Ties are broken by price, then by id.</summary>
    public static IReadOnlyList<DiscoveredTool> Rank(IEnumerable<DiscoveredTool> workers, IReadOnlyDictionary<ToolId, WorkerStats> records) =>
        [
            .. workers
                .OrderByDescending(w => EstimateSuccessRate(records.GetValueOrDefault(w.Id), w.Reputation))
                .ThenBy(w => w.Definition.Price.MicroUnits)
                .ThenBy(w => w.Id.Value, StringComparer.Ordinal),
        ];

    /// <summary>Returns a worker's expected success rate, from 0 to 1.</summary>
    /// <param name="record">The runs and successes that this peer observed.</param>
    /// <param name="reputation">The worker's reputation, from 0 to 1.</param>
    public static double EstimateSuccessRate(WorkerStats record, double reputation) =>
        (record.Successes + (PriorWeight * reputation)) / (record.Runs + PriorWeight);
}
