using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Performs two steps after a local run is recorded. First, the run's success or failure is attributed to the examples that the agent was
/// given. Second, the results of the run's tool calls are reported to the actor that ranks tools. The run is marked as unfinished on disk until both steps are
/// acknowledged, so the work resumes after a crash. Both steps are idempotent.
/// </summary>
internal sealed partial class TrajectoryActor
{
    private readonly Dictionary<string, PostProcessingSteps> _unfinished = new(StringComparer.Ordinal);

    [Flags]
    private enum PostProcessingSteps
    {
        None = 0,
        Credited = 1,
        Observed = 2,
        All = Credited | Observed,
    }

    private void RegisterPostProcessingHandlers()
    {
        Receive<TrajectoryMessages.LocalRunCredited>(credited => OnStepCompleted(credited.TrajectoryId, PostProcessingSteps.Credited));
        Receive<RunObserved>(observed => OnStepCompleted(observed.RunId, PostProcessingSteps.Observed));
    }

    /// <summary>Resumes processing the outcomes of local runs, if that work was interrupted when the peer last stopped.</summary>
    private void Resume(IReadOnlyList<UnfinishedRun> unfinished)
    {
        if (unfinished.Count > 0)
        {
            // The previous process may have stopped before it followed the task type.
            Context.Parent.Tell(new TrajectoryMessages.TaskTypeUsed(unfinished.Any(run => run.Envelope.Audience.IsPublic)));
        }

        foreach (var (envelope, origin) in unfinished)
        {
            // Whether an outline was allowed is not stored, so none is assumed.
            StartPostProcessing(StoredTrajectory.Read(envelope)!, origin, hasOutline: false);
        }
    }

    private void StartPostProcessing(StoredTrajectory run, RunOrigin origin, bool hasOutline)
    {
        _unfinished[run.Id] = PostProcessingSteps.None;
        Context.Parent.Tell(new TrajectoryMessages.LocalRunRecorded(run, origin));
        var signed = run.Parse();
        if (_registry.TryGet<ActorKeys.Matrix>(out var matrix) && LocalRun.GetToolOutcomes(run, signed) is { Count: > 0 } outcomes)
        {
            matrix.Tell(new MatrixCommands.Observe(outcomes, hasOutline || run.Audience.IsPublic));
        }
        else
        {
            OnStepCompleted(run.Id, PostProcessingSteps.Observed);
        }
    }

    private void OnStepCompleted(string id, PostProcessingSteps step)
    {
        if (!_unfinished.TryGetValue(id, out var before))
        {
            return;
        }

        if ((_unfinished[id] = before | step) == PostProcessingSteps.All)
        {
            // If this write is lost, post-processing is repeated after a restart, which is harmless.
            _unfinished.Remove(id);
            _services.Store.FinishAsync(id);
        }
    }
}
