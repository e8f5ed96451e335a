using Hyperspace.Client.Api;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Host.Api.Health;

/// <summary>
/// Reports a peer's health by probing each component. Any local process may request the report without a token, so the report is cached for one second and
/// contains no secrets.
/// </summary>
/// <param name="services">
/// The provider of the <see cref="HealthCheckService"/>. That service needs the actors, so it must not be resolved before the peer has started.
/// </param>
/// <param name="time">The time provider.</param>
internal sealed class PeerHealth(IServiceProvider services, TimeProvider time)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(1);

    // Gives sharding time to start. Messages that have to wait for sharding cause warnings in the log.
    private static readonly TimeSpan StartupDelay = TimeSpan.FromSeconds(1);
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _startedAt;
    private Task<Client.Api.Health>? _look;
    private long _lookedAt;

    /// <summary>Whether the peer has started.</summary>
    public bool HasStarted => _started.Task.IsCompleted;

    /// <summary>Marks the peer as started.</summary>
    public void Started()
    {
        _startedAt = time.GetTimestamp();
        _started.TrySetResult();
    }

    /// <summary>Waits for the peer to start. Returns false if the timeout elapses first.</summary>
    public async Task<bool> StartsWithinAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        if (!HasStarted && wait > TimeSpan.Zero)
        {
            await _started.Task.WaitAsync(wait, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return HasStarted;
    }

    /// <summary>Returns whether no component is down in a report from <see cref="LookAsync"/>.</summary>
    public static bool IsUp(Client.Api.Health health) => health.Status is "ok" or "degraded";

    /// <summary>Returns the health of each component. The overall status is that of the least healthy component.</summary>
    public async Task<Client.Api.Health> LookAsync()
    {
        if (!HasStarted)
        {
            return new Client.Api.Health("starting");
        }

        Task<Client.Api.Health> look;
        lock (_lock)
        {
            if (_look is null || (_look.IsCompleted && time.GetElapsedTime(_lookedAt) > Lifetime))
            {
                (_look, _lookedAt) = (DescribeAsync(), time.GetTimestamp());
            }

            look = _look;
        }

        return await look;
    }

    private async Task<Client.Api.Health> DescribeAsync()
    {
        if (time.GetElapsedTime(_startedAt) is var age && age < StartupDelay)
        {
            await Task.Delay(StartupDelay - age, time);
        }

        var report = await services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        var parts = report.Entries.ToDictionary(
            entry => entry.Key,
            entry => new PartHealth(Name(entry.Value.Status), entry.Value.Status == HealthStatus.Healthy ? null : entry.Value.Description)
        );
        return new Client.Api.Health(Name(report.Status), parts);
    }

    private static string Name(HealthStatus status) =>
        status switch
        {
            HealthStatus.Healthy => "ok",
            HealthStatus.Degraded => "degraded",
            _ => "down",
        };
}
