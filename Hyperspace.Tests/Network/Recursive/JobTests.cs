using System.Text.Json.Nodes;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests jobs that split, map and merge: their size, their failures and their budgets.</summary>
public sealed class JobTests : VirtualTimeTest
{
    private const string Job = """
        {"steps":[
        {"id":"split","taskType":"split"},
        {"id":"map","plan":{"$from":"split.plan"}},
        {"id":"merge","taskType":"merge","input":{"$from":"map"}}]}
        """;

    private TestPeer Caller => Network.Peers[0];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(2);
    }

    [Fact]
    public async Task Job_returns_its_partial_result_and_resume_repeats_only_the_failures_before_a_large_merge()
    {
        var isRepaired = false;
        await using var split = await ServeAsync("split", _ => new JsonObject { ["plan"] = CreatePlan(10) });
        await using var item = await ServeAsync("item", task =>
            isRepaired || (int)task["data"]! % 5 != 0 ? new string('x', 80_000) : throw new InvalidDataException("Bad.")
        );
        await using var merge = await ServeAsync("merge", task => task["data"]!.AsObject().Sum(part => ((string)part.Value!).Length));

        var failed = await CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                plan = JsonNode.Parse(Job),
                budget = 1,
            }
        );
        Assert.Equal(["map.i0", "map.i5"], failed["failures"]!.AsArray().Select(failure => (string?)failure!["stepId"]));
        Assert.EndsWith("(step 'map.i0', one of 2 failed steps)", (string?)failed["error"], StringComparison.Ordinal);
        Assert.Equal((8, 0.09m), (failed["output"]!["map"]!.AsObject().Count, (decimal)failed["spent"]!));

        isRepaired = true;
        await Caller.RestartAsync();
        var resumed = await CallAsync("recursive.resume", new { taskId = (string?)failed["taskId"] });
        Assert.Null((string?)resumed["error"]);
        Assert.Equal((800_000, 0.12m), ((int)resumed["output"]!, (decimal)resumed["spent"]!));
        Assert.Equal((1, 12, 1), (split.Tasks.Count, item.Tasks.Count, merge.Tasks.Count));
        Assert.All(item.Tasks, task => Assert.Equal(task["data"]!.ToJsonString(), (string?)task["task"]));
    }

    [Fact]
    public async Task Sibling_subtasks_share_the_step_limit_of_their_tree()
    {
        // The first step of each nested plan fails, so its dependents count without running.
        await using var item = await ServeAsync("item", _ => throw new InvalidDataException("Bad."));
        var inner = CreatePlan(900);
        foreach (var step in inner["steps"]!.AsArray().Skip(1))
        {
            step!["after"] = new JsonArray("i0");
        }

        var steps = Enumerable.Range(0, 3).Select(i => new { id = $"part{i}", plan = inner });
        var task = await CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                plan = new { steps },
                budget = 1,
            }
        );
        Assert.Single(task["failures"]!.AsArray(), failure => $"{failure!["error"]}".Contains("needs 900, but 197 are left", StringComparison.Ordinal));
        Assert.Equal(2, item.Tasks.Count);
    }

    [Theory]
    [AmountData(0.08, 8)]
    [AmountData(0.055, 5)]
    public async Task Parallel_tasks_draw_on_one_session_until_it_is_exhausted(decimal max, int completed)
    {
        await using var item = await ServeAsync("item", _ => "done");
        var sessionId = await BeginAsync(max);
        var tasks = await Task.WhenAll(
            Enumerable
                .Range(0, 8)
                .Select(task =>
                    CallAsync(
                        "recursive.run",
                        new
                        {
                            task,
                            taskType = "item",
                            sessionId,
                        }
                    )
                )
        );
        Assert.Equal((completed, completed), (tasks.Count(task => (string?)task["status"] == "completed"), item.Tasks.Count));
        Assert.Equal((completed * 0.01m, 0m), await GetBudgetAsync(sessionId));
    }

    [Fact]
    public async Task Nested_plan_holds_only_its_unrefunded_payments_and_spends_the_whole_budget_after_a_restart()
    {
        await using var item = await ServeAsync("item", task => (int)task["data"]! == 0 ? throw new InvalidDataException("Bad.") : "done");
        var inner = CreatePlan(4);
        inner["steps"]![3]!["after"] = new JsonArray("ok");
        inner["steps"]!.AsArray().Add(JsonNode.Parse("""{"id":"ok","approval":"Continue?"}"""));
        var sessionId = await BeginAsync(0.03m);
        var asking = await CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                sessionId,
                plan = new { steps = new[] { new { id = "map", plan = inner } } },
            }
        );
        var taskId = (string?)asking["taskId"];
        await Network.PollAsync(
            async () => (await CallAsync("recursive.get", new { taskId, progressOnly = true }))["progress"]!,
            progress => ((int)progress["completed"]!, (int)progress["failed"]!, (int)progress["total"]!) == (2, 1, 5)
        );
        await Network.PollAsync(() => GetBudgetAsync(sessionId), budget => budget == (0m, 0.02m));

        await Caller.RestartAsync();
        var task = await CallAsync("recursive.answer", new { taskId, input = true });
        Assert.Equal("map.i0", (string?)Assert.Single(task["failures"]!.AsArray())!["stepId"]);
        Assert.Equal((0.03m, 0m), await GetBudgetAsync(sessionId));
    }

    [Fact]
    public async Task Identical_steps_that_fail_are_not_mistaken_for_a_loop()
    {
        await using var item = await ServeAsync("item", _ => throw new InvalidDataException("Bad."));
        var tool = (string?)
            (
                await CallAsync(
                    "recursive.run",
                    new
                    {
                        task = "x",
                        plan = CreatePlan(1),
                        budget = 1,
                    }
                )
            )["steps"]![0]!["worker"];
        var steps = Enumerable
            .Range(0, 9)
            .Select(i => new
            {
                id = $"s{i}",
                tool,
                after = i == 8 ? ["ok"] : Array.Empty<string>(),
                tries = 1,
            });
        var plan = new { steps = steps.Append<object>(new { id = "ok", approval = "Continue?" }) };
        var taskId = (string?)
            (
                await CallAsync(
                    "recursive.run",
                    new
                    {
                        task = new { message = "same" },
                        plan,
                        budget = 1,
                    }
                )
            )["taskId"];
        await Network.PollAsync(() => CallAsync("recursive.get", new { taskId }), task => task["failures"]!.AsArray().Count == 8);
        await CallAsync("recursive.answer", new { taskId, input = true });
        Assert.Equal(10, item.Tasks.Count);
    }

    private async Task<string> BeginAsync(decimal max) => (string)(await CallAsync("state.begin", new { budget = new { max } }))["id"]!;

    private async Task<(decimal Spent, decimal Reserved)> GetBudgetAsync(string sessionId)
    {
        var budget = (await CallAsync("state.get", new { sessionId }))["budget"]!;
        return ((decimal)budget["spent"]!, (decimal)budget["reserved"]!);
    }

    [ThoroughTheory]
    [InlineData(false, null)]
    [InlineData(true, "OPERATION_DENIED")]
    public async Task Note_after_a_nested_job_is_held_only_if_a_stranger_worked_on_it(bool isStranger, string? error)
    {
        var host = isStranger ? await Network.StartAsync("stranger") : Network.Peers[1];
        await Caller.ConnectAsync(host);
        await using var item = await TaskAgent.ServeAsync(host, "item", (_, _) => Task.FromResult<JsonNode?>("done"));
        var sessionId = (string?)(await CallAsync("state.begin", new { budget = 1 }))["id"];
        var plan = new { steps = new[] { new { id = "map", plan = CreatePlan(1) } } };
        await CallAsync(
            "recursive.run",
            new
            {
                task = "x",
                plan,
                sessionId,
                audience = "public",
            }
        );
        await CallAsync("state.get", new { sessionId });

        Assert.Equal(error, await CallAsync("memory.store", new { content = "The job is done.", shared = true }).ErrorCodeAsync());
    }

    private static JsonObject CreatePlan(int items) =>
        new()
        {
            ["steps"] = new JsonArray([
                .. Enumerable.Range(0, items).Select(i => JsonNode.Parse($$"""{"id":"i{{i}}","taskType":"item","input":{{i}},"tries":1}""")),
            ]),
        };

    private Task<TaskAgent> ServeAsync(string taskType, Func<JsonNode, JsonNode?> work) =>
        TaskAgent.ServeAsync(Network.Peers[1], taskType, (_, task) => Task.FromResult(work(task)), price: 0.01, maxConcurrency: 16);

    private async Task<JsonNode> CallAsync(string method, object request) => (await Caller.CallAsync(method, request))!;
}
