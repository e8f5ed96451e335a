using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Transport;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>gossip.*</c> API methods.</summary>
internal sealed class GossipMethods(PeerActors actors, ActorSystem system) : IApiMethods
{
    private static readonly TimeSpan SubscribeTimeout = TimeSpan.FromSeconds(10);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create(
                async (Dto.GossipPublish request, CancellationToken ct) =>
                {
                    var published = await actors.AskAsync<ActorKeys.Gossip, GossipPublished>(
                        new GossipCommands.Publish(request.Topic, request.Data),
                        cancellationToken: ct
                    );
                    return new Dto.PublishedMessage(Convert.ToBase64String(published.MessageId));
                }
            ),
            ApiMethod.Create(
                async (Dto.GossipSubscribe request, INotificationSink? client, CancellationToken ct) =>
                {
                    var socket = RequireConnection(client);
                    var gossip = await actors.GetAsync<ActorKeys.Gossip>(ct);
                    await socket.Subscriptions.AddAsync(request.Topic, () => RelayAsync(gossip, request.Topic, socket));
                    return new Dto.Subscription(request.Topic);
                }
            ),
            ApiMethod.Create(
                async (Dto.GossipUnsubscribe request, INotificationSink? client, CancellationToken _) =>
                    new Dto.EndedSubscription(request.Topic, await RequireConnection(client).Subscriptions.RemoveAsync(request.Topic))
            ),
        ];

    private static INotificationSink RequireConnection(INotificationSink? client) =>
        client
        ?? throw JsonRpcException.BadParams(
            "Subscriptions require a streaming connection. Call this method on the WebSocket at /ws, or send 'Accept: application/x-ndjson'."
        );

    private async Task<IDisposable> RelayAsync(IActorRef gossip, string topic, INotificationSink client)
    {
        var subscribed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var relay = new RelayHandle(
            system.StartTemporaryChild(Component.Api, ActorProps.Create(() => new GossipRelayActor(gossip, topic, client, subscribed))),
            client.Closed
        );
        try
        {
            await subscribed.Task.WaitAsync(SubscribeTimeout, system.GetClock(), client.Closed);
            return relay;
        }
        catch (TimeoutException)
        {
            relay.Dispose();
            throw JsonRpcException.FromRefusal(
                new Contracts.Refusal(Contracts.ErrorCodes.Timeout, "The subscription timed out. Try again, or check the peer's log.")
            );
        }
        catch
        {
            relay.Dispose();
            throw;
        }
    }

    /// <summary>Forwards a topic's messages to one client as notifications. The subscription to the topic ends automatically when this actor stops.</summary>
    private sealed class GossipRelayActor : HandlerActor
    {
        public GossipRelayActor(IActorRef gossip, string topic, INotificationSink client, TaskCompletionSource subscribed)
        {
            Receive<GossipSubscribed>(_ => subscribed.TrySetResult());
            Receive<Contracts.Refusal>(m =>
            {
                subscribed.TrySetException(JsonRpcException.FromRefusal(m));
                Context.Stop(Self);
            });
            Receive<GossipReceived>(m => client.TryNotify(new Dto.GossipMessage(m.Topic, m.From, m.Data)));
            gossip.Tell(new GossipCommands.Subscribe(topic));
        }
    }
}
