using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Api;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Host.Api.Health;

/// <summary>
/// Reports a peer's health by probing each component. Any local process may request the report without the API token, so the report contains no secrets. The
/// report is also cached for one second, so that frequent requests cause little load.
/// </summary>
/// <param name="services">
/// The provider of the <see cref="HealthCheckService"/>. That service needs the actors, so it must not be resolved before the peer has started.
/// </param>
/// <param name="time">The time provider.</param>
internal sealed class PeerHealth(IServiceProvider services, TimeProvider time)
{
    private static readonly TimeSpan CacheDuration = TimeSpan.FromSeconds(1);

    // Gives sharding time to start. Messages that have to wait for sharding cause warnings in the log.
    private static readonly TimeSpan StartupDelay = TimeSpan.FromSeconds(1);
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _startedAt;
    private Task<HealthReport>? _cachedCheck;
    private long _checkedAt;

    /// <summary>Whether the peer has started.</summary>
    public bool HasStarted => _started.Task.IsCompleted;

    /// <summary>Marks the peer as started.</summary>
    public void MarkStarted()
    {
        _startedAt = time.GetTimestamp();
        _started.TrySetResult();
    }

    /// <summary>Waits for the peer to start. Returns false if the timeout elapses first.</summary>
    public async Task<bool> WaitForStartAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!HasStarted && timeout > TimeSpan.Zero)
        {
            await _started.Task.WaitAsync(timeout, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return HasStarted;
    }

    /// <summary>Returns whether a report from <see cref="CheckAsync"/> shows that every component is up. A degraded component counts as up.</summary>
    public static bool IsUp(Client.Api.Health health) => health.Status is "ok" or "degraded";

    /// <summary>Returns the health of each component. The overall status is that of the least healthy component.</summary>
    public async Task<Client.Api.Health> CheckAsync()
    {
        if (!HasStarted)
        {
            return new Client.Api.Health("starting");
        }

        var report = await GetReportAsync();
        var parts = report.Entries.ToDictionary(entry => entry.Key, entry => ToPart(entry.Value));
        return new Client.Api.Health(ToStatusName(report.Status), parts);
    }

    /// <summary>Returns the faults behind the report of a started peer, each with the name of its component.</summary>
    public async Task<IReadOnlyList<(string Component, HealthFault Fault)>> ListFaultsAsync()
    {
        var failing = (await GetReportAsync()).Entries.Where(entry => entry.Value.Status != HealthStatus.Healthy);
        return [.. failing.SelectMany(entry => GetFaults(entry.Key, entry.Value), (entry, fault) => (entry.Key, fault))];
    }

    /// <summary>
    /// Returns why a started peer should receive no traffic, or null if it is ready. Only a shared database counts, because it can fail by itself.
    /// </summary>
    public async Task<string?> FindUnreadinessAsync()
    {
        if (services.GetRequiredService<PeerOptions>().Database is null)
        {
            return null;
        }

        return (await ListFaultsAsync()).Select(found => found.Fault).FirstOrDefault(fault => fault is { IsStore: true, IsDown: true })?.ToString();
    }

    private static IReadOnlyList<HealthFault> GetFaults(string component, HealthReportEntry entry) =>
        entry.Data.GetValueOrDefault(nameof(RootHealth)) is RootHealth health
            ? health.Faults
            : [new HealthFault(component, entry.Description ?? "", IsDown: entry.Status == HealthStatus.Unhealthy)];

    private static PartHealth ToPart(HealthReportEntry entry) =>
        new(ToStatusName(entry.Status), entry.Status == HealthStatus.Healthy ? null : entry.Description);

    private Task<HealthReport> GetReportAsync()
    {
        lock (_lock)
        {
            if (_cachedCheck is null || (_cachedCheck.IsCompleted && time.GetElapsedTime(_checkedAt) > CacheDuration))
            {
                _cachedCheck = RunChecksAsync();
                _checkedAt = time.GetTimestamp();
            }

            return _cachedCheck;
        }
    }

    private async Task<HealthReport> RunChecksAsync()
    {
        var age = time.GetElapsedTime(_startedAt);
        if (age < StartupDelay)
        {
            await Task.Delay(StartupDelay - age, time);
        }

        return await services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
    }

    private static string ToStatusName(HealthStatus status) =>
        status switch
        {
            HealthStatus.Healthy => "ok",
            HealthStatus.Degraded => "degraded",
            _ => "down",
        };
}
