using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>The results of one gossip simulation. Only honest peers are counted.</summary>
internal sealed record GossipReport
{
    private static readonly JsonSerializerOptions CamelCase = new(JsonSerializerDefaults.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    /// <summary>The number of honest peers.</summary>
    public required int Peers { get; init; }

    public required int Messages { get; init; }

    public required int Seed { get; init; }

    /// <summary>The fraction of RPCs that were lost.</summary>
    public required double Loss { get; init; }

    /// <summary>The fraction of peers that left per minute.</summary>
    public required double Churn { get; init; }

    public string? Attack { get; init; }

    public int Attackers { get; init; }

    /// <summary>The fraction of expected deliveries that arrived in time.</summary>
    public required double Delivery { get; init; }

    /// <summary>The number of expected deliveries: one for each message and each peer that was online for the message's whole lifetime.</summary>
    public required long Expected { get; init; }

    /// <summary>The delivery ratio of messages to and from the attack's victim, or null if no such deliveries were expected.</summary>
    public double? VictimDelivery { get; init; }

    /// <summary>The median latency from publication to delivery, in virtual milliseconds.</summary>
    public required int P50Ms { get; init; }

    public required int P99Ms { get; init; }

    /// <summary>The mean number of links from author to receiver.</summary>
    public required double Hops { get; init; }

    public required int MaxHops { get; init; }

    /// <summary>The mean number of duplicate copies that a peer received per message.</summary>
    public required double Duplicates { get; init; }

    /// <summary>The mean bytes sent per peer, from the first message to the end of the run.</summary>
    public required double BytesPerPeer { get; init; }

    /// <summary>The mean bytes of control traffic sent per peer, which are included in <see cref="BytesPerPeer"/>.</summary>
    public required double ControlBytesPerPeer { get; init; }

    /// <summary>The mean mesh size at the end of the run.</summary>
    public required double MeshDegree { get; init; }

    /// <summary>The fraction of honest peers' mesh slots that attackers hold at the end of the run.</summary>
    public double? AttackersInMeshes { get; init; }

    /// <summary>The mean score that honest peers give their connected attackers at the end of the run.</summary>
    public double? AttackerScore { get; init; }

    /// <summary>The virtual seconds from the first message to the end of the run.</summary>
    public required double VirtualSeconds { get; init; }

    public double WallSeconds { get; init; }

    /// <summary>The managed memory at the end of the run, in MiB.</summary>
    public double MemoryMiB { get; init; }

    public string ToJson() => JsonSerializer.Serialize(this, CamelCase);

    /// <summary>The table header for the rows from <see cref="ToRow"/>.</summary>
    public static string Heading =>
        """
            | peers | loss | churn /min | attack | delivery | p50 ms | p99 ms | hops (max) | duplicates | kB sent per peer (control) | wall s |
            |--:|--:|--:|---|--:|--:|--:|--:|--:|--:|--:|
            """;

    public string ToRow() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {Peers:#,0} | {Loss:0%} | {Churn:0%} | {Attack ?? ""} | {Delivery:0.000%}{(VictimDelivery is { } v ? $" (victim {v:0.0%})" : "")} | "
                + $"{P50Ms:#,0} | {P99Ms:#,0} | {Hops:0.00} ({MaxHops}) | {Duplicates:0.00} | {BytesPerPeer / 1000:#,0.0} "
                + $"({ControlBytesPerPeer / 1000:#,0.0}) | {WallSeconds:0.0} |"
        );

    /// <summary>Formats the reports as a Markdown table, followed by a summary line for each run.</summary>
    public static string ToMarkdown(IReadOnlyList<GossipReport> reports)
    {
        var text = new StringBuilder(Heading).Append('\n').AppendJoin('\n', reports.Select(static r => r.ToRow())).Append('\n');
        foreach (var report in reports)
        {
            text.Append('\n').Append(report.FormatSummary());
        }

        return text.ToString();
    }

    /// <summary>Renders an SVG plot of cost against the number of peers.</summary>
    public static string Plot(IReadOnlyList<GossipReport> reports)
    {
        PlotSeries CreateSeries(string name, Func<GossipReport, double> value) => new(name, [.. reports.Select(r => ((double)r.Peers, value(r)))]);
        return SvgPlot.Render(
            "peers",
            [
                new PlotPanel("latency, ms", [CreateSeries("p50", static r => r.P50Ms), CreateSeries("p99", static r => r.P99Ms)]),
                new PlotPanel(
                    "hops from author to receiver",
                    [CreateSeries("mean", static r => r.Hops), CreateSeries("log D of N", static r => Math.Log(r.Peers, 6))]
                ),
                new PlotPanel(
                    "kB sent per peer",
                    [CreateSeries("all", static r => r.BytesPerPeer / 1000), CreateSeries("control", static r => r.ControlBytesPerPeer / 1000)]
                ),
                new PlotPanel("duplicates per message", [CreateSeries("duplicates", static r => r.Duplicates)]),
            ]
        );
    }

    private string FormatSummary()
    {
        var text = string.Create(
            CultureInfo.InvariantCulture,
            $"{Peers:#,0} peers: {Expected:#,0} deliveries expected; mean mesh size {MeshDegree:0.0}; {VirtualSeconds:0} virtual seconds; "
                + $"{MemoryMiB:#,0} MiB of managed memory at the end."
        );
        return Attackers == 0
            ? text
            : text
                + string.Create(
                    CultureInfo.InvariantCulture,
                    $" {Attackers} attackers hold {AttackersInMeshes ?? 0:0.0%} of the honest peers' mesh slots; their mean score is "
                        + $"{AttackerScore ?? 0:0.0}."
                );
    }
}
