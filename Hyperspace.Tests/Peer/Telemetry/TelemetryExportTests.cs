using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Libp2p;

namespace Hyperspace.Tests.Telemetry;

/// <summary>Tests how environment variables control the telemetry that a real peer exports. The peer flushes pending telemetry on shutdown.</summary>
public sealed class TelemetryExportTests : IAsyncLifetime
{
    private const string TraceId = "0af7651916cd43dd8448eb211c80319c";
    private const int Flood = 2 * TraceRateLimiter.Burst;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-export-");
    private OtlpCollector _collector = null!;

    private static JsonObject Recorded => new() { ["traceparent"] = $"00-{TraceId}-b7ad6b7169203331-01" };

    public async Task InitializeAsync() => _collector = await OtlpCollector.StartAsync();

    public async Task DisposeAsync()
    {
        await _collector.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Configured_sampler_applies_unless_the_caller_made_a_sampling_decision()
    {
        await using (var peer = await StartAsync(new() { ["OTEL_TRACES_SAMPLER"] = "parentbased_traceidratio", ["OTEL_TRACES_SAMPLER_ARG"] = "0" }))
        {
            await BeginAsync(peer, []);
            await BeginAsync(peer, Recorded);
        }

        Assert.NotEmpty(_collector.Metrics);
        Assert.Equal([TraceId], _collector.Spans.Select(span => span.TraceId).Distinct());
    }

    [ThoroughTheory]
    [InlineData("", TraceRateLimiter.Burst)]
    [InlineData("parentbased_always_on", Flood)]
    [Nightly]
    public async Task Traces_are_rate_limited_by_default_but_a_trace_sampled_by_the_agent_is_always_recorded(string sampler, int recorded)
    {
        var clock = Stopwatch.StartNew();
        await using (var peer = await StartAsync(new() { ["OTEL_TRACES_SAMPLER"] = sampler }))
        {
            for (var i = 0; i < Flood; i++)
            {
                await peer.Api.CallAsync("node.info");
            }

            await BeginAsync(peer, Recorded);
        }

        var more = (int)(clock.Elapsed / TraceRateLimiter.Interval) * TraceRateLimiter.PerInterval;
        Assert.InRange(_collector.Spans.Count(span => span.Name == "node.info"), recorded, recorded + more);
        Assert.Contains(_collector.Spans, span => span.TraceId == TraceId);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Signal_uses_its_own_endpoint_and_headers()
    {
        await using var traces = await OtlpCollector.StartAsync();
        var environment = new Dictionary<string, string>
        {
            ["OTEL_EXPORTER_OTLP_HEADERS"] = "Authorization=Key%20one%2Ctwo,User-Agent=shop",
            ["OTEL_EXPORTER_OTLP_TIMEOUT"] = "0",
            ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"] = $"{traces.Url}v1/traces",
            ["OTEL_EXPORTER_OTLP_TRACES_HEADERS"] = "Authorization=Basic dHJhY2VzOg==",
        };
        await using (var peer = await StartAsync(environment))
        {
            await BeginAsync(peer, []);
        }

        Assert.Equal((false, true), (traces.Spans.IsEmpty, traces.Metrics.IsEmpty));
        Assert.Equal((true, false), (_collector.Spans.IsEmpty, _collector.Metrics.IsEmpty));
        Assert.Equal(["Basic dHJhY2VzOg=="], traces.Authorizations.Distinct());
        Assert.Equal(["Key one,two"], _collector.Authorizations.Distinct());
    }

    [ThoroughTheory]
    [InlineData("http/protobuf", "404")]
    [InlineData("grpc", "_PROTOCOL")]
    [Nightly]
    public async Task Export_failure_is_logged_with_the_collector_address(string protocol, string words)
    {
        var environment = new Dictionary<string, string>
        {
            ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"] = $"{_collector.Url}secret",
            ["OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"] = protocol,
            ["OTEL_BSP_SCHEDULE_DELAY"] = "100",
        };
        await using var peer = await StartAsync(environment);
        await BeginAsync(peer, []);
        var expectedMessage = $"Telemetry export to {_collector.Url.Authority} failed";
        var log = await Eventually.PollAsync(() => File.ReadAllTextAsync(peer.LogFile), text => text.Contains(expectedMessage, StringComparison.Ordinal));
        Assert.Contains(words, log, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", log, StringComparison.Ordinal);
    }

    private Task<ChildPeer> StartAsync(Dictionary<string, string> environment)
    {
        environment["OTEL_EXPORTER_OTLP_ENDPOINT"] = _collector.Url.ToString();
        environment["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf";
        return ChildPeer.StartAsync(new ChildPeerOptions("peer", Path.Combine(_directory.FullName, "peer")) { Environment = environment }, default);
    }

    private static Task BeginAsync(ChildPeer peer, JsonObject meta) =>
        peer.Api.CallAsync(
            "state.begin",
            new JsonObject
            {
                ["budget"] = new JsonObject { ["max"] = 1 },
                ["_meta"] = meta,
            }
        );
}
