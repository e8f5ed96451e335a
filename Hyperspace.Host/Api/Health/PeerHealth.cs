using Hyperspace.Client.Api;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Hyperspace.Host.Api.Health;

/// <summary>
/// How the peer does, part by part, each asked itself. Strangers on this machine may ask without a token: all who ask within a second share one
/// look, and it tells no secrets.
/// </summary>
/// <param name="services">Has the <see cref="HealthCheckService"/>, which is not to be made before the peer has started: it needs the actors.</param>
/// <param name="time">The time.</param>
internal sealed class PeerHealth(IServiceProvider services, TimeProvider time)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(1);

    // By then sharding has started: what waits for it is warned about.
    private static readonly TimeSpan StartupDelay = TimeSpan.FromSeconds(1);
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _startedAt;
    private Task<Client.Api.Health>? _look;
    private long _lookedAt;

    /// <summary>Whether the peer has started.</summary>
    public bool HasStarted => _started.Task.IsCompleted;

    /// <summary>The peer has started.</summary>
    public void Started()
    {
        _startedAt = time.GetTimestamp();
        _started.TrySetResult();
    }

    /// <summary>Waits for the start; false when it takes longer.</summary>
    public async Task<bool> StartsWithinAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        if (!HasStarted && wait > TimeSpan.Zero)
        {
            await _started.Task.WaitAsync(wait, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return HasStarted;
    }

    /// <summary>Whether what <see cref="LookAsync"/> gave says that no part is down.</summary>
    public static bool IsUp(Client.Api.Health health) => health.Status is "ok" or "degraded";

    /// <summary>How each part does, and the whole as its worst part.</summary>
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
