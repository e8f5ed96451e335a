using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>Extension methods that start actors under the root of their <see cref="Primitive"/> (ADR-0085).</summary>
public static class RootExtensions
{
    /// <summary>Returns the primitives that have a root in a peer with these options.</summary>
    public static IEnumerable<Primitive> GetPrimitives(this PeerOptions options) =>
        Enum.GetValues<Primitive>().Where(primitive => primitive != Primitive.Cluster || options.Cluster is not null);

    /// <summary>Returns a primitive's root actor, which answers <see cref="HealthProbe"/> with a <see cref="PrimitiveHealth"/>.</summary>
    public static IActorRef GetRoot(this ActorSystem system, Primitive primitive) => GetCell(system, primitive).Self;

    /// <summary>Starts a permanent actor under a primitive's root. The primitive is down if the actor stops or ignores <see cref="HealthProbe"/>.</summary>
    public static IActorRef StartChild(this ActorSystem system, Primitive primitive, Props props, string name)
    {
        var child = GetCell(system, primitive).AttachChild(props, isSystemService: false, name);
        system.GetRoot(primitive).Tell(new RootActor.Monitor(child, new HealthProbe()));
        return child;
    }

    /// <summary>Starts an actor that serves one request or subscription. The root supervises the actor, but does not probe it.</summary>
    public static IActorRef StartTemporaryChild(this ActorSystem system, Primitive primitive, Props props) =>
        GetCell(system, primitive).AttachChild(props, isSystemService: false);

    /// <summary>Returns the path of a root's child in another process of the cluster.</summary>
    internal static ActorPath GetChildPath(this Address process, Primitive primitive, string name) =>
        new RootActorPath(process) / "user" / primitive.GetName() / name;

    /// <summary>Starts the roots. Call this method before registering any other actor.</summary>
    internal static AkkaConfigurationBuilder WithRoots(this AkkaConfigurationBuilder builder, PeerOptions options)
    {
        var roots = new Roots();
        return builder.AddSetup(roots).WithActors((system, _) => Task.WhenAll(options.GetPrimitives().Select(primitive => StartAsync(system, primitive))));

        async Task StartAsync(ActorSystem system, Primitive primitive)
        {
            var started = new TaskCompletionSource<ActorCell>(TaskCreationOptions.RunContinuationsAsynchronously);
            system.ActorOf(ActorProps.Create(() => new RootActor(started)), primitive.GetName());
            roots.Cells[primitive] = await started.Task.ConfigureAwait(false);
        }
    }

    // ActorCell.AttachChild is thread-safe: ActorSystem.ActorOf calls it on the guardian. Asking the root instead would add a round trip to each stream.
    private static ActorCell GetCell(ActorSystem system, Primitive primitive) => system.Settings.Setup.Get<Roots>().Value.Cells[primitive];

    private sealed class Roots : Setup
    {
        public ConcurrentDictionary<Primitive, ActorCell> Cells { get; } = new();
    }
}
