using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that a resumed task keeps its questions and answers. The worker asks two questions, and then books.</summary>
public sealed class ResumptionTests : MarketTest
{
    private const string Booked = "Oslo, May";

    private volatile bool _isBroken;

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, false)]
    [InlineData(1, true)]
    public async Task Resumed_step_sends_its_answers_only_to_the_worker_that_asked(int peer, bool isNested)
    {
        await StartAsync(workers: 2);
        await using var worker = await TaskAgent.ServeAsync(Network.Peers[peer], "work", BookAsync, (double)Price);
        _isBroken = true;
        var plan = isNested ? new TaskPlan([new("outer", Plan: new TaskPlan([new("inner", "work", Tries: 1)]))]) : new([new("book", "work", Tries: 1)]);
        var failed = await AnswerAsync(await AnswerAsync(await AskAsync(plan: plan), "Oslo"), "May");
        Assert.Equal("failed", failed.Status);

        // A resumed task that fails again still has the answers.
        Assert.Equal("failed", (await Caller.CallAsync(new RecursiveResume(failed.TaskId))).Status);
        await using var cheaper = await ServeAsync(2, BookAsync, Price / 10);
        _isBroken = false;
        var resumed = await Caller.CallAsync(new RecursiveResume(failed.TaskId));

        Assert.Equal((Booked, failed.Spent + (peer == 0 ? 0 : Price)), (resumed.GetOutput<string>(), resumed.Spent));
        Assert.Equal((5, 0), (worker.Tasks.Count, cheaper.Tasks.Count));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Answer_that_the_budget_cannot_pay_is_kept_across_a_restart(bool isTaskBudget)
    {
        await StartAsync(workers: 2);
        await using var worker = await ServeAsync(1, BookAsync);
        var rich = Session;
        Session = isTaskBudget ? rich : (await Caller.CallAsync(new StateBegin(2 * Price))).Id;
        var failed = await AnswerAsync(await AnswerAsync(await AskAsync(isTaskBudget ? 2 * Price : null), "Oslo"), "May");

        Assert.Matches($"^{ErrorCodes.BudgetExceeded}: .*0.002 USDC budget.*The answer is kept", failed.Error);
        await Caller.RestartAsync();

        // Neither a short budget nor a far cheaper worker takes the step from the worker that asked.
        await using var cheaper = await ServeAsync(2, BookAsync, Price / 10);
        Assert.Matches("The answer is kept", (await Caller.CallAsync(new RecursiveResume(failed.TaskId, rich, Price / 2))).Error);
        var resumed = await Caller.CallAsync(new RecursiveResume(failed.TaskId, rich, Price));

        Assert.Equal((Booked, 3 * Price, 3), (resumed.GetOutput<string>(), resumed.Spent, worker.Tasks.Count));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Open_question_of_a_canceled_task_stays_open_and_is_not_paid_again(int peer)
    {
        await StartAsync(workers: 1);
        await using var worker = await TaskAgent.ServeAsync(Network.Peers[peer], "work", BookAsync, (double)Price);
        var asking = await AnswerAsync(await AskAsync(), "Oslo");
        await Caller.CallAsync(new StateCancel(Session));

        var resumed = await Caller.CallAsync(new RecursiveResume(asking.TaskId, (await Caller.CallAsync(new StateBegin(1))).Id));
        Assert.Equal(("Question 2?", asking.Spent, 2), (Assert.Single(resumed.Questions).Text, resumed.Spent, worker.Tasks.Count));
        await Caller.CallAsync(new RecursiveGet(resumed.TaskId));

        Assert.Equal(Booked, (await AnswerAsync(resumed, "May")).GetOutput<string>());

        // A local worker pays from the resumed task's account.
        Assert.Contains(peer == 0 ? resumed.TaskId : "ses_work_", $"{worker.Tasks.Last()["sessionId"]}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Resumed_step_waits_for_the_worker_that_asked_and_then_starts_again_at_another_without_the_answers()
    {
        await StartAsync(workers: 2);
        TaskResult first;
        TaskResult second;
        await using (await ServeAsync(1, BookAsync))
        {
            first = await AnswerAsync(await AskAsync(Price), "Oslo");
            second = await AnswerAsync(await AskAsync(Price), "Bergen");
        }

        await using var other = await ServeAsync(2, BookAsync);
        await Network.PassAsync(120 * Second);
        var resumed = Caller.CallAsync(new RecursiveResume(first.TaskId, Budget: 1m / 10));
        await Network.PassAsync(10 * Second);
        await using (await ServeAsync(1, BookAsync))
        {
            Assert.Equal("Question 2?", Assert.Single((await resumed).Questions).Text);
        }

        await Network.PassAsync(120 * Second);
        Assert.Equal("Question 1?", Assert.Single((await Caller.CallAsync(new RecursiveResume(second.TaskId, Budget: 1m / 10))).Questions).Text);
        Assert.DoesNotContain("Bergen", Assert.Single(other.Tasks).ToJsonString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Agent_with_its_own_state_receives_an_unpaid_answer_but_never_a_repeated_one()
    {
        await Network.StartCircleAsync(2);
        Session = (await Caller.CallAsync(new StateBegin(1))).Id;
        var question = new JsonObject
        {
            ["state"] = "input-required",
            ["taskId"] = "own",
            ["question"] = "Where?",
        };
        await using var agent = await TaskAgent.OfferAsync(Network.Peers[1], "agent", (_, _) => Task.FromResult<JsonNode?>(question.DeepClone()), Price, 1);
        var toolId = $"{Network.Peers[1].Id}/agent";
        await Caller.DiscoverAsync(toolId);
        var failed = await AnswerAsync(await AskAsync(Price, new([new("book", Tool: toolId)])), "Oslo");
        Assert.Contains("The answer is kept", failed.Error, StringComparison.Ordinal);

        var askingAgain = await Caller.CallAsync(new RecursiveResume(failed.TaskId, Budget: 10 * Price));
        await Caller.CallAsync(new RecursiveCancel(askingAgain.TaskId));
        await Caller.CallAsync(new RecursiveResume(askingAgain.TaskId));

        Assert.Equal(["A trip", "Oslo", "A trip"], agent.Tasks.Select(call => $"{call["params"]!["message"]}"));
    }

    private Task<JsonNode?> BookAsync(TaskAgent agent, JsonNode task)
    {
        var answers = task["answers"]!.AsArray().Select(asked => $"{asked!["answer"]}").ToList();
        if (answers.Count == 2)
        {
            return _isBroken ? throw new InvalidOperationException("The airline is down.") : Task.FromResult<JsonNode?>(string.Join(", ", answers));
        }

        return Task.FromResult<JsonNode?>(
            new JsonObject
            {
                ["state"] = "input-required",
                ["taskId"] = $"{task["taskId"]}",
                ["question"] = $"Question {answers.Count + 1}?",
            }
        );
    }

    private Task<TaskResult> AskAsync(decimal? budget = null, TaskPlan? plan = null) =>
        Caller.CallAsync(new RecursiveRun("A trip", "work", plan, Session, budget is { } max ? new BudgetTerms(max) : null, Audience: "public"));

    private Task<TaskResult> AnswerAsync(TaskResult task, string answer) => Caller.CallAsync(new RecursiveAnswer(task.TaskId, ApiJson.From(answer)));
}
