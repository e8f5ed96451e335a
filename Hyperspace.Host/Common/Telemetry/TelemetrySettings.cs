namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// The signals that this peer exports over OTLP, read from the OpenTelemetry environment variables. Unless an endpoint or exporter is set, nothing is exported
/// and OpenTelemetry is not loaded.
/// </summary>
/// <param name="Traces">The export settings for traces, or null if traces are not exported.</param>
/// <param name="Metrics">The export settings for metrics, or null if metrics are not exported.</param>
/// <param name="Logs">The export settings for logs, or null if logs are not exported.</param>
internal sealed record TelemetrySettings(OtlpSettings? Traces, OtlpSettings? Metrics, OtlpSettings? Logs)
{
    private const string Otlp = "otlp";
    private const string None = "none";

    /// <summary>Whether any signal is exported.</summary>
    public bool IsEnabled => (Traces ?? Metrics ?? Logs) is not null;

    /// <summary>Whether OTEL_TRACES_SAMPLER is set.</summary>
    public bool HasConfiguredSampler { get; private init; }

    /// <summary>Reads the telemetry settings from the environment.</summary>
    /// <param name="variable">Returns an environment variable's value, or null or an empty string if it is not set.</param>
    /// <param name="warn">
    /// Receives a warning for each ignored value. Such values are not errors, because the variables are often set for every program on a machine.
    /// </param>
    public static TelemetrySettings Read(Func<string, string?> variable, Action<string> warn)
    {
        if (string.Equals(variable("OTEL_SDK_DISABLED"), "true", StringComparison.OrdinalIgnoreCase))
        {
            return new TelemetrySettings(null, null, null);
        }

        var hasSharedEndpoint = IsSet("OTEL_EXPORTER_OTLP_ENDPOINT");
        return new TelemetrySettings(ReadSignal("TRACES"), ReadSignal("METRICS"), ReadSignal("LOGS")) { HasConfiguredSampler = IsSet("OTEL_TRACES_SAMPLER") };

        OtlpSettings? ReadSignal(string signal) => IsExported(signal) ? OtlpSettings.Read(signal, variable, warn) : null;

        bool IsSet(string name) => !string.IsNullOrWhiteSpace(variable(name));

        bool IsExported(string signal)
        {
            var name = $"OTEL_{signal}_EXPORTER";
            var exporters = variable(name)?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];
            foreach (var other in exporters.Where(exporter => exporter is not (Otlp or None)))
            {
                warn($"Ignoring {name}={other}: the only supported exporter is otlp");
            }

            return exporters.Length == 0 ? hasSharedEndpoint || IsSet($"OTEL_EXPORTER_OTLP_{signal}_ENDPOINT") : exporters.Contains(Otlp);
        }
    }
}
