using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p.PubSub;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Supervises a <see cref="GossipActor"/> and restores its subscriptions after a restart. Each subscriber then receives <see cref="GossipSubscribed"/> again.
/// Messages published during the restart are lost, which is acceptable for gossip.
/// </summary>
internal sealed class GossipGuardian : Guardian
{
    private const int MaxTopicLength = 256;
    private readonly HashSet<(GossipCommands.Subscribe Command, IActorRef Subscriber)> _subscriptions = [];

    public GossipGuardian(IPubSub pubSub, ILoggerFactory loggers)
        : base(ActorProps.Create(() => new GossipActor(pubSub, loggers)), loggers.CreateLogger<GossipGuardian>())
    {
        Receive<GossipCommands.Subscribe>(m =>
        {
            if (RejectIfInvalid(m.Topic))
            {
                return;
            }

            if (_subscriptions.Add((m, Sender)))
            {
                Context.Watch(Sender);
            }

            ForwardIfRunning(m);
        });
        Receive<GossipCommands.Unsubscribe>(m =>
        {
            _subscriptions.RemoveWhere(s => s.Command.Topic == m.Topic && s.Subscriber.Equals(Sender));
            UnwatchIfDone(Sender);
            ForwardIfRunning(m);
        });
        Receive<GossipCommands.Publish>(m =>
        {
            if (!RejectIfInvalid(m.Topic))
            {
                ForwardToChild(m);
            }
        });
    }

    protected override void RestoreState(IActorRef child)
    {
        foreach (var (command, subscriber) in _subscriptions)
        {
            child.Tell(command, subscriber);
        }
    }

    protected override void OnWatchedTerminated(IActorRef watched) => _subscriptions.RemoveWhere(s => s.Subscriber.Equals(watched));

    private bool RejectIfInvalid(string topic)
    {
        if (topic.Length is > 0 and <= MaxTopicLength)
        {
            return false;
        }

        Sender.Tell(new Refusal(ErrorCodes.InvalidParams, $"Invalid topic: expected 1 to {MaxTopicLength} characters."));
        return true;
    }

    private void UnwatchIfDone(IActorRef subscriber)
    {
        if (!_subscriptions.Any(s => s.Subscriber.Equals(subscriber)))
        {
            Context.Unwatch(subscriber);
        }
    }
}
