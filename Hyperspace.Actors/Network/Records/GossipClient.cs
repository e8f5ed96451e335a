using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The exchange's use of gossip.</summary>
internal interface IGossip
{
    /// <summary>Delivers a topic's messages, one at a time, until the result is disposed. A topic has one handler, which must return quickly.</summary>
    IDisposable Subscribe(string topic, Action<GossipReceived> handler);

    /// <summary>Publishes a message.</summary>
    /// <exception cref="IOException">The message was refused.</exception>
    Task PublishAsync(string topic, ReadOnlyMemory<byte> data, CancellationToken cancellationToken);
}

/// <summary>Sends the exchange's requests to <see cref="ActorKeys.Gossip"/>. One actor subscribes to all topics, so its mailbox bounds their backlog.</summary>
internal sealed class GossipClient(IReadOnlyActorRegistry registry) : IGossip
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private readonly ConcurrentDictionary<string, Action<GossipReceived>> _handlers = new();

    /// <summary>Starts the subscribing actor.</summary>
    public void Start(ActorSystem system, IActorRegistry actors) =>
        actors.Register<SubscriberActor>(system.StartChild(Component.Records, ActorProps.Create(() => new SubscriberActor(_handlers)), "topics"));

    public IDisposable Subscribe(string topic, Action<GossipReceived> handler)
    {
        _handlers[topic] = handler;
        Send(new GossipCommands.Subscribe(topic));
        return new Releaser(() =>
        {
            _handlers.TryRemove(topic, out _);
            Send(new GossipCommands.Unsubscribe(topic));
        });
    }

    public async Task PublishAsync(string topic, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        var publish = new GossipCommands.Publish(topic, data.ToArray());
        if (await registry.Get<ActorKeys.Gossip>().AskAsync<object>(publish, Timeout, cancellationToken).ConfigureAwait(false) is Refusal refusal)
        {
            throw new IOException(refusal.Message);
        }
    }

    private void Send(object command) => registry.Get<ActorKeys.Gossip>().Tell(command, registry.Get<SubscriberActor>());

    private sealed class SubscriberActor : HandlerActor
    {
        public SubscriberActor(ConcurrentDictionary<string, Action<GossipReceived>> handlers)
        {
            Receive<GossipReceived>(message => handlers.GetValueOrDefault(message.Topic)?.Invoke(message));
            Receive<GossipSubscribed>(_ => { });
            Receive<Refusal>(refusal => throw new InvalidOperationException($"Failed to subscribe to a topic: {refusal.Message}"));
        }
    }
}
