using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// The part of the actor that looks up a run by id and, on request, fetches its untruncated version. The lookup executes outside the actor's message loop,
/// because it reads from disk and calls other peers.
/// </summary>
internal sealed partial class TrajectoryExchangeActor
{
    private async Task<Reply<TrajectoryFound>> GetAsync(TrajectoryCommands.Get get, CancellationToken cancellationToken)
    {
        if (!TrajectoryRules.IsTrajectoryId(get.TrajectoryId))
        {
            return new Refusal(ErrorCodes.InvalidParams, "Invalid trajectoryId: expected 64 lowercase hex digits.");
        }

        var found = await _services.Store.FindAsync(_taskType, get.TrajectoryId).ConfigureAwait(false);
        if (found is null || !get.Scope.Includes(found.Audience) || StoredTrajectory.Read(found, _taskType, out _) is not { Retracts: null } record)
        {
            return new Refusal(
                ErrorCodes.NotFound,
                "No run with this id is stored for the task type. Follow the task type to receive the runs of other peers."
            );
        }

        var signed = record.Parse();
        if (signed.BodyHash.IsEmpty)
        {
            return new TrajectoryFound(TrajectoryMapper.ToView(record), Full: true);
        }

        if (!get.Full)
        {
            return new TrajectoryFound(TrajectoryMapper.ToView(record), Full: false);
        }

        var (full, refusal) = await _services.Bodies.GetFullRunAsync(found.Author, signed, cancellationToken).ConfigureAwait(false);
        return full is null ? refusal! : new TrajectoryFound(TrajectoryMapper.ToView(record, signed, full), Full: true);
    }
}
