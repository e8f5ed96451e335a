using System.Diagnostics;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Time.Testing;
using OpenTelemetry.Trace;

namespace Hyperspace.Tests.Telemetry;

public class TelemetrySettingsTests
{
    [Theory]
    [InlineData("", false, false, false)]
    [InlineData("OTEL_SERVICE_NAME=x", false, false, false)]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=http://x", true, true, true)]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=http://x OTEL_LOGS_EXPORTER=none", true, true, false)]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=http://x OTEL_SDK_DISABLED=true", false, false, false)]
    [InlineData("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://x", true, false, false)]
    [InlineData("OTEL_METRICS_EXPORTER=otlp", false, true, false)]
    public void Standard_environment_variables_select_the_exported_signals(string environment, bool traces, bool metrics, bool logs) =>
        Assert.Equal((traces, metrics, logs), ExportedSignals(Read(environment)));

    [Fact]
    public void Unsupported_exporter_is_ignored_with_a_warning()
    {
        var ignored = new List<string>();
        Assert.Equal((false, true, false), ExportedSignals(Read("OTEL_TRACES_EXPORTER=zipkin OTEL_METRICS_EXPORTER=console,otlp", ignored.Add)));
        Assert.Equal(["OTEL_TRACES_EXPORTER=zipkin", "OTEL_METRICS_EXPORTER=console"], ignored.Select(message => message.Split(' ', ':')[1]));
    }

    [Theory]
    [InlineData("OTEL_TRACES_EXPORTER=otlp", "http://localhost:4317/")]
    [InlineData("OTEL_TRACES_EXPORTER=otlp *PROTOCOL=HTTP/PROTOBUF", "http://localhost:4318/v1/traces")]
    [InlineData("*ENDPOINT=https://x/otlp/?k=1 *TRACES_PROTOCOL=http/protobuf", "https://x/otlp/v1/traces?k=1")]
    [InlineData("*ENDPOINT=http://x *TRACES_ENDPOINT=http://y/spans *PROTOCOL=http/protobuf", "http://y/spans")]
    public void Signal_specific_variables_take_precedence(string environment, string endpoint) =>
        Assert.Equal(new Uri(endpoint), Read(environment).Traces!.Endpoint);

    [Theory]
    [InlineData("*ENDPOINT=secret:4317", "ENDPOINT is not a valid URL", false)]
    [InlineData("*ENDPOINT=http://x *HEADERS=a=b,secret", "Ignoring invalid entry 2 of OTEL_EXPORTER_OTLP_HEADERS", true)]
    [InlineData("*ENDPOINT=http://x *TIMEOUT=10s", "expected a number of milliseconds", true)]
    [InlineData("*ENDPOINT=http://x *PROTOCOL=http/json", "Using http/protobuf", true)]
    public void Invalid_setting_is_reported_without_revealing_secrets(string environment, string expectedWarning, bool isExported)
    {
        var warnings = new HashSet<string>();
        Assert.Equal(isExported, Read(environment, message => warnings.Add(message)).IsEnabled);
        Assert.Contains(expectedWarning, Assert.Single(warnings), StringComparison.Ordinal);
        Assert.DoesNotContain("secret", warnings.Single(), StringComparison.Ordinal);
    }

    [Fact]
    public void Strangers_and_outgoing_requests_do_not_consume_the_trace_quota_of_agents()
    {
        var sampler = new RateLimitingSampler(new TraceRateLimiter(new FakeTimeProvider()));
        Assert.Equal(2 * TraceRateLimiter.Burst, Recorded(ActivityKind.Server, TraceContext.StrangerCallTags));
        Assert.Equal(0, Recorded(ActivityKind.Client, null));
        Assert.Equal(TraceRateLimiter.Burst, Recorded(ActivityKind.Server, null));

        int Recorded(ActivityKind kind, IEnumerable<KeyValuePair<string, object?>>? tags) =>
            Enumerable
                .Range(0, 2 * TraceRateLimiter.Burst)
                .Count(_ => sampler.ShouldSample(new SamplingParameters(default, default, "call", kind, tags)).Decision != SamplingDecision.Drop);
    }

    [Fact]
    public void Trace_quota_refills_over_time_up_to_the_burst_size()
    {
        var time = new FakeTimeProvider();
        var rate = new TraceRateLimiter(time);
        foreach (
            var (intervals, capacity) in ((double, int)[])
                [(0, TraceRateLimiter.Burst), (0.5, 0), (0.5, TraceRateLimiter.PerInterval), (10_000, TraceRateLimiter.Burst)]
        )
        {
            time.Advance(intervals * TraceRateLimiter.Interval);
            Assert.Equal(capacity > 0, rate.HasTokens);
            Assert.Equal(capacity, Enumerable.Range(0, 2 * TraceRateLimiter.Burst).Count(_ => rate.TryTake()));
        }
    }

    [Fact]
    public void Remote_callers_cannot_exceed_the_per_peer_trace_limit()
    {
        const string Sampled = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        var (time, flooder, other) = (new FakeTimeProvider(), KeyPair.Generate().PeerId, KeyPair.Generate().PeerId);
        var budget = new TraceBudget(time);
        var flags = Enumerable.Range(0, RpcLimits.TracesPerMinutePerPeer + 1).Select(_ => budget.GetParentContext(flooder, Sampled)).ToList();
        Assert.All(flags, parent => Assert.Equal("0af7651916cd43dd8448eb211c80319c", parent.TraceId.ToHexString()));
        Assert.Equal(ActivityTraceFlags.Recorded, flags[^2].TraceFlags);
        Assert.Equal(ActivityTraceFlags.None, flags[^1].TraceFlags);

        // A caller that sends a missing or invalid trace context can start new traces up to the same limit.
        Assert.All(Enumerable.Range(0, RpcLimits.TracesPerMinutePerPeer), _ => Assert.Equal(default, budget.GetParentContext(flooder, "")));
        Assert.NotEqual(default, budget.GetParentContext(flooder, ""));
        Assert.Equal(default, budget.GetParentContext(other, "nonsense"));
        Assert.Equal(ActivityTraceFlags.None, budget.GetParentContext(other, Sampled[..^1] + "0").TraceFlags);
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(ActivityTraceFlags.Recorded, budget.GetParentContext(flooder, Sampled).TraceFlags);
    }

    private static (bool, bool, bool) ExportedSignals(TelemetrySettings read) => (read.Traces is not null, read.Metrics is not null, read.Logs is not null);

    /// <summary>Reads the settings from space-separated variables, in which <c>*</c> stands for the prefix <c>OTEL_EXPORTER_OTLP_</c>.</summary>
    private static TelemetrySettings Read(string environment, Action<string>? ignored = null)
    {
        var variables = environment
            .Replace("*", "OTEL_EXPORTER_OTLP_", StringComparison.Ordinal)
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(v => v.Split('=', 2))
            .ToDictionary(v => v[0], v => v[1]);
        return TelemetrySettings.Read(variables.GetValueOrDefault, ignored ?? (name => Assert.Fail(name)));
    }
}
