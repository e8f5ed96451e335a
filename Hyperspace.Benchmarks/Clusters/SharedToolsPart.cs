using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Tests;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>Measures the throughput of a single-threaded, CPU-bound MCP server when one process of a peer runs it and when two processes do.</summary>
internal sealed class SharedToolsPart(LocalPostgres server)
{
    private const int Callers = 8;
    private const int Rounds = 20_000;
    private static readonly TimeSpan MeasurementDuration = TimeSpan.FromSeconds(8);

    // Lets a newly started follower warm up.
    private static readonly TimeSpan WarmUpDelay = TimeSpan.FromSeconds(15);

    /// <summary>Measures the throughput with one process, and then with two.</summary>
    public async Task<FigureReport> RunAsync(CancellationToken cancellationToken)
    {
        var database = await server.CreateDatabaseAsync();
        var directory = Directory.CreateTempSubdirectory("hyperspace-tools-");
        var environment = ClusterProcesses.CreateEnvironment(database);
        environment["HYPERSPACE_CLUSTER_LISTEN"] = "127.0.0.1:0";
        using var end = new CancellationTokenSource();
        var follower = Task.CompletedTask;
        try
        {
            var (first, second) = (Path.Combine(directory.FullName, "1"), directory.CreateSubdirectory("2").FullName);
            await using var peer = await ChildPeer.StartAsync(new ChildPeerOptions("first", first) { Environment = environment }, cancellationToken);
            var tools = await RegisterAsync(peer, price: 0, cancellationToken);
            await Task.Delay(WarmUpDelay, cancellationToken);
            var alone = await MeasureThroughputAsync(peer, tools, cancellationToken);
            ClusterKeys.Read(first).WriteTo(second);
            follower = ChildPeer.StartAsync(
                new ChildPeerOptions("second", second) { Environment = environment, StartTimeout = Timeout.InfiniteTimeSpan },
                end.Token
            );
            await Eventually.PollAsync(() => LocalPostgres.ListProcessesAsync(database), all => all.Any(process => process.IsMember));
            await Task.Delay(WarmUpDelay, cancellationToken);
            await MeasureThroughputAsync(peer, tools, cancellationToken);
            var both = await MeasureThroughputAsync(peer, tools, cancellationToken);
            return new FigureReport([
                new Figure("calls to a single-threaded, CPU-bound server, run by two processes", both, "/s", alone, "one process", RatioAtLeast: 1.5),
            ]);
        }
        finally
        {
            await end.CancelAsync();
            await follower.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            directory.Delete(recursive: true);
        }
    }

    /// <summary>Registers a stateless MCP server, and returns the id of its tool.</summary>
    public static async Task<string> RegisterAsync(ChildPeer peer, decimal price, CancellationToken cancellationToken)
    {
        var registration = new JsonObject
        {
            ["url"] = "stdio://node",
            ["args"] = new JsonArray(Path.Combine(NpmFolder.PathOf("mcp"), "working-server.mjs")),
            ["tools"] = new JsonArray("compute"),
            ["stateless"] = true,
            ["price"] = price,
            ["audience"] = "public",
            ["noSandbox"] = SandboxNetwork.UnavailableReason is not null,
        };
        return (await peer.Api.CallAsync("bridge.registerMCPServer", registration, cancellationToken))!["toolIds"]![0]!.GetValue<string>();
    }

    private static async Task<double> MeasureThroughputAsync(ChildPeer peer, string tool, CancellationToken cancellationToken)
    {
        var session = (await peer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }, cancellationToken))!["id"]!;
        var (clock, completed) = (Stopwatch.StartNew(), 0);
        await Task.WhenAll(
            Enumerable
                .Range(0, Callers)
                .Select(async _ =>
                {
                    while (clock.Elapsed < MeasurementDuration)
                    {
                        var call = new JsonObject
                        {
                            ["toolId"] = tool,
                            ["params"] = new JsonObject { ["rounds"] = Rounds },
                            ["sessionId"] = session.GetValue<string>(),
                        };
                        var result = (await peer.Api.CallAsync("tool.invoke", call, cancellationToken))!;
                        if (!result["ok"]!.GetValue<bool>())
                        {
                            throw new InvalidOperationException(result.ToJsonString());
                        }

                        Interlocked.Increment(ref completed);
                    }
                })
        );
        return completed / clock.Elapsed.TotalSeconds;
    }
}
