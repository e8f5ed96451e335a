using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// Extension methods for the code that assembles a peer. <c>AddX</c> registers a component's services, and <c>WithX</c> only starts its actors and attaches
/// its handlers. A service can be created before any actor, so it looks up an actor when it sends to it.
/// </summary>
internal static class ServiceExtensions
{
    /// <summary>Registers a singleton under another type, such as one of its interfaces.</summary>
    public static IServiceCollection AddAlias<TService, TSingleton>(this IServiceCollection services)
        where TService : class
        where TSingleton : TService => services.AddSingleton<TService>(s => s.GetRequiredService<TSingleton>());

    /// <summary>Registers a singleton that is disposed as soon as the last actor has stopped. The container then disposes it a second time.</summary>
    public static IServiceCollection AddStore<T>(this IServiceCollection services, Func<IServiceProvider, T> create)
        where T : class, IDisposable =>
        services.AddSingleton(s =>
        {
            var store = create(s);
            s.GetRequiredService<ActorSystem>().CloseAfterTermination(store.Dispose);
            return store;
        });

    /// <summary>Returns the actor system's log for a source.</summary>
    public static ILoggingAdapter GetLog(this IServiceProvider services, Type source) => Logging.GetLogger(services.GetRequiredService<ActorSystem>(), source);

    /// <summary>Returns a service. Akka's <c>GetService</c> would return null for a missing one.</summary>
    /// <exception cref="InvalidOperationException">The service is not registered.</exception>
    public static T GetRequiredService<T>(this IDependencyResolver resolver) =>
        resolver.GetService<T>() ?? throw new InvalidOperationException($"No service of the type {typeof(T)} is registered.");
}
