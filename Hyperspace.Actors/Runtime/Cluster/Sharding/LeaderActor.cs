using System.Reflection;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>The commands that followers send to the leader process.</summary>
internal static class LeaderCommands
{
    /// <summary>
    /// A message that asks the leader process for an actor, identified by the name of its <see cref="ActorKeys"/> class. The reply is an
    /// <see cref="ActorIdentity"/>.
    /// </summary>
    public sealed record FindActor(string Key) : IInternalMessage;

    /// <summary>
    /// A message that asks which of the given calls are no longer running. Each call is identified by the id of the budget reservation that was made for it.
    /// The reply is <see cref="CallsEnded"/>.
    /// </summary>
    public sealed record FindEndedCalls(IReadOnlyList<string> ReservationIds) : IInternalMessage;

    /// <summary>
    /// A message in which a follower sends a batch of metrics and dashboard events to the leader. See <see cref="ClusterMetricsReporter"/>.
    /// </summary>
    public sealed record Report(object[] Events) : IInternalMessage;
}

/// <summary>
/// A reply that lists the calls that are no longer running in the leader process. Each call is identified by the id under which it reserved part of the
/// session's budget.
/// </summary>
internal sealed record CallsEnded(IReadOnlyList<string> ReservationIds) : IInternalMessage;

/// <summary>
/// The actor through which followers reach the leader process. It looks up the peer's singleton actors and accepts the calls that only the
/// leader can serve.
/// </summary>
internal sealed class LeaderActor : HandlerActor
{
    /// <summary>The actor's name under <c>/user/cluster</c>.</summary>
    public const string Name = "leader";

    public LeaderActor(PeerCluster cluster, IReadOnlyActorRegistry registry)
    {
        Receive<ICallCommand>(command => cluster.Inbound.Receive(command, Sender));
        Receive<LeaderCommands.FindActor>(find =>
        {
            var key = typeof(ActorKeys).GetNestedType(find.Key, BindingFlags.Public | BindingFlags.NonPublic);
            Sender.Tell(new ActorIdentity(find.Key, key is not null && registry.TryGet(key, out var actor) ? actor : null));
        });
        Receive<LeaderCommands.FindEndedCalls>(find =>
            Sender.Tell(new CallsEnded([.. find.ReservationIds.Where(id => !cluster.RunningCalls.ContainsKey(id))]))
        );
        Receive<RenewSalesLease>(renew =>
        {
            if (cluster.Outbound.Followers.Exists(follower => follower.Path.Address == Sender.Path.Address))
            {
                Sender.Tell(cluster.Leases.Renew(Sender, renew));
            }
        });
        Receive<ReleaseSalesLease>(_ => cluster.Leases.Release(Sender));
        Receive<LeaderCommands.Report>(report => Array.ForEach(report.Events, Context.System.Report));
    }
}
