using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// GET <c>/metrics</c>, as Prometheus reads it. What measures is made when it is asked for first, and counts from then on: a peer that nobody watches
/// does without.
/// </summary>
internal sealed class MetricsEndpoint(IServiceProvider services) : IDisposable
{
    /// <summary>Where it is.</summary>
    public const string Path = "/metrics";

    private readonly Lock _gate = new();
    private MeterProvider? _meters;
    private RequestDelegate? _answer;

    /// <summary>Answers a request.</summary>
    public Task ServeAsync(HttpContext context)
    {
        lock (_gate)
        {
            _answer ??= Start();
        }

        return _answer(context);
    }

    public void Dispose() => _meters?.Dispose();

    private RequestDelegate Start()
    {
        _meters = Sdk.CreateMeterProviderBuilder()
            .ConfigureServices(own => own.AddSingleton(services.GetRequiredService<Actors.Identity.PeerIdentity>()))
            .ConfigureResource(TelemetryExport.Describe)
            .AddPeerMeters()
            .AddPrometheusExporter()
            .Build();
        var pipeline = new ApplicationBuilder(services);
        pipeline.UseOpenTelemetryPrometheusScrapingEndpoint(_meters, null, Path, null, null);
        return pipeline.Build();
    }
}
