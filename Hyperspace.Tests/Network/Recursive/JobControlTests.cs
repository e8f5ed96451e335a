using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests the answers to a paid worker's questions, and the cancellation of a paid batch.</summary>
public sealed class JobControlTests : MarketTest
{
    [Fact]
    public async Task Ended_session_pays_for_its_tasks()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, slots: 1);
        await StartBatchAsync(12);
        Assert.Equal(12, (await Caller.CallAsync(new StateEnd(Session))).RunningTasks);
        await AssertSpentAsync(12 * Price);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Canceled_session_pays_only_for_the_step_that_had_started(bool hasBudgets)
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, (_, _) => Task.FromResult<JsonNode?>(null), slots: 1);
        var tasks = await StartBatchAsync(12, hasBudgets ? new(Price) : null);
        await Eventually.TrueAsync(() => worker.Tasks.Count == 1);

        var canceled = await Caller.CallAsync(new StateCancel(Session));
        Assert.Equal(("ended", 0, Price), (canceled.Status, canceled.RunningTasks, canceled.Budget.Spent));
        foreach (var task in tasks)
        {
            Assert.Equal("canceled", (await Caller.CallAsync(new RecursiveGet(task.TaskId))).Status);
        }

        Assert.All(canceled.Trace, step => Assert.Equal("The task was canceled.", step.Error));
        Assert.Equal(ErrorCodes.SessionEnded, await Caller.CallAsync(new RecursiveResume(tasks[0].TaskId)).ErrorCodeAsync());
        Assert.Equal(12, (await Caller.CallAsync(new RecursiveList(Session))).Count);
        Assert.Equal(ErrorCodes.SessionEnded, await StartBatchAsync(1).ErrorCodeAsync());
        await Eventually.PollAsync(() => Caller.CallAsync(new RecursiveList(Session, Status: "canceled")), listed => listed.Count == 13);
        Assert.Equal(canceled.EndedAt, (await Caller.CallAsync(new StateCancel(Session))).EndedAt);
        await AssertSpentAsync(Price);
        Assert.Single(worker.Tasks);
    }

    [Fact]
    public async Task Retry_keeps_the_answers_for_the_worker_that_asked()
    {
        await StartAsync(workers: 1);
        var failures = 0;
        await using var worker = await ServeAsync(1, async (agent, task) =>
        {
            if (task["answers"]!.AsArray().Count == 0 || Interlocked.Increment(ref failures) > 1)
            {
                return Interview(task);
            }

            await agent.CallAsync("recursive.fail", new() { ["taskId"] = $"{task["taskId"]}", ["error"] = "The database is down." });
            return null;
        });
        Assert.Equal("A trip to Oslo", (await AnswerAsync(await AskAsync(), "Oslo")).GetOutput<string>());
        await AssertSpentAsync(2 * Price);
    }

    [Fact]
    public async Task Answer_waits_for_a_deployment_and_reaches_no_other_worker()
    {
        await StartAsync(workers: 2);
        TaskResult first,
            second;
        await using (await ServeAsync(1, (_, task) => Task.FromResult<JsonNode?>(Interview(task))))
        {
            (first, second) = (await AskAsync(), await AskAsync());
        }

        await Network.PassAsync(120 * Second);
        var answered = AnswerAsync(first, "Oslo");
        await Network.PassAsync(20 * Second);
        await using (await ServeAsync(1, (_, task) => Task.FromResult<JsonNode?>(Interview(task))))
        {
            Assert.Equal("A trip to Oslo", (await answered).GetOutput<string>());
        }

        await Network.PassAsync(120 * Second);
        await using var other = await ServeAsync(2, (_, task) => Task.FromResult<JsonNode?>(Interview(task)));
        Assert.Equal("input-required", (await AnswerAsync(second, "Bergen")).Status);
        Assert.DoesNotContain("Bergen", Assert.Single(other.Tasks).ToJsonString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Answer_that_does_not_fit_is_refused_and_the_question_stays_open()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, (_, task) => Task.FromResult<JsonNode?>(Interview(task)));
        var text = string.Join(' ', Enumerable.Repeat("trip", 120_000));
        var asking = await AskAsync(text);
        Assert.Equal(ErrorCodes.TooLarge, await AnswerAsync(asking, text).ErrorCodeAsync());
        Assert.Equal($"{text} to Oslo", (await AnswerAsync(asking, "Oslo")).GetOutput<string>());
    }

    [Fact]
    public async Task Direct_call_answers_only_a_question_that_its_own_peer_received()
    {
        await StartAsync(workers: 2);
        await using var worker = await ServeAsync(1, (_, task) => Task.FromResult<JsonNode?>(Interview(task)));
        var call = new ToolInvoke($"{Network.Peers[1].Id}/task.work", Session, ApiJson.From(new { message = "A trip" }), Price);
        var taskId = (await Caller.CallAsync(call)).Structured!.Value.GetProperty("taskId");
        call = call with { Params = ApiJson.From(new { message = "Oslo", taskId }) };
        Assert.Equal("A trip to Oslo", (await Caller.CallAsync(call)).Content);

        var stranger = Network.Peers[2];
        await stranger.DiscoverAsync(call.ToolId);
        var stolen = await stranger.CallAsync(call with { SessionId = (await stranger.CallAsync(new StateBegin(1))).Id });
        Assert.Equal((false, 0, 2), (stolen.Ok, stolen.Cost, worker.Tasks.Count));
        Assert.Contains("Send the task again", stolen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Direct_call_cannot_answer_the_question_of_a_task()
    {
        await StartAsync(workers: 1);
        await using var worker = await ServeAsync(1, (_, task) => Task.FromResult<JsonNode?>(Interview(task)));
        var asking = await AskAsync();
        var answer = new { message = "Bergen", taskId = $"{Assert.Single(worker.Tasks)["taskId"]}" };
        Assert.False((await Caller.CallAsync(new ToolInvoke(asking.Steps[0].Worker!, Session, answer, Price))).Ok);
        Assert.Equal("A trip to Oslo", (await AnswerAsync(asking, "Oslo")).GetOutput<string>());
    }

    private static JsonNode Interview(JsonNode task) =>
        task["answers"] is JsonArray and [{ } city]
            ? JsonValue.Create($"{task["task"]} to {city["answer"]}")
            : new JsonObject
            {
                ["state"] = "input-required",
                ["taskId"] = $"{task["taskId"]}",
                ["question"] = "Which city?",
            };

    private Task<TaskResult> AskAsync(string text = "A trip") =>
        Caller.CallAsync(new RecursiveRun(ApiJson.From(text), "work", SessionId: Session, Audience: "public"));

    private Task<TaskResult> AnswerAsync(TaskResult task, string answer) => Caller.CallAsync(new RecursiveAnswer(task.TaskId, ApiJson.From(answer)));

    private Task<TaskResult[]> StartBatchAsync(int count, BudgetTerms? budget = null) =>
        Task.WhenAll(
            Enumerable
                .Range(0, count)
                .Select(item =>
                    Caller.CallAsync(new RecursiveRun(ApiJson.From(item), "work", SessionId: Session, Budget: budget, Wait: false, Audience: "public"))
                )
        );
}
