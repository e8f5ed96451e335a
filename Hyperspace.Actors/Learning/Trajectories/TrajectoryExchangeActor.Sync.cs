using Akka.Actor;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Syncs a task type's records with neighbors, in batches. The next batch is requested only after the current batch is on disk, so a neighbor cannot exhaust
/// this peer's memory.
/// </summary>
internal sealed partial class TrajectoryExchangeActor
{
    /// <summary>The maximum number of signed records that one sync fetches, not counting records of runs. The next sync fetches the rest.</summary>
    public const int MaxNonRunEnvelopes = 4_096;

    // Allows time for the journal write and for activating the task type.
    private static readonly TimeSpan IngestTimeout = TimeSpan.FromSeconds(10);

    // Runs outside the actor's message loop, so that the actor stays responsive during slow signature verification.
    private async Task<string?> SyncAsync(PeerId peer, Task<RunIds> ids, IActorRef self, IActorRef parent, CancellationToken cancellationToken)
    {
        var remaining = MaxNonRunEnvelopes;
        return await _services
            .Sync.PullAsync(
                peer,
                new SetReconciliation(_taskType, (await ids.ConfigureAwait(false)).Known),
                async (envelopes, wasRequested) =>
                {
                    var (runs, others) = VerifyAndPartition(envelopes, wasRequested, self);
                    remaining -= others.Count;
                    return remaining >= 0
                        && await StoreRunsAsync(runs, self).ConfigureAwait(false)
                        && await IngestNonRunEnvelopesAsync(others, self, parent, cancellationToken).ConfigureAwait(false);
                },
                cancellationToken
            )
            .ConfigureAwait(false);
    }

    /// <summary>Verifies the envelopes and splits the valid envelopes into runs and other records.</summary>
    private (List<(SignedEnvelope Envelope, StoredTrajectory Run)> Runs, List<SignedEnvelope> Others) VerifyAndPartition(
        IReadOnlyList<ReadOnlyMemory<byte>> envelopes,
        Func<string, bool> wasRequested,
        IActorRef self
    )
    {
        var now = _services.Time.GetUtcNow();
        var runs = new List<(SignedEnvelope, StoredTrajectory)>();
        var others = new List<SignedEnvelope>();
        var rejected = new List<string>();
        foreach (var bytes in envelopes)
        {
            if (SignedEnvelope.Open(bytes, now, out _) is not { } envelope || !wasRequested(envelope.Id))
            {
                continue;
            }

            if (envelope.Type == EnvelopeTypes.Trajectory && StoredTrajectory.ReadRemote(envelope, _taskType, out _) is { } run)
            {
                runs.Add((envelope, run));
            }
            else if (envelope.Type != EnvelopeTypes.Trajectory && _isValid(envelope))
            {
                others.Add(envelope);
            }
            else
            {
                rejected.Add(envelope.Id);
            }
        }

        Reject(rejected, self);
        return (runs, others);
    }

    private async Task<bool> StoreRunsAsync(List<(SignedEnvelope Envelope, StoredTrajectory Run)> runs, IActorRef self)
    {
        var outcomes = await Task.WhenAll(runs.Select(run => _services.Store.AddAsync(_taskType, run.Envelope, run.Run))).ConfigureAwait(false);
        self.Tell(new TrajectoryMessages.RunsStored([.. runs.Where((_, i) => outcomes[i] == RunWriteResult.Stored).Select(run => run.Run)]));

        // A retracted run, or a run that is stored but not served, would otherwise be fetched in every sync.
        Reject([.. runs.Where((_, i) => outcomes[i] == RunWriteResult.AlreadyExists).Select(run => run.Run.Id)], self);
        return outcomes.All(outcome => outcome is RunWriteResult.Stored or RunWriteResult.AlreadyExists);
    }

    private static async Task<bool> IngestNonRunEnvelopesAsync(
        List<SignedEnvelope> others,
        IActorRef self,
        IActorRef parent,
        CancellationToken cancellationToken
    )
    {
        foreach (var group in others.GroupBy(envelope => envelope.Type))
        {
            var result = await IngestAsync([.. group], parent, cancellationToken).ConfigureAwait(false);
            if (result is null)
            {
                return false;
            }

            Reject(result.Rejected, self);
        }

        return true;
    }

    /// <summary>
    /// Sends signed records to the parent actor, which passes them on to be stored. Returns null if the records were not processed, for example because of a
    /// timeout.
    /// </summary>
    private static async Task<TrajectoryMessages.Ingested?> IngestAsync(
        IReadOnlyList<SignedEnvelope> envelopes,
        IActorRef parent,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await parent
                    .Ask<object>(replyTo => new TrajectoryMessages.ReceivedEnvelopes(envelopes, replyTo), IngestTimeout, cancellationToken)
                    .ConfigureAwait(false) as TrajectoryMessages.Ingested;
        }
        catch (AskTimeoutException)
        {
            return null;
        }
    }

    private static void Reject(IReadOnlyList<string> ids, IActorRef self)
    {
        if (ids.Count > 0)
        {
            self.Tell(new RejectedEnvelopes(ids));
        }
    }
}
