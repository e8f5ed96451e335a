using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Serves GET <c>/metrics</c> in the Prometheus format. Collection starts with the first request, so a peer that is never scraped has no overhead.
/// </summary>
internal sealed class MetricsEndpoint(IServiceProvider services) : IDisposable
{
    /// <summary>The path of the metrics endpoint.</summary>
    public const string Path = "/metrics";

    private readonly Lock _gate = new();
    private MeterProvider? _meters;
    private RequestDelegate? _handler;

    /// <summary>Handles a scrape request.</summary>
    public Task ServeAsync(HttpContext context)
    {
        lock (_gate)
        {
            _handler ??= Start();
        }

        return _handler(context);
    }

    public void Dispose() => _meters?.Dispose();

    private RequestDelegate Start()
    {
        _meters = Sdk.CreateMeterProviderBuilder()
            .ConfigureServices(meterServices => meterServices.AddSingleton(services.GetRequiredService<Actors.Runtime.Identity.PeerIdentity>()))
            .ConfigureResource(TelemetryExport.ConfigurePeerResource)
            .AddPeerMeters()
            // By default, the exporter repeats its previous response for 300 ms.
            .AddPrometheusExporter(exporter => exporter.ScrapeResponseCacheDurationMilliseconds = 0)
            .Build();
        var pipeline = new ApplicationBuilder(services);
        pipeline.UseOpenTelemetryPrometheusScrapingEndpoint(_meters, null, Path, null, null);
        return pipeline.Build();
    }
}
