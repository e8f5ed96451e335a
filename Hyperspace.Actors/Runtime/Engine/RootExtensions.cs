using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>Extension methods that start actors under the root of their <see cref="Component"/>.</summary>
public static class RootExtensions
{
    /// <summary>Returns the components that have a root in a peer with these options.</summary>
    public static IEnumerable<Component> GetComponents(this PeerOptions options) =>
        Enum.GetValues<Component>().Where(component => component != Component.Cluster || options.Cluster is not null);

    /// <summary>Returns a component's root actor, which answers <see cref="HealthProbe"/> with a <see cref="RootHealth"/>.</summary>
    public static IActorRef GetRoot(this ActorSystem system, Component component) => GetCell(system, component).Self;

    /// <summary>Starts a permanent actor under a component's root. The component is down if the actor stops or ignores <see cref="HealthProbe"/>.</summary>
    public static IActorRef StartChild(this ActorSystem system, Component component, Props props, string name)
    {
        var child = GetCell(system, component).AttachChild(props, isSystemService: false, name);
        system.GetRoot(component).Tell(new RootActor.Monitor(child, new HealthProbe()));
        return child;
    }

    /// <summary>Starts an actor that serves one request or subscription. The root supervises the actor, but does not probe it.</summary>
    public static IActorRef StartTemporaryChild(this ActorSystem system, Component component, Props props) =>
        GetCell(system, component).AttachChild(props, isSystemService: false);

    /// <summary>Returns the path of a root's child in another process of the cluster.</summary>
    internal static ActorPath GetChildPath(this Address process, Component component, string name) =>
        new RootActorPath(process) / "user" / component.GetName() / name;

    /// <summary>Starts the roots. Call this method before registering any other actor.</summary>
    internal static AkkaConfigurationBuilder WithRoots(this AkkaConfigurationBuilder builder, PeerOptions options)
    {
        var roots = new Roots();
        return builder.AddSetup(roots).WithActors((system, _) => Task.WhenAll(options.GetComponents().Select(component => StartAsync(system, component))));

        async Task StartAsync(ActorSystem system, Component component)
        {
            var started = new TaskCompletionSource<ActorCell>(TaskCreationOptions.RunContinuationsAsynchronously);
            system.ActorOf(ActorProps.Create(() => new RootActor(started)), component.GetName());
            roots.Cells[component] = await started.Task.ConfigureAwait(false);
        }
    }

    // ActorCell.AttachChild is thread-safe: ActorSystem.ActorOf calls it on the guardian. Asking the root instead would add a round trip to each stream.
    private static ActorCell GetCell(ActorSystem system, Component component) => system.Settings.Setup.Get<Roots>().Value.Cells[component];

    private sealed class Roots : Setup
    {
        public ConcurrentDictionary<Component, ActorCell> Cells { get; } = new();
    }
}
