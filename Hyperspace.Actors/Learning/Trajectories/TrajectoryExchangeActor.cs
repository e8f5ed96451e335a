using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Exchange;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Receives a task type's public records from gossip and from the index. Runs are written directly to disk, and other records are buffered, so the exchange
/// continues while the task type is not loaded in memory.
/// </summary>
internal sealed partial class TrajectoryExchangeActor : HandlerActor
{
    /// <summary>The maximum number of records that are buffered while the task type is not loaded in memory.</summary>
    public const int MaxDeferred = 64;

    // Allows time for the journal write and for activating the task type.
    private static readonly TimeSpan IngestTimeout = TimeSpan.FromSeconds(10);

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly List<SignedEnvelope> _deferred = [];
    private readonly CancellationTokenSource _stopped = new();

    public TrajectoryExchangeActor(string taskType, TrajectoryServices services)
    {
        _taskType = taskType;
        _services = services;
        Receive<TrajectoryCommands.Get>(get =>
            GetAsync(get, _stopped.Token)
                .PipeTo(
                    Sender,
                    success: reply => reply.ToMessage(),
                    failure: e => new Refusal(ErrorCodes.JournalFailed, $"Failed to read the run: {e.Message}")
                )
        );
        Receive<TrajectoryMessages.Ingest>(ingest => StoreRunsAsync([ingest.Envelope]).PipeTo(Self, success: result => result.Stored));
        Receive<TrajectoryMessages.Defer>(OnDefer);
        Receive<TrajectoryMessages.RunsStored>(stored =>
        {
            if (stored.Runs.Count > 0)
            {
                Context.Parent.Tell(stored);
            }
        });
        Receive<TrajectoryMessages.DeliverDeferred>(_ =>
        {
            foreach (var group in _deferred.GroupBy(envelope => envelope.Type))
            {
                Context.Parent.Tell(new TrajectoryMessages.ReceivedEnvelopes([.. group], null));
            }

            _deferred.Clear();
            Context.Parent.Tell(new TrajectoryMessages.DeferredDelivered());
        });
        Receive<TrajectoryMessages.Pull>(_ =>
            PullAsync(Self, Context.Parent, _stopped.Token)
                .PipeTo(Self, success: isStored => new PullEnded(isStored ? null : "a record could not be stored"), failure: e => new PullEnded(e.Message))
        );
        Receive<PullEnded>(OnPullEnded);
        Receive<TrajectoryMessages.Republish>(republish => RepublishAsync(republish.Envelopes).PipeTo(Self, failure: e => new RepublishFailed(e.Message)));
        Receive<RepublishFailed>(failed => _log.Warning("Failed to publish the stored records of task type {0} again: {1}", _taskType, failed.Reason));
    }

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
    }

    private void OnDefer(TrajectoryMessages.Defer message)
    {
        var (envelopes, replyTo) = (message.Received.Envelopes, message.Received.ReplyTo ?? ActorRefs.Nobody);
        _deferred.AddRange([.. envelopes.ExceptBy(_deferred.Select(known => known.Id), envelope => envelope.Id).Take(MaxDeferred - _deferred.Count)]);
        if (_deferred.Count >= MaxDeferred)
        {
            Context.Parent.Tell(new TrajectoryMessages.ActivationRequested());
            replyTo.Tell(
                new Refusal(
                    ErrorCodes.RateLimited,
                    "This peer has not loaded the task type yet, and too many records of that type are already queued. Send the remaining records later."
                )
            );
        }
        else
        {
            replyTo.Tell(new TrajectoryMessages.Ingested());
        }
    }

    private void OnPullEnded(PullEnded ended)
    {
        if (ended.Failure is not null)
        {
            _log.Info("The read of task type {0} did not complete and is repeated at its next use: {1}", _taskType, ended.Failure);
            _services.Exchange.Invalidate(_taskType);
        }

        Context.Parent.Tell(new TrajectoryMessages.CaughtUp());
    }

    private async Task<bool> PullAsync(IActorRef self, IActorRef parent, CancellationToken cancellationToken)
    {
        var isStored = true;
        foreach (var group in (await _services.Exchange.PullAsync(_taskType, cancellationToken).ConfigureAwait(false)).GroupBy(record => record.Type))
        {
            if (group.Key == EnvelopeTypes.Trajectory)
            {
                var (stored, isComplete) = await StoreRunsAsync(group).ConfigureAwait(false);
                self.Tell(stored);
                isStored &= isComplete;
            }
            else
            {
                var reply = await parent
                    .AskAsync<object>(replyTo => new TrajectoryMessages.ReceivedEnvelopes([.. group], replyTo), IngestTimeout, cancellationToken)
                    .ConfigureAwait(false);
                isStored &= reply is TrajectoryMessages.Ingested;
            }
        }

        return isStored;
    }

    // The store logs a failed write.
    private async Task<(TrajectoryMessages.RunsStored Stored, bool IsComplete)> StoreRunsAsync(IEnumerable<SignedEnvelope> envelopes)
    {
        var runs = envelopes.Select(e => (Envelope: e, Run: StoredTrajectory.ReadRemote(e, _taskType, out _))).Where(r => r.Run is not null).ToList();
        var outcomes = await Task.WhenAll(runs.Select(run => _services.Store.AddAsync(_taskType, run.Envelope, run.Run!))).ConfigureAwait(false);
        var stored = new TrajectoryMessages.RunsStored([.. runs.Where((_, i) => outcomes[i] == RunWriteResult.Stored).Select(run => run.Run!)]);
        return (stored, outcomes.All(outcome => outcome is RunWriteResult.Stored or RunWriteResult.AlreadyExists));
    }

    private async Task RepublishAsync(IReadOnlyList<SignedEnvelope> lessons)
    {
        var runs = await _services.Store.GetOwnPublicAsync(_taskType, RunExchangeLimits.MaxPendingRecords).ConfigureAwait(false);
        _services.Exchange.Republish(_taskType, [.. runs, .. lessons]);
    }

    private sealed record PullEnded(string? Failure);

    private sealed record RepublishFailed(string Reason);
}
