using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Counts the costs of a recorded run that were paid outside the peer against the run's session.</summary>
internal static partial class OutsideCosts
{
    /// <summary>Reports the costs that the session's trace does not have. Returns a warning if they could not be counted.</summary>
    public static async Task<string?> ReportAsync(PeerActors actors, TrajectoryCommands.Record run, string runId, CancellationToken cancellationToken)
    {
        if (run.SessionId is not { } sessionId || run.Steps.All(step => step.Cost.IsZero))
        {
            return null;
        }

        try
        {
            var session = await actors.GetTotalsAsync(sessionId, cancellationToken);
            foreach (var steps in run.Steps.GroupBy(step => step.Cost.Currency).OrderBy(steps => steps.Key != session.Budget.Max.Currency))
            {
                if (GetUncountedMicroUnits(steps, session.Totals!) is > 0 and var microUnits)
                {
                    var report = new SessionCommands.ReportUsage(session.Id, runId, new Amount(microUnits, steps.Key), Tokens: 0);
                    await actors.AskAsync<ActorKeys.Sessions, MeterAllowance>(report, cancellationToken: cancellationToken);
                }
            }

            return null;
        }
        catch (JsonRpcException e)
        {
            return $"The run was recorded, but not all of its costs were counted. {e.Message}";
        }
    }

    // A run may name a tool without its provider. The peer pays for every task, and lists its cost under the workers' names.
    private static ulong GetUncountedMicroUnits(IEnumerable<TrajectoryStepView> steps, IReadOnlyList<StepTotal> totals)
    {
        var charged = totals.ToLookup(step => GetShortName(step.Name), step => (decimal)step.Cost.MicroUnits);
        var recorded = steps.Where(step => !TaskId().IsMatch(step.Name)).GroupBy(step => GetShortName(step.Name), step => (decimal)step.Cost.MicroUnits);
        return ulong.CreateSaturating(recorded.Sum(costs => Math.Max(0, costs.Sum() - charged[costs.Key].Sum())));
    }

    [GeneratedRegex("^task_[0-9a-f]{32}$")]
    private static partial Regex TaskId();

    private static string GetShortName(string name) => name[(name.LastIndexOf('/') + 1)..];
}
