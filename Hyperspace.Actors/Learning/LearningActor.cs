using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Routes each learning message to the actor for the message's task type. The task type's name is validated first, because it becomes part of an entity id and
/// a gossip topic. This actor also keeps the actors of subscribed task types running, and notifies them when a peer connects. After a crash, it resumes the
/// processing of recorded runs.
/// </summary>
internal sealed class LearningActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan StartInterval = TimeSpan.FromMinutes(1);

    // Gives cluster sharding time to initialize. A message that is still buffered by sharding when the peer stops early would log a warning.
    private static readonly TimeSpan StartDelay = TimeSpan.FromSeconds(3);

    private readonly IActorRef _followed;
    private readonly ISwitch _network;
    private readonly ITrajectoryStore _store;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private IDisposable? _peerSubscription;

    public LearningActor(IActorRef taskTypes, IActorRef followed, ISwitch network, ITrajectoryStore store)
    {
        _followed = followed;
        _network = network;
        _store = store;
        Receive<ITaskTypeMessage>(message =>
        {
            if (TrajectoryRules.IsTaskType(message.TaskType))
            {
                taskTypes.Forward(message);
            }
            else
            {
                Sender.Tell(TrajectoryRules.InvalidTaskType());
            }
        });
        Receive<IFollowMessage>(_followed.Tell);
        Receive<HealthProbe>(_followed.Forward);
        Receive<FindUnfinishedTaskTypes>(_ => _store.GetUnfinishedTaskTypesAsync().PipeTo(Self, success: found => new UnfinishedTaskTypesFound(found)));
        Receive<UnfinishedTaskTypesFound>(found =>
        {
            foreach (var taskType in found.TaskTypes)
            {
                taskTypes.Tell(new TaskTypeMessages.ResumeRuns(taskType));
            }
        });
        Receive<Status.Failure>(failed =>
            _log.Error(
                failed.Cause,
                "Failed to read the runs that have not been fully processed. Processing of each run will resume when its task type is next used."
            )
        );
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        // Repeat periodically. Otherwise an entity that stopped after a journal failure or the loss of its process would receive no gossip until its next
        // message.
        Timers.StartPeriodicTimer(nameof(FollowMessages.StartAll), new FollowMessages.StartAll(), StartDelay, StartInterval);
        Timers.StartSingleTimer(nameof(FindUnfinishedTaskTypes), FindUnfinishedTaskTypes.Instance, StartDelay);
        _peerSubscription = _network.Observe(new PeerObserver(_followed));
    }

    protected override void PostStop() => _peerSubscription?.Dispose();

    private sealed record UnfinishedTaskTypesFound(IReadOnlyList<string> TaskTypes);

    private sealed class FindUnfinishedTaskTypes
    {
        public static FindUnfinishedTaskTypes Instance { get; } = new();
    }

    private sealed class PeerObserver(IActorRef followed) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => followed.Tell(new FollowMessages.PeerJoined(peer.Peer));

        public void PeerDisconnected(PeerId peer)
        {
            // There is no per-peer state to remove.
        }
    }
}
