using System.IO.Compression;
using System.Text.Json;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Memory;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Data.Sqlite;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Erasure and retention reach every copy of a run's text. Each way in has its own marker, so that a failure names it.</summary>
public sealed class UserErasureTests : VirtualTimeTest
{
    private const string Blocked = "Booking blocked for Jane Example because of unpaid hospital bills";

    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada", options => options with { Retention = new() { Traces = TimeSpan.FromDays(3) } });
        _bob = await Network.StartAsync("bob");
        await Network.CreateCircleAsync([_ada, _bob]);
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Erased_users_text_is_in_no_file_and_no_new_backup_of_any_peer(bool hasOwnSession)
    {
        string[] tools = [await OfferAsync(_bob, "paid", 0.001m), await OfferAsync(_bob, "free", 0), await OfferAsync(_ada, "own", 0)];
        var usage = hasOwnSession
            ? new AgentUsage("meter", Cost: 0, SessionId: (await _ada.CallAsync(new StateBegin(1))).Id)
            : new("meter", Cost: 0, Budget: 1);
        var step = new AgentStep(TaskType, "model", tools, "Book zebra1x", Usage: usage, User: "zebra2x", Conversation: "zebra3x")
        {
            SystemPrompt = "Help zebra4x",
        };
        var session = (await _ada.CallAsync(step)).SessionId!;
        var invocations = tools.SelectMany(tool => new[] { Invoke(tool, session, "fail zebra5x"), Invoke(tool, session, "Grüße, zebra6x") }).ToList();
        var calls = new List<AgentCall>();
        foreach (var invocation in invocations)
        {
            var result = await _ada.CallAsync(invocation);
            calls.Add(
                new(
                    invocation.ToolId,
                    $$"""{ "text": "{{Client.ApiJson.From(invocation.Params).GetProperty("text")}}" }""",
                    result.Error + result.Content,
                    result.Ok
                )
            );
        }

        var run = new EndedRun(calls, "Booked zebra7x", Guid.NewGuid().ToString())
        {
            Turns = [new("user", "I am zebra8x")],
            CallKeys = invocations.ConvertAll(call => call.IdempotencyKey!),
        };
        await _ada.CallAsync(step with { Run = run });
        await _bob.CallAsync(step with { Usage = null, Run = run with { Id = null } });
        await _ada.CallAsync(new LearningFeedback(run.Id!, ToJson(false), "Call me zebra9x", Rater: step.User));
        await _bob.CallAsync(new LearningFeedback(run.Id!, ToJson(false), "She is zebra10x", "reviewer"));
        await _ada.CallAsync(new LearningFeedback((await FailAsync("ben", "Closed")).RunId!, ToJson(false), "Not for zebra11x", Rater: step.User));
        var context = await _ada.CallAsync(new LearningContext(TaskType, ToJson("Find zebra12x")));
        RunStep[] steps = [new(tools[1], Thought: "zebra13x", Input: ToJson("zebra14x"), Output: ToJson("zebra15x"))];
        await _ada.CallAsync(new SelfImprovingRecordTrajectory(TaskType, steps, 1, ToJson("Find zebra12x"), ContextId: context.ContextId) { User = step.User });
        var others = Invoke(tools[0], session, "Ben's booking");
        await _ada.CallAsync(others);
        await RestartAsync();
        Assert.Contains("zebra6x", (await _ada.CallAsync(invocations[1])).Content);

        var erased = await (hasOwnSession ? _bob : _ada).CallAsync(new RunsErase(step.User));
        await Network.PassAsync(TimeSpan.FromSeconds(30));
        await _ada.CallAsync(step with { Run = run });

        await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(invocations[1]));
        Assert.Contains("Ben's booking", (await _ada.CallAsync(others)).Content);
        Assert.Equal(0.002m, (await _bob.SumChannelsAsync()).Spent);
        Assert.Equal(5, (await _bob.CallAsync(new ToolCalls())).Count);
        Assert.Contains(erased.Left, left => left.Contains("receipts"));
        await AssertNoMarkerAsync(paidResults: 1);
    }

    [Fact]
    public async Task Erasure_deletes_the_result_of_a_shortened_call_but_not_of_another_users_identical_call()
    {
        var tool = await OfferAsync(_bob, "paid", 0.001m);
        var janes = await BuyAsync(tool, "jane", "Room 12");
        var bens = await BuyAsync(tool, "ben", "Room 12");

        Assert.Contains((await _bob.CallAsync(new RunsErase("jane"))).Left, left => left.Contains("receipts"));
        await RestartAsync();

        await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(janes));
        Assert.Equal("Room 12", (await _ada.CallAsync(bens)).Content);
    }

    [ThoroughFact]
    public async Task Erasure_reports_that_a_task_in_the_runs_session_stays_and_retention_deletes_it()
    {
        var session = (await _ada.CallAsync(new AgentStep(Usage: new("meter", Cost: 0, Budget: 1), User: "jane"))).SessionId;
        var plan = new TaskPlan([new("book", Tool: await OfferAsync(_ada, "own", 0), Input: ToJson(new { text = "zebra1x" }))]);
        var task = new RecursiveGet((await _ada.CallAsync(new RecursiveRun(ToJson("zebra2x"), Plan: plan, Budget: 0.1m, SessionId: session))).TaskId);
        await FailAsync("jane", "Closed");

        Assert.Contains((await _ada.CallAsync(new RunsErase("jane"))).Left, left => left.Contains("tasks") && left.Contains("name no user"));
        Assert.Contains("zebra1x", JsonSerializer.Serialize(await _ada.CallAsync(task)));

        // One sweep dates the events, and two delete them.
        await Network.PassAsync(TimeSpan.FromMinutes(6));
        await RestartAsync(TimeSpan.FromDays(4));
        await Network.PassAsync(TimeSpan.FromMinutes(11));
        await AssertNoMarkerAsync();
    }

    [ThoroughFact]
    public async Task Credential_in_a_call_is_in_neither_the_trace_nor_the_sellers_history()
    {
        var session = await _ada.CallAsync(new StateBegin(1));
        var invocation = Invoke(await OfferAsync(_bob, "free", 0), session.Id, "ghp" + "_zebra1xQw8Lm2Vt5Rk9Pd4Hs7Bn3Jc6Fy0Ga");

        Assert.Equal((await _ada.CallAsync(invocation)).Content, (await _ada.CallAsync(invocation)).Content);

        await AssertNoMarkerAsync();
    }

    [ThoroughFact]
    public async Task Credential_in_a_paid_result_is_in_no_file_and_is_recovered_after_a_restart()
    {
        const string Credential = "ghp" + "_zebra1xQw8Lm2Vt5Rk9Pd4Hs7Bn3Jc6Fy0Ga";
        var tool = await OfferAsync(_bob, "paid", 0.001m);
        var keptBySeller = await BuyAsync(tool, "jane", Credential);
        var keptByBoth = Invoke(tool, (await _ada.CallAsync(new StateBegin(1))).Id, Credential) with { IdempotencyKey = "order-1" };
        var keptByBuyer = keptByBoth with { ToolId = await OfferAsync(_ada, "own", 0), IdempotencyKey = "order-2" };
        await _ada.CallAsync(keptByBoth);
        await _ada.CallAsync(keptByBuyer);
        await RestartAsync();

        foreach (var retry in (ToolInvoke[])[keptBySeller, keptByBoth, keptByBuyer])
        {
            Assert.Equal(Credential, (await _ada.CallAsync(retry)).Content);
        }

        await AssertNoMarkerAsync(paidResults: 2);
    }

    [Theory]
    [InlineData("jane", null)]
    [InlineData(null, "chat-1")]
    public async Task Error_of_one_user_or_conversation_enters_no_lesson_and_no_prompt(string? user, string? conversation)
    {
        await FailAsync(user, Blocked, conversation);
        await FailAsync(user, Blocked, conversation);
        await FailAsync("ben", "The hotel is closed");

        Assert.Equal("", await ReadAsync());
        Assert.Null((await _ada.CallAsync(new LearningBeginReflection(TaskType))).Prompt);
    }

    [Fact]
    public async Task Lesson_quotes_only_shared_words_and_is_withheld_with_its_last_user()
    {
        await FailAsync("jane", Blocked);
        await FailAsync("ben", "Booking blocked for Ben Sample because of unpaid parking bills");
        var prompt = (await _ada.CallAsync(new LearningBeginReflection(TaskType))).Prompt!;
        Assert.All([prompt, await ReadAsync()], text => Assert.DoesNotMatch("Jane|hospital|parking", text));
        var lesson = Assert.Single((await _ada.CallAsync(new LessonsList(TaskType))).Lessons);

        Assert.Contains((await _ada.CallAsync(new RunsErase("ben"))).Left, left => left.Contains(lesson.Id));
        Assert.Contains("Booking blocked", await ReadAsync());
        Assert.Equal([lesson.Id], (await _ada.CallAsync(new RunsErase("jane"))).Withheld);
        Assert.Equal("", await ReadAsync());
        Assert.Contains("erased", Assert.Single((await _bob.CallAsync(new LessonsPending())).Records).Text);

        await _ada.CallAsPersonAsync(new LessonsReview([lesson.Id], "approve"));
        Assert.Contains("Booking blocked", await ReadAsync());
    }

    [Fact]
    public async Task Erasure_lists_the_withheld_lesson_from_feedback()
    {
        var desk = new TriageDesk();
        await desk.WorkAsync(_ada, 1, topic: "fees", user: "jane", suffix: " I am zebra1x.");
        await desk.LearnAsync(_ada);
        var lesson = Assert.Single((await _ada.CallAsync(new LessonsList(TaskType, Status: "active"))).Lessons);

        Assert.Equal([lesson.Id], (await _ada.CallAsync(new RunsErase("jane"))).Withheld);
        await AssertNoMarkerAsync();
    }

    [Fact]
    public async Task Owners_erasure_covers_every_circle()
    {
        var run = new SelfImprovingRecordTrajectory(TaskType, [new("book")], 1, User: "jane");
        await _ada.CallAsPersonAsync(new CircleCreate("second"));
        await _ada.CallAsync(run with { Audience = TestNetwork.CircleName });
        await _ada.CallAsync(run with { Audience = "second" });
        await _bob.CallAsync(run);

        var erased = await _ada.CallAsync(new RunsErase("jane"));

        Assert.Equal(2, erased.Runs);
        Assert.Equal(["second", TestNetwork.CircleName], erased.Circles.Order());
        await Network.PollAsync(() => _bob.CallAsync(new RunsList(TaskType)), runs => runs.Count == 0);
    }

    [Fact]
    public async Task Erasure_that_stops_after_deleting_the_runs_reaches_their_lessons_and_results_after_a_restart()
    {
        var desk = new TriageDesk();
        await desk.WorkAsync(_ada, 1, topic: "fees", user: "jane");
        await desk.LearnAsync(_ada);
        await FailAsync("jane", "The hotel is closed");
        await FailAsync("ben", "The hotel is closed");
        await BuyAsync(await OfferAsync(_bob, "paid", 0.001m), "jane", "zebra1x");
        await _ada.CallAsync(new RunsErase("ben"));
        Assert.Equal(2, (await _ada.CallAsync(new LessonsList(TaskType, Status: "active"))).Lessons.Count);

        await _ada.Get<IRunStore>().EraseAsync("interrupted", RunKeys.HashUser("jane"), _ => true);
        await RestartAsync();

        Assert.Equal("", await ReadAsync());
        Assert.Equal(2, (await _ada.CallAsync(new LessonsPending())).Records.Count);
        Assert.Empty(_ada.Get<IRunStore>().ListPendingErasures());
        await AssertNoMarkerAsync();
    }

    [ThoroughFact]
    public async Task Erasure_reaches_the_runs_and_ratings_that_were_on_their_way_but_no_later_ones()
    {
        var began = _ada.Clock.GetUtcNow();
        var session = (await _ada.CallAsync(new AgentStep(Usage: new("meter", Cost: 0, Budget: 1)))).SessionId!;
        var call = Invoke(await OfferAsync(_bob, "paid", 0.001m), session, "zebra1x");
        await _ada.CallAsync(call);
        var rating = new LearningFeedback((await FailAsync("ben", "Closed")).RunId!, ToJson(false), "zebra2x", Rater: "jane", RatedAt: began);
        await _bob.CallAsync(new RunsErase("jane"));
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        await _ada.CallAsync(new AgentStep(TaskType, User: "jane", Run: new([], "zebra3x", CallKeys: [call.IdempotencyKey!], StartedAt: began)));
        await _ada.CallAsync(new AgentStep(TaskType, User: "jane", Run: new([], "Welcome back.", StartedAt: _ada.Clock.GetUtcNow())));
        await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(rating));
        await _bob.CallAsync(rating);
        await Network.PassAsync(TimeSpan.FromSeconds(30));

        Assert.Equal(["unrated", "unrated"], (await _ada.CallAsync(new RunsList())).Select(run => run.Verdict));
        await AssertNoMarkerAsync();
    }

    [ThoroughFact]
    public async Task Retention_deletes_runs_their_copies_and_paid_results_but_no_lesson()
    {
        await FailAsync("jane", "The hotel is closed for zebra1x");
        await FailAsync("ben", "The hotel is closed for zebra2x");
        await _ada.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new("book")], 1, ToJson("Book zebra3x")));
        var session = (await _bob.CallAsync(new AgentStep(Usage: new("meter", Cost: 0, Budget: 1)))).SessionId!;
        await _bob.CallAsync(Invoke(await OfferAsync(_ada, "paid", 0.001m), session, "zebra4x"));

        await RestartAsync(TimeSpan.FromDays(3));

        Assert.Contains("The hotel is closed", await ReadAsync());
        await AssertNoMarkerAsync();
    }

    private static ToolInvoke Invoke(string tool, string session, string text) =>
        new(tool, session, ToJson(new { text }), 0.001m, $"sdk-auto-{Guid.NewGuid()}");

    private static long CountPaidResults(TestPeer stopped)
    {
        using var file = new SqliteConnection($"Data Source={Path.Combine(stopped.DataDirectory, "payments.db")};Pooling=False");
        file.Open();
        using var count = new SqliteCommand("SELECT count(*) FROM outcomes", file);
        return (long)count.ExecuteScalar()!;
    }

    private Task<AgentGuidance> FailAsync(string? user, string error, string? conversation = null) =>
        _ada.CallAsync(
            new AgentStep(TaskType, Task: $"Room {Guid.NewGuid()}", User: user, Conversation: conversation, Run: new([new("book", "{}", error, false)]))
        );

    private async Task<ToolInvoke> BuyAsync(string tool, string user, string text)
    {
        var invocation = Invoke(tool, (await _ada.CallAsync(new AgentStep(Usage: new("meter", Cost: 0, Budget: 1)))).SessionId!, text);
        await _ada.CallAsync(invocation);
        await _ada.CallAsync(new AgentStep(TaskType, User: user, Run: new([new(tool, "[truncated]")], CallKeys: [invocation.IdempotencyKey!])));
        return invocation;
    }

    private async Task<string> ReadAsync()
    {
        await Network.PassAsync(TimeSpan.FromSeconds(30));
        return (await _bob.CallAsync(new AgentStep(TaskType, Tools: ["book"]))).Instructions;
    }

    private async Task<string> OfferAsync(TestPeer seller, string name, decimal price)
    {
        var site = await Network.StartSiteAsync(app => app.MapPost("/", Echo));
        await seller.CallAsync(new ToolRegister(name, "Books a room.", ToJson(new { type = "object" }), new("http", site.Urls.Single()), Price: price));
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        return $"{seller.Id}/{name}";

        static IResult Echo(JsonElement call) => Results.Text($"{call.GetProperty("text")}", statusCode: $"{call}".Contains("fail") ? 400 : 200);
    }

    private async Task RestartAsync(TimeSpan pause = default)
    {
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        await _ada.StopAsync();
        await _bob.StopAsync();
        await Network.PassAsync(pause);
        await _ada.StartAsync();
        await _bob.StartAsync();
        await _ada.ConnectAsync(_bob);
    }

    private async Task AssertNoMarkerAsync(int paidResults = 0)
    {
        foreach (var peer in (TestPeer[])[_ada, _bob])
        {
            var backup = await peer.BackUpAsync();
            await peer.StopAsync();
            await ZipFile.ExtractToDirectoryAsync(new MemoryStream(backup), Path.Combine(peer.DataDirectory, "backup"));
        }

        // Paid results are encrypted, so no search would find them.
        Assert.Equal(paidResults, CountPaidResults(_ada) + CountPaidResults(_bob));
        Assert.Empty(ErasureTests.FindWords(_ada, _bob));
        Assert.DoesNotContain("zebra", Network.History.ToString());
    }
}
