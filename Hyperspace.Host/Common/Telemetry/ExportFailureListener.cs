using System.Diagnostics.Tracing;
using System.Text.RegularExpressions;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Logs failed telemetry exports, at most once per minute. This listener is needed because the OTLP exporter reports failures only through an
/// <c>EventSource</c>.
/// </summary>
internal sealed partial class ExportFailureListener(ILogger<ExportFailureListener> logger, TimeProvider time) : EventListener
{
    private const string Exporter = "OpenTelemetry-Exporter-OpenTelemetryProtocol";
    private readonly LogRateLimiter _throttle = new(time, burst: 1, TimeSpan.FromMinutes(1));

    protected override void OnEventSourceCreated(EventSource eventSource)
    {
        if (eventSource.Name == Exporter)
        {
            EnableEvents(eventSource, EventLevel.Warning);
        }
    }

    protected override void OnEventWritten(EventWrittenEventArgs eventData)
    {
        if (eventData.Payload is not [string first, .., string last] || !Uri.TryCreate(first, UriKind.Absolute, out var endpoint))
        {
            return;
        }

        if (_throttle.TryTake(out var more))
        {
            // Log neither the full URL nor the collector's response, because both can contain an API key.
            var reason = Reason().Match(last) is { Success: true } found ? found.Groups["reason"].Value.TrimEnd('.') : eventData.EventName;
            LogFailed(endpoint.Authority, reason, more);
        }
    }

    [GeneratedRegex(@"^System\.[\w.]+: (?<reason>[^\r\n]+)|StatusCode=""(?<reason>\w+)")]
    private static partial Regex Reason();

    [LoggerMessage(
        EventId = 4007,
        Level = LogLevel.Warning,
        Message = "Telemetry export to {Collector} failed: {Reason}. "
            + "Check OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_EXPORTER_OTLP_PROTOCOL and OTEL_EXPORTER_OTLP_HEADERS{More}"
    )]
    private partial void LogFailed(string collector, string? reason, string more);
}
