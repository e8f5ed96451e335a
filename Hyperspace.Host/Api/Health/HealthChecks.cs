using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Host.Api.Health;

/// <summary>Registers the health checks of a peer: one for each component's root, the disk and the neighbors.</summary>
internal static class HealthChecks
{
    // Longer than a root waits for its children, so that the report can name the child that is stuck.
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(4);

    /// <summary>Adds <see cref="PeerHealth"/> and its health checks.</summary>
    public static IServiceCollection AddPeerHealth(this IServiceCollection services, PeerOptions options)
    {
        services.AddSingleton<PeerHealth>();
        services.TryAddSingleton<FreeSpaceProvider>(DirectoryFindings.GetFreeBytes);
        var checks = services
            .AddHealthChecks()
            .Add(CreateCheck("disk", (s, _) => Task.FromResult(CheckDisk(s.GetRequiredService<FreeSpaceProvider>()(options.DataDirectory)))));
        foreach (var component in options.GetComponents())
        {
            checks.Add(CreateCheck(component.GetName(), (s, stop) => CheckRootAsync(s.GetRequiredService<ActorSystem>().GetRoot(component), stop)));
        }

        if (options.JoinsNetwork)
        {
            checks.Add(CreateCheck("neighbors", (s, _) => Task.FromResult(CheckNeighbors(s.GetRequiredService<NetworkMonitor>().GetSnapshot()))));
        }

        return services;
    }

    private static HealthCheckRegistration CreateCheck(string name, Func<IServiceProvider, CancellationToken, Task<HealthCheckResult>> check) =>
        new(name, services => new DelegateCheck(stop => check(services, stop)), HealthStatus.Unhealthy, tags: null);

    private static async Task<HealthCheckResult> CheckRootAsync(IActorRef root, CancellationToken stop)
    {
        var health = await root.AskAsync<RootHealth>(new HealthProbe(), CheckTimeout, stop);
        if (health.Faults.Count == 0)
        {
            return HealthCheckResult.Healthy();
        }

        var status = health.Faults.Any(fault => fault.IsDown) ? HealthStatus.Unhealthy : HealthStatus.Degraded;
        return new HealthCheckResult(status, string.Join(' ', health.Faults), data: new Dictionary<string, object> { [nameof(RootHealth)] = health });
    }

    /// <summary>
    /// Reports a peer without neighbors as degraded. Reporting it as down would make a liveness probe restart the peer, which would not help.
    /// </summary>
    internal static HealthCheckResult CheckNeighbors(NetworkSnapshot state) =>
        ConnectivityFindings.DescribeIsolation(state) is { } reason ? HealthCheckResult.Degraded(reason) : HealthCheckResult.Healthy();

    private static HealthCheckResult CheckDisk(long freeBytes) =>
        freeBytes < DirectoryFindings.MinFreeBytes
            ? HealthCheckResult.Unhealthy($"The data directory's disk has only {freeBytes / 1024 / 1024} MiB free.")
            : HealthCheckResult.Healthy();

    private sealed class DelegateCheck(Func<CancellationToken, Task<HealthCheckResult>> check) : IHealthCheck
    {
        public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
        {
            try
            {
                return await check(cancellationToken);
            }
            catch (AskTimeoutException)
            {
                return HealthCheckResult.Unhealthy($"The health check timed out after {CheckTimeout.TotalSeconds:0} s.");
            }
        }
    }
}
