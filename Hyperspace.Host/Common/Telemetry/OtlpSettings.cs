using System.Globalization;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Where and how one signal leaves, as the variables of opentelemetry.io/docs/specs/otel/protocol/exporter say. The SDK's exporters of single signals
/// don't read a signal's own variables, and throw over values that other SDKs take.
/// </summary>
/// <param name="Endpoint">The whole address.</param>
/// <param name="IsHttp">By <c>http/protobuf</c>; else by <c>grpc</c>.</param>
/// <param name="Headers">Sent with each request; secrets, as a rule.</param>
/// <param name="TimeoutMilliseconds">How long a request may take.</param>
internal sealed record OtlpSettings(Uri Endpoint, bool IsHttp, IReadOnlyList<(string Name, string Value)> Headers, int TimeoutMilliseconds)
{
    private const string Prefix = "OTEL_EXPORTER_OTLP_";
    private const int DefaultTimeoutMilliseconds = 10_000;

    /// <summary>Reads the environment; null when its endpoint is no address.</summary>
    /// <param name="signal">TRACES, METRICS or LOGS.</param>
    /// <param name="variable">The value of a variable; null or empty when it is not set.</param>
    /// <param name="warn">Told in a sentence what can't be meant, without addresses and headers.</param>
    public static OtlpSettings? Read(string signal, Func<string, string?> variable, Action<string> warn)
    {
        var isHttp = IsByHttp(Given("PROTOCOL"), warn);
        var (name, text) = Given("ENDPOINT");
        var address = text.Length > 0 ? text : $"http://localhost:{(isHttp ? 4318 : 4317)}";
        if (!Uri.TryCreate(address, UriKind.Absolute, out var endpoint) || endpoint.Scheme is not ("http" or "https"))
        {
            warn($"{name} is no address, so nothing is sent there; give one as http://HOST:PORT");
            return null;
        }

        if (isHttp && name == Prefix + "ENDPOINT")
        {
            endpoint = new UriBuilder(endpoint) { Path = $"{endpoint.AbsolutePath.TrimEnd('/')}/v1/{signal.ToLowerInvariant()}" }.Uri;
        }

        return new OtlpSettings(endpoint, isHttp, [.. HeadersOf(Given("HEADERS"), warn)], TimeoutOf(Given("TIMEOUT"), warn));

        (string Name, string Text) Given(string setting) =>
            variable($"{Prefix}{signal}_{setting}")?.Trim() is { Length: > 0 } own
                ? ($"{Prefix}{signal}_{setting}", own)
                : (Prefix + setting, variable(Prefix + setting)?.Trim() ?? "");
    }

    private static bool IsByHttp((string Name, string Text) given, Action<string> warn)
    {
        var isHttp = given.Text.StartsWith("http", StringComparison.OrdinalIgnoreCase);
        var taken = isHttp ? "http/protobuf" : "grpc";
        if (given.Text.Length > 0 && !given.Text.Equals(taken, StringComparison.OrdinalIgnoreCase))
        {
            warn($"{given.Name}={given.Text} is neither grpc nor http/protobuf; {taken} is used");
        }

        return isHttp;
    }

    private static IEnumerable<(string Name, string Value)> HeadersOf((string Name, string Text) given, Action<string> warn)
    {
        using var request = new HttpRequestMessage();
        foreach (var (index, entry) in given.Text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Index())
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
                warn($"Entry {index + 1} of {given.Name} is left out; write NAME=VALUE in ASCII, and a comma in a value as %2C");
            }
        }
    }

    private static int TimeoutOf((string Name, string Text) given, Action<string> warn)
    {
        if (int.TryParse(given.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var milliseconds))
        {
            // The specification's word for no limit.
            return milliseconds == 0 ? int.MaxValue : milliseconds;
        }

        if (given.Text.Length > 0)
        {
            warn($"{given.Name}={given.Text} is no number of milliseconds; {DefaultTimeoutMilliseconds} is used");
        }

        return DefaultTimeoutMilliseconds;
    }
}
