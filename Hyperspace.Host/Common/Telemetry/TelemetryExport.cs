using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Logs;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Exports metrics, traces and logs to a collector over OTLP. It uses the OpenTelemetry SDK, which reads its own environment variables. This type is used only
/// when export is enabled, so a peer that exports nothing never loads the SDK.
/// </summary>
internal static class TelemetryExport
{
    /// <summary>The name of the MCP SDK's meter and activity source. That SDK also propagates traces in <c>params._meta</c>.</summary>
    private const string Mcp = "Experimental.ModelContextProtocol";

    private const string DefaultServiceName = "hyperspace";

    /// <summary>Registers telemetry export with a host's services.</summary>
    public static void AddTo(IServiceCollection services, TelemetrySettings settings)
    {
        services.AddSingleton<ExportFailureListener>();
        var telemetry = services.AddOpenTelemetry().ConfigureResource(ConfigurePeerResource);
        if (settings.Traces is { } spans)
        {
            telemetry.WithTracing(traces =>
            {
                traces.AddSource(PeerTelemetry.Name, Libp2pTelemetry.Name, RequestTraces.Name, Mcp, "System.Net.Http");
                traces.AddOtlpExporter(exporter => Configure(exporter, spans));
                if (!settings.HasConfiguredSampler)
                {
                    TraceContext.Rate = new TraceRateLimiter(RealTime.Clock);
                    traces.SetSampler(new ParentBasedSampler(new RateLimitingSampler(TraceContext.Rate)));
                }
            });
        }

        if (settings.Metrics is { } measurements)
        {
            telemetry.WithMetrics(metrics => metrics.AddPeerMeters().AddOtlpExporter(exporter => Configure(exporter, measurements)));
        }

        if (settings.Logs is { } lines)
        {
            telemetry.WithLogging(logs => logs.AddOtlpExporter(exporter => Configure(exporter, lines)), options => options.IncludeFormattedMessage = true);
        }
    }

    /// <summary>Adds all of a peer's meters. HTTP client metrics are excluded because they create a series for each remote server.</summary>
    public static MeterProviderBuilder AddPeerMeters(this MeterProviderBuilder metrics) =>
        metrics
            .AddMeter(PeerTelemetry.Name, Libp2pTelemetry.Name, Mcp, "Microsoft.AspNetCore.Hosting", "System.Runtime")
            // This metric costs two measurements per request, and the sum of request durations gives the same information.
            .AddView("http.server.active_requests", MetricStreamConfiguration.Drop);

    /// <summary>Sets the resource attributes that identify this peer. OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES override them.</summary>
    public static void ConfigurePeerResource(ResourceBuilder resource) =>
        resource
            .Clear()
            .AddService(DefaultServiceName, serviceVersion: ProductVersion.Current, autoGenerateServiceInstanceId: false)
            .AddDetector(services => new PeerDetector(services.GetRequiredService<PeerIdentity>()))
            .AddTelemetrySdk()
            .AddEnvironmentVariableDetector();

    private static void Configure(OtlpExporterOptions exporter, OtlpSettings settings)
    {
        exporter.Protocol = settings.IsHttp ? OtlpExportProtocol.HttpProtobuf : OtlpExportProtocol.Grpc;
        exporter.Endpoint = settings.Endpoint;
        exporter.TimeoutMilliseconds = settings.TimeoutMilliseconds;

        // The SDK's header string cannot express a comma in a value (Hyperspace.Tests/workarounds/otlp-dotnet-splits-headers-at-escaped-commas.sh).
        var makeClient = exporter.HttpClientFactory;
        exporter.Headers = null;
        exporter.HttpClientFactory = () =>
        {
            var client = makeClient();
            foreach (var (name, value) in settings.Headers)
            {
                client.DefaultRequestHeaders.TryAddWithoutValidation(name, value);
            }

            return client;
        };
    }

    private sealed class PeerDetector(PeerIdentity identity) : IResourceDetector
    {
        public Resource Detect() => new([new("service.instance.id", identity.PeerId.ToString())]);
    }
}
