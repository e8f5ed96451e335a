using System.Text.Json.Nodes;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Recursive;

/// <summary>
/// Kills the caller, the worker or an intermediate peer with kill -9 while a task tree runs. The tree must complete, and no finished step may be run or paid
/// for again.
/// </summary>
public sealed class TaskCrashRecoveryTests : IAsyncLifetime
{
    private const decimal Price = 0.01m;
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(90);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-killed-tasks-");
    private readonly Dictionary<string, ChildPeer> _peers = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _ports = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _done = new(StringComparer.Ordinal);
    private readonly List<TaskAgent> _agents = [];

    public async Task InitializeAsync()
    {
        foreach (var name in new[] { "worker", "middle", "caller" })
        {
            _ports[name] = PaidPair.FreePort();
            await StartAsync(name);
        }

        await TestCircles.CreateAsync([.. _peers.Values.Select(peer => peer.Api)]);
    }

    public async Task DisposeAsync()
    {
        foreach (var agent in _agents)
        {
            await agent.DisposeAsync();
        }

        foreach (var peer in _peers.Values)
        {
            await peer.DisposeAsync();
        }

        _directory.Delete(recursive: true);
    }

    /// <summary>The peer to kill, and the step during which to kill it.</summary>
    public static TheoryData<string, string> CrashCases =>
        Thorough.Of(
            new TheoryData<string, string>
            {
                { "caller", "first" },
                { "middle", "second" },
                { "worker", "second" },
            },
            new TheoryData<string, string> { { "caller", "second" } }
        );

    [ThoroughTheory]
    [MemberData(nameof(CrashCases))]
    public async Task Task_tree_completes_after_a_crash_without_repeating_or_repaying_finished_steps(string victim, string during)
    {
        var reached = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await ServeAsync("worker", "first", Leaf);
        await ServeAsync("worker", "second", Leaf);

        // The intermediate agent delegates its task to other workers and returns their output.
        await ServeAsync(
            "middle",
            "both",
            async (agent, task) =>
            {
                var steps = new JsonArray(
                    new JsonObject { ["id"] = "a", ["taskType"] = "first" },
                    new JsonObject
                    {
                        ["id"] = "b",
                        ["taskType"] = "second",
                        ["input"] = new JsonObject { ["$from"] = "a" },
                    }
                );
                var request = new JsonObject
                {
                    ["task"] = task["task"]!.DeepClone(),
                    ["sessionId"] = task["sessionId"]!.DeepClone(),
                    ["plan"] = new JsonObject { ["steps"] = steps },
                    ["idempotencyKey"] = task["taskId"]!.DeepClone(),
                };
                return (await agent.CallAsync("recursive.run", request))!["output"];
            },
            price: 3 * Price
        );

        var session = (await CallAsync("caller", "state.begin", new { budget = new { max = 1 } }))!["id"]!.GetValue<string>();
        var begun = await CallAsync(
            "caller",
            "recursive.run",
            new
            {
                task = "x",
                taskType = "both",
                sessionId = session,
                wait = false,
            }
        );
        await reached.Task.WaitAsync(MaxWait);
        _peers[victim].Kill();
        await _peers[victim].WaitForExitAsync(CancellationToken.None);
        await _peers[victim].DisposeAsync();
        await StartAsync(victim);
        foreach (var agent in _agents.Where(a => a.Name == victim).ToList())
        {
            _agents.Remove(agent);
            _agents.Add(await agent.ReconnectAsync(_peers[victim].ApiUrl, _peers[victim].Token));
        }

        gate.SetResult();
        var task = await Eventually.PollAsync(
            async () => (await CallAsync("caller", "recursive.get", new { taskId = begun!["taskId"]!.GetValue<string>() }))!,
            t => t["status"]!.GetValue<string>() != "working",
            (int)MaxWait.TotalSeconds
        );
        var parts = (await CallAsync("middle", "recursive.list", new { }))!.AsArray().Select(t => t!["taskId"]!.GetValue<string>());
        var inner = await Task.WhenAll(parts.Select(id => CallAsync("middle", "recursive.get", new { taskId = id })));
        var diagnostics = $"{task}\n{string.Join('\n', inner.Select(t => t!.ToJsonString()))}";
        Assert.True(task["output"]?.ToJsonString() == "\"x, first, second\"", diagnostics);

        // The step that was in flight on the killed peer may run again. Finished steps must not.
        if (during == "second")
        {
            Assert.Equal(1, _done["first"]);
        }

        await Eventually.PollAsync(
            async () => (await CallAsync("caller", "state.get", new { sessionId = session }))!["budget"]!,
            budget => budget["reserved"]!.GetValue<decimal>() == 0 && budget["spent"]!.GetValue<decimal>() == 3 * Price,
            (int)MaxWait.TotalSeconds,
            diagnostics
        );

        async Task<JsonNode?> Leaf(TaskAgent _, JsonNode task)
        {
            var type = task["taskType"]!.GetValue<string>();
            if (type == during && reached.TrySetResult())
            {
                await gate.Task;
            }

            lock (_done)
            {
                _done[type] = _done.GetValueOrDefault(type) + 1;
            }

            return $"{task["task"]}, {type}";
        }
    }

    private async Task StartAsync(string name) =>
        _peers[name] = await ChildPeer.StartAsync(
            new ChildPeerOptions(
                name,
                Path.Combine(_directory.FullName, name),
                Bootstrap: name == "worker" ? null : _peers["worker"].Listen,
                Listen: $"/ip4/127.0.0.1/tcp/{_ports[name]}"
            ),
            CancellationToken.None
        );

    private async Task ServeAsync(string peer, string taskType, Func<TaskAgent, JsonNode, Task<JsonNode?>> work, decimal price = Price) =>
        _agents.Add(await TaskAgent.ServeAsync(_peers[peer].ApiUrl, _peers[peer].Token, taskType, work, (double)price, name: peer));

    private Task<JsonNode?> CallAsync(string peer, string method, object parameters) =>
        _peers[peer].Api.CallAsync(method, (JsonObject?)System.Text.Json.JsonSerializer.SerializeToNode(parameters));
}
