using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Telemetry;

/// <summary>Tests the Prometheus metrics of peers that buy and sell, and checks them against the docs and the dashboard.</summary>
public sealed partial class MetricsTests(PeerProcessFixture buyer) : RealTimeTest(usesTcp: true), IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly ConcurrentDictionary<string, Instrument> _instruments = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, ConcurrentDictionary<string, byte>> _attributes = new(StringComparer.Ordinal);
    private readonly MeterListener _listener = new();

    public override async Task InitializeAsync()
    {
        var seller = await Network.StartAsync("seller");
        await seller.SellCountAsync();
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Name is PeerTelemetry.Name or Libp2pTelemetry.Name)
            {
                _instruments[instrument.Name] = instrument;
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<long>((instrument, _, tags, _) => RecordAttributes(instrument, tags));
        _listener.SetMeasurementEventCallback<double>((instrument, _, tags, _) => RecordAttributes(instrument, tags));
        _listener.Start();

        // Metrics collection starts with the first scrape.
        await ScrapeAsync();
        await buyer.CallAsync("node.connect", new JsonObject { ["multiaddr"] = seller.Address });
        var session = (await buyer.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 5 } }))["result"]![
            "id"
        ]!.GetValue<string>();
        foreach (var fail in (string?[])[null, "500"])
        {
            var reply = await buyer.CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = $"{seller.Id}/count",
                    ["params"] = new JsonObject { ["fail"] = fail },
                    ["sessionId"] = session,
                    ["maxPrice"] = 0.001m,
                }
            );
            Assert.Equal(fail is null, reply["result"]!["ok"]!.GetValue<bool>());
        }

        // A peer that joins looks up its own key in the DHT.
        var joiner = await Network.StartAsync("joiner");
        await joiner.ConnectAsync(seller);
        await Eventually.TrueAsync(() => _attributes.ContainsKey("hyperspace.dht.lookup.duration"));
    }

    public void Dispose() => _listener.Dispose();

    [Fact]
    public async Task Metrics_require_the_token_and_report_income_and_spending()
    {
        using var stranger = new HttpClient { BaseAddress = buyer.Api };
        using var refused = await stranger.GetAsync(new Uri("metrics", UriKind.Relative));
        Assert.Equal(HttpStatusCode.Unauthorized, refused.StatusCode);

        var samples = Samples(await ScrapeAsync());
        Assert.Contains(samples, s => s is { Name: "hyperspace_income_total", Labels: var labels, Value: >= 0.001 } && labels["hyperspace_currency"] == "USDC");
        Assert.Contains(samples, s => s is { Name: "hyperspace_income_returned_total", Value: >= 0.001 });
        Assert.Contains(samples, s =>
            s is { Name: "hyperspace_disk_usage_bytes", Labels: var labels, Value: > 0 } && labels["hyperspace_store"] == "journal.db"
        );
        Assert.Contains(samples, s => s is { Name: "hyperspace_spending_total", Value: >= 0.001 });
        Assert.Contains(samples, s =>
            s is { Name: "hyperspace_tool_served_duration_seconds_count", Labels: var labels, Value: >= 1 }
            && labels["gen_ai_tool_name"] == "count"
            && labels.GetValueOrDefault("error_type") == "TOOL_FAILED"
        );
        Assert.DoesNotContain(samples, s => s.Name != "target_info" && s.Labels.Values.Any(v => v.Contains("12D3KooW", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Documented_metrics_table_matches_the_instruments()
    {
        var documented = Rows()
            .Matches(await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs", "reference", "telemetry.md")))
            .ToDictionary(m => m.Groups["name"].Value);
        var lines = _instruments
            .Values.OrderBy(i => i.Name, StringComparer.Ordinal)
            .Select(i =>
            {
                var attributes = documented.TryGetValue(i.Name, out var row) ? row.Groups["attributes"].Value : "";
                return $"| `{i.Name}` | {KindOf(i)} | {i.Unit} | {attributes} | {i.Description} |";
            });
        Assert.Equal(string.Join('\n', lines), string.Join('\n', documented.Values.Select(row => row.Value)));
        foreach (var (name, measured) in _attributes)
        {
            var attributes = documented[name].Groups["attributes"].Value;
            Assert.All(measured.Keys, attribute => Assert.Contains($"`{attribute}`", attributes, StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task Dashboard_queries_only_existing_metrics_and_labels()
    {
        var dashboard = JsonNode.Parse(await File.ReadAllTextAsync(Path.Combine(Repository.Root, "packaging", "grafana", "hyperspace.json")))!;
        var queries = dashboard["panels"]!.AsArray().SelectMany(p => p!["targets"]!.AsArray()).Select(t => t!["expr"]!.GetValue<string>()).ToList();
        Assert.NotEmpty(queries);

        // This test produces no task or gossip metrics.
        string[] elsewhere = ["hyperspace_tasks_total", "hyperspace_gossip_messages_total"];
        string[] labelsElsewhere = ["hyperspace_task_status", "hyperspace_gossip_verdict", "instance"];
        var samples = Samples(await ScrapeAsync());
        var (names, labels) = (samples.Select(s => s.Name).ToHashSet(), samples.SelectMany(s => s.Labels.Keys).ToHashSet());
        foreach (var query in queries)
        {
            var isLabel = Grouping().Matches(query).SelectMany(m => m.Groups[1].Value.Split(',', StringSplitOptions.TrimEntries)).ToHashSet();
            Assert.All(isLabel.Except(labelsElsewhere), label => Assert.Contains(label, labels));
            Assert.All(MetricNames().Matches(Grouping().Replace(query, "")).Select(m => m.Groups[1].Value).Except(elsewhere), name =>
                Assert.Contains(name, names)
            );
        }

        Assert.All(elsewhere, name => Assert.Contains(_instruments.Keys, i => name == i.Replace('.', '_') + "_total"));
    }

    private async Task<string> ScrapeAsync()
    {
        using var response = await buyer.Http.GetAsync(new Uri("metrics", UriKind.Relative));
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        return await response.Content.ReadAsStringAsync();
    }

    private void RecordAttributes(Instrument instrument, ReadOnlySpan<KeyValuePair<string, object?>> tags)
    {
        var names = _attributes.GetOrAdd(instrument.Name, _ => new ConcurrentDictionary<string, byte>(StringComparer.Ordinal));
        foreach (var tag in tags)
        {
            names[tag.Key] = 0;
        }
    }

    private static string KindOf(Instrument instrument) =>
        instrument.GetType().Name.Split('`')[0] switch
        {
            "ObservableUpDownCounter" => "gauge",
            "ObservableCounter" => "counter",
            var kind => kind.ToLowerInvariant(),
        };

    private static List<(string Name, Dictionary<string, string> Labels, double Value)> Samples(string text) =>
        [
            .. Sample()
                .Matches(text)
                .Select(m =>
                    (
                        m.Groups["name"].Value,
                        Label().Matches(m.Groups["labels"].Value).ToDictionary(l => l.Groups[1].Value, l => l.Groups[2].Value),
                        double.Parse(m.Groups["value"].Value, System.Globalization.CultureInfo.InvariantCulture)
                    )
                ),
        ];

    [GeneratedRegex(@"^\| `(?<name>[a-z_.]+)` \| [a-z]+ \| [^|]+ \| (?<attributes>[^|]*) \| [^|]+ \|$", RegexOptions.Multiline)]
    private static partial Regex Rows();

    [GeneratedRegex(@"^(?<name>[a-zA-Z_:][a-zA-Z0-9_:]*)(\{(?<labels>.*)\})? (?<value>[-+0-9.eE]+|NaN)( \d+)?$", RegexOptions.Multiline)]
    private static partial Regex Sample();

    [GeneratedRegex("([a-zA-Z_][a-zA-Z0-9_]*)=\"([^\"]*)\"")]
    private static partial Regex Label();

    [GeneratedRegex(@"by \(([^)]*)\)")]
    private static partial Regex Grouping();

    [GeneratedRegex(@"([a-z_]+)\{")]
    private static partial Regex MetricNames();
}
