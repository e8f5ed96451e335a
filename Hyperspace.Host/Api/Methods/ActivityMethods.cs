using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>node.watch</c> API method.</summary>
internal sealed class ActivityMethods(ActorSystem system, ISwitch network, TimeProvider time) : IApiMethods
{
    // The leading space prevents a collision with a gossip.subscribe topic.
    private const string SubscriptionKey = " node.watch";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    // Recording starts now, so that the first watcher also sees earlier events.
    private readonly IActorRef _activity = system.StartChild(Component.Api, ActorProps.Create(() => new ActivityActor(network, time)), "activity");

    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.NodeWatch _, INotificationSink? client, CancellationToken ct) => WatchAsync(client, ct))];

    private async Task<Dto.PeerEvents> WatchAsync(INotificationSink? client, CancellationToken cancellationToken)
    {
        if (client is not null)
        {
            await client.Subscriptions.AddAsync(SubscriptionKey, () => Task.FromResult<IDisposable>(new WatchSubscription(_activity, client)));
        }

        return await _activity.AskAsync<Dto.PeerEvents>(new ActivityActor.Watch(client), Timeout, cancellationToken);
    }

    private sealed class WatchSubscription(IActorRef activity, INotificationSink client) : IDisposable
    {
        public void Dispose() => activity.Tell(new ActivityActor.Unwatch(client));
    }
}
