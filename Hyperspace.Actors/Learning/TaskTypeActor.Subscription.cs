using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Exchange;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Handles the task type's public records. While a followed task type is in use, this peer reads it from the index and subscribes to its topic. The first
/// requests for playbook lessons and example runs wait for the read.
/// </summary>
internal sealed partial class TaskTypeActor
{
    private const int MaxPendingRequests = 64;

    // The maximum time that requests wait for the first read of the index.
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(4);

    private readonly List<IActorRef> _pendingFollowCallers = [];
    private readonly List<(IActorRef ReplyTo, TrajectoryCommands.GetContext Question)> _pendingContextRequests = [];
    private readonly ExchangeBudget _topicBudget;
    private DateTimeOffset _usedAt;
    private bool _isFollowing;
    private bool _isSubscribed;
    private bool _isPulling;
    private bool _isUsePending;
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
        Receive<FollowMessages.FollowedAdded>(_ =>
        {
            StartFollowing();
            OnUsed();
        });
        Receive<FollowMessages.FollowStatus>(status =>
        {
            if (status.IsFollowed && !_isFollowing)
            {
                StartFollowing();
                if (_isUsePending)
                {
                    OnUsed();
                }

                // This peer's lessons are published again when they are loaded.
                Activate();
            }
        });
        Receive<FollowMessages.Refused>(refused =>
        {
            _log.Warning("Failed to follow task type {0}: {1}", _taskType, refused.Refusal.Message);
            _pendingFollowCallers.ForEach(caller => caller.Tell(refused.Refusal));
            _pendingFollowCallers.Clear();
            FlushContextRequests();
        });
        Receive<TaskTypeMessages.Start>(_ =>
        {
            RequestFollowStatus();
            if (_isSubscribed && _services.Trajectories.Time.GetUtcNow() - _usedAt >= RunExchangeLimits.TopicIdleTimeout)
            {
                // The records may be outdated by the next use, so that use waits for the index again.
                _isCaughtUp = false;
                Unsubscribe();
            }
        });
        Receive<TaskTypeMessages.IndexRecordStored>(stored => OnPublicRecord(stored.Envelope));
        Receive<TrajectoryMessages.CaughtUp>(_ =>
        {
            (_isCaughtUp, _isPulling) = (true, false);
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
            _services.Trajectories.Exchange.Publish(envelope);
        }
    }

    private void OnGossip(GossipReceived message)
    {
        var now = _services.Trajectories.Time.GetUtcNow();
        if (message.Topic != _topic || RunAndLessonValidator.Topic.GetRecord(message, now) is not { } envelope)
        {
            // The topic validator normally rejects such messages and lowers the forwarder's score.
            _log.Debug("Dropped an invalid message from {0} on {1}.", message.From, message.Topic);
            return;
        }

        _topicBudget.Spend(message.Data.Length, now);
        var hasSharedBudget = _services.Trajectories.Exchange.ChargeTopics(message.Data.Length);
        if (_isSubscribed && !(hasSharedBudget && _topicBudget.Allows(isRepeat: false, now)))
        {
            _log.Info("Left {0} because its daily traffic budget is spent. The task type's best records are still read from the index.", _topic);
            Unsubscribe();
        }

        if (_rateLimiter.TryAcquire(envelope.Author.ToString(), now))
        {
            OnPublicRecord(envelope);
        }
    }

    private void OnPublicRecord(SignedEnvelope envelope)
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

    private void OnFollow()
    {
        if (_isFollowing)
        {
            OnUsed();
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
        KeepSubscribed();
    }

    /// <summary>
    /// Renews the subscription and reads the index if a read is due. Both actions disclose the task type to other peers, so they happen only if this peer
    /// follows the task type.
    /// </summary>
    private void OnUsed()
    {
        _isUsePending = !_isFollowing;
        if (!_isFollowing)
        {
            return;
        }

        KeepSubscribed();
        if (_isPulling)
        {
            return;
        }

        _isPulling = _services.Trajectories.Exchange.TryBeginPull(_taskType, isBackground: _isCaughtUp);
        if (_isPulling)
        {
            _exchange.Tell(new TrajectoryMessages.Pull());
        }
        else
        {
            _isCaughtUp = true;
            FlushContextRequests();
        }
    }

    private void KeepSubscribed()
    {
        _usedAt = _services.Trajectories.Time.GetUtcNow();

        // Half of the topic's budget must have refilled, so that the peer does not join and leave for every message.
        if (!_isSubscribed && _topicBudget.Allows(isRepeat: true, _usedAt) && _services.Trajectories.Exchange.ChargeTopics(0))
        {
            _isSubscribed = true;
            _registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Subscribe(_topic));
        }
    }

    private void Unsubscribe()
    {
        _isSubscribed = false;
        _registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Unsubscribe(_topic));
    }

    private void OnGetContext(TrajectoryCommands.GetContext request)
    {
        var mayFollow = request.IsTaskTypePublic || _services.Trajectories.Access.Share == ShareMode.Public;
        if (mayFollow)
        {
            Follow();
        }

        OnUsed();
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
        if (_pendingContextRequests.Count == 0)
        {
            return;
        }

        Timers.Cancel(nameof(CatchUpTimedOut));
        _pendingContextRequests.ForEach(waiting => _children!.Contexts.Tell(waiting.Question, waiting.ReplyTo));
        _pendingContextRequests.Clear();
    }

    private sealed class CatchUpTimedOut
    {
        public static CatchUpTimedOut Instance { get; } = new();
    }
}
