using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Handles the task type's gossip subscription and messages. Right after subscribing, this peer first fetches runs from its neighbors. Agents' requests for
/// playbook lessons and example runs wait for that fetch.
/// </summary>
internal sealed partial class TaskTypeActor
{
    private const int MaxPendingRequests = 64;

    /// <summary>
    /// The maximum time to wait for neighbors to send their runs after this peer subscribes to a task type. Only the first request for playbook lessons and
    /// example runs is delayed by this wait.
    /// </summary>
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(4);

    private readonly List<IActorRef> _pendingFollowCallers = [];
    private readonly List<(IActorRef ReplyTo, TrajectoryCommands.GetContext Question)> _pendingContextRequests = [];
    private bool _isFollowing;
    private bool _isCaughtUp;

    private IActorRef FollowedTaskTypesRegion => _registry.Get<LearningExtensions.FollowedTaskTypes>();

    private void RegisterFollowHandlers()
    {
        Receive<TrajectoryCommands.Follow>(_ => OnFollow());
        Receive<TrajectoryMessages.TaskTypeUsed>(used =>
        {
            if (used.IsPublic)
            {
                Follow();
            }
            else
            {
                FollowedTaskTypesRegion.Tell(new FollowMessages.AddPrivate(_taskType));
            }
        });
        Receive<FollowMessages.FollowedAdded>(_ => StartFollowing());
        Receive<FollowMessages.FollowStatus>(status =>
        {
            if (status.IsFollowed)
            {
                StartFollowing();
            }
        });
        Receive<FollowMessages.Refused>(refused =>
        {
            _log.Warning("Failed to follow task type {0}: {1}", _taskType, refused.Refusal.Message);
            _pendingFollowCallers.ForEach(caller => caller.Tell(refused.Refusal));
            _pendingFollowCallers.Clear();
            FlushContextRequests();
        });
        Receive<TaskTypeMessages.Start>(_ => RequestFollowStatus());
        Receive<TaskTypeMessages.SyncWith>(ask =>
        {
            if (_isFollowing)
            {
                _exchange.Tell(new TrajectoryMessages.NeighborConnected(ask.Peer));
            }
        });
        Receive<TrajectoryMessages.CaughtUp>(_ =>
        {
            _isCaughtUp = true;
            if (_pendingContextRequests.Count > 0)
            {
                _children!.Runs.Tell(new TrajectoryMessages.Rank());
            }
        });
        Receive<TrajectoryMessages.Ranked>(_ => FlushContextRequests());
        Receive<CatchUpTimedOut>(_ => FlushContextRequests());
    }

    /// <summary>
    /// Asks whether this peer follows the task type. The answer determines whether this actor subscribes to the task type's gossip topic. The actor has to ask
    /// because it can be restarted at any time, for example in another process or after a disk failure.
    /// </summary>
    private void RequestFollowStatus()
    {
        if (!_isFollowing)
        {
            FollowedTaskTypesRegion.Tell(new FollowMessages.GetFollowStatus(_taskType));
        }
    }

    private void RegisterGossipHandlers()
    {
        Receive<GossipReceived>(OnGossip);
        Receive<TrajectoryMessages.Publish>(OnPublish);
        Receive<GossipPublished>(_ => { });
        Receive<GossipSubscribed>(_ => { });
        Receive<Refusal>(refusal =>
            _log.Warning(
                refusal.Code == ErrorCodes.JournalFailed ? "Journal write failed in a child actor of {0}: {1}" : "Gossip rejected a message on {0}: {1}",
                _topic,
                refusal.Message
            )
        );
    }

    private void OnPublish(TrajectoryMessages.Publish publish)
    {
        var envelope = publish.Envelope;
        if (envelope.Audience.CircleId is not null)
        {
            _ = _services.Trajectories.Access.Circles.PublishAsync(envelope);
        }
        else if (envelope.Audience.IsPublic)
        {
            _registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Publish(Topics.Trajectories(publish.TaskType ?? _taskType), envelope.Bytes.ToArray()));
            if (envelope.Type == EnvelopeTypes.Trajectory)
            {
                _exchange.Tell(new TrajectoryMessages.LocalRunStored());
            }
        }
    }

    private void OnGossip(GossipReceived message)
    {
        var now = _services.Trajectories.Time.GetUtcNow();
        if (message.Topic != _topic || TrajectoryTopicValidator.Topic.GetRecord(message, now) is not { } envelope)
        {
            // The topic validator normally rejects such messages and lowers the forwarder's score.
            _log.Debug("Dropped an invalid message from {0} on {1}.", message.From, message.Topic);
            return;
        }

        // Messages over the rate limit are not lost, because anti-entropy fetches them later.
        if (_rateLimiter.TryAcquire(envelope.Author.ToString(), now))
        {
            if (envelope.Type == EnvelopeTypes.Trajectory)
            {
                _exchange.Tell(new TrajectoryMessages.Ingest(envelope));
            }
            else
            {
                Ingest(new TrajectoryMessages.ReceivedEnvelopes([envelope], null));
            }
        }
    }

    private void OnFollow()
    {
        if (_isFollowing)
        {
            Sender.Tell(new TaskTypeFollowed(_taskType));
        }
        else if (_pendingFollowCallers.Count >= MaxPendingRequests)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, "Too many requests to follow (subscribe to) this task type are pending. Try again shortly."));
        }
        else
        {
            _pendingFollowCallers.Add(Sender);
            Follow();
        }
    }

    private void Follow()
    {
        if (!_isFollowing)
        {
            FollowedTaskTypesRegion.Tell(new FollowMessages.AddFollowed(_taskType));
        }
    }

    private void StartFollowing()
    {
        _pendingFollowCallers.ForEach(caller => caller.Tell(new TaskTypeFollowed(_taskType)));
        _pendingFollowCallers.Clear();
        if (_isFollowing)
        {
            return;
        }

        _isFollowing = true;
        Context.SetReceiveTimeout(null);
        _registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Subscribe(_topic));
        _exchange.Tell(new TrajectoryMessages.Followed());
    }

    private void OnGetContext(TrajectoryCommands.GetContext request)
    {
        var mayFollow = request.IsTaskTypePublic || _services.Trajectories.Access.Share == ShareMode.Public;
        if (mayFollow)
        {
            Follow();
        }

        if (_isCaughtUp || !(mayFollow || _isFollowing) || _pendingContextRequests.Count >= MaxPendingRequests)
        {
            ForwardTo(_children!.Contexts, request);
            return;
        }

        _pendingContextRequests.Add((Sender, request));
        if (!Timers.IsTimerActive(nameof(CatchUpTimedOut)))
        {
            Timers.StartSingleTimer(nameof(CatchUpTimedOut), CatchUpTimedOut.Instance, CatchUpTimeout);
        }
    }

    private void FlushContextRequests()
    {
        Timers.Cancel(nameof(CatchUpTimedOut));
        _pendingContextRequests.ForEach(waiting => _children!.Contexts.Tell(waiting.Question, waiting.ReplyTo));
        _pendingContextRequests.Clear();
    }

    private sealed class CatchUpTimedOut
    {
        public static CatchUpTimedOut Instance { get; } = new();
    }
}
