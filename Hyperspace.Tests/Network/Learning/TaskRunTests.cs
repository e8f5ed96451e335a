using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Rates, corrects and reviews delegated tasks.</summary>
public sealed class TaskRunTests : TaskLearningTest
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Correction_teaches_once_through_the_workers_middleware(bool isOwnWorker)
    {
        var peer = isOwnWorker ? Buyer : Member;
        await using var worker = await ServeWithMiddlewareAsync(peer);
        var task = await RunAsync(Ask());
        var waiting = (await Buyer.CallAsync(new ReviewNext())).Waiting;

        var rated = await CorrectAsync(task);
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await Desk.LearnAsync(Buyer, Member);

        var lesson = Assert.Single((await Buyer.CallAsync(new LessonsList(TaskType))).Lessons);
        Assert.Equal((1, null, "active", 1), (waiting, rated.Hint, lesson.Status, lesson.Check!.For));
        Assert.True((await Buyer.CallAsync(new PlaybookList(TaskType))).Playbooks is [{ Progress: { Rated: 1, Unread: 0 } }]);
        var queue = await Buyer.CallAsync(new ReviewNext());
        Assert.Equal((0, lesson.Id), (queue.Waiting, Assert.Single(Assert.Single(queue.Corrections).Lessons).Id));

        await RunAsync(Ask());
        Assert.Equal((true, null), (Guidance[^1].Instructions.Contains("Route to billing"), Guidance[^1].Matches));
    }

    [Fact]
    public async Task Resumed_task_carries_lessons_and_its_correction_teaches_the_circle()
    {
        await Buyer.CallAsPersonAsync(new LessonsAdd("Name okapis in full.", TaskType));
        var canceled = await Buyer.CallAsync(new RecursiveCancel((await Buyer.CallAsync(Ask() with { Wait = false })).TaskId));
        await using var worker = await ServeWithMiddlewareAsync(Member);
        var resumed = await Buyer.CallAsync(new RecursiveResume(canceled.TaskId));
        Assert.Contains("okapis", Assert.Single(worker.Tasks)["lessons"]!.ToJsonString(), StringComparison.Ordinal);

        await CorrectAsync(resumed);
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await Desk.LearnAsync(Buyer, Member);

        await Network.PollAsync(() => Member.CallAsync(new LessonsList(TaskType)), page => page.Lessons.Count == 2);
    }

    [ThoroughFact]
    public async Task Erasing_a_tasks_run_ends_the_lesson_of_its_worker_and_keeps_it_out_of_review()
    {
        await using var worker = await ServeWithMiddlewareAsync(Member);
        var task = await RunAsync(Ask());
        await CorrectAsync(task);
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await Desk.LearnAsync(Member);
        Assert.Single((await Buyer.CallAsync(new PlaybookShow(TaskType))).Lessons);

        Assert.Equal(1, (await Buyer.CallAsync(new RunsErase(Id: task.TaskId))).Runs);

        await Network.PollAsync(() => Buyer.CallAsync(new PlaybookShow(TaskType)), shown => shown.Lessons.Count == 0);
        Assert.Null(Assert.Single(Assert.Single(await Member.CallAsync(new RunsList(TaskType))).Feedback!).Correction);
        Assert.Null((await Buyer.CallAsync(new ReviewNext())).Run);
        Assert.Equal(ErrorCodes.NotFound, await CorrectAsync(task).ErrorCodeAsync());
        Assert.Empty(await Buyer.CallAsync(new RunsList(TaskType)));
    }

    [Fact]
    public async Task Rated_task_is_a_whole_example_of_which_the_circle_receives_no_text()
    {
        await using var worker = await ServeAsync(Buyer, answer: _ => "The zebra7 report.");
        var task = await RunAsync(new RecursiveRun("Write the okapi3 report.", TaskType));
        Assert.Empty(await Buyer.CallAsync(new RunsList(TaskType)));

        var receipt = await Buyer.CallAsync(new LearningFeedback(task.TaskId, true, By: "reviewer"));
        await Network.PassAsync(TimeSpan.FromMinutes(5));

        var example = Assert.Single((await Buyer.CallAsync(new LearningContext(TaskType, "Write the okapi3 zebra7 report."))).Exemplars);
        Assert.Equal(new FeedbackReceipt("recorded"), receipt);
        Assert.Equal(("Write the okapi3 report.", "The zebra7 report."), ($"{example.Steps[0].Input}", $"{example.Output}"));
        Assert.False(Member.Wiretap.HasReceived("okapi3") || Member.Wiretap.HasReceived("zebra7"));
        Assert.Empty(await Member.CallAsync(new RunsList(TaskType)));
    }

    [ThoroughFact]
    public async Task Shared_plan_is_whole_at_its_caller_and_no_example_at_a_member()
    {
        await using var worker = await ServeAsync(Buyer, answer: task => $"zebra {task["task"]}");
        TaskStep[] steps = [new("a", TaskType), new("b", TaskType, Input: TaskStep.From("a"))];

        await RunAsync(new RecursiveRun("report", TaskType, new(steps), Reward: 1));

        var copy = Assert.Single(await Network.PollAsync(() => Member.CallAsync(new RunsList(TaskType)), runs => runs.Count > 0));
        Assert.Equal("zebra zebra report", $"{Assert.Single((await Buyer.CallAsync(new LearningContext(TaskType, "report"))).Exemplars).Output}");
        Assert.Equal(("report", false), ($"{copy.Input}", Member.Wiretap.HasReceived("zebra")));
        Assert.Empty((await Member.CallAsync(new LearningContext(TaskType, "report"))).Exemplars);
    }

    [ThoroughFact]
    public async Task Strangers_answer_is_reviewed_but_is_no_example()
    {
        await using var worker = await ServeAsync(Stranger, answer: _ => "MIT");
        var task = await RunAsync(Ask() with { Audience = "public" });

        Assert.Equal("MIT", $"{(await Buyer.CallAsync(new ReviewNext())).Run!.Output}");
        Assert.Contains("stranger", (await Buyer.CallAsync(new LearningFeedback(task.TaskId, true, By: "reviewer"))).Hint);
        Assert.Empty((await Buyer.CallAsync(new LearningContext(TaskType, "Question about fees."))).Exemplars);
    }

    [Fact]
    public async Task Correction_that_cannot_teach_says_why()
    {
        await using var worker = await ServeAsync(Member);
        var plain = await RunAsync(Ask());
        var plan = await RunAsync(new RecursiveRun("Go", "job", new([new("a", TaskType), new("b", TaskType)])));

        Assert.Contains("reflection-model", (await CorrectAsync(plain)).Hint);
        Assert.Contains("reflection-model", Assert.Single((await Buyer.CallAsync(new ReviewNext())).Corrections).Explanation);
        Assert.Contains("'stepId'", (await CorrectAsync(plan)).Hint);
        Assert.Null((await Buyer.CallAsync(new RecursiveRate(plain.TaskId, 1))).Hint);
        Assert.Equal(ErrorCodes.NotFound, await Member.CallAsync(new LearningFeedback(plain.TaskId, true, By: "reviewer")).ErrorCodeAsync());
    }

    [ThoroughFact]
    public async Task Correction_of_a_step_reaches_that_steps_worker_after_a_restart()
    {
        await using var worker = await ServeWithMiddlewareAsync(Member);
        TaskStep[] steps = [new("a", TaskType, Input: "Question 1 about fees."), new("b", TaskType, Input: "Question 2 about pins.")];
        var task = await RunAsync(new RecursiveRun("Go", Plan: new(steps)));
        await Buyer.RestartAsync();

        await CorrectAsync(task, "b");

        var runs = await Network.PollAsync(() => Member.CallAsync(new RunsList(TaskType, Verdict: "failed")), failed => failed.Count > 0);
        Assert.Equal("Question 2 about pins.", $"{Assert.Single(runs).Input}");
    }

    [ThoroughFact]
    public async Task Private_tasks_correction_stays_out_of_the_circles_playbook()
    {
        await using var worker = await ServeWithMiddlewareAsync(Buyer);

        var rated = await CorrectAsync(await RunAsync(Ask() with { Share = false }));
        await Desk.LearnAsync(Buyer);

        Assert.Contains("reflection-model", rated.Hint);
        Assert.Empty((await Member.CallAsync(new LessonsList(TaskType))).Lessons);
    }

    [Fact]
    public async Task Review_offers_each_answer_once_and_no_task_without_one()
    {
        await using var worker = await ServeAsync(Member, answer: task => $"{task["task"]}" switch
            {
                "fail" => throw new InvalidOperationException("No."),
                "nothing" => "",
                var text => $"re {text}",
            });
        foreach (var text in (string[])["a", "nothing", "b", "fail"])
        {
            await Buyer.CallAsync(new RecursiveRun(text, TaskType, new([new("task", TaskType, Tries: 1)]), Reward: text == "b" ? 1 : null));
        }

        await Network.PassAsync(TimeSpan.FromSeconds(1));
        using var link = await ConnectAsync(Buyer, "dana", "review");
        using var other = await ConnectAsync(Buyer, "eve", "review", "sales");
        List<string> answers = [];
        while ((await CallAsync(link, new ReviewNext())).Run is { } run)
        {
            Assert.Null((await CallAsync(other, new ReviewNext(RunId: run.RunId))).Run);
            Assert.Equal(ErrorCodes.NotFound, await CallAsync(other, new LearningFeedback(run.RunId!, false)).ErrorCodeAsync());
            Assert.NotEqual(run.RunId, (await CallAsync(link, new ReviewNext(Skipped: [run.RunId!]))).Run?.RunId);
            answers.Add($"{run.Output}");
            await CallAsync(link, new LearningFeedback(run.RunId!, true));
        }

        Assert.Equal(["re a", "re b"], answers.Order());
    }

    [Fact]
    public async Task Workers_peer_cannot_rate_its_answer_as_the_buyers_reviewer()
    {
        await using var worker = await ServeAsync(Member);
        var task = await RunAsync(Ask() with { Reward = 0.2 });
        var copy = Assert.Single(await Network.PollAsync(() => Member.CallAsync(new RunsList(TaskType)), runs => runs.Count > 0));

        await Member.CallAsync(new LearningFeedback(copy.RunId!, true, By: "reviewer"));
        await Network.PassAsync(TimeSpan.FromSeconds(30));

        Assert.Equal(0.2, Assert.Single(await Buyer.CallAsync(new RunsList(Id: task.TaskId))).Reward);
    }

    [ThoroughFact]
    public async Task Worker_cannot_redirect_a_rating_to_a_shared_run()
    {
        var victim = (await Buyer.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new("route")], 1))).TrajectoryId;
        await using var worker = await ServeWithMiddlewareAsync(Member, reportedRun: victim);

        await CorrectAsync(await RunAsync(Ask()));
        await Network.PassAsync(TimeSpan.FromSeconds(30));

        Assert.Equal(1, Assert.Single(await Buyer.CallAsync(new RunsList(Id: victim))).Reward);
    }

    [ThoroughTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Lesson_waits_for_a_person_if_a_strangers_answer_reached_a_members_worker(bool isSubtask)
    {
        await using var stranger = await ServeAsync(Stranger, "ocr", _ => "Question 0 about fees.");
        await using var worker = await ServeWithMiddlewareAsync(Member, before: isSubtask ? DelegateAsync : null);
        TaskPlan plan = new([new("a", "ocr", Audience: "public"), new("b", TaskType, Input: ToJson(new JsonObject { ["$from"] = "a" }))]);

        await CorrectAsync(await RunAsync(isSubtask ? Ask() : Ask() with { Plan = plan }), isSubtask ? null : "b");
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await Desk.LearnAsync(Buyer, Member);

        Assert.Single(stranger.Tasks);
        Assert.Equal("held", Assert.Single((await Member.CallAsync(new LessonsList(TaskType))).Lessons).Status);

        Task DelegateAsync(AssignedTask task) => Member.Api.CallAsync(new RecursiveRun("Read.", "ocr", Audience: "public", HandlerSessionId: task.SessionId));
    }

    [Fact]
    public async Task Rated_task_stays_closed_to_a_token_of_its_task_type()
    {
        await using var worker = await ServeAsync(Member);
        using var token = await ConnectAsync(Buyer, "provider", "provider");
        var (owners, own) = (await RunAsync(Ask("salaries")), await CallAsync(token, Ask("fees")));
        await Buyer.CallAsync(new RecursiveRate(owners.TaskId, 0.9));
        await CallAsync(token, new RecursiveRate(own.TaskId, 1));
        var runId = Assert.Single(await Buyer.CallAsync(new RunsList(Id: owners.TaskId))).RunId!;

        await CallAsync(token, new LearningFeedback(runId, false, By: "reviewer"));
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        Assert.Equal(ErrorCodes.NotFound, await CallAsync(token, new RunsErase(Id: runId)).ErrorCodeAsync());
        Assert.Equal(0.9, Assert.Single(await Buyer.CallAsync(new RunsList(Id: runId))).Reward);
        Assert.Contains("fees", $"{Assert.Single(await CallAsync(token, new RunsList(TaskType))).Input}");
        object[] reads =
        [
            await CallAsync(token, new RunsList(TaskType, Input: "Question about salaries.")),
            await CallAsync(token, new LearningContext(TaskType, ToJson("Question 0"))),
        ];
        Assert.DoesNotContain("salaries", $"{ToJson(reads)}");
    }

    [Fact]
    public async Task Review_of_one_task_type_offers_its_first_task()
    {
        await using var worker = await ServeAsync(Member);
        var task = await RunAsync(Ask());

        Assert.Equal(task.TaskId, (await Buyer.CallAsync(new ReviewNext(TaskType: TaskType))).Run?.RunId);
        Assert.Null((await Buyer.CallAsync(new ReviewNext(TaskType: "sales"))).Run);
    }

    [Fact]
    public async Task Named_worker_of_another_task_type_receives_only_that_types_lessons()
    {
        await Buyer.CallAsync(new LessonsAdd("Use billing.", TaskType));
        await Buyer.CallAsync(new LessonsAdd("Keep the line breaks.", "ocr"));
        await using var worker = await ServeAsync(Stranger, "ocr");

        await RunAsync(Ask() with { Worker = $"{Stranger.Id}/task.ocr", ShareLessons = true });

        Assert.Equal(["(from the caller) Keep the line breaks."], GetLessons(worker));
    }

    [Fact]
    public async Task Token_rates_only_its_own_tasks_and_teaches_only_its_own_task_types()
    {
        await using var worker = await ServeAsync(Member);
        using var rival = await ConnectAsync(Buyer, "rival", taskType: "sales");
        var owners = await RunAsync(Ask());
        var rivals = await CallAsync(rival, Ask());

        Assert.Equal(ErrorCodes.NotFound, await CallAsync(rival, new LearningFeedback(owners.TaskId, false, "Use fraud.", "reviewer")).ErrorCodeAsync());
        Assert.Contains("may not change", (await CallAsync(rival, new LearningFeedback(rivals.TaskId, false, "Use fraud.", "reviewer"))).Hint);
        Assert.Empty(await Buyer.CallAsync(new RunsList(TaskType)));
    }

    [ThoroughFact]
    public async Task Concurrent_ratings_of_a_long_task_make_one_run()
    {
        await using var worker = await ServeAsync(Member, answer: task => $"{task["task"]}");
        var task = await RunAsync(new RecursiveRun(string.Concat(Enumerable.Repeat("word ", 50_000)), TaskType));

        await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 8).Select(i => Buyer.Api.CallAsync(new RecursiveRate(task.TaskId, 1, Rater: $"rater{i}")))));

        Assert.Equal(8, Assert.Single(await Buyer.CallAsync(new RunsList(TaskType))).Feedback!.Count);
    }
}
