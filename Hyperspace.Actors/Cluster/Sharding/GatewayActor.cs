using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>What members ask of the gateway.</summary>
internal static class GatewayCommands
{
    /// <summary>Answered with the <see cref="ActorIdentity"/> of the actor of one of <see cref="ActorKeys"/>, named as its class.</summary>
    public sealed record FindActor(string Key) : IInternalMessage;

    /// <summary>Answered with <see cref="CallsEnded"/>.</summary>
    public sealed record FindEndedCalls(IReadOnlyList<string> ReservationIds) : IInternalMessage;

    /// <summary>What has happened at a member; see <see cref="Reports"/>.</summary>
    public sealed record Report(object[] Events) : IInternalMessage;
}

/// <summary>Those of the reservations that were asked for whose calls do not run at the gateway.</summary>
internal sealed record CallsEnded(IReadOnlyList<string> ReservationIds) : IInternalMessage, INotInfluenceReceiveTimeout;

/// <summary>Where members reach the gateway: its actors, of which the peer has one each, and the calls that only it can serve.</summary>
internal sealed class GatewayActor : HandlerActor
{
    /// <summary>Its name below <c>/user</c>.</summary>
    public const string Name = "gateway";

    public GatewayActor(PeerCluster cluster, IReadOnlyActorRegistry registry)
    {
        Receive<ICallCommand>(command => cluster.Inbound.Receive(command, Sender));
        Receive<GatewayCommands.FindActor>(find =>
            Sender.Tell(new ActorIdentity(find.Key, typeof(ActorKeys).GetNestedType(find.Key) is { } key && registry.TryGet(key, out var actor) ? actor : null))
        );
        Receive<GatewayCommands.FindEndedCalls>(find =>
            Sender.Tell(new CallsEnded([.. find.ReservationIds.Where(id => !cluster.RunningCalls.ContainsKey(id))]))
        );
        Receive<GatewayCommands.Report>(report => Array.ForEach(report.Events, Context.System.Report));
    }
}
