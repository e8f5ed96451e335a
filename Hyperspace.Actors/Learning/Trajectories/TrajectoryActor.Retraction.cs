using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Retracts local runs. A retraction is a record that is sent to the run's audience and causes every recipient to delete the run.</summary>
internal sealed partial class TrajectoryActor
{
    private void RegisterRetractionHandlers()
    {
        Receive<TrajectoryCommands.Retract>(command =>
        {
            _inFlightCount++;
            RetractAsync(command.Id, command.Scope)
                .PipeTo(Self, Sender, failure: e => new RetractionFailed(new Refusal(ErrorCodes.JournalFailed, $"Failed to read the run: {e.Message}")));
        });
        Receive<RetractionStored>(stored =>
        {
            OnRunsStored([stored.Record]);
            RankNewRuns();
            _ = Task.Run(() => _services.SharedList?.EraseRecords([stored.Record.Retracts!]));
            Context.Parent.Tell(new TrajectoryMessages.Publish(stored.Envelope));
            Complete(new Retracted([stored.Envelope.Audience]));
        });
        Receive<RetractionFailed>(failed => Complete(failed.Refusal));

        void Complete(object reply)
        {
            _inFlightCount--;
            Sender.Tell(reply);
            StopWhenDone();
        }
    }

    private async Task<RetractionResult> RetractAsync(string id, ProjectScope scope)
    {
        var idBytes = Convert.FromHexString(id);
        var run = await _services.Store.FindAsync(_taskType, id).ConfigureAwait(false);
        if (
            run is null
            || !scope.Includes(run.Audience)
            || run.Author != _services.Identity.PeerId
            || StoredTrajectory.Read(run, _taskType, out _) is not { Retracts: null }
        )
        {
            return new RetractionFailed(
                new Refusal(
                    ErrorCodes.NotFound,
                    $"This peer has no run of its own with the id {id} for task type {_taskType}. Only its author can retract a run."
                )
            );
        }

        // Use the signed audience: a run from before audiences existed counts as private here, but it was published.
        var audience = SignedEnvelope.OpenStored(run.Bytes, id)!.Audience;
        var payload = new Trajectory { TaskType = _taskType, Retracts = ByteString.CopyFrom(idBytes) }.ToByteArray();
        var envelope = SignedEnvelope.Seal(_services.Identity.Keys, EnvelopeTypes.Trajectory, payload, _services.Clock.Next(), null, audience, run.Slot);
        var record = StoredTrajectory.Read(envelope, _taskType, out _)!;
        return await _services.Store.AddAsync(_taskType, envelope, record).ConfigureAwait(false) == RunWriteResult.Stored
            ? new RetractionStored(envelope, record)
            : new RetractionFailed(
                new Refusal(
                    ErrorCodes.JournalFailed,
                    "Failed to store the retraction, so the run was not retracted. Check the disk or the database, then try again."
                )
            );
    }

    private abstract record RetractionResult;

    private sealed record RetractionStored(SignedEnvelope Envelope, StoredTrajectory Record) : RetractionResult;

    private sealed record RetractionFailed(Refusal Refusal) : RetractionResult;
}
