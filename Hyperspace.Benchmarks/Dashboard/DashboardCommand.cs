using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Dashboard;

/// <summary><c>dashboard</c>: the first paint of a real peer's dashboard, and what a busy network costs its main thread, out of Chromium's trace.</summary>
internal static class DashboardCommand
{
    private const string Folder = "dashboard";
    private const double MaxPaintMs = 300;
    private const double MaxFrameMs = 8;

    public static Command Create(Option<bool> json)
    {
        var peers = new Option<int>("--peers") { Description = "Peers of the network.", DefaultValueFactory = _ => 1000 };
        var events = new Option<int>("--events") { Description = "Events a second.", DefaultValueFactory = _ => 100 };
        var seconds = new Option<int>("--seconds") { Description = "How long it is traced.", DefaultValueFactory = _ => 10 };
        var command = new Command(
            "dashboard",
            "First paint of the dashboard, and the work of its main thread while a large network is busy. Needs Node.js and Chromium."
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
                double Of(string name) => measured[name]!.GetValue<double>();
                var report = new LoopReport([
                    new Figure("first contentful paint, without a cache, p50", Of("firstPaintMs"), "ms", AtMost: MaxPaintMs),
                    new Figure("main thread a frame, p50", Of("p50Ms"), "ms", AtMost: MaxFrameMs),
                    new Figure("main thread a frame, p95", Of("p95Ms"), "ms", AtMost: MaxFrameMs),
                    new Figure("main thread a frame, p99", Of("p99Ms"), "ms"),
                    new Figure("main thread a frame, most", Of("mostMs"), "ms"),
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
            return await NpmFolder.SayAsync(Folder, "frames.mjs", [link, peer.Token, .. numbers]);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
