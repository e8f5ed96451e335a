using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests a session's counts of its tasks, and the reasons that its tasks wait.</summary>
public sealed class BatchTests : MarketTest
{
    [Fact]
    public async Task Session_counts_every_status_and_groups_its_failures_also_after_a_restart()
    {
        await StartTeamAsync(1);
        await using var worker = await ServeAsync(1, FollowAsync, slots: 8);
        await StartAllAsync("done", 300);
        await StartAllAsync("unknown", 30);
        await StartAllAsync("empty", 7);
        await StartAllAsync("ask", 2);
        await Caller.CallAsync(new RecursiveRun("done", "work", SessionId: Session, Budget: 2)).ErrorCodeAsync();
        await Network.UntilAsync(async () => await CountAsync() is { Completed: 300, Asking: 2, Failed: 38 });
        var hanging = await StartAllAsync("hang", 21);
        await Network.PassAsync(5 * Second);
        await Caller.CallAsync(new RecursiveCancel(hanging[^1].TaskId));
        await Network.PassAsync(5 * Second);

        var counts = await CountAsync();
        Assert.Equal(new(361, Waiting: 12, Running: 8, Asking: 2, 300, 38, Canceled: 1, counts.Cost, counts.Failures, WaitReason: null, Denied: 0), counts);
        Assert.Equal([30, 7, 1], counts.Failures.Select(failure => failure.Count));
        Assert.Contains("Unknown SKU … in row ….", counts.Failures[0].Reason, StringComparison.Ordinal);
        Assert.StartsWith(ErrorCodes.BudgetExceeded, counts.Failures[2].Reason, StringComparison.Ordinal);
        var failed = await Caller.CallAsync(new RecursiveList(Session, Status: "failed"));
        Assert.Equal((38, 7), (failed.Count, failed.Count(task => task.Error!.Contains("The cart is empty", StringComparison.Ordinal))));
        var load = (await Network.Peers[1].CallAsync(new ToolList())).Single(tool => tool.Name == "task.work").Load!;
        Assert.Equal((8, 37), (load.Busy, load.Failed));
        Assert.InRange(load.Completed, 302, 303);

        await Caller.KillAsync();
        await Caller.StartAsync();
        await Network.PassAsync(10 * Second);
        var recovered = await CountAsync();
        Assert.Equal(counts.Failures, recovered.Failures);
        Assert.Equal(counts, recovered with { Failures = counts.Failures });

        await Caller.CallAsync(new StateCancel(Session));
        await Network.PassAsync(70 * Second);
        var canceled = (await Caller.CallAsync(new StateList())).Single(session => session.Id == Session).Tasks;
        Assert.Equal((361, 23, -await Caller.GetBalanceAsync("peer:")), (canceled.Total, canceled.Canceled, canceled.Cost));
    }

    [Fact]
    public async Task Tasks_that_a_client_holds_back_count_as_waiting_until_its_sent_tasks_have_ended()
    {
        await StartTeamAsync(1);
        await Caller.CallAsync(new RecursiveRun("done", "work", SessionId: Session, Wait: false, ExpectedTasks: 600));
        Assert.Equal(600, (await CountAsync()).Waiting);

        await using var worker = await ServeAsync(1);
        await Network.PassAsync(5 * Second);

        Assert.True(await CountAsync() is { Total: 1, Completed: 1 });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Idle_teammate_gets_steps_if_the_session_could_pay_its_price_to_all(bool hasEnded)
    {
        await StartTeamAsync(1);
        await using var cheap = await ServeAsync(1, (_, _) => WorkAsync(4), slots: 1);
        await using var fast = await ServeAsync(2, (_, _) => WorkAsync(0.5), 5 * Price, slots: 8);
        await StartAllAsync("done", 20, timeoutMs: 25_000);
        if (hasEnded)
        {
            await Caller.CallAsync(new StateEnd(Session));
        }

        await Network.PassAsync(10 * Second);

        Assert.Equal(20, (await CountAsync()).Completed);
        Assert.NotEmpty(cheap.Tasks);
    }

    [Fact]
    public async Task Price_that_the_session_cannot_pay_to_all_is_named_until_the_batch_is_small_enough()
    {
        await StartTeamAsync(60 * Price);
        await using var cheap = await ServeAsync(1, (_, _) => WorkAsync(4), slots: 1);
        var tasks = await StartAllAsync("done", 30);
        await using var fast = await ServeAsync(2, (_, _) => WorkAsync(0.5), 5 * Price, slots: 8);
        var hurried = Caller.CallAsync(new RecursiveRun("done", "work", SessionId: Session, TimeoutMs: 3000));
        await Network.PassAsync(5 * Second);

        const string Reason = "a worker at 0.005 USDC gets no steps, because the budget cannot pay";
        Assert.Contains(Reason, (await hurried).Error, StringComparison.Ordinal);
        Assert.Contains(Reason, (await CountAsync()).WaitReason, StringComparison.Ordinal);
        var progress = await Task.WhenAll(tasks.Select(task => Caller.CallAsync(new RecursiveGet(task.TaskId, ProgressOnly: true))));
        Assert.InRange(progress.Count(task => task.Progress!.WaitReason is not null), 25, 29);
        Assert.Empty(fast.Tasks);

        await Network.UntilAsync(async () => (await CountAsync()).Completed == 30, 200 * Second);
        Assert.NotEmpty(fast.Tasks);
    }

    [Fact]
    public async Task Task_runs_only_while_a_step_of_its_nested_plan_does()
    {
        await StartTeamAsync(1);
        var inner = new TaskPlan([new("middle", Plan: new TaskPlan([new("first", "work"), new("second", "typo")]))]);
        await Caller.CallAsync(new RecursiveRun("job", Plan: new([new("outer", Plan: inner)]), SessionId: Session, Wait: false));
        await Network.PassAsync(5 * Second);
        Assert.True(await CountAsync() is { Waiting: 1, Running: 0 });

        await using var worker = await ServeAsync(1, (_, _) => WorkAsync(20));
        await Network.PassAsync(10 * Second);
        Assert.True(await CountAsync() is { Running: 1, WaitReason: "no worker is known for task type 'typo'" });

        await Network.PassAsync(20 * Second);
        Assert.True(await CountAsync() is { Waiting: 1, Running: 0 });
    }

    [Theory]
    [InlineData(0, 5)]
    [InlineData(3, 8)]
    public async Task Wait_names_a_handler_that_keeps_throwing(int workSeconds, int waitSeconds)
    {
        await StartTeamAsync(1);
        await using var worker = await ServeAsync(1, async (_, _) =>
        {
            await WorkAsync(workSeconds);
            throw new InvalidOperationException("division by zero");
        });
        var task = Assert.Single(await StartAllAsync("done", 1));
        await Network.PassAsync(waitSeconds * Second);

        var reason = (await Caller.CallAsync(new RecursiveGet(task.TaskId, ProgressOnly: true))).Progress!.WaitReason;
        Assert.Matches("keeps failing: .*division by zero", reason);
        Assert.Equal(reason, (await CountAsync()).WaitReason);
    }

    private static async Task<JsonNode?> FollowAsync(TaskAgent agent, JsonNode task)
    {
        var (step, item, id) = ($"{task["data"]!["step"]}", task["data"]!["item"], $"{task["taskId"]}");
        if (step is "unknown" or "empty")
        {
            var error = step == "empty" ? "The cart is empty." : $"Unknown SKU 'A-{item}' in row {item}.";
            await agent.CallAsync(
                "recursive.fail",
                new()
                {
                    ["taskId"] = id,
                    ["error"] = error,
                    ["rejected"] = true,
                }
            );
        }

        return step switch
        {
            "done" => "done",
            "ask" => new JsonObject
            {
                ["state"] = "input-required",
                ["taskId"] = id,
                ["question"] = "Which one?",
            },
            _ => null,
        };
    }

    private async Task StartTeamAsync(decimal budget)
    {
        await Network.StartCircleAsync(3);
        Session = (await Caller.CallAsync(new StateBegin(budget))).Id;
    }

    private Task<TaskResult[]> StartAllAsync(string step, int count, int? timeoutMs = null) =>
        Task.WhenAll(
            Enumerable
                .Range(0, count)
                .Select(item => Caller.CallAsync(new RecursiveRun(new { step, item }, "work", SessionId: Session, TimeoutMs: timeoutMs, Wait: false)))
        );

    private async Task<SessionTasks> CountAsync() => (await Caller.CallAsync(new StateGet(Session, From: -1))).Tasks;
}
