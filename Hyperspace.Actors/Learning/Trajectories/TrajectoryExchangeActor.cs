using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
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

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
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
}
