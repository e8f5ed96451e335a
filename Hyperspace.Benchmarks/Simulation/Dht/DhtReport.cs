using System.Globalization;
using System.Text.Json;

namespace Hyperspace.Benchmarks.Simulation.Dht;

/// <summary>The results of a <see cref="DhtScenario"/>.</summary>
internal sealed record DhtReport
{
    private static readonly JsonSerializerOptions CamelCase = new(JsonSerializerDefaults.Web);

    public required int Peers { get; init; }

    public required int Lookups { get; init; }

    public required int Seed { get; init; }

    public required double Loss { get; init; }

    public required double Churn { get; init; }

    public required int DisjointPaths { get; init; }

    /// <summary>The fraction of lookups that found the value.</summary>
    public required double Success { get; init; }

    /// <summary>The longest chain of responses that led to one of the closest peers, averaged over all lookups.</summary>
    public required double Hops { get; init; }

    public required int MaxHops { get; init; }

    /// <summary>The upper bound for the mean <see cref="Hops"/>, which is log2(N)/2 + 2.</summary>
    public double HopsBound => (Math.Log2(Peers) / 2) + 2;

    /// <summary>The mean number of requests and responses per lookup.</summary>
    public required double Messages { get; init; }

    /// <summary>The mean number of peers that stored a record, per put.</summary>
    public required double Holders { get; init; }

    /// <summary>The median lookup duration, in virtual milliseconds.</summary>
    public required double P50Ms { get; init; }

    public required double P99Ms { get; init; }

    /// <summary>The median time until the first value arrived, in virtual milliseconds.</summary>
    public required double FirstValueP50Ms { get; init; }

    /// <summary>The mean number of peers per routing table.</summary>
    public required double TableSize { get; init; }

    public required double WallSeconds { get; init; }

    public required double MemoryMiB { get; init; }

    public string ToJson() => JsonSerializer.Serialize(this, CamelCase);

    /// <summary>Formats the reports as a Markdown table with one row per run.</summary>
    public static string ToMarkdown(IEnumerable<DhtReport> reports) =>
        string.Join(
            '\n',
            reports
                .Select(static r => r.ToRow())
                .Prepend(
                    "| peers | loss | churn/min | success | hops (bound) | messages per lookup | first value p50 | lookup p50 | lookup p99 "
                        + "| table | wall | memory |\n|---|---|---|---|---|---|---|---|---|---|---|---|"
                )
        );

    /// <summary>Renders an SVG plot of cost against the number of peers.</summary>
    public static string Plot(IReadOnlyList<DhtReport> reports)
    {
        return SvgPlot.Render(
            "peers",
            [
                new PlotPanel("hops", [Line("mean", static r => r.Hops), Line("log2(N)/2 + 2", static r => r.HopsBound)]),
                new PlotPanel("messages per lookup", [Line("requests and responses", static r => r.Messages)]),
                new PlotPanel(
                    "virtual ms",
                    [
                        Line("first value, p50", static r => r.FirstValueP50Ms),
                        Line("lookup, p50", static r => r.P50Ms),
                        Line("lookup, p99", static r => r.P99Ms),
                    ]
                ),
            ]
        );

        PlotSeries Line(string name, Func<DhtReport, double> value) => new(name, [.. reports.Select(r => ((double)r.Peers, value(r)))]);
    }

    private string ToRow() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {Peers:N0} | {Loss * 100:0} % | {Churn * 100:0} % | {Success * 100:0.0} % | {Hops:0.00} ({HopsBound:0.00}) | {Messages:0} | "
                + $"{FirstValueP50Ms:0} ms | {P50Ms:0} ms | {P99Ms:0} ms | {TableSize:0} | {WallSeconds:0.0} s | {MemoryMiB:0} MiB |"
        );
}
