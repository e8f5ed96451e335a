using Akka.Actor;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// The part of the actor that compares other peers' runs with local runs (docs/decisions, ADR-0023). It measures how often each peer's results agree with local
/// results, and how well that peer's earlier runs predicted them. The measurements are sent to the reputation actor.
/// </summary>
internal sealed partial class TrajectoryActor
{
    // Comparisons are batched, because runs arrive by the hundreds and each comparison reads all runs.
    private static readonly TimeSpan ComparisonInterval = TimeSpan.FromSeconds(2);

    private void RegisterAgreementHandlers() => Receive<CompareAuthorsDue>(_ => ReportAgreement());

    private void ReportAgreement()
    {
        if (!_registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            return;
        }

        var self = _services.Identity.PeerId.ToString();
        var replays = AuthorAgreement.Compute(self, RunClaims.FromRuns(self, _state.BestFirst));
        if (replays.Count > 0)
        {
            reputation.Tell(new ReputationCommands.Replayed(ReplaySources.TaskType(_taskType), replays));
        }
    }

    /// <summary>
    /// Reports how well other authors' earlier runs predicted the result of a new local run. Only earlier runs count, because they cannot have been copied from
    /// the local run. Does nothing if this peer has already recorded a run with the same task input and steps.
    /// </summary>
    private void ReportPredictions(StoredTrajectory localRun)
    {
        var self = _services.Identity.PeerId.ToString();
        var earlier = _state.BestFirst.Where(run => run.Author != self || run.Time.CompareTo(localRun.Time) < 0).ToList();
        var isRepetition = earlier.Exists(run => run.Author == self && run.Goal == localRun.Goal && run.Shape == localRun.Shape);
        if (isRepetition || !_registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            return;
        }

        var claims = RunClaims.FromRuns(self, [localRun, .. earlier.Where(run => run.Author != self)]);
        var predictions = AuthorAgreement.Compute(self, claims);
        if (predictions.Count > 0)
        {
            reputation.Tell(new ReputationCommands.Predicted(ReplaySources.TaskType(_taskType), predictions));
        }
    }

    private void ScheduleAuthorComparison()
    {
        if (!Timers.IsTimerActive(nameof(CompareAuthorsDue)))
        {
            Timers.StartSingleTimer(nameof(CompareAuthorsDue), CompareAuthorsDue.Instance, ComparisonInterval);
        }
    }

    private sealed class CompareAuthorsDue
    {
        public static CompareAuthorsDue Instance { get; } = new();
    }
}
