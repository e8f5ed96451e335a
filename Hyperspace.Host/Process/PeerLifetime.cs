using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Host.Process;

/// <summary>
/// Starts and stops the peer's services. The services start after the API server, so that the server can report startup progress. On shutdown, the services
/// keep running until the server has stopped accepting calls.
/// </summary>
internal sealed class PeerLifetime(IServiceProvider services) : IHostedLifecycleService
{
    private const string Key = "peer";
    private readonly Stack<IHostedService> _started = new();
    private Task _actorSystem = Task.CompletedTask;

    /// <summary>
    /// Calls <paramref name="add"/> to register services. Any hosted services among them are then started and stopped by this class instead of directly by the
    /// host.
    /// </summary>
    public static void AddTo(IServiceCollection services, Action<IServiceCollection> add)
    {
        var existing = services.Where(IsHosted).ToHashSet();
        add(services);
        foreach (var hosted in services.Where(IsHosted).Except(existing).ToList())
        {
            services.Remove(hosted);
            services.Add(
                hosted.ImplementationFactory is { } factory
                    ? new ServiceDescriptor(typeof(IHostedService), Key, (s, _) => factory(s), ServiceLifetime.Singleton)
                    : new ServiceDescriptor(typeof(IHostedService), Key, hosted.ImplementationType!, ServiceLifetime.Singleton)
            );
        }

        services.AddHostedService<PeerLifetime>();
    }

    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        // The network is created while the actor system starts. Other services depend on the actor system, and would block this thread until it is ready.
        _ = services.GetRequiredService<IRpc>();
        await _actorSystem;
        foreach (var service in services.GetKeyedServices<IHostedService>(Key))
        {
            await service.StartAsync(cancellationToken);
            _started.Push(service);
        }
    }

    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        var failures = new List<Exception>();
        while (_started.TryPop(out var service))
        {
            try
            {
                await service.StopAsync(cancellationToken);
            }
            catch (Exception e)
            {
                // Keep stopping the remaining services.
                failures.Add(e);
            }
        }

        if (failures.Count > 0)
        {
            throw new AggregateException(failures);
        }
    }

    /// <summary>Creates the actor system in parallel with the startup of the web server and the network. No actors are started yet.</summary>
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        // Akka blocks until its logger has run on the thread pool. If that took the pool's last thread, the pool would add one only after 500 ms or more.
        _actorSystem = DiskWork.RunAsync(() => services.GetRequiredService<ActorSystem>());
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private static bool IsHosted(ServiceDescriptor service) => service.ServiceType == typeof(IHostedService) && !service.IsKeyedService;
}
