using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that a batch continues after its budget or its session has ended, and pays for each row once.</summary>
public sealed class BatchResumptionTests : MarketTest
{
    private const string Key = "batch";

    private volatile bool _isBroken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Repeated_keys_with_a_larger_budget_pay_only_for_the_unfinished_rows(bool hasEnded)
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1);
        var first = await RunBatchAsync(15 * Price, rows: 20);
        Assert.Equal(15, first.Count(task => task.Status == "completed"));
        if (hasEnded)
        {
            await Caller.CallAsync(new StateEnd(Session));
        }

        Assert.Equal(GetIds(first), GetIds(await RunBatchAsync(15 * Price, rows: 20)));
        await Caller.RestartAsync();
        var second = await RunBatchAsync(30 * Price, rows: 20);

        Assert.All(second, task => Assert.Equal(("completed", Price), (task.Status, task.Spent)));
        Assert.Equal(GetIds(second), GetIds(await RunBatchAsync(30 * Price, rows: 20)));
        Assert.Equal(GetIds(second).Order(), (await Caller.CallAsync(new RecursiveList(Session))).Select(task => task.TaskId).Order());
        Assert.Equal(25, (await Caller.CallAsync(new RecursiveList(Session, IncludeReplaced: true))).Count);
        await AssertAllCompletedAsync(rows: 20, 20 * Price);
        Assert.Equal(20, worker.Tasks.Count);
    }

    [Fact]
    public async Task Row_that_fails_again_gets_one_attempt_for_each_larger_budget()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, RejectAsync);

        foreach (var (budget, attempts) in new[] { (1m, 1), (1m, 1), (2m, 2), (2m, 2), (1m, 2), (3m, 3) })
        {
            Assert.Equal("failed", Assert.Single(await RunBatchAsync(budget, rows: 1)).Status);
            Assert.Equal(attempts, worker.Tasks.Count);
        }

        var tasks = (await Caller.CallAsync(new StateGet(Session))).Tasks;
        Assert.Equal((1, 1, 1), (tasks.Total, tasks.Failed, Assert.Single(tasks.Failures).Count));
    }

    [Fact]
    public async Task Repeated_plan_with_a_larger_budget_reports_the_cost_and_workers_of_all_attempts()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1);
        var plan = new TaskPlan([new("a", "work"), new("b", "work", After: ["a"]), new("c", "work", After: ["b"])]);
        var run = new RecursiveRun("job", Plan: plan, IdempotencyKey: Key, Audience: "public");

        await Caller.CallAsync(run with { Budget = Price });
        var second = await Caller.CallAsync(run with { Budget = 2 * Price });
        Assert.Equal(("failed", 2 * Price, 2 * Price), (second.Status, second.Spent, second.Budget));
        Assert.Equal(second.TaskId, (await Caller.CallAsync(run with { Budget = 2 * Price })).TaskId);
        var third = await Caller.CallAsync(run with { Budget = 3 * Price });
        await Caller.RestartAsync();

        Assert.Equal(("completed", 3 * Price, 3), (third.Status, third.Spent, worker.Tasks.Count));
        var steps = (await Caller.CallAsync(new RecursiveGet(third.TaskId))).Steps;
        Assert.All(steps, step => Assert.Equal(($"{Network.Peers[1].Id}/task.work", Price), (step.Worker, step.Cost)));
    }

    [Fact]
    public async Task Resumed_session_finishes_more_rows_than_the_list_keeps_in_memory()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, slots: 32);
        await RunBatchAsync(10 * Price, rows: 200);
        await Caller.CallAsync(new StateEnd(Session));

        var resumed = await Caller.CallAsync(new StateResume(Session, 200 * Price));
        Assert.Equal(("active", 200 * Price, 200, 0), (resumed.Status, resumed.Budget.Max, resumed.Tasks.Total, resumed.Tasks.Failed));
        await Caller.CallAsync(new StateResume(Session));
        await WaitForTasksAsync();

        await AssertAllCompletedAsync(rows: 200, 200 * Price);
        Assert.Empty(await Caller.CallAsync(new RecursiveList(Session, Status: "failed")));
        Assert.All(await RunBatchAsync(10 * Price, rows: 200), task => Assert.Equal("completed", task.Status));
        Assert.Equal(200, worker.Tasks.Count);
    }

    [Fact]
    public async Task Canceled_rows_share_the_session_and_their_cost_includes_the_canceled_attempt()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, (_, _) => WorkAsync(10), slots: 1);
        Session = (await Caller.CallAsync(new StateBegin(15 * Price))).Id;
        var started = await Task.WhenAll(Enumerable.Range(0, 3).Select(row => Caller.CallAsync(CreateRun(row) with { Budget = 5 * Price, Wait = false })));
        await Network.UntilAsync(() => !worker.Tasks.IsEmpty);
        Assert.Equal(3, (await Caller.CallAsync(new StateCancel(Session))).Tasks.Canceled);
        await AssertSpentAsync(Price);

        await Caller.CallAsync(new StateResume(Session, 4 * Price));
        await WaitForTasksAsync();

        var results = await Task.WhenAll(started.Select(task => Caller.CallAsync(new RecursiveResume(task.TaskId))));
        Assert.Equal([Price, Price, 2 * Price], results.Select(task => task.Spent).Order());
        await AssertAllCompletedAsync(rows: 3, 4 * Price);
    }

    [Fact]
    public async Task Resumed_task_keeps_its_limit_without_reserving_it()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, WorkUnlessBrokenAsync);
        _isBroken = true;
        var failed = await Caller.CallAsync(CreateRun(0) with { Budget = 0.5m, Reserve = false });
        _isBroken = false;

        var resumed = await Caller.CallAsync(new RecursiveResume(failed.TaskId, Wait: false));

        Assert.Equal(0.5m, resumed.Budget);
        Assert.InRange((await Caller.CallAsync(new StateGet(Session))).Budget.Reserved, 0, Price);
    }

    [Fact]
    public async Task Resumed_task_is_recorded_as_a_run_for_the_circle()
    {
        await Network.StartCircleAsync(2);
        await using var worker = await ServeAsync(1, WorkUnlessBrokenAsync, price: 0);
        _isBroken = true;
        var failed = await Caller.CallAsync(new RecursiveRun("row", "work", Reward: 1));
        _isBroken = false;

        var resumed = await Caller.CallAsync(new RecursiveResume(failed.TaskId));

        Assert.Equal(("completed", TestNetwork.CircleName), (resumed.Status, resumed.SharedWith));
    }

    [Fact]
    public async Task Rating_of_a_resumed_plan_reaches_the_worker_of_a_reused_step()
    {
        await StartAsync(workers: 2);
        await using var first = await ServeAsync(1);
        await using var second = await ServeAsync(2);
        var plan = new TaskPlan([new("a", Tool: $"{Network.Peers[1].Id}/task.work"), new("b", Tool: $"{Network.Peers[2].Id}/task.work", After: ["a"])]);
        var failed = await Caller.CallAsync(new RecursiveRun("job", Plan: plan, Budget: Price, Audience: "public"));
        var resumed = await Caller.CallAsync(new RecursiveResume(failed.TaskId, Budget: Price));
        var before = await GetReputationAsync(1);

        await Caller.CallAsync(new RecursiveRate(resumed.TaskId, 0));

        await Network.PollAsync(() => GetReputationAsync(1), reputation => reputation < before);
    }

    [Fact]
    public async Task Budget_cannot_fall_below_the_spending_and_a_raise_survives_a_crash()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1);
        await RunBatchAsync(1, rows: 2);

        Assert.Equal(ErrorCodes.BudgetExceeded, await Caller.CallAsync(new StateResume(Session, Price)).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.Conflict, await Caller.CallAsync(new StateBegin(0.5m, IdempotencyKey: Key)).ErrorCodeAsync());
        Assert.Equal(0, (await Caller.CallAsync(new StateResume(Session, 2 * Price, Tasks: false))).Budget.Remaining);
        await Caller.CallAsync(new StateBegin(3, IdempotencyKey: Key));
        await Caller.KillAsync();
        await Caller.StartAsync();

        Assert.Equal(3, (await Caller.CallAsync(new StateBegin(1, IdempotencyKey: Key))).Budget.Max);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Session_of_a_handler_is_neither_reopened_nor_enlarged(int peer)
    {
        await StartAsync(workers: 1);
        await using var worker = await TaskAgent.ServeAsync(Network.Peers[peer], "work", (_, _) => WorkAsync(60), (double)Price);
        await Caller.CallAsync(CreateRun(0) with { Wait = false });
        await Network.UntilAsync(() => !worker.Tasks.IsEmpty);

        var resume = new StateResume($"{worker.Tasks.Single()["sessionId"]}", 5);

        Assert.Equal(ErrorCodes.OperationDenied, await Network.Peers[peer].CallAsync(resume).ErrorCodeAsync());
    }

    [Fact]
    public async Task Task_with_a_session_budget_reopens_its_ended_session_and_resumes_no_other_task()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1);
        var failed = (await RunBatchAsync(Price, rows: 3)).First(task => task.Status == "failed").TaskId;
        await Caller.CallAsync(new StateEnd(Session));

        var resumed = await Caller.CallAsync(new RecursiveResume(failed, Budget: Price, SessionBudget: 2 * Price));

        var session = await Caller.CallAsync(new StateGet(Session));
        Assert.Equal(("completed", 2, 2 * Price, 1), (resumed.Status, worker.Tasks.Count, session.Budget.Max, session.Tasks.Failed));
        Assert.Equal(new(Session, resumed.TaskId, null), (await Caller.CallAsync(new RecursiveGet(failed, WithResumption: true))).Resumption);
    }

    [Fact]
    public async Task Repeated_resume_with_once_or_a_start_time_runs_a_failing_task_no_further()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, RejectAsync);
        var once = new RecursiveResume((await RunBatchAsync(1, rows: 1))[0].TaskId, Once: true);

        Assert.Equal((await Caller.CallAsync(once)).TaskId, (await Caller.CallAsync(once)).TaskId);
        Assert.Equal(2, worker.Tasks.Count);

        var all = new StateResume(Session, StartedUntil: (await Caller.CallAsync(new RecursiveList(Session)))[0].StartedAt);
        for (var repeat = 0; repeat < 2; repeat++)
        {
            await Caller.CallAsync(all);
            await WaitForTasksAsync();
            Assert.Equal(3, worker.Tasks.Count);
        }
    }

    [Fact]
    public async Task Task_budget_replaces_own_budgets_that_were_too_small()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1);
        Session = (await Caller.CallAsync(new StateBegin(1))).Id;
        await Task.WhenAll(Enumerable.Range(0, 2).Select(row => Caller.CallAsync(CreateRun(row) with { Budget = Price / 2 })));

        await Caller.CallAsync(new StateResume(Session, TaskBudget: Price));
        await WaitForTasksAsync();

        await AssertAllCompletedAsync(rows: 2, 2 * Price);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Step_with_too_small_a_budget_of_its_own_is_named_as_the_limit(bool isNested)
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1);
        var step = isNested ? new JsonObject { ["plan"] = JsonNode.Parse("""{"steps":[{"id":"b","taskType":"work"}]}""") } : new() { ["taskType"] = "work" };
        (step["id"], step["budget"]) = ("a", Price / 2);
        var plan = new JsonObject { ["steps"] = new JsonArray(step) }.Deserialize<TaskPlan>(Client.ApiJson.Options);
        var failed = await Caller.CallAsync(new RecursiveRun("row", Plan: plan, Budget: 1m, Audience: "public"));

        var resumption = (await Caller.CallAsync(new RecursiveGet(failed.TaskId, WithResumption: true))).Resumption!;

        Assert.Contains("'budget' in the plan", resumption.StepLimit, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Sessions_are_listed_page_by_page()
    {
        await StartAsync(workers: 1);
        List<string> ids = [];
        for (var i = 0; i < 3; i++)
        {
            ids.Add((await Caller.CallAsync(new StateBegin(1))).Id);
        }

        Assert.Equal([ids[1], ids[0]], (await Caller.CallAsync(new StateList(2, Before: ids[2]))).Select(session => session.Id));
    }

    [Theory]
    [InlineData("state.list", "ses_unknown")]
    [InlineData("recursive.list", "task_unknown")]
    public async Task Unknown_cursor_is_refused_instead_of_ending_the_list(string method, string before)
    {
        await StartAsync(workers: 1);

        var reply = await Caller.RequestAsync(method, new System.Text.Json.Nodes.JsonObject { ["before"] = before });

        Assert.Contains("List again without 'before'", (string?)reply["error"]!["message"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Session_of_a_table_is_not_resumed_without_its_command()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, RejectAsync);
        Session = (await Caller.CallAsync(new StateBegin(1, Context: "hyperspace batch"))).Id;
        var failed = await Caller.CallAsync(CreateRun(0));

        Assert.Equal(ErrorCodes.InvalidParams, await Caller.CallAsync(new StateResume(Session, 2)).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.InvalidParams, await Caller.CallAsync(new RecursiveResume(failed.TaskId, SessionBudget: 2)).ErrorCodeAsync());
        Assert.Equal(1, (await Caller.CallAsync(new StateGet(Session))).Budget.Max);
    }

    private static List<string> GetIds(IEnumerable<TaskResult> tasks) => [.. tasks.Select(task => task.TaskId)];

    private Task<JsonNode?> WorkUnlessBrokenAsync(TaskAgent agent, JsonNode task) => _isBroken ? RejectAsync(agent, task) : WorkAsync(1);

    private RecursiveRun CreateRun(int row) => new(new { row }, "work", SessionId: Session, IdempotencyKey: $"{Key}/{row}", Audience: "public");

    private async Task<TaskResult[]> RunBatchAsync(decimal budget, int rows)
    {
        Session = (await Caller.CallAsync(new StateBegin(budget, IdempotencyKey: Key))).Id;
        return await Task.WhenAll(Enumerable.Range(0, rows).Select(row => Caller.CallAsync(CreateRun(row))));
    }

    private async Task WaitForTasksAsync()
    {
        foreach (var task in await Caller.CallAsync(new RecursiveList(Session, Limit: 1000)))
        {
            await Caller.CallAsync(new RecursiveGet(task.TaskId, Wait: true));
        }
    }

    private async Task AssertAllCompletedAsync(int rows, decimal cost)
    {
        await AssertSpentAsync(cost);
        var tasks = (await Caller.CallAsync(new StateGet(Session, From: -1))).Tasks;
        Assert.Equal((rows, rows, cost), (tasks.Total, tasks.Completed, tasks.Cost));
        Assert.Empty(tasks.Failures);
    }
}
