using System.Collections.Immutable;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Publishes and subscribes to gossip topics for all other actors. Subscriptions survive a restart of this actor. Delivery is best effort. While a
/// subscriber's mailbox holds at least <see cref="TransportLimits.MaxQueuedMessages"/> messages, new messages for that subscriber are dropped and counted.
/// </summary>
internal sealed class GossipActor : TransportActor
{
    private const int MaxTopicLength = 256;
    private static readonly TimeSpan DropReportInterval = TimeSpan.FromSeconds(10);

    private readonly IPubSub _pubSub;
    private readonly Dictionary<string, Subscription> _topics;
    private readonly LogRateLimiter _dropReports = new(Context.System.GetClock(), burst: 1, DropReportInterval);

    private GossipActor(IPubSub pubSub, Dictionary<string, Subscription> topics)
    {
        _pubSub = pubSub;
        _topics = topics;
        Receive<GossipCommands.Publish>(m => IfValid(m.Topic, () => Publish(m)));
        Receive<GossipCommands.Subscribe>(m => IfValid(m.Topic, () => Subscribe(m)));
        Receive<GossipCommands.Unsubscribe>(m => Leave(m.Topic, Sender));
        Receive<Terminated>(m =>
        {
            foreach (var topic in _topics.Where(t => t.Value.Subscribers.Contains(m.ActorRef)).Select(t => t.Key).ToList())
            {
                Leave(topic, m.ActorRef);
            }
        });
    }

    public static Props CreateProps(IPubSub pubSub)
    {
        var topics = new Dictionary<string, Subscription>(StringComparer.Ordinal);
        return ActorProps.Create(() => new GossipActor(pubSub, topics));
    }

    protected override void PostStop()
    {
        foreach (var topic in _topics.Values)
        {
            topic.Handle?.Dispose();
        }
    }

    private void Publish(GossipCommands.Publish command)
    {
        _pubSub
            .PublishAsync(command.Topic, command.Data)
            .PipeTo(
                Sender,
                Self,
                id => new GossipPublished(command.Topic, id.ToArray()),
                failure =>
                    failure switch
                    {
                        PublishRejectedException => new Refusal(
                            ErrorCodes.BadEnvelope,
                            failure.Message
                                + " Topics under hyperspace/ are reserved for envelopes signed by the peer's built-in methods. "
                                + "Use another topic for custom messages."
                        ),
                        ArgumentException => new Refusal(ErrorCodes.TooLarge, failure.Message),
                        _ => new Refusal(ErrorCodes.Internal, "Failed to publish the message: " + failure.Message),
                    }
            );
    }

    private void Subscribe(GossipCommands.Subscribe command)
    {
        if (!_topics.TryGetValue(command.Topic, out var subscription))
        {
            var self = Self;
            var created = new Subscription();
            subscription = created;
            subscription.Handle = _pubSub.Subscribe(command.Topic, message => Deliver(message, created.Subscribers, self));
            _topics.Add(command.Topic, subscription);
        }

        if (!subscription.Subscribers.Contains(Sender))
        {
            subscription.Subscribers = subscription.Subscribers.Add(Sender);
            Context.Watch(Sender);
        }

        Sender.Tell(new GossipSubscribed(command.Topic));
    }

    private void Leave(string topic, IActorRef subscriber)
    {
        if (_topics.TryGetValue(topic, out var subscription) && subscription.Subscribers.Contains(subscriber))
        {
            subscription.Subscribers = subscription.Subscribers.Remove(subscriber);
            if (subscription.Subscribers.Count == 0)
            {
                subscription.Handle?.Dispose();
                _topics.Remove(topic);
            }
        }

        if (!_topics.Values.Any(t => t.Subscribers.Contains(subscriber)))
        {
            Context.Unwatch(subscriber);
        }
    }

    /// <summary>
    /// Delivers a message to the subscribers directly from the thread that received it. This is faster than routing the message through this actor's mailbox.
    /// </summary>
    private void Deliver(PubSubMessage message, ImmutableHashSet<IActorRef> subscribers, IActorRef self)
    {
        var received = new GossipReceived(message.Topic, message.Author.ToString(), message.Data.ToArray()) { Record = message.ValidatorData };
        foreach (var subscriber in subscribers)
        {
            if (!IsMailboxFull(subscriber))
            {
                subscriber.Tell(subscriber is ActorRefWithCell ? received : received with { Record = null }, self);
            }
            else if (_dropReports.TryTake(out _))
            {
                self.Tell(new Trouble("Gossip messages were dropped, because a local subscriber is too slow."), self);
            }
        }
    }

    /// <summary>
    /// Returns whether a subscriber's mailbox is full. Limiting each mailbox keeps a slow subscriber from using too much memory, and does not affect other
    /// subscribers.
    /// </summary>
    private static bool IsMailboxFull(IActorRef subscriber) =>
        subscriber is ActorRefWithCell { Underlying.NumberOfMessages: >= TransportLimits.MaxQueuedMessages };

    private void IfValid(string topic, Action handle)
    {
        if (topic.Length is > 0 and <= MaxTopicLength)
        {
            handle();
        }
        else
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, $"Invalid topic: expected 1 to {MaxTopicLength} characters."));
        }
    }

    private sealed class Subscription
    {
        private volatile ImmutableHashSet<IActorRef> _subscribers = [];

        public IDisposable? Handle { get; set; }

        /// <summary>The topic's subscribers. This property is also read outside the actor, by the thread that receives the topic's messages.</summary>
        public ImmutableHashSet<IActorRef> Subscribers
        {
            get => _subscribers;
            set => _subscribers = value;
        }
    }
}
