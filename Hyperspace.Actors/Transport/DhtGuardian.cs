using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p.ContentRouting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Supervises a <see cref="DhtActor"/>. If that actor stops, its running queries fail with a refusal. The DHT's provider records are not lost, because the
/// libp2p library stores them.
/// </summary>
internal sealed class DhtGuardian : Guardian
{
    public DhtGuardian(IContentRouting routing, ILoggerFactory loggers)
        : base(ActorProps.Create(() => new DhtActor(routing)), loggers.CreateLogger<DhtGuardian>())
    {
        Receive<DhtCommands.FindPeer>(ForwardToChild);
        Receive<DhtCommands.FindProviders>(ForwardToChild);
        Receive<DhtCommands.Provide>(ForwardToChild);
        Receive<DhtCommands.Unprovide>(ForwardToChild);
        Receive<DhtCommands.Put>(ForwardToChild);
        Receive<DhtCommands.Get>(ForwardToChild);
    }

    protected override void RestoreState(IActorRef child) { }
}
