using System.CommandLine;
using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Transport;

namespace Hyperspace.Benchmarks.Strangers;

/// <summary>The <c>strangers</c> command, which floods a new peer process in each way while a member calls the peer's tool.</summary>
internal static class StrangersCommand
{
    private const int CallsAfterFlood = 30;
    private const int WarmUpCalls = 1000;

    public static Command Create(Option<bool> json)
    {
        var command = new Command("strangers", "Measure a peer's memory and a member's calls during floods from 200 identities.");
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var (figures, directory) = (new List<Figure>(), Directory.CreateTempSubdirectory("hyperspace-bench-strangers-"));
                try
                {
                    foreach (var kind in Enum.GetValues<FloodKind>())
                    {
                        figures.AddRange(await MeasureAsync(kind, Path.Combine(directory.FullName, kind.ToString()), cancellationToken));
                    }
                }
                finally
                {
                    directory.Delete(recursive: true);
                }

                var report = new FigureReport(figures);
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return figures.TrueForAll(figure => figure.Met != false) ? 0 : 1;
            }
        );
        return command;
    }

    private static async Task<Figure[]> MeasureAsync(FloodKind kind, string data, CancellationToken cancellationToken)
    {
        await using var tool = await CountingTool.StartAsync();
        await using var target = await ChildPeer.StartAsync(new ChildPeerOptions("target", data), cancellationToken);
        await using var member = await ChildPeer.StartAsync(new ChildPeerOptions("member", data + "-member"), cancellationToken);
        await TestCircles.CreateAsync([target.Api, member.Api]);
        await CallAsync(
            target,
            "tool.register",
            new
            {
                name = "count",
                description = "Counts.",
                inputSchema = new { type = "object" },
                audience = TestCircles.Name,
                provider = new { type = "http", url = tool.Url },
            }
        );
        await Tests.Eventually.PollAsync(() => CallAsync(member, "tool.discover", new { limit = 1 }), found => found!.AsArray().Count > 0);
        var sessionId = (string)(await CallAsync(member, "state.begin", new { budget = new { max = 1 } }))!["id"]!;
        var (calls, failed) = (0, 0);
        await InvokeAsync();

        using var process = Process.GetProcessById(target.ProcessId);
        var cold = process.WorkingSet64;

        // The member's calls alone grow a new process, through compiled code and the first use of its heap.
        while (calls < WarmUpCalls)
        {
            await InvokeAsync();
        }

        process.Refresh();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        var (before, peak) = (process.WorkingSet64, 0L);
        var terms = AcceptedPaymentTerms.GetTerms(IdentityStore.LoadOrCreate(data, TimeProvider.System), new PeerOptions { DataDirectory = data });
        await using var flood = new StrangerFlood(Multiaddr.Parse(target.Listen), terms);
        var flooding = flood.RunAsync(kind);
        for (var left = CallsAfterFlood; left > 0 && await pace.WaitForNextTickAsync(cancellationToken); left -= flooding.IsCompleted ? 1 : 0)
        {
            await InvokeAsync();
            process.Refresh();
            peak = Math.Max(peak, process.WorkingSet64);
        }

        await flooding;
        return
        [
            new($"{kind}: peak memory growth from {before / 1_000_000} MB", (peak - before) / 1e6, "MB", AtMost: 50),
            new($"{kind}: including the warm-up", (peak - cold) / 1e6, "MB"),
            new($"{kind}: failures among a member's {calls - WarmUpCalls} calls", failed, "calls", AtMost: 0),
        ];

        async Task InvokeAsync()
        {
            var result = await CallAsync(
                member,
                "tool.invoke",
                new
                {
                    toolId = $"{target.PeerId}/count",
                    @params = new { number = ++calls },
                    sessionId,
                }
            );
            failed += (bool)result!["ok"]! ? 0 : 1;
        }

        Task<JsonNode?> CallAsync(ChildPeer peer, string method, object parameters) =>
            peer.Api.CallAsync(method, JsonSerializer.SerializeToNode(parameters)!.AsObject(), cancellationToken);
    }
}
