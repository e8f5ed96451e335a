using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Host.Api.Health;

/// <summary>Registers the health checks for a peer's components.</summary>
internal static class HealthChecks
{
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LockTimeout = CheckTimeout / 2;

    /// <summary>The actor keys of the components to probe, by display name.</summary>
    public static IReadOnlyDictionary<string, Type> Parts { get; } =
        new Dictionary<string, Type>
        {
            ["sessions"] = typeof(ActorKeys.Sessions),
            ["tools"] = typeof(ActorKeys.Tools),
            ["channels"] = typeof(ActorKeys.Channels),
            ["ledger"] = typeof(ActorKeys.Ledger),
            ["charges"] = typeof(ActorKeys.ChargedPayers),
            ["fetches"] = typeof(ActorKeys.Fetches),
            ["transactions"] = typeof(ActorKeys.Chain),
            ["transfers"] = typeof(ActorKeys.Transfers),
            ["reputation"] = typeof(ActorKeys.Reputation),
            ["learning"] = typeof(ActorKeys.Learning),
            ["matrix"] = typeof(ActorKeys.Matrix),
            ["memory"] = typeof(ActorKeys.Memory),
            ["vnodes"] = typeof(ActorKeys.MemoryHolder),
            ["tasks"] = typeof(ActorKeys.Tasks),
            ["workers"] = typeof(ActorKeys.Workers),
            ["connections"] = typeof(ActorKeys.Connections),
            ["gossip"] = typeof(ActorKeys.Gossip),
            ["dht"] = typeof(ActorKeys.Dht),
        };

    /// <summary>Adds <see cref="PeerHealth"/> and its health checks.</summary>
    public static IServiceCollection AddPeerHealth(this IServiceCollection services, PeerOptions options)
    {
        services.AddSingleton<PeerHealth>();
        services.TryAddSingleton<FreeSpace>(DirectoryFindings.FreeOf);
        var checks = services
            .AddHealthChecks()
            .Add(Check("disk", (s, _) => Task.FromResult(DiskOf(s.GetRequiredService<FreeSpace>()(options.DataDirectory)))))
            .Add(Check("journal", (_, stop) => JournalAsync(options, Journals.Default, stop)))
            .Add(Check("payments", (_, stop) => JournalAsync(options, Journals.Payments, stop)));
        foreach (var (name, key) in Parts)
        {
            checks.Add(Part(name, key, options));
        }

        return services;
    }

    private static HealthCheckRegistration Check(string name, Func<IServiceProvider, CancellationToken, Task<HealthCheckResult>> look) =>
        new(name, services => new Look(stop => look(services, stop)), HealthStatus.Unhealthy, tags: null, CheckTimeout);

    /// <summary>
    /// Creates the health check for a component. Any response counts as healthy, except a reported problem (degraded) or a refusal caused by the component's
    /// journal (unhealthy).
    /// </summary>
    private static HealthCheckRegistration Part(string name, Type key, PeerOptions options) => Check(name, async (services, stop) =>
        {
            if (!services.GetRequiredService<IReadOnlyActorRegistry>().TryGet(key, out var part))
            {
                return HealthCheckResult.Unhealthy("The component has not been started.");
            }

            // Sessions are sharded, and even a session that does not exist responds. In a cluster that session could live on another member, which the peer
            // does not depend on, so probe the shard region instead.
            object question =
                key != typeof(ActorKeys.Sessions) ? new HealthProbe()
                : options.Cluster is null ? new SessionCommands.Get(new SessionId("health"))
                : GetCurrentRegions.Instance;
            return await part.Ask<object>(question, Timeout.InfiniteTimeSpan, stop) switch
            {
                HealthProbeResult { Problem: { } problem } => HealthCheckResult.Degraded(problem),
                Refusal { Code: not ErrorCodes.SessionNotFound } refusal => HealthCheckResult.Unhealthy(refusal.Message),
                _ => HealthCheckResult.Healthy(),
            };
        });

    private static async Task<HealthCheckResult> JournalAsync(PeerOptions options, string journal, CancellationToken stop)
    {
        try
        {
            return await Task.Run(() => JournalAccess.WhyNotWritable(options, journal), stop).WaitAsync(LockTimeout, stop) is { } reason
                ? HealthCheckResult.Unhealthy($"The journal is not writable: {reason}")
                : HealthCheckResult.Healthy();
        }
        catch (TimeoutException)
        {
            return HealthCheckResult.Unhealthy("The journal is not writable: another program has locked it, or the disk is not responding.");
        }
    }

    private static HealthCheckResult DiskOf(long free) =>
        free < DirectoryFindings.LeastFreeBytes
            ? HealthCheckResult.Unhealthy($"The data directory's disk has only {free / 1024 / 1024} MiB free.")
            : HealthCheckResult.Healthy();

    private sealed class Look(Func<CancellationToken, Task<HealthCheckResult>> look) : IHealthCheck
    {
        public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
        {
            try
            {
                return await look(cancellationToken);
            }
            catch (OperationCanceledException)
            {
                return HealthCheckResult.Unhealthy($"The health check timed out after {CheckTimeout.TotalSeconds:0} s.");
            }
        }
    }
}
