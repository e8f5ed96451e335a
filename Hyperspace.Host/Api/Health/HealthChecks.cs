using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Hosting;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Host.Api.Health;

/// <summary>Registers the health checks for a peer's components.</summary>
internal static class HealthChecks
{
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LockTimeout = CheckTimeout / 2;

    /// <summary>The components whose health is checked. Maps each component's display name to the registry key of its actor.</summary>
    public static IReadOnlyDictionary<string, Type> Components { get; } =
        new Dictionary<string, Type>
        {
            ["sessions"] = typeof(ActorKeys.Sessions),
            ["tools"] = typeof(ActorKeys.Tools),
            ["calls"] = typeof(ActorKeys.CallHistory),
            ["models"] = typeof(ActorKeys.Models),
            ["channels"] = typeof(ActorKeys.Channels),
            ["quotas"] = typeof(ActorKeys.Quotas),
            ["ledger"] = typeof(ActorKeys.Ledger),
            ["charges"] = typeof(ActorKeys.ChargedPayers),
            ["fetches"] = typeof(ActorKeys.Fetches),
            ["transactions"] = typeof(ActorKeys.Chain),
            ["transfers"] = typeof(ActorKeys.Transfers),
            ["wallet"] = typeof(ActorKeys.TokenTransfers),
            ["circles"] = typeof(ActorKeys.Circles),
            ["reputation"] = typeof(ActorKeys.Reputation),
            ["learning"] = typeof(ActorKeys.Learning),
            ["matrix"] = typeof(ActorKeys.Matrix),
            ["memory"] = typeof(ActorKeys.Memory),
            ["vnodes"] = typeof(ActorKeys.MemoryHolder),
            ["tasks"] = typeof(ActorKeys.Tasks),
            ["workers"] = typeof(ActorKeys.Workers),
            ["gossip"] = typeof(ActorKeys.Gossip),
        };

    /// <summary>Adds <see cref="PeerHealth"/> and its health checks.</summary>
    public static IServiceCollection AddPeerHealth(this IServiceCollection services, PeerOptions options)
    {
        services.AddSingleton<PeerHealth>();
        services.TryAddSingleton<FreeSpaceProvider>(DirectoryFindings.GetFreeBytes);
        var checks = services
            .AddHealthChecks()
            .Add(CreateCheck("disk", (s, _) => Task.FromResult(CheckDisk(s.GetRequiredService<FreeSpaceProvider>()(options.DataDirectory)))))
            .Add(CreateCheck("journal", (_, stop) => CheckJournalAsync(options, Journals.Default, stop)))
            .Add(CreateCheck("payments", (_, stop) => CheckJournalAsync(options, Journals.Payments, stop)));
        foreach (var (name, key) in Components)
        {
            checks.Add(CreateComponentCheck(name, key, options));
        }

        if (options.JoinsNetwork)
        {
            checks.Add(CreateCheck("neighbors", (s, _) => Task.FromResult(CheckNeighbors(s.GetRequiredService<NetworkMonitor>().GetSnapshot()))));
        }

        return services;
    }

    private static HealthCheckRegistration CreateCheck(string name, Func<IServiceProvider, CancellationToken, Task<HealthCheckResult>> check) =>
        new(name, services => new DelegateCheck(stop => check(services, stop)), HealthStatus.Unhealthy, tags: null, CheckTimeout);

    /// <summary>
    /// Creates a health check that sends a probe to a component's actor. The component is degraded if the actor reports a problem, and unhealthy if the actor
    /// reports that its journal has failed. Any other response counts as healthy.
    /// </summary>
    private static HealthCheckRegistration CreateComponentCheck(string name, Type key, PeerOptions options) => CreateCheck(name, async (services, stop) =>
        {
            if (!services.GetRequiredService<IReadOnlyActorRegistry>().TryGet(key, out var component))
            {
                return HealthCheckResult.Unhealthy("The component has not been started.");
            }

            // Sessions are sharded, and even a session that does not exist responds. In a cluster that session could live on another member, which the peer
            // does not depend on, so probe the shard region instead.
            object probe =
                key != typeof(ActorKeys.Sessions) ? new HealthProbe()
                : options.Cluster is null ? new SessionCommands.Get(new SessionId("health"))
                : GetCurrentRegions.Instance;
            return await component.AskAsync<object>(probe, Timeout.InfiniteTimeSpan, stop) switch
            {
                HealthProbeResult { Problem: { } problem } => HealthCheckResult.Degraded(problem),
                Refusal { Code: not ErrorCodes.SessionNotFound } refusal => HealthCheckResult.Unhealthy(refusal.Message),
                _ => HealthCheckResult.Healthy(),
            };
        });

    private static async Task<HealthCheckResult> CheckJournalAsync(PeerOptions options, string journal, CancellationToken stop)
    {
        try
        {
            return await Task.Run(() => JournalAccess.GetWriteError(options, journal), stop).WaitAsync(LockTimeout, RealTime.Clock, stop) is { } reason
                ? HealthCheckResult.Unhealthy($"The journal is not writable: {reason}")
                : HealthCheckResult.Healthy();
        }
        catch (TimeoutException)
        {
            return HealthCheckResult.Unhealthy("The journal is not writable: another program has locked it, or the disk is not responding.");
        }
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
            catch (OperationCanceledException)
            {
                return HealthCheckResult.Unhealthy($"The health check timed out after {CheckTimeout.TotalSeconds:0} s.");
            }
        }
    }
}
