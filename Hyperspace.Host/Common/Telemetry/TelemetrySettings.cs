namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Which signals leave this peer by OTLP, as the environment variables of OpenTelemetry say. Nothing leaves, and nothing of OpenTelemetry is loaded, unless
/// an endpoint or an exporter is named there.
/// </summary>
/// <param name="Traces">Where spans go; null: nowhere.</param>
/// <param name="Metrics">The same for measurements.</param>
/// <param name="Logs">The same for what the log says.</param>
internal sealed record TelemetrySettings(OtlpSettings? Traces, OtlpSettings? Metrics, OtlpSettings? Logs)
{
    private const string Otlp = "otlp";
    private const string None = "none";

    /// <summary>Whether any signal leaves.</summary>
    public bool Any => (Traces ?? Metrics ?? Logs) is not null;

    /// <summary>Whether the environment says which traces are recorded.</summary>
    public bool NamesSampler { get; private init; }

    /// <summary>Reads the environment.</summary>
    /// <param name="variable">The value of a variable; null or empty when it is not set.</param>
    /// <param name="warn">Told in a sentence what is passed over; such variables are often set for all programs of a machine.</param>
    public static TelemetrySettings Read(Func<string, string?> variable, Action<string> warn)
    {
        if (string.Equals(variable("OTEL_SDK_DISABLED"), "true", StringComparison.OrdinalIgnoreCase))
        {
            return new TelemetrySettings(null, null, null);
        }

        var all = Has("OTEL_EXPORTER_OTLP_ENDPOINT");
        return new TelemetrySettings(Of("TRACES"), Of("METRICS"), Of("LOGS")) { NamesSampler = Has("OTEL_TRACES_SAMPLER") };

        OtlpSettings? Of(string signal) => Leaves(signal) ? OtlpSettings.Read(signal, variable, warn) : null;

        bool Has(string name) => !string.IsNullOrWhiteSpace(variable(name));

        bool Leaves(string signal)
        {
            var name = $"OTEL_{signal}_EXPORTER";
            var exporters = variable(name)?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];
            foreach (var other in exporters.Where(exporter => exporter is not (Otlp or None)))
            {
                warn($"{name}={other} names an exporter that this program has not; it has otlp");
            }

            return exporters.Length == 0 ? all || Has($"OTEL_EXPORTER_OTLP_{signal}_ENDPOINT") : exporters.Contains(Otlp);
        }
    }
}
