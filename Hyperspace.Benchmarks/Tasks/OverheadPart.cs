using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Tasks;

/// <summary>Measures the overhead of a single-step task compared with a direct call, alternating between them on two peers.</summary>
internal static class OverheadPart
{
    private const int WarmUp = 200;
    private const int Rounds = 500;
    private const double MaxAddedMs = 3;

    public static async Task<IReadOnlyList<Figure>> RunAsync(Action<string> progress, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-tasks-");
        try
        {
            var docs = directory.CreateSubdirectory("docs");
            await File.WriteAllTextAsync(Path.Combine(docs.FullName, "one.md"), "Airships float.", cancellationToken);
            await using var provider = await ChildPeer.StartAsync(
                new ChildPeerOptions("provider", Path.Combine(directory.FullName, "provider")),
                cancellationToken
            );
            await using var caller = await ChildPeer.StartAsync(
                new ChildPeerOptions("caller", Path.Combine(directory.FullName, "caller"), provider.Listen),
                cancellationToken
            );
            await BenchmarkCircle.FormAsync(provider.Api, caller.Api);
            var tool = new JsonObject
            {
                ["name"] = "search",
                ["description"] = "Finds airships.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject
                {
                    ["type"] = "builtin",
                    ["tool"] = "docs-search",
                    ["folder"] = docs.FullName,
                },
                ["audience"] = "public",
            };
            var toolId = (await provider.Api.CallAsync("tool.register", tool, cancellationToken))!["toolId"]!.GetValue<string>();
            progress($"alternating {Rounds} calls and {Rounds} tasks");
            var (calls, tasks) = (new Latencies(), new Latencies());
            var session = "";
            for (var i = 0; i < WarmUp + Rounds; i++)
            {
                if (i % WarmUp == 0)
                {
                    // Begin a new session periodically, because a session grows with every call and has a size limit.
                    var begin = new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } };
                    session = (await caller.Api.CallAsync("state.begin", begin, cancellationToken))!["id"]!.GetValue<string>();
                }

                var input = new JsonObject { ["query"] = $"airships {i}" };
                var call = await TimeAsync(
                    caller,
                    "tool.invoke",
                    new JsonObject
                    {
                        ["toolId"] = toolId,
                        ["params"] = input.DeepClone(),
                        ["sessionId"] = session,
                    }
                );
                var step = new JsonObject { ["id"] = "a", ["tool"] = toolId };
                var plan = new JsonObject { ["steps"] = new JsonArray(step) };
                var task = await TimeAsync(
                    caller,
                    "recursive.run",
                    new JsonObject
                    {
                        ["task"] = input,
                        ["plan"] = plan,
                        ["sessionId"] = session,
                        ["budget"] = 0,
                    }
                );
                if (i >= WarmUp)
                {
                    calls.Add(call);
                    tasks.Add(task);
                }
            }

            var added = tasks.Percentile(0.5) - calls.Percentile(0.5);
            return
            [
                new Figure("single-step task, p50", tasks.Percentile(0.5), "ms", calls.Percentile(0.5), "direct tool.invoke"),
                new Figure("single-step task, p99", tasks.Percentile(0.99), "ms", calls.Percentile(0.99), "direct tool.invoke"),
                new Figure("task overhead, p50", added, "ms", AtMost: MaxAddedMs),
            ];
        }
        finally
        {
            directory.Delete(recursive: true);
        }

        async Task<TimeSpan> TimeAsync(ChildPeer peer, string method, JsonObject parameters)
        {
            var clock = Stopwatch.StartNew();
            var result = (await peer.Api.CallAsync(method, parameters, cancellationToken))!;
            return result["ok"]?.GetValue<bool>() ?? result["status"]!.GetValue<string>() == "completed"
                ? clock.Elapsed
                : throw new InvalidOperationException($"{method} failed: {result["error"]}");
        }
    }
}
