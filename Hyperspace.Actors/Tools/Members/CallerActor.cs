using Akka.Actor;
using Akka.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// A sharded entity that represents one remote caller of this peer's tools. Its location determines which cluster process serves that caller. Calls that carry
/// no voucher run in the process that hosts the entity.
/// </summary>
internal sealed class CallerActor : HandlerActor
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    public CallerActor(PeerCluster cluster)
    {
        Receive<ICallCommand>(command => cluster.Inbound.Receive(command, Sender));
        Receive<ReceiveTimeout>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
        Receive<StopEntity>(_ => Context.Stop(Self));
    }

    protected override void PreStart() => SetReceiveTimeout(IdleTimeout);
}
