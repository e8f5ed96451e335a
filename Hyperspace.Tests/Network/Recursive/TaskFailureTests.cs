using System.Text.Json.Nodes;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests task failure modes that users have encountered with other systems.</summary>
[ThoroughClass]
public sealed class TaskFailureTests : VirtualTimeTest
{
    private const string Never = "never called";
    private readonly List<TaskAgent> _agents = [];

    private TestPeer Caller => Network.Peers[0];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(2);
    }

    public override async Task DisposeAsync()
    {
        foreach (var agent in _agents)
        {
            await agent.DisposeAsync();
        }

        await base.DisposeAsync();
    }

    [Fact]
    public async Task Agent_that_requests_its_own_task_again_is_rejected_before_any_payment()
    {
        await ServeAsync(1, "dig", async (agent, task) =>
        {
            var again = new JsonObject
            {
                ["task"] = task["task"]!.DeepClone(),
                ["taskType"] = "dig",
                ["sessionId"] = task["sessionId"]!.DeepClone(),
            };
            var refused = await Assert.ThrowsAsync<InvalidOperationException>(() => agent.CallAsync("recursive.run", again));
            return refused.Message;
        });
        var task = await RunAsync(new { task = "deeper", taskType = "dig" });
        Assert.Contains("Task cycle detected", task["output"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Concurrent_steps_never_exceed_the_task_budget()
    {
        await ServeAsync(1, "cost", (_, _) => TextResult("done"), price: 0.04, maxConcurrency: 8);
        var session = await BeginAsync(0.1);
        var steps = Enumerable.Range(0, 6).Select(i => new { id = $"s{i}", taskType = "cost" });
        var task = await RunAsync(
            new
            {
                task = "all",
                sessionId = session,
                plan = new { steps },
            }
        );

        // The failed task still returns its partial output and its cost.
        Assert.Equal("failed", Text(task, "status"));
        Assert.Contains("BUDGET_EXCEEDED", Text(task, "error"), StringComparison.Ordinal);
        Assert.Equal(2, task["output"]!.AsObject().Count);
        Assert.Equal(0.08m, task["spent"]!.GetValue<decimal>());
        var budget = (await Caller.CallAsync("state.get", new { sessionId = session }))!["budget"]!;
        Assert.Equal((0.08m, 0m), (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>()));
    }

    [Fact]
    public async Task Failed_worker_is_replaced_by_another_and_only_successful_work_is_paid()
    {
        await (await Network.StartNeighborAsync("third")).JoinAsync(Caller);
        await ServeAsync(1, "title", (_, _) => throw new InvalidDataException("I can't."), price: 0.01);
        await ServeAsync(2, "title", (_, _) => Task.FromResult<JsonNode?>(new JsonObject { ["title"] = "T" }), price: 0.01);
        var step = new
        {
            id = "a",
            taskType = "title",
            output = new { type = "object", required = new[] { "title" } },
        };
        var session = await BeginAsync(1);
        var task = await RunAsync(
            new
            {
                task = "x",
                sessionId = session,
                plan = new { steps = new[] { step } },
            }
        );
        Assert.Equal(("completed", "T"), (Text(task, "status"), task["output"]!["title"]!.GetValue<string>()));
        Assert.Equal(0.01m, task["spent"]!.GetValue<decimal>());
    }

    [Fact]
    public async Task Each_retry_on_a_local_worker_has_its_own_work_id()
    {
        var agent = await ServeAsync(0, "flaky", (_, _) => throw new InvalidDataException("I can't."));
        Assert.Equal("failed", Text(await RunAsync(new { task = "x", taskType = "flaky" }), "status"));
        Assert.True(agent.Tasks.Count > 1);
        Assert.Distinct(agent.Tasks.Select(task => Text(task, "taskId")));
    }

    [Fact]
    public async Task Cancellation_reaches_the_worker_of_a_nested_subtask()
    {
        var agent = await ServeAsync(1, "slow", (_, _) => Task.FromResult<JsonNode?>(null));
        var inner = new { steps = new[] { new { id = "deep", taskType = "slow" } } };
        var begun = await RunAsync(
            new
            {
                task = "x",
                wait = false,
                plan = new { steps = new[] { new { id = "outer", plan = inner } } },
            }
        );
        await Network.UntilAsync(() => !agent.Tasks.IsEmpty);
        var cancelled = await Caller.CallAsync("recursive.cancel", new { taskId = Text(begun, "taskId") });
        Assert.Equal("canceled", Text(cancelled!, "status"));
        await Network.UntilAsync(() => !agent.Cancelled.IsEmpty);
        Assert.Equal(agent.Tasks.Single()["taskId"]!.GetValue<string>(), agent.Cancelled.Single());
    }

    [Fact]
    public async Task Lost_worker_connection_does_not_cancel_the_task()
    {
        var first = await ServeAsync(1, "slow", (_, _) => Task.FromResult<JsonNode?>(null));
        var running = Caller.Api.CallAsync("recursive.run", new() { ["task"] = "x", ["taskType"] = "slow" });
        await Network.UntilAsync(() => !first.Tasks.IsEmpty);
        _agents.Remove(first);
        await first.DisposeAsync();

        await ServeAsync(1, "slow", (_, task) => TextResult($"{Text(task, "task")} after all"));
        Assert.Equal("x after all", Text((await Network.RunAsync(running))!, "output"));
    }

    [ThoroughFact]
    public async Task Task_resumes_after_its_peer_restarts()
    {
        var done = 0;
        await ServeAsync(1, "first", (_, _) => TextResult($"run {Interlocked.Increment(ref done)}"), price: 0.01);
        var gate = new TaskCompletionSource<JsonNode?>(TaskCreationOptions.RunContinuationsAsynchronously);
        var second = await ServeAsync(1, "second", (_, _) => gate.Task, price: 0.01);
        var session = await BeginAsync(1);
        var steps = new object[]
        {
            new { id = "a", taskType = "first" },
            new
            {
                id = "b",
                taskType = "second",
                after = new[] { "a" },
            },
        };
        var begun = await RunAsync(
            new
            {
                task = "x",
                sessionId = session,
                wait = false,
                plan = new { steps },
            }
        );
        await Network.UntilAsync(() => !second.Tasks.IsEmpty);

        await Caller.RestartAsync();
        gate.SetResult("finished");

        var task = await Network.PollAsync(
            async () => (await Caller.CallAsync("recursive.get", new { taskId = Text(begun, "taskId") }))!,
            task => Text(task, "status") == "completed"
        );
        Assert.Equal(("finished", 0.02m), (Text(task, "output"), task["spent"]!.GetValue<decimal>()));
        Assert.Equal((1, 1), (done, second.Tasks.Count));
    }

    [Fact]
    public async Task Task_result_is_stored_for_later_retrieval()
    {
        await ServeAsync(1, "quick", (_, _) => TextResult("kept"));
        var begun = await RunAsync(
            new
            {
                task = "x",
                taskType = "quick",
                wait = false,
            }
        );
        var task = await Caller.CallAsync("recursive.get", new { taskId = Text(begun, "taskId"), wait = true });
        Assert.Equal("kept", Text(task!, "output"));
        Assert.Equal("kept", Text((await Caller.CallAsync("recursive.get", new { taskId = Text(begun, "taskId") }))!, "output"));
        var listed = (await Caller.CallAsync("recursive.list", new { limit = 1 }))!.AsArray().Single()!;
        Assert.Equal(Text(begun, "taskId"), Text(listed, "taskId"));
    }

    [ThoroughFact]
    public async Task Failed_step_fails_the_task_and_reports_the_reason()
    {
        await ServeAsync(1, "broken", (_, _) => throw new InvalidDataException("The shelf is empty."));
        var steps = new object[]
        {
            new { id = "a", taskType = "broken" },
            new
            {
                id = "b",
                taskType = Never,
                after = new[] { "a" },
            },
        };
        var task = await RunAsync(new { task = "x", plan = new { steps } });
        Assert.Equal("failed", Text(task, "status"));
        Assert.Contains("The shelf is empty.", Text(task, "error"), StringComparison.Ordinal);
        Assert.Contains("step 'a'", Text(task, "error"), StringComparison.Ordinal);
        Assert.Equal("waiting", Text(task["steps"]![1]!, "status"));
    }

    [Fact]
    public async Task Worker_without_a_price_cannot_make_a_priced_task_type_free()
    {
        await ServeAsync(1, "priced", (_, _) => TextResult("done"), price: 0.01);
        var other = await ServeAsync(1, "unpriced", (_, _) => TextResult("done"));
        var refused = await Assert.ThrowsAsync<InvalidOperationException>(() => other.CallAsync("recursive.serve", new JsonObject { ["taskType"] = "priced" }));
        Assert.Contains("Pass a price", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Task_requested_twice_with_the_same_idempotency_key_runs_once()
    {
        var agent = await ServeAsync(1, "once", (_, _) => TextResult("done"), price: 0.01);
        var session = await BeginAsync(1);
        var request = new
        {
            task = "x",
            taskType = "once",
            sessionId = session,
            idempotencyKey = "k",
        };
        var both = await Task.WhenAll(RunAsync(request), RunAsync(request));
        Assert.Equal(Text(both[0], "taskId"), Text(both[1], "taskId"));
        Assert.Single(agent.Tasks);
    }

    [ThoroughFact]
    public async Task Task_without_a_worker_fails_with_a_remedy()
    {
        var task = await RunAsync(new { task = "x", taskType = Never.Replace(' ', '-') });
        Assert.Equal("failed", Text(task, "status"));
        Assert.Contains("recursive.serve", Text(task, "error"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Waiting_caller_receives_progress_notifications()
    {
        var watcher = await ServeAsync(0, "watching", (_, _) => TextResult(""));
        await ServeAsync(1, "long", async (agent, task) =>
        {
            await agent.CallAsync("recursive.progress", new JsonObject { ["taskId"] = task["taskId"]!.DeepClone(), ["progress"] = "half way" });

            // Wait for the notification, because progress that arrives after the task ends is not delivered.
            await Network.UntilAsync(() => watcher.Progress.Any(p => p["task"]!["steps"]![0]!["progress"]?.GetValue<string>() == "half way"));
            return "there";
        });
        var task = await Network.RunAsync(watcher.CallAsync("recursive.run", new JsonObject { ["task"] = "x", ["taskType"] = "long" }));
        Assert.Equal("there", Text(task!, "output"));
    }

    [Fact]
    public async Task Local_agent_spends_from_the_budget_of_its_task()
    {
        await ServeAsync(1, "leaf", (_, _) => TextResult("leaf"), price: 0.04, maxConcurrency: 4);
        await ServeAsync(
            0,
            "hire",
            async (agent, task) =>
            {
                var part = new JsonObject
                {
                    ["task"] = task["taskId"]!.DeepClone(),
                    ["taskType"] = "leaf",
                    ["sessionId"] = task["sessionId"]!.DeepClone(),
                    ["budget"] = 0.05,
                };
                return (await agent.CallAsync("recursive.run", part))!["status"]!.DeepClone();
            },
            price: 5,
            maxConcurrency: 3
        );
        var session = await BeginAsync(6);
        var steps = Enumerable.Range(0, 3).Select(i => new { id = $"s{i}", taskType = "hire" });
        await RunAsync(
            new
            {
                task = "x",
                sessionId = session,
                budget = 5.1,
                plan = new { steps },
            }
        );
        var budget = await Network.PollAsync(
            async () => (await Caller.CallAsync("state.get", new { sessionId = session }))!["budget"]!,
            budget => budget["reserved"]!.GetValue<decimal>() == 0
        );
        Assert.Equal(0.12m, budget["spent"]!.GetValue<decimal>());
    }

    [Fact]
    public async Task Task_that_times_out_before_it_starts_releases_its_reservation()
    {
        var session = await BeginAsync(1);
        await RunAsync(
            new
            {
                task = "x",
                taskType = "unknown",
                sessionId = session,
                timeoutMs = 1,
            }
        );
        await Network.PollAsync(
            async () => (await Caller.CallAsync("state.get", new { sessionId = session }))!["budget"]!,
            budget => budget["reserved"]!.GetValue<decimal>() == 0
        );
    }

    [Fact]
    public async Task Long_non_ascii_output_is_accepted()
    {
        var text = string.Concat(Enumerable.Repeat("дирижабль ", 15_000));
        await ServeAsync(1, "long-text", (_, _) => TextResult(text));
        Assert.Equal(text, Text(await RunAsync(new { task = "x", taskType = "long-text" }), "output"));
    }

    private static Task<JsonNode?> TextResult(string text) => Task.FromResult<JsonNode?>(text);

    private static string Text(JsonNode node, string name) => node[name]?.GetValue<string>() ?? "";

    private async Task<TaskAgent> ServeAsync(
        int peer,
        string taskType,
        Func<TaskAgent, JsonNode, Task<JsonNode?>> work,
        double price = 0,
        int maxConcurrency = 1
    )
    {
        var member = Network.Peers[peer];
        var agent = await TaskAgent.ServeAsync(member, taskType, work, price, maxConcurrency);
        _agents.Add(agent);
        return agent;
    }

    private async Task<string> BeginAsync(double max) => Text((await Caller.CallAsync("state.begin", new { budget = new { max } }))!, "id");

    private async Task<JsonNode> RunAsync(object request) => (await Caller.CallAsync("recursive.run", request))!;
}
