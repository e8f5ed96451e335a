using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.State;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Memory;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Erasing a run reaches its trace steps, its task and their files. The erased text has a zebra, and the text that must stay has an okapi.</summary>
public sealed class WorkErasureTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;

    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_ada, _bob) = (await Network.StartAsync("ada"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([_ada, _bob]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Users_steps_leave_a_shared_session_while_other_steps_and_all_amounts_stay(bool listsSteps)
    {
        await using var seller = await OfferAsync(_bob, Price);
        var session = (await _ada.CallAsync(new StateBegin(1))).Id;
        var bens = await CallAsync(_bob, session, "okapi1");
        await RecordAsync(session, "ben", listsSteps ? ["okapi1"] : []);
        await CallAsync(_bob, session, "zebra1x");
        await RecordAsync(session, "jane", listsSteps ? ["zebra1x"] : []);
        await CallAsync(_bob, session, "okapi2");

        await _bob.CallAsync(new RunsErase("jane"));
        await Network.PollAsync(() => ReadAsync(session), text => !text.Contains("zebra"));
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        await _ada.RestartAsync();

        var restarted = await _ada.CallAsync(new StateGet(session));
        Assert.Equal(["""{"text":"okapi1"}""", "[erased]", """{"text":"okapi2"}"""], restarted.Trace.Select(step => $"{step.Input}"));
        Assert.Equal((3 * Price, Price), (restarted.Budget.Spent, restarted.Trace[1].Cost));
        Assert.Contains("okapi1", (await _ada.CallAsync(bens)).Content);
        await AssertNoMarkerAsync();
    }

    [Fact]
    public async Task Concurrent_runs_lose_only_the_steps_that_they_list_also_in_a_snapshot()
    {
        await using var tool = await OfferAsync(_ada, price: 0);
        var session = (await _ada.CallAsync(new StateBegin(1))).Id;
        var janes = await CallAsync(_ada, session, "Grüße, zebra1x");
        await CallAsync(_ada, session, "okapi1");
        await RecordAsync(session, "ben", "okapi1");
        await RecordAsync(session, "jane", "Grüße, zebra1x");
        for (var i = 0; i < new SessionOptions().MinEventsPerSnapshot; i++)
        {
            await CallAsync(_ada, session, $"later {i}");
        }

        await _ada.CallAsync(new RunsErase("jane"));

        Assert.Equal(ErrorCodes.AlreadyServed, await _ada.CallAsync(janes).ErrorCodeAsync());
        Assert.DoesNotContain("zebra", await ReadAsync(session));
        await _ada.RestartAsync();
        Assert.Contains("okapi1", await ReadAsync(session));
        await AssertNoMarkerAsync();
    }

    [Fact]
    public async Task Sessions_only_run_takes_its_context_result_files_and_tasks_with_it()
    {
        await using var tool = await OfferAsync(_ada, price: 0);
        await using var worker = await ServeAsync(_ada);
        var session = (await _ada.CallAsync(new StateBegin(1, Context: new { name = "zebra1x" }))).Id;
        await CallAsync(_ada, session, await UploadAsync("zebra2x"));
        await _ada.CallAsync(new RecursiveRun($"zebra3x {new string('x', 300)}", TaskType, SessionId: session));
        await _ada.CallAsync(new RecursiveRun("zebra4x", Plan: new([new("a", Tool: $"{_ada.Id}/zebra", Tries: 1)]), SessionId: session));
        var ended = await _ada.CallAsync(new StateEnd(session, "zebra5x"));
        var run = await _ada.CallAsync(new SelfImprovingRecordTrajectory(TaskType, ended.Trace, 1, SessionId: session));

        await _ada.CallAsync(new RunsErase(Id: run.TrajectoryId));

        Assert.DoesNotMatch("zebra[0-9]", await ReadAsync(session));
        Assert.DoesNotContain("task_", $"{await _ada.CallAsync("recursive.list")}");
        await AssertNoMarkerAsync();
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Task_is_deleted_with_its_subtasks_and_its_own_files(bool isRated, bool hasSession)
    {
        await using var worker = await ServeAsync(_bob, (double)Price);
        var session = hasSession ? (await _ada.CallAsync(new StateBegin(1))).Id : null;
        var shared = await UploadAsync("okapi1");
        var other = await _ada.CallAsync(new RecursiveRun(new { text = "okapi2", shared }, TaskType, SessionId: session, Budget: 0.1m));
        var input = new
        {
            text = "zebra1x",
            own = await UploadAsync("zebra2x"),
            shared,
        };
        var nested = new TaskPlan([new("outer", Plan: new TaskPlan([new("inner", TaskType)]))]);
        var task = await _ada.CallAsync(new RecursiveRun(input, TaskType, nested, session, 0.1m));
        Assert.Equal("completed", task.Status);
        if (isRated)
        {
            await _ada.CallAsync(new RecursiveRate(task.TaskId, 0, Correction: "zebra3x", By: "reviewer"));
        }

        Assert.Equal(1, (await _ada.CallAsync(new RunsErase(Id: task.TaskId))).Runs);
        await _ada.RestartAsync();

        Assert.Equal(ErrorCodes.NotFound, await _ada.CallAsync(new RecursiveGet(task.TaskId)).ErrorCodeAsync());
        Assert.Contains("okapi2", $"{(await _ada.CallAsync(new RecursiveGet(other.TaskId))).Output}");
        Assert.Equal("okapi1"u8.ToArray(), await Network.RunAsync(_ada.Api.DownloadAsync(ToJson(shared))));
        Assert.Equal(2 * Price, (await _bob.SumChannelsAsync()).Spent);
        await AssertNoMarkerAsync();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Repeating_the_key_of_an_erased_task_runs_and_pays_nothing(bool hasSession)
    {
        await using var worker = await ServeAsync(_bob, (double)Price);
        var session = hasSession ? (await _ada.CallAsync(new StateBegin(1))).Id : null;
        var request = new RecursiveRun("zebra1x", TaskType, SessionId: session, Budget: 0.1m, IdempotencyKey: "order-1");
        await _ada.CallAsync(new RunsErase(Id: (await _ada.CallAsync(request)).TaskId));

        await _ada.CallAsync(request).ErrorCodeAsync();
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        Assert.Equal((1, Price), (worker.Tasks.Count, (await _bob.SumChannelsAsync()).Spent));
    }

    [Fact]
    public async Task Rated_task_in_a_users_session_is_another_run_and_stays()
    {
        await using var worker = await ServeAsync(_ada);
        var session = (await _ada.CallAsync(new StateBegin(1))).Id;
        var task = await _ada.CallAsync(new RecursiveRun("okapi1", TaskType, SessionId: session));
        await _ada.CallAsync(new RecursiveRate(task.TaskId, 1));
        await RecordAsync(session, "jane");

        Assert.Equal(1, (await _ada.CallAsync(new RunsErase("jane"))).Runs);

        Assert.Contains("okapi1", await ReadAsync(session));
        Assert.Contains("okapi1", $"{(await _ada.CallAsync(new RecursiveGet(task.TaskId))).Output}");
    }

    [Fact]
    public async Task Task_that_a_stranger_ran_also_leaves_the_list_of_shared_data()
    {
        await using var worker = await ServeAsync(await Network.StartNeighborAsync("stranger"), (double)Price);
        var task = await _ada.CallAsync(new RecursiveRun("zebra1x", TaskType, Budget: 0.1m, Audience: "public"));
        Assert.Contains(_ada.Get<SharedLog>().List(new() { Limit = 1_000 }), entry => entry.Summary.Contains("zebra1x"));

        await _ada.CallAsync(new RunsErase(Id: task.TaskId));

        await AssertNoMarkerAsync();
    }

    [Fact]
    public async Task Running_task_is_not_erased()
    {
        var task = await _ada.CallAsync(new RecursiveRun("okapi1", Plan: new([new("a", Approval: "Go?")]), Wait: false));

        Assert.Equal(ErrorCodes.Conflict, await _ada.CallAsync(new RunsErase(Id: task.TaskId)).ErrorCodeAsync());
    }

    [Fact]
    public async Task Erasure_that_stops_after_deleting_the_run_reaches_its_steps_after_a_restart()
    {
        await using var tool = await OfferAsync(_ada, price: 0);
        var session = (await _ada.CallAsync(new StateBegin(1))).Id;
        await CallAsync(_ada, session, "zebra1x");
        await RecordAsync(session, "jane", "zebra1x");

        await _ada.Get<IRunStore>().EraseAsync("interrupted", RunKeys.HashUser("jane"), _ => true);
        await _ada.RestartAsync();

        await Network.PollAsync(() => Task.FromResult(_ada.Get<IRunStore>().ListPendingErasures()), pending => pending.Count == 0);
        await AssertNoMarkerAsync();
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task Users_with_the_same_request_each_own_the_step_that_they_list(bool isTask, bool isJaneFirst)
    {
        var answers = new Queue<string>(["zebra1x", "okapi1"]);
        await using var worker = await TaskAgent.ServeAsync(_ada, TaskType, AnswerAsync);
        await using var tool = await TaskAgent.OfferAsync(_ada, "orders", AnswerAsync, price: 0, maxConcurrency: 1);
        var session = (await _ada.CallAsync(new StateBegin(1))).Id;
        for (var i = 0; i < 2; i++)
        {
            await Network.PassAsync(TimeSpan.FromSeconds(5));
            await (
                isTask
                    ? _ada.CallAsync(new RecursiveRun("my orders", TaskType, SessionId: session))
                    : (Task)_ada.CallAsync(new ToolInvoke($"{_ada.Id}/orders", session, ApiJson.From(new { })))
            );
        }

        var trace = (await _ada.CallAsync(new StateGet(session))).Trace;
        (string User, RunStep Step)[] runs = [("jane", trace[0]), ("ben", trace[1])];
        foreach (var (user, step) in isJaneFirst ? runs : runs.Reverse())
        {
            await _ada.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [step], 1, "my orders", SessionId: session, User: user));
        }

        await _ada.CallAsync(new RunsErase("jane"));

        Assert.Contains("okapi1", await ReadAsync(session));
        Assert.Equal(isTask, $"{await _ada.CallAsync("recursive.list")}".Contains(trace[1].Name));
        await AssertNoMarkerAsync();

        Task<JsonNode?> AnswerAsync(TaskAgent agent, JsonNode request) => Task.FromResult<JsonNode?>(answers.Dequeue());
    }

    [Fact]
    public async Task Step_that_is_listed_only_by_its_input_claims_one_call()
    {
        await using var tool = await OfferAsync(_ada, price: 0);
        var session = (await _ada.CallAsync(new StateBegin(1))).Id;
        await CallAsync(_ada, session, "orders");
        await CallAsync(_ada, session, "orders");
        await RecordAsync(session, "jane", "orders");
        await RecordAsync(session, "ben", "orders");

        await _ada.CallAsync(new RunsErase("jane"));

        Assert.Equal(["[erased]", """{"text":"orders"}"""], (await _ada.CallAsync(new StateGet(session))).Trace.Select(step => $"{step.Input}"));
    }

    [Theory]
    [InlineData(TrajectoryRules.MaxSteps + 10, 1)]
    [InlineData(40, 400)]
    public async Task Shortened_run_owns_every_step_that_it_listed(int steps, int words)
    {
        await using var tool = await OfferAsync(_ada, price: 0);
        var session = (await _ada.CallAsync(new StateBegin(1))).Id;
        for (var i = 0; i < steps; i++)
        {
            await CallAsync(_ada, session, $"zebra1x {i} {string.Join(' ', Enumerable.Repeat("considerations", words))}");
        }

        await CallAsync(_ada, session, "okapi1");
        var trace = (await _ada.CallAsync(new StateGet(session))).Trace;
        await RecordAsync(session, "ben", "okapi1");
        var run = await _ada.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [.. trace.Take(steps)], 1, SessionId: session, User: "jane"));
        Assert.Contains("shortened", run.Warning);

        await _ada.CallAsync(new RunsErase("jane"));

        Assert.Contains("okapi1", await ReadAsync(session));
        await AssertNoMarkerAsync();
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task Task_is_deleted_with_its_whole_chain_of_resumed_tasks(int erased, bool hasSession)
    {
        var session = hasSession ? (await _ada.CallAsync(new StateBegin(1))).Id : null;
        List<string> chain = [(await _ada.CallAsync(new RecursiveRun("zebra1x", Plan: new([new("a", Approval: "Go?")]), SessionId: session))).TaskId];
        await _ada.CallAsync(new RecursiveCancel(chain[0]));
        foreach (var payer in new[] { session, (await _ada.CallAsync(new StateBegin(1))).Id })
        {
            chain.Add((await _ada.CallAsync(new RecursiveResume(chain[^1], payer))).TaskId);
            Assert.Equal(ErrorCodes.Conflict, await _ada.CallAsync(new RunsErase(Id: chain[^1])).ErrorCodeAsync());
            Assert.Equal(ErrorCodes.Conflict, await _ada.CallAsync(new RunsErase(Id: chain[0])).ErrorCodeAsync());
            await _ada.CallAsync(new RecursiveCancel(chain[^1]));
        }

        await Network.PassAsync(TimeSpan.FromSeconds(5));
        await _ada.CallAsync(new RunsErase(Id: chain[erased]));

        Assert.DoesNotContain("task_", $"{await _ada.CallAsync("recursive.list")}");
        await AssertNoMarkerAsync();
    }

    private static Task<TaskAgent> ServeAsync(TestPeer peer, double price = 0) =>
        TaskAgent.ServeAsync(peer, TaskType, (_, task) => Task.FromResult<JsonNode?>($"Done: {task["task"]} {task["data"]?["text"]}"), price);

    private async Task<TaskAgent> OfferAsync(TestPeer seller, decimal price)
    {
        var tool = await TaskAgent.OfferAsync(seller, "echo", (_, call) => Task.FromResult<JsonNode?>($"{call}"), price, maxConcurrency: 1);
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        return tool;
    }

    private async Task<ToolInvoke> CallAsync(TestPeer seller, string session, object text)
    {
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        var call = new ToolInvoke($"{seller.Id}/echo", session, ApiJson.From(new { text }), Price, $"{Guid.NewGuid()}");
        Assert.True((await _ada.CallAsync(call)).Ok);
        return call;
    }

    private Task<RecordedRun> RecordAsync(string session, string user, params string[] texts)
    {
        RunStep[] steps = [new("think"), .. texts.Select(text => new RunStep("echo", Input: ToJson(new { text })))];
        return _ada.CallAsync(new SelfImprovingRecordTrajectory(TaskType, steps, 1, SessionId: session, User: user));
    }

    private async Task<JsonElement> UploadAsync(string text) => ApiJson.From(await Network.RunAsync(_ada.Api.UploadAsync(Encoding.UTF8.GetBytes(text))));

    private async Task<string> ReadAsync(string session) => $"{await _ada.CallAsync("state.get", new { sessionId = session })}";

    private async Task AssertNoMarkerAsync()
    {
        await _ada.StopAsync();
        Assert.Empty(ErasureTests.FindWords(_ada));
    }
}
