using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Telemetry;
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
/// Sends metrics, traces and the log to a collector by OTLP, with OpenTelemetry's SDK, which reads its own environment variables. Only called when that
/// is wanted: a peer that exports nothing loads none of it.
/// </summary>
internal static class TelemetryExport
{
    /// <summary>The meter and the activity source of MCP's SDK, which also hands traces on in <c>params._meta</c>.</summary>
    private const string Mcp = "Experimental.ModelContextProtocol";

    private const string DefaultServiceName = "hyperspace";

    /// <summary>Adds the export to a host.</summary>
    public static void AddTo(IServiceCollection services, TelemetrySettings settings)
    {
        services.AddSingleton<ExportFailures>();
        var telemetry = services.AddOpenTelemetry().ConfigureResource(Describe);
        if (settings.Traces is { } spans)
        {
            telemetry.WithTracing(traces =>
            {
                traces.AddSource(PeerTelemetry.Name, Libp2pTelemetry.Name, RequestTraces.Name, Mcp, "System.Net.Http");
                traces.AddOtlpExporter(exporter => Configure(exporter, spans));
                if (!settings.NamesSampler)
                {
                    TraceContext.Rate = new TraceRate(TimeProvider.System);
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

    /// <summary>Listens to all that a peer measures. Requests to other servers are left out: their names are as many as there are servers.</summary>
    public static MeterProviderBuilder AddPeerMeters(this MeterProviderBuilder metrics) =>
        metrics
            .AddMeter(PeerTelemetry.Name, Libp2pTelemetry.Name, Mcp, "Microsoft.AspNetCore.Hosting", "System.Runtime")
            // Two measurements of each request, for what the sum of their durations tells, too.
            .AddView("http.server.active_requests", MetricStreamConfiguration.Drop);

    /// <summary>Says who measures: OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES have the last word.</summary>
    public static void Describe(ResourceBuilder resource) =>
        resource
            .Clear()
            .AddService(DefaultServiceName, serviceVersion: ProductVersion.Current, autoGenerateServiceInstanceId: false)
            .AddDetector(services => new PeerDetector(services.GetRequiredService<PeerIdentity>()))
            .AddTelemetrySdk()
            .AddEnvironmentVariableDetector();

    private static void Configure(OtlpExporterOptions exporter, OtlpSettings settings)
    {
        exporter.Protocol = settings.IsHttp ? OtlpExportProtocol.HttpProtobuf : OtlpExportProtocol.Grpc;
        (exporter.Endpoint, exporter.TimeoutMilliseconds) = (settings.Endpoint, settings.TimeoutMilliseconds);

        // The SDK's text of headers has no way to say a comma (findings/otlp-for-dotnet-sends-no-list-in-a-header.sh).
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
