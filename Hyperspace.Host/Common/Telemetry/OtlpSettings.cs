using System.Globalization;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// The OTLP export settings for one signal (traces, metrics or logs). They are read from the environment variables described at
/// opentelemetry.io/docs/specs/otel/protocol/exporter. This type parses the variables itself for two reasons. The .NET SDK's per-signal exporters ignore the
/// variables that apply to only one signal. The .NET SDK also throws on values that other SDKs accept.
/// </summary>
/// <param name="Endpoint">The full URL of the collector endpoint.</param>
/// <param name="IsHttp">Whether to export with <c>http/protobuf</c> instead of <c>grpc</c>.</param>
/// <param name="Headers">The headers sent with each export request. They usually contain secrets.</param>
/// <param name="TimeoutMilliseconds">The timeout of an export request, in milliseconds.</param>
internal sealed record OtlpSettings(Uri Endpoint, bool IsHttp, IReadOnlyList<(string Name, string Value)> Headers, int TimeoutMilliseconds)
{
    private const string Prefix = "OTEL_EXPORTER_OTLP_";
    private const int DefaultTimeoutMilliseconds = 10_000;

    /// <summary>Reads a signal's settings from the environment. Returns null if the endpoint is not a valid URL.</summary>
    /// <param name="signal">The signal name: TRACES, METRICS or LOGS.</param>
    /// <param name="variable">Returns an environment variable's value, or null or an empty string if it is not set.</param>
    /// <param name="warn">Receives a warning for each invalid value. Warnings never include URLs or headers.</param>
    public static OtlpSettings? Read(string signal, Func<string, string?> variable, Action<string> warn)
    {
        var isHttp = IsHttpProtocol(GetSetting("PROTOCOL"), warn);
        var (name, text) = GetSetting("ENDPOINT");
        var defaultPort = isHttp ? 4318 : 4317;
        var address = text.Length > 0 ? text : $"http://localhost:{defaultPort}";
        if (!Uri.TryCreate(address, UriKind.Absolute, out var endpoint) || endpoint.Scheme is not ("http" or "https"))
        {
            warn($"{name} is not a valid URL, so nothing is exported to it. Use the form http://HOST:PORT");
            return null;
        }

        if (isHttp && name == Prefix + "ENDPOINT")
        {
            endpoint = new UriBuilder(endpoint) { Path = $"{endpoint.AbsolutePath.TrimEnd('/')}/v1/{signal.ToLowerInvariant()}" }.Uri;
        }

        return new OtlpSettings(endpoint, isHttp, [.. ParseHeaders(GetSetting("HEADERS"), warn)], ParseTimeout(GetSetting("TIMEOUT"), warn));

        (string Name, string Text) GetSetting(string setting) =>
            variable($"{Prefix}{signal}_{setting}")?.Trim() is { Length: > 0 } signalValue
                ? ($"{Prefix}{signal}_{setting}", signalValue)
                : (Prefix + setting, variable(Prefix + setting)?.Trim() ?? "");
    }

    private static bool IsHttpProtocol((string Name, string Text) setting, Action<string> warn)
    {
        var isHttp = setting.Text.StartsWith("http", StringComparison.OrdinalIgnoreCase);
        var protocol = isHttp ? "http/protobuf" : "grpc";
        if (setting.Text.Length > 0 && !setting.Text.Equals(protocol, StringComparison.OrdinalIgnoreCase))
        {
            warn($"Invalid {setting.Name}={setting.Text}: expected grpc or http/protobuf. Using {protocol}");
        }

        return isHttp;
    }

    private static IEnumerable<(string Name, string Value)> ParseHeaders((string Name, string Text) setting, Action<string> warn)
    {
        using var request = new HttpRequestMessage();
        foreach (var (index, entry) in setting.Text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Index())
        {
            if (
                entry.Split('=', 2, StringSplitOptions.TrimEntries).Select(part => Uri.UnescapeDataString(part)).ToList() is [var name, var value]
                && !value.AsSpan().ContainsAnyExceptInRange(' ', '~')
                && request.Headers.TryAddWithoutValidation(name, value)
            )
            {
                yield return (name, value);
            }
            else
            {
                warn($"Ignoring invalid entry {index + 1} of {setting.Name}. Write NAME=VALUE in ASCII, and encode commas in values as %2C");
            }
        }
    }

    private static int ParseTimeout((string Name, string Text) setting, Action<string> warn)
    {
        if (int.TryParse(setting.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var milliseconds))
        {
            // In the specification, 0 means no limit.
            return milliseconds == 0 ? int.MaxValue : milliseconds;
        }

        if (setting.Text.Length > 0)
        {
            warn($"Invalid {setting.Name}={setting.Text}: expected a number of milliseconds. Using {DefaultTimeoutMilliseconds} ms");
        }

        return DefaultTimeoutMilliseconds;
    }
}
