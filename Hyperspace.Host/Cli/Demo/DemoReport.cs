using System.Text.Json.Nodes;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A completed step of the demo, with its duration.</summary>
internal sealed record DemoStep(string Phase, string Text, double Milliseconds);

/// <summary>The amounts of money that one demo peer paid and received, as recorded by its sessions and its payment channels.</summary>
internal sealed record DemoMoney(string Peer, decimal SpentBySessions, decimal PaidOverChannels, decimal Received);

/// <summary>The numbers of gossip messages that one peer published and received.</summary>
internal sealed record DemoGossip(string Peer, long Published, long Delivered);

/// <summary>The results that the demo prints when it finishes.</summary>
internal sealed record DemoReport(
    IReadOnlyList<DemoStep> Steps,
    IReadOnlyList<DemoMoney> Money,
    IReadOnlyList<DemoGossip> Gossip,
    IReadOnlyList<string> Bullets,
    IReadOnlyList<Attempt> Before,
    IReadOnlyList<Attempt> After,
    IReadOnlyDictionary<string, double> Latencies,
    double Seconds
)
{
    public static double GetSuccessRate(IReadOnlyList<Attempt> attempts) => attempts.Count == 0 ? 0 : attempts.Count(a => a.Solved) / (double)attempts.Count;

    public JsonObject ToJson() =>
        new()
        {
            ["ok"] = true,
            ["seconds"] = Math.Round(Seconds, 2),
            ["steps"] = new JsonArray([
                .. Steps.Select(s =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["phase"] = s.Phase,
                            ["text"] = s.Text,
                            ["ms"] = Math.Round(s.Milliseconds, 1),
                        }
                ),
            ]),
            ["latenciesMs"] = new JsonObject(Latencies.Select(l => KeyValuePair.Create(l.Key, (JsonNode?)Math.Round(l.Value, 2)))),
            ["money"] = new JsonArray([
                .. Money.Select(m =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["peer"] = m.Peer,
                            ["spentBySessions"] = m.SpentBySessions,
                            ["paidOverChannels"] = m.PaidOverChannels,
                            ["received"] = m.Received,
                        }
                ),
            ]),
            ["gossip"] = new JsonArray([
                .. Gossip.Select(g =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["peer"] = g.Peer,
                            ["published"] = g.Published,
                            ["delivered"] = g.Delivered,
                        }
                ),
            ]),
            ["bulletsLearned"] = new JsonArray([.. Bullets.Select(b => (JsonNode?)b)]),
            ["successBefore"] = GetSuccessRate(Before),
            ["successAfter"] = GetSuccessRate(After),
        };

    public void Print()
    {
        var bars = new BarChart()
            .Width(64)
            .Label("[bold]C's success rate, one paid call per question[/]")
            .WithMaxValue(100)
            .AddItem("alone", Math.Round(100 * GetSuccessRate(Before)), Color.Red3)
            .AddItem("after gossip", Math.Round(100 * GetSuccessRate(After)), Color.Green3);
        AnsiConsole.WriteLine();
        AnsiConsole.Write(bars);
        AnsiConsole.WriteLine();

        var table = new Table()
            .Border(TableBorder.Rounded)
            .AddColumn("metric")
            .AddColumn(new TableColumn("A").RightAligned())
            .AddColumn(new TableColumn("B").RightAligned())
            .AddColumn(new TableColumn("C").RightAligned());
        AddRow(table, "spent by sessions, USDC", Money.Select(m => $"{m.SpentBySessions:0.######}"));
        AddRow(table, "bought on credit, USDC", Money.Select(m => $"{m.PaidOverChannels:0.######}"));
        AddRow(table, "sold on credit, USDC", Money.Select(m => $"{m.Received:0.######}"));
        AddRow(table, "gossip messages published", Gossip.Select(g => $"{g.Published}"));
        AddRow(table, "gossip messages received", Gossip.Select(g => $"{g.Delivered}"));
        AnsiConsole.Write(table);

        var times = new Table().Border(TableBorder.Rounded).AddColumn("latency").AddColumn(new TableColumn("ms").RightAligned());
        foreach (var (name, milliseconds) in Latencies)
        {
            times.AddRow(name, $"{milliseconds:0.0}");
        }

        AnsiConsole.Write(times);
        AnsiConsole.MarkupLine("[bold]C's playbook after gossip[/]");
        foreach (var bullet in Bullets)
        {
            AnsiConsole.MarkupLineInterpolated($"  • {bullet}");
        }

        AnsiConsole.MarkupLineInterpolated($"[green]The demo completed in {Seconds:0.0} s.[/]");
    }

    private static void AddRow(Table table, string name, IEnumerable<string> cells) => table.AddRow([name, .. cells]);
}
