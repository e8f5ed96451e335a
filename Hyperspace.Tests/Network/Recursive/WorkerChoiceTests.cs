using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Records;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that the caller's judgement decides which worker receives the next task.</summary>
[ThoroughClass]
public sealed class WorkerChoiceTests : VirtualTimeTest
{
    private static readonly JsonElement Sum = JsonSerializer.SerializeToElement("sum 2+2");

    private TestPeer Caller => Network.Peers[0];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(3);
    }

    [Theory]
    [InlineData("recursive.rate")]
    [InlineData("matrix.feedback")]
    [InlineData("report_outcome")]
    [InlineData("recordTrajectory")]
    [InlineData("rating of the session")]
    [InlineData("rating of the peer")]
    [Nightly]
    public async Task Correct_worker_replaces_a_cheaper_wrong_one(string feedback)
    {
        await using var wrong = await ServeAsync(1, "sum", 5, 0.001);
        await using var right = await ServeAsync(2, "sum", 4, 0.002);
        await using var mcp = await CircleLearningTests.ConnectAsync(Caller);
        for (var i = 0; i < 20; i++)
        {
            await (feedback == "report_outcome" ? DelegateAsync() : RunAsync());
        }

        Assert.InRange(wrong.Tasks.Count, 1, 6);
        Assert.InRange((await Caller.CallAsync(new ReputationGet(Network.Peers[1].Id))).Reputation, 0, 0.5);

        async Task DelegateAsync()
        {
            var answer = await CallToolAsync("delegate", "task", "sum 2+2");
            Assert.Equal("Recorded the score of 1 delegated task.", await CallToolAsync("report_outcome", "score", answer == "4" ? 1 : 0));
        }

        async Task<string> CallToolAsync(string tool, string name, object value) =>
            ((TextContentBlock)(await Network.RunAsync(mcp.CallToolAsync(tool, new Dictionary<string, object?> { [name] = value }).AsTask())).Content[0]).Text;

        async Task RunAsync()
        {
            var session = (await Caller.CallAsync(new StateBegin(1))).Id;
            var task = await Caller.CallAsync(new RecursiveRun(Sum, "sum", SessionId: session));
            var score = task.Output!.Value.GetInt32() == 4 ? 1 : 0;
            await (
                feedback switch
                {
                    "recursive.rate" => (Task)Caller.CallAsync(new RecursiveRate(task.TaskId, score)),
                    "matrix.feedback" => Caller.CallAsync(new MatrixFeedback((2 * score) - 1, task.Steps[0].Worker, "sum")),
                    "recordTrajectory" => Caller.CallAsync(new SelfImprovingRecordTrajectory("math", [new("think")], score, SessionId: session)),
                    "rating of the session" => Caller.CallAsync(new ReputationRate((2 * score) - 1, SessionId: session)),
                    _ => Caller.CallAsync(new ReputationRate(score, task.Steps[0].Worker!.Split('/')[0])),
                }
            );
        }
    }

    [Fact]
    public async Task Users_rating_replaces_the_score_that_a_model_reported()
    {
        await using var worker = await ServeAsync(1, "sum", 5, 0);
        await using var mcp = await CircleLearningTests.ConnectAsync(Caller);
        await Network.RunAsync(mcp.CallToolAsync("delegate", new Dictionary<string, object?> { ["task"] = "sum 2+2" }).AsTask());
        await Network.RunAsync(mcp.CallToolAsync("report_outcome", new Dictionary<string, object?> { ["score"] = 1 }).AsTask());

        await Caller.CallAsync(new ReputationRate(-1, Network.Peers[1].Id));

        Assert.Equal([0], Assert.Single(Caller.Get<OutcomeLog>().List(OutcomeKind.Worker)).Latest.Select(outcome => outcome.Score));
    }

    [Fact]
    public async Task Each_step_has_its_own_outcome_which_counts_once_and_reaches_the_circle()
    {
        await using var finder = await ServeAsync(1, "find", 2, 0);
        await using var adder = await ServeAsync(1, "sum", 5, 0);
        var plan = new TaskPlan([
            new("a", TaskType: "find"),
            new("b", Plan: JsonSerializer.SerializeToElement(new { steps = new[] { new { id = "c", taskType = "sum" } } })),
        ]);
        var task = await Caller.CallAsync(new RecursiveRun(Sum, Plan: plan, Reward: 1));
        await Network.UntilAsync(() => Count(Caller, "sum") == (1, 0));

        await Caller.CallAsync(new RecursiveRate(task.TaskId, 1, "a"));
        await Caller.RestartAsync();
        await Caller.CallAsync(new RecursiveRate(task.TaskId, 0));
        await Caller.CallAsync(new RecursiveRate(task.TaskId, 0));
        Assert.Equal("NOT_FOUND", await Caller.CallAsync(new RecursiveRate(task.TaskId, 0, "z")).ErrorCodeAsync());
        await Network.UntilAsync(() => Network.Peers.All(peer => (Count(peer, "find"), Count(peer, "sum")) == ((1, 0), (0, 1))));

        await Caller.CallAsync(new RecursiveRun(Sum, "find", Share: false, Reward: 0));
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        Assert.Equal(((1, 1), (1, 0)), (Count(Caller, "find"), Count(Network.Peers[2], "find")));

        static (int, int) Count(TestPeer peer, string type)
        {
            var all = peer.Get<OutcomeLog>().List(OutcomeKind.Worker).Where(worker => worker.Subject.EndsWith(type, StringComparison.Ordinal)).ToList();
            return (all.Sum(history => history.Count(OutcomeResult.Succeeded)), all.Sum(history => history.Count(OutcomeResult.Failed)));
        }
    }

    [Fact]
    [Nightly]
    public async Task Better_newcomer_takes_over_although_it_costs_more()
    {
        await using var veteran = await ServeAsync(1, "sum", 7, 0);
        await RunAsync(20);
        await using var newcomer = await ServeAsync(2, "sum", 10, 0.002);
        await RunAsync(30);
        Assert.InRange(newcomer.Tasks.Count, 20, 30);

        async Task RunAsync(int count)
        {
            for (var i = 0; i < count; i++)
            {
                var task = await Caller.CallAsync(new RecursiveRun(Sum, "sum", Budget: new(1)));
                await Caller.CallAsync(new RecursiveRate(task.TaskId, task.Output!.Value.GetInt32() / 10.0));
            }
        }
    }

    [Fact]
    public async Task Worker_receives_its_callers_lessons_and_only_those_of_its_peer_that_all_callers_may_read()
    {
        var host = Network.Peers[1];
        await Caller.CallAsync(new LessonsAdd("Carry the one.", "sum"));
        await host.CallAsync(new LessonsAdd("Check a sum with the payroll sheet.", "sum", Audience: "private"));
        await host.CallAsync(new LessonsAdd("Set TZ=UTC for jest."));
        await Network.PollAsync(() => host.CallAsync(new LessonsList()), page => page.Total == 3);
        await using var worker = await ServeAsync(1, "sum", 4, 0);
        await Caller.CallAsync(new RecursiveRun(Sum, "sum"));
        await LimitAsync(worker, TestNetwork.CircleName);
        await Caller.CallAsync(new RecursiveRun(Sum, "sum"));
        Assert.Equal(["""["Carry the one."]""", """["Carry the one."]"""], worker.Tasks.Select(task => task["lessons"]!.ToJsonString()));
    }

    [Fact]
    public async Task Private_worker_gets_no_private_lessons_for_a_task_that_a_second_worker_admitted()
    {
        var host = Network.Peers[1];
        await host.CallAsync(new LessonsAdd("Check a sum with the payroll sheet.", "sum", Audience: "private"));
        await using var first = await ServeAsync(1, "sum", 4, 0);
        await using var second = await ServeAsync(1, "other", 4, 0);
        await LimitAsync(first, "private");
        await LimitAsync(second, TestNetwork.CircleName);

        await host.CallAsync(new RecursiveRun(Sum, "sum"));
        await Caller.CallAsync(new RecursiveRun(Sum, "sum"));

        Assert.Equal([1, 0], first.Tasks.Select(task => task["lessons"]!.AsArray().Count));
    }

    [Fact]
    public async Task Later_rating_of_a_session_replaces_an_earlier_one_but_not_that_of_a_task()
    {
        await using var worker = await ServeAsync(1, "sum", 5, 0);
        var session = (await Caller.CallAsync(new StateBegin(1))).Id;
        await Caller.CallAsync(new RecursiveRun(Sum, "sum", SessionId: session, Reward: 1));
        await Caller.CallAsync(new RecursiveRun(Sum, "sum", SessionId: session));

        await Caller.CallAsync(new ReputationRate(1, SessionId: session));
        await Caller.CallAsync(new ReputationRate(-1, SessionId: session));

        // A task's reward is counted in the background, so the scores have no fixed order.
        Assert.Equal([0, 1], Assert.Single(Caller.Get<OutcomeLog>().List(OutcomeKind.Worker)).Latest.Select(outcome => outcome.Score).Order());
    }

    private async Task LimitAsync(TaskAgent worker, string audience)
    {
        var serve = new JsonObject
        {
            ["taskType"] = "sum",
            ["description"] = "Adds.",
            ["audience"] = audience,
        };
        await Network.RunAsync(worker.CallAsync("recursive.serve", serve));
        await Network.PassAsync(TimeSpan.FromSeconds(5));
    }

    private async Task<TaskAgent> ServeAsync(int peer, string type, int answer, double price)
    {
        var agent = await TaskAgent.ServeAsync(Network.Peers[peer], type, (_, _) => Task.FromResult<JsonNode?>(answer), price);
        await Caller.DiscoverAsync($"{Network.Peers[peer].Id}/{Contracts.Tasks.WorkerTags.TypePrefix}{type}");
        return agent;
    }
}
