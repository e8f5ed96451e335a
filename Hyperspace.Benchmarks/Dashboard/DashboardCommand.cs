using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Dashboard;

/// <summary>
/// The <c>dashboard</c> command, which uses a Chromium trace to measure the first paint of a real peer's dashboard and its main thread time on a busy network.
/// </summary>
internal static class DashboardCommand
{
    private const string Folder = "dashboard";
    private const double MaxPaintMs = 300;
    private const double MaxFrameMs = 8;

    public static Command Create(Option<bool> json)
    {
        var peers = new Option<int>("--peers") { Description = "The number of peers in the network.", DefaultValueFactory = _ => 1000 };
        var events = new Option<int>("--events") { Description = "The number of events per second.", DefaultValueFactory = _ => 100 };
        var seconds = new Option<int>("--seconds") { Description = "The duration of the trace, in seconds.", DefaultValueFactory = _ => 10 };
        var command = new Command(
            "dashboard",
            "Measure the dashboard's first paint and its main thread time on a large, busy network. Requires Node.js and Chromium."
        )
        {
            peers,
            events,
            seconds,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                if (await NpmFolder.InstallAsync(Folder) is { } missing)
                {
                    Console.Error.WriteLine(missing);
                    return 1;
                }

                var measured = await MeasureAsync(parsed.GetValue(seconds), parsed.GetValue(peers), parsed.GetValue(events), cancellationToken);
                double GetValue(string name) => measured[name]!.GetValue<double>();
                var report = new FigureReport([
                    new Figure("first contentful paint, cold cache, p50", GetValue("firstPaintMs"), "ms", AtMost: MaxPaintMs),
                    new Figure("main thread time per frame, p50", GetValue("p50Ms"), "ms", AtMost: MaxFrameMs),
                    new Figure("main thread time per frame, p95", GetValue("p95Ms"), "ms", AtMost: MaxFrameMs),
                    new Figure("main thread time per frame, p99", GetValue("p99Ms"), "ms"),
                    new Figure("main thread time per frame, maximum", GetValue("mostMs"), "ms"),
                ]);
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return report.Figures.All(f => f.Met != false) ? 0 : 1;
            }
        );
        return command;
    }

    private static async Task<JsonNode> MeasureAsync(int seconds, int peers, int events, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-dashboard-");
        try
        {
            await using var peer = await ChildPeer.StartAsync(new ChildPeerOptions("peer", Path.Combine(directory.FullName, "peer")), cancellationToken);
            var link = (await peer.Api.CallAsync("dashboard.link", null, cancellationToken))!["url"]!.GetValue<string>();
            string[] numbers = [.. new[] { seconds, peers, events }.Select(n => n.ToString(CultureInfo.InvariantCulture))];
            return await NpmFolder.RunScriptAsync(Folder, "frames.mjs", [link, peer.Token, .. numbers]);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
