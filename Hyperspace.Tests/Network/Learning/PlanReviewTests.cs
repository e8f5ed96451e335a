using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Reviews and exports a plan step by step.</summary>
public sealed class PlanReviewTests : TaskLearningTest
{
    [Theory]
    [InlineData(null, null)]
    [InlineData(TaskType, null)]
    [InlineData(TaskType, 1.0)]
    public async Task Plan_is_offered_once_for_each_answered_step(string? planType, double? reward)
    {
        await using var worker = await ServeAsync(Member, answer: task =>
            $"{task["task"]}" == "fail" ? throw new InvalidOperationException("No.") : $"re {task["task"]}"
        );
        await Buyer.CallAsync(new RecursiveRun("Go", planType, CreatePlan("a", "b"), Reward: reward));
        await Buyer.CallAsync(new RecursiveRun("Go", planType, CreatePlan("c", "fail"), Reward: reward));
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        using var link = await ConnectAsync(Buyer, "dana", "review");
        using var other = await ConnectAsync(Buyer, "eve", "review", "sales");

        List<string> seen = [];
        while (await CallAsync(link, new ReviewNext()) is { Run: { RunId: { } id } run } queue)
        {
            Assert.Equal(3 - seen.Count, queue.Waiting);
            Assert.Null((await CallAsync(other, new ReviewNext(RunId: id))).Run);
            Assert.Equal(ErrorCodes.NotFound, await CallAsync(other, new LearningFeedback(id, false)).ErrorCodeAsync());
            Assert.NotEqual(id, (await CallAsync(link, new ReviewNext(Skipped: [id]))).Run?.RunId);
            await CallAsync(link, new LearningFeedback(id, false, $"fixed {run.Input}"));
            Assert.Equal("failed", (await CallAsync(link, new ReviewNext(RunId: id))).Run!.Verdict);
            seen.Add($"{run.Input}: {run.Output}");
        }

        Assert.Equal(["a: re a", "b: re b", "c: re c"], seen.Order());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Step_stands_for_its_workers_run_and_its_correction_teaches(bool isOwnWorker)
    {
        var peer = isOwnWorker ? Buyer : Member;
        await using var worker = await ServeWithMiddlewareAsync(peer);
        await RunAsync(new RecursiveRun("Go", Plan: CreatePlan("Question 1 about fees.", "Question 2 about fees.")));

        // A restart can come before the task is settled, and the list then has it as open until it resumes.
        await Buyer.RestartAsync();
        var queue = await Network.PollAsync(() => Buyer.CallAsync(new ReviewNext()), next => next.Run is not null);

        await Buyer.CallAsync(new LearningFeedback(queue.Run!.RunId!, false, "Use billing.", "reviewer"));
        await Network.PassAsync(TimeSpan.FromSeconds(30));
        await Desk.LearnAsync(Buyer, Member);

        Assert.Equal((2, 1), (queue.Waiting, (await Buyer.CallAsync(new ReviewNext())).Waiting));
        await Network.PollAsync(() => Buyer.CallAsync(new LessonsList(TaskType)), page => page.Total == 1);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Plan_of_250_steps_waits_and_is_exported_as_250_rows()
    {
        await using var worker = await ServeAsync(Buyer, answer: task => $"re {task["task"]}");
        var rows = Enumerable.Range(0, 250).Select(row => $"row {row}").ToArray();
        await RunAsync(new RecursiveRun("before", TaskType));
        await RunAsync(new RecursiveRun("Go", TaskType, CreatePlan(rows)));
        await RunAsync(new RecursiveRun("after", TaskType));
        var queue = await Buyer.CallAsync(new ReviewNext());
        await Buyer.CallAsync(new LearningFeedback(queue.Run!.RunId!, true, By: "reviewer"));

        List<RunCase> exported = [];
        for (var request = new RunsExport(TaskType); request is not null; )
        {
            var page = await Buyer.CallAsync(request);
            exported.AddRange(page.Runs);
            request = page.Next is null ? null : request with { Cursor = page.Next };
        }

        Assert.Equal(252, queue.Waiting);
        Assert.Equal(rows.Append("before").Append("after").Order(), exported.Select(run => run.Input).Order());
        Assert.Equal(250, exported.Count(run => run.StepId is not null));
    }

    private static TaskPlan CreatePlan(params string[] inputs) =>
        new([.. inputs.Select((input, i) => new TaskStep($"s{i}", TaskType, Input: input, Tries: 1))]);
}
