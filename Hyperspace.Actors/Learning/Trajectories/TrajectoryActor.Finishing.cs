using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Post-processes local runs: credits their contexts and reports their tool outcomes to the matrix. A run stays marked as unfinished on disk until both steps
/// are acknowledged, so post-processing resumes after a crash. Both steps are idempotent.
/// </summary>
internal sealed partial class TrajectoryActor
{
    private readonly Dictionary<string, Concluded> _unfinished = new(StringComparer.Ordinal);

    [Flags]
    private enum Concluded
    {
        Nothing = 0,
        Reflected = 1,
        Observed = 2,
        Everything = Reflected | Observed,
    }

    private void Finishing()
    {
        Receive<TrajectoryMessages.OwnRunReflected>(reflected => OnConcluded(reflected.TrajectoryId, Concluded.Reflected));
        Receive<RunObserved>(observed => OnConcluded(observed.RunId, Concluded.Observed));
    }

    /// <summary>Resumes the post-processing that the previous process left unfinished.</summary>
    private void Resume(IReadOnlyList<UnfinishedRun> unfinished)
    {
        if (unfinished.Count > 0)
        {
            // The previous process may have stopped before it followed the task type.
            Context.Parent.Tell(new TrajectoryMessages.FollowRequested());
        }

        foreach (var (envelope, origin) in unfinished)
        {
            if (KeptTrajectory.Read(envelope, _taskType, out var refusal) is { } run)
            {
                Conclude(run, origin, again: true);
            }
            else
            {
                _log.Warning("Skipped invalid unfinished run {0}: {1}", envelope.Id, refusal!.Message);
            }
        }
    }

    private void Conclude(KeptTrajectory run, RunOrigin origin, bool again)
    {
        _unfinished[run.Id] = Concluded.Nothing;
        Context.Parent.Tell(new TrajectoryMessages.OwnRunKept(run, origin) { IsRepeated = again });
        var signed = run.Parse();
        if (_registry.TryGet<ActorKeys.Matrix>(out var matrix) && OwnRun.OutcomesOf(run, signed) is { Count: > 0 } outcomes)
        {
            matrix.Tell(new MatrixCommands.Observe(run.Id, signed.Input, outcomes));
        }
        else
        {
            OnConcluded(run.Id, Concluded.Observed);
        }
    }

    private void OnConcluded(string id, Concluded what)
    {
        if (!_unfinished.TryGetValue(id, out var before))
        {
            return;
        }

        if ((_unfinished[id] = before | what) == Concluded.Everything)
        {
            // If this write is lost, post-processing is repeated after a restart, which is harmless.
            _unfinished.Remove(id);
            _services.Store.FinishAsync(_taskType, id);
        }
    }
}
