using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>
/// Measures a whole hook call, from starting the shell to its exit, against a peer process that has the benchmark's lessons. Calls alternate with
/// <c>node -e 0</c>, and each call has a new session, so that it searches and returns lessons.
/// </summary>
internal static class HookLatencyPart
{
    private const int WarmUpCalls = 10;
    private const int ProgramStarts = 10;

    public static async Task<IReadOnlyList<Figure>> RunAsync(Action<string> progress, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-hooks-");
        try
        {
            var data = Path.Combine(directory.FullName, "peer");
            await using var peer = await ChildPeer.StartAsync(new ChildPeerOptions("hooks", data), cancellationToken);
            progress($"recording {LessonData.Lessons.Count} lessons and calling the hook");
            foreach (var lesson in LessonData.Lessons)
            {
                await peer.Api.CallAsync("lessons.add", new JsonObject { ["text"] = lesson.Text, ["taskType"] = lesson.Subject }, cancellationToken);
            }

            var queries = LessonData.GetQueries(LessonData.Development).Where(query => query.Relevant.Count > 0).ToList();
            var (hook, down, node, answered) = (new List<double>(), new List<double>(), new List<double>(), 0);
            foreach (var (index, query) in queries.Take(WarmUpCalls).Concat(queries).Index())
            {
                var input = CreateInput(query, $"session{index}");
                var call = await TimeAsync(CreateHook(data), input, cancellationToken);
                if (index >= WarmUpCalls)
                {
                    hook.Add(call.Milliseconds);
                    answered += call.Output.Length > 0 ? 1 : 0;
                    node.Add((await TimeAsync(new ProcessStartInfo("node", ["-e", "0"]), "", cancellationToken)).Milliseconds);
                    down.Add((await TimeAsync(CreateHook(directory.FullName), input, cancellationToken)).Milliseconds);
                }
            }

            var program = new List<double>();
            for (var i = 0; i < ProgramStarts; i++)
            {
                program.Add((await TimeAsync(SelfProcess.CreateStartInfo(["mcp", "--help"]), "", cancellationToken)).Milliseconds);
            }

            return
            [
                new Figure("hook call, p50", GetPercentile(hook, 50), "ms", GetPercentile(node, 50), "node -e 0", RatioAtMost: 2),
                new Figure("hook call, p95", GetPercentile(hook, 95), "ms", GetPercentile(node, 95), "node -e 0", RatioAtMost: 2),
                // A broken hook would be fast, because it fails silently. The quality part measures which lessons are found.
                new Figure("hook calls that returned lessons", 100.0 * answered / hook.Count, "%", AtLeast: 50),
                new Figure("hook call while the peer is down, p50", GetPercentile(down, 50), "ms", GetPercentile(node, 50), "node -e 0", RatioAtMost: 2),
                new Figure("starting the hyperspace executable instead, p50", GetPercentile(program, 50), "ms", GetPercentile(node, 50), "node -e 0"),
            ];
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static ProcessStartInfo CreateHook(string dataDirectory) =>
        new(OperatingSystem.IsWindows() ? "powershell" : "/bin/sh", ["-c", HookCommand.GetShellCommand(dataDirectory, "claude")]);

    private static string CreateInput(SampleQuery query, string session) =>
        query.Kind == "error"
            ? JsonSerializer.Serialize(
                new
                {
                    session_id = session,
                    hook_event_name = "PostToolUseFailure",
                    tool_name = "Bash",
                    error = query.Query,
                }
            )
            : JsonSerializer.Serialize(
                new
                {
                    session_id = session,
                    hook_event_name = "UserPromptSubmit",
                    prompt = query.Query,
                }
            );

    private static async Task<(double Milliseconds, string Output)> TimeAsync(ProcessStartInfo start, string input, CancellationToken cancellationToken)
    {
        (start.RedirectStandardInput, start.RedirectStandardOutput) = (true, true);
        var watch = Stopwatch.StartNew();
        using var process = Process.Start(start)!;
        await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        var output = await process.StandardOutput.ReadToEndAsync(cancellationToken);
        await process.WaitForExitAsync(cancellationToken);
        return (watch.Elapsed.TotalMilliseconds, output);
    }

    private static double GetPercentile(List<double> values, int percent) => values.Order().ElementAt(values.Count * percent / 100);
}
