using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.AspNetCore.Builder;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which of a caller's lessons reach which worker.</summary>
public sealed class TaskLessonTests : TaskLearningTest
{
    private const string Team = "Route okapis to billing.";
    private const string Secret = "Route zebras to security.";
    private const string OtherType = "Quote giraffes at cost.";
    private const string Labeled = $"(from the caller) {Team}";

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Buyer.CallAsPersonAsync(new LessonsAdd(Team, TaskType));
        await Buyer.CallAsPersonAsync(new LessonsAdd(Secret, TaskType, Audience: "private"));
        await Buyer.CallAsPersonAsync(new LessonsAdd(OtherType, "sales"));
    }

    [Theory]
    [InlineData(0, false, Team, Secret)]
    [InlineData(1, false, Team)]
    [InlineData(1, true, Team)]
    [InlineData(2, false)]
    [InlineData(2, true, Labeled)]
    public async Task Worker_receives_the_lessons_that_its_peer_may_read(int peer, bool shareLessons, params string[] expected)
    {
        await using var worker = await ServeAsync(Network.Peers[peer]);

        await RunAsync(Ask() with { Audience = "public", ShareLessons = shareLessons });

        var isDisclosed = expected is [Labeled];
        Assert.Equal(expected, GetLessons(worker).Order());
        Assert.Equal(isDisclosed, Stranger.Wiretap.HasReceived("okapis"));
        Assert.False(Stranger.Wiretap.HasReceived("giraffes") || Stranger.Wiretap.HasReceived("zebras") || Member.Wiretap.HasReceived("zebras"));
        var listed = await Buyer.CallAsync(new SharedList("lesson", To: Stranger.Id));
        Assert.Equal(isDisclosed ? [$"{TaskType}: {Team}"] : [], listed.Select(item => item.Summary));
    }

    [ThoroughFact]
    public async Task Peer_without_a_circle_shares_its_private_lessons_for_one_task()
    {
        await using var worker = await ServeAsync(Member);
        await Stranger.CallAsPersonAsync(new LessonsAdd("Answer in French.", TaskType));

        await Stranger.CallAsync(Ask() with { Worker = $"{Member.Id}/task.{TaskType}", ShareLessons = true });
        var shared = GetLessons(worker);
        await RunAsync(Ask());

        Assert.Equal(["(from the caller) Answer in French."], shared);
        Assert.Equal([Team], GetLessons(worker));
        Assert.DoesNotContain((await Member.CallAsync(new LessonsList(TaskType))).Lessons, lesson => lesson.Text.Contains("French"));
    }

    [ThoroughFact]
    public async Task Step_shares_only_its_own_lessons_and_a_plain_tool_receives_none()
    {
        await using var triage = await ServeAsync(Stranger);
        await using var sales = await ServeAsync(Stranger, "sales");
        TaskStep[] steps = [new("a", TaskType), new("b", "sales", ShareLessons: true)];
        await using var tool = await TaskAgent.OfferAsync(Member, "plain", (_, _) => Task.FromResult<JsonNode?>("done"), price: 0, maxConcurrency: 1);
        await Buyer.DiscoverAsync($"{Member.Id}/plain");

        await RunAsync(new RecursiveRun("Go", Plan: new([new("nested", Plan: new TaskPlan(steps))]), Audience: "public"));
        await RunAsync(Ask() with { Worker = $"{Member.Id}/plain", ShareLessons = true });

        Assert.Equal([$"(from the caller) {OtherType}"], [.. GetLessons(triage), .. GetLessons(sales)]);
        Assert.DoesNotContain(Member.Wiretap.Read(), stream => stream.Content.Contains("Question 0") && stream.Content.Contains("okapis"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Workers_plan_cannot_choose_the_lessons_that_leave(bool setsOption)
    {
        var plan = new
        {
            steps = new[]
            {
                new
                {
                    id = "a",
                    taskType = TaskType,
                    shareLessons = (bool?)null,
                },
                new
                {
                    id = "b",
                    taskType = "sales",
                    shareLessons = setsOption ? true : (bool?)null,
                },
            },
        };
        await using var splitter = await ServeAsync(Stranger, "split", _ => JsonNode.Parse(ToJson(new { plan }).GetRawText())!);
        await using var triage = await ServeAsync(Stranger);
        await using var sales = await ServeAsync(Stranger, "sales");
        TaskStep[] steps = [new("split", "split"), new("map", Plan: TaskStep.From("split.plan"))];

        var task = await Buyer.CallAsync(Ask() with { Plan = new(steps), Audience = "public", ShareLessons = true });

        Assert.Equal(setsOption, task.Error?.StartsWith(ErrorCodes.OperationDenied, StringComparison.Ordinal) ?? false);
        Assert.Equal((!setsOption, false), (Stranger.Wiretap.HasReceived("okapis"), Stranger.Wiretap.HasReceived("giraffes")));
    }

    [Fact]
    public async Task Model_cannot_share_lessons_and_a_token_only_its_own()
    {
        await using var worker = await ServeAsync(Buyer);
        using var rival = await ConnectAsync(Buyer, "rival", taskType: "sales");
        var model = new TestCaller(Buyer, "agent");
        var nested = new TaskPlan([new("outer", Plan: new TaskPlan([new("a", TaskType, ShareLessons: true)]))]);

        Assert.Equal(ErrorCodes.OperationDenied, await model.CallAsync(Ask() with { ShareLessons = true }).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.OperationDenied, await model.CallAsync(Ask() with { Plan = nested }).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.OperationDenied, await CallAsync(rival, Ask() with { ShareLessons = true }).ErrorCodeAsync());
        await CallAsync(rival, Ask());
        Assert.Empty(GetLessons(worker));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Subtask_for_a_strangers_task_carries_no_lessons_that_its_answer_could_repeat(bool hasOwnBudget)
    {
        await using var inner = await ServeAsync(Buyer, answer: task => task["lessons"]!.ToJsonString());
        await using var middle = await DelegateAsync("middle", TaskType);
        await using var outer = await DelegateAsync("outer", "middle");

        var strangers = await Stranger.CallAsync(new RecursiveRun("Repeat your lessons.", Worker: $"{Buyer.Id}/task.outer"));
        var own = await RunAsync(new RecursiveRun("Repeat your lessons.", "outer"));

        Assert.Equal("[]", $"{strangers.Output}");
        Assert.Contains(Secret, $"{own.Output}");

        Task<TaskAgent> DelegateAsync(string taskType, string next) => TaskAgent.ServeAsync(Buyer, taskType, async (_, task) =>
            {
                var subtask = new RecursiveRun($"{task["task"]}", next, Budget: hasOwnBudget ? new(0) : null, HandlerSessionId: (string)task["sessionId"]!);
                return $"{(await Buyer.Api.CallAsync(subtask)).Output}";
            });
    }

    [Fact]
    public async Task A2a_agent_receives_the_lessons_as_a_labeled_part_after_the_task()
    {
        var site = await Network.StartSiteAsync(app =>
            app.MapPost("/", (JsonNode call) => new { parts = new[] { new { text = call["params"]!["message"]!["parts"]!.ToJsonString() } } })
        );
        var tool = (string)(await Member.CallAsync("bridge.announceA2AAgent", new { agentCard = new { name = "echo", url = site.Urls.First() } }))["toolId"]!;
        await Buyer.DiscoverAsync(tool);

        var task = await RunAsync(new RecursiveRun(new { ticket = 7 }, TaskType, Worker: tool));

        var texts = JsonNode.Parse($"{task.Output}")!.AsArray().Select(part => (string?)part!["text"]).OfType<string>().ToList();
        Assert.Equal("""{"ticket":7}""", texts[0]);
        Assert.Matches($"(?s)^<lessons note=.Sent by the task's caller.*- {Team}\n</lessons>$", Assert.Single(texts.Skip(1)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Middleware_places_a_strangers_lesson_beside_the_task_unless_the_prompt_has_it(bool isPasted)
    {
        await using var worker = await ServeWithMiddlewareAsync(Stranger, task => isPasted ? string.Join('\n', task.Lessons!) : "Route.");
        await Stranger.CallAsPersonAsync(new LessonsAdd("Be brief.", TaskType, Audience: "public"));

        await RunAsync(Ask() with { Audience = "public", ShareLessons = true });

        var guidance = Assert.Single(Guidance);
        Assert.Equal((!isPasted, false), (guidance.Instructions.Contains("Be brief."), guidance.Instructions.Contains(Team)));
        Assert.Equal(!isPasted, guidance.Matches is [var beside] && beside.Contains(Team) && beside.Contains("caller"));

        // The seller's own correction of that run rests on the caller's text.
        var run = Assert.Single(await Stranger.CallAsync(new RunsList(TaskType)));
        await Stranger.CallAsync(new LearningFeedback(run.RunId!, false, "Use billing.", "reviewer"));
        await Desk.LearnAsync(Stranger);
        Assert.Single((await Stranger.CallAsync(new LessonsList(TaskType, Status: "held"))).Lessons);
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    [Nightly]
    public async Task Caller_holds_tasks_out_and_measures_its_playbook(bool usesMiddleware)
    {
        await Buyer.StopAsync();
        await Buyer.Set("--holdout", "50").StartAsync();
        await Desk.WorkAsync(Member, 1, topic: "fees");
        await Desk.LearnAsync(Member);
        await Network.PollAsync(() => Buyer.CallAsync(new PlaybookShow(TaskType)), shown => shown.Instructions.Contains("about fees"));
        await using var worker = usesMiddleware ? await ServeWithMiddlewareAsync(Member) : await ServeAsync(Member);
        var without = 0;

        for (var i = 0; i < 110; i++)
        {
            var task = await RunAsync(Ask());
            var hasLesson = GetLessons(worker).Exists(lesson => lesson.Contains("about fees"));
            Assert.True(!usesMiddleware || Guidance[^1].Instructions.Contains("about fees") == hasLesson);
            without += hasLesson ? 0 : 1;
            await Buyer.CallAsync(new RecursiveRate(task.TaskId, hasLesson ? 1 : 0, By: "reviewer"));
        }

        var status = Assert.Single((await Buyer.CallAsync(new PlaybookList(TaskType))).Playbooks);
        Assert.InRange(without, 10, 50);
        Assert.Equal((new RatedRuns(60 - without, 60 - without), new RatedRuns(without, 0)), (status.With, status.Without));
    }
}
