using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Supervises a <see cref="ConnectionActor"/> and restores its subscriptions after a restart. Each subscriber then receives the list of connected peers again.
/// </summary>
internal sealed class ConnectionGuardian : Guardian
{
    private readonly HashSet<IActorRef> _subscribers = [];

    public ConnectionGuardian(ISwitch network, ILoggerFactory loggers)
        : base(ActorProps.Create(() => new ConnectionActor(network)), loggers.CreateLogger<ConnectionGuardian>())
    {
        Receive<ConnectionCommands.Subscribe>(m =>
        {
            if (_subscribers.Add(Sender))
            {
                Context.Watch(Sender);
            }

            ForwardIfRunning(m);
        });
        Receive<ConnectionCommands.Unsubscribe>(m =>
        {
            _subscribers.Remove(Sender);
            Context.Unwatch(Sender);
            ForwardIfRunning(m);
        });
        Receive<ConnectionCommands.Dial>(ForwardToChild);
        Receive<ConnectionCommands.Close>(ForwardToChild);
        Receive<ConnectionCommands.List>(ForwardToChild);
    }

    protected override void RestoreState(IActorRef child)
    {
        foreach (var subscriber in _subscribers)
        {
            child.Tell(new ConnectionCommands.Subscribe(), subscriber);
        }
    }

    protected override void OnWatchedTerminated(IActorRef watched) => _subscribers.Remove(watched);
}
