using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>node.watch</c> API method.</summary>
internal sealed class ActivityMethods(PeerActors actors, ActorSystem system, PeerId self, TimeProvider time)
{
    // The leading space prevents a collision with a gossip.subscribe topic.
    private const string SubscriptionKey = " node.watch";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private readonly Lazy<Task<IActorRef>> _activity = new(async () =>
    {
        var connections = await actors.GetAsync<ActorKeys.Connections>(CancellationToken.None);
        return system.ActorOf(ActorProps.Create(() => new ActivityActor(connections, self, time)), "activity");
    });

    public IEnumerable<ApiMethod> All()
    {
        // Start recording now, so that the first watcher also sees earlier events.
        _ = _activity.Value;
        return [ApiMethod.Create((Dto.NodeWatch _, INotificationSink? client, CancellationToken ct) => WatchAsync(client, ct))];
    }

    private async Task<Dto.PeerEvents> WatchAsync(INotificationSink? client, CancellationToken cancellationToken)
    {
        var activity = await _activity.Value;
        if (client is not null)
        {
            await client.Subscriptions.AddAsync(SubscriptionKey, () => Task.FromResult<IDisposable>(new WatchSubscription(activity, client)));
        }

        return await activity.AskAsync<Dto.PeerEvents>(new ActivityActor.Watch(client), Timeout, cancellationToken);
    }

    private sealed class WatchSubscription(IActorRef activity, INotificationSink client) : IDisposable
    {
        public void Dispose() => activity.Tell(new ActivityActor.Unwatch(client));
    }
}
