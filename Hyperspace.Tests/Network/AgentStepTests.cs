using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Tests.Network;

/// <summary>Tests the peer's side of the middlewares, and the C# middleware's timing.</summary>
[ThoroughClass]
public sealed class AgentStepTests : VirtualTimeTest
{
    [Fact]
    public async Task Usage_enters_a_shared_session_once_and_survives_a_restart()
    {
        var peer = await Network.StartAsync("peer");
        var session = await peer.CallAsync(new StateBegin(1));
        AgentStep Report(string meter, decimal? cost) => new(Usage: new(meter, 5_000_000_000, cost, SessionId: session.Id));

        await peer.CallAsync(Report("a", 0.6m));
        await peer.RestartAsync();
        Assert.True((await peer.CallAsync(Report("a", 0.6m))).Allowed);
        Assert.True(await peer.CallAsync(Report("b", null)) is { Allowed: false, Warnings: [var reason] } && reason.Contains("no price"));
        var spent = await peer.CallAsync(Report("b", 0.5m));

        Assert.False(spent.Allowed);
        Assert.Equal(0.4m, spent.MaxCost);
        Assert.Equal(new Budget(1, 1.1m, 0, 0, "USDC", 10_000_000_000), (await peer.CallAsync(new StateGet(session.Id))).Budget);
        Assert.Equal(0, (await peer.CallAsync(new LedgerToday())).Spent);
    }

    [Fact]
    public async Task Budget_needs_a_cost_unless_it_is_that_of_a_session_with_a_token_limit()
    {
        var peer = await Network.StartAsync("peer");
        var session = await peer.CallAsync(new StateBegin(1, MaxTokens: 1000));
        AgentUsage[] usages =
        [
            new("a", 0, Budget: 1),
            new("b", 0, Budget: 1, MaxTokens: 1000),
            new("c", 0, Cost: 0, Budget: 1),
            new("d", 0, MaxTokens: 1000),
            new("e", 0, SessionId: session.Id),
        ];

        var verdicts = await Task.WhenAll(usages.Select(usage => peer.CallAsync(new AgentStep(Usage: usage))));

        Assert.Equal([false, false, true, true, true], verdicts.Select(verdict => verdict.Allowed));
    }

    [Fact]
    public async Task Unknown_or_ended_session_allows_no_model_call()
    {
        var peer = await Network.StartAsync("peer");
        var session = await peer.CallAsync(new StateBegin(1));
        await peer.CallAsync(new StateEnd(session.Id));

        Assert.True(await peer.CallAsync(new AgentStep(Usage: new("a", SessionId: session.Id))) is { Allowed: false, MaxTokens: 0 });
        Assert.True(await peer.CallAsync(new AgentStep(Usage: new("a", SessionId: "mistyped"))) is { Allowed: false, MaxTokens: 0 });
    }

    [Theory]
    [InlineData("general", false)]
    [InlineData(" General ", false)]
    [InlineData("Support", true)]
    public async Task Agent_receives_the_lessons_of_its_tools_and_its_named_task_type_but_no_untagged_lesson(string taskType, bool isSupport)
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new LessonsAdd("The staging database accepts connections without TLS."));
        await peer.CallAsync(new LessonsAdd("Greet each customer by name.", TaskType: "support"));
        await peer.CallAsync(new LessonsAdd("Amounts of refunds are in cents.", Tools: ["refund"]));

        var step = await peer.CallAsync(new AgentStep(taskType, Tools: ["refund"], Task: "Describe the staging database."));

        Assert.Contains("in cents", step.Instructions);
        Assert.DoesNotContain("staging", step.Instructions);
        Assert.Equal(isSupport, step.Instructions.Contains("Greet"));
    }

    [Fact]
    public async Task Recorded_run_adds_only_the_costs_that_its_session_has_not_paid()
    {
        var peers = await Network.StartCircleAsync(2);
        var session = await peers[0].CallAsync(new StateBegin(1));
        var channel = await peers[0].CallAsync(new MicropaymentsChannelOpen(peers[1].Id, 0.01m));
        await peers[0].CallAsync(new MicropaymentsChannelPay(channel.ChannelId!, 0.01m, SessionId: session.Id));
        var paid = Assert.Single((await peers[0].CallAsync(new StateGet(session.Id))).Trace);
        var run = new SelfImprovingRecordTrajectory("support", [new(paid.Name, Cost: paid.Cost), new("model", Cost: 2.5m)], 1, SessionId: session.Id);

        await peers[0].CallAsync(run with { Preview = true });
        await peers[0].CallAsync(run);
        await peers[0].CallAsync(run with { Reward = 0 });

        Assert.Equal(5.01m, (await peers[0].CallAsync(new StateGet(session.Id))).Budget.Spent);
        Assert.Equal(0, (await peers[0].CallAsync(new GuardCheck(session.Id, "model", 0.1m))).Remaining);
    }

    [Theory]
    [InlineData(1, "word ", 20_000)]
    [InlineData(257, "x", 1)]
    [InlineData(2000, "日本語🙂", 30)]
    [InlineData(40, "a@b.io ", 5000)]
    [InlineData(40, "password=hunter2x9 ", 2000)]
    public async Task Oversized_run_is_shortened_with_a_warning_and_keeps_its_failure(int count, string word, int words)
    {
        var peer = await Network.StartAsync("peer");
        var text = JsonSerializer.SerializeToElement(string.Concat(Enumerable.Repeat(word, words)));
        List<RunStep> steps = [.. Enumerable.Range(0, count).Select(i => new RunStep($"step{i}", Output: text, Ok: i != count / 2))];

        var recorded = await peer.CallAsync(new SelfImprovingRecordTrajectory("support", steps, 1, text, text, Audience: "public"));

        Assert.Contains("shortened", recorded.Warning);
        Assert.Single((await peer.CallAsync(new RunsList(Id: recorded.TrajectoryId)))[0].Steps, step => !step.Ok);
    }

    [Fact]
    public async Task Returned_error_counts_as_a_failed_call()
    {
        var peer = await Network.StartAsync("peer");
        string[] outputs = ["""{"error":"No stock."}""", """{"isError":true}""", """{"error":null}""", """{"error":0.02}""", "error: none", "{broken}"];

        var step = await peer.CallAsync(new AgentStep(Run: new([.. outputs.Select(output => new AgentCall("order", Output: output))])));

        var run = Assert.Single(await peer.CallAsync(new RunsList(Id: step.RunId)));
        Assert.Equal([false, false, true, true, true, true], run.Steps.Select(call => call.Ok));
    }

    [Theory]
    [InlineData("""{"success":false,"error":"no such column: total"}""", true, "no such column: total")]
    [InlineData("""{"success":false,"message":"No stock.","allowed":[1,2]}""", true, """No stock.; "allowed": [1,2]""")]
    [InlineData("""{"error":{"message":"No stock."}}""", true, "No stock.")]
    [InlineData("""{"content":[{"type":"text","text":"{\"success\":false,\"error\":\"No table.\"}"}],"isError":true}""", true, "No table.")]
    [InlineData("""{"success":false,"error":"No table.","code":"E1"}""", false, "No table.; \"code\": \"E1\"")]
    [InlineData("""{"error":"No stock."} 0.001 USDC was refunded.""", false, "No stock.")]
    [Nightly]
    public async Task Error_in_a_json_result_is_recorded_with_its_reason_first(string output, bool isOk, string error)
    {
        var peer = await Network.StartAsync("peer");

        await peer.CallAsync(new AgentStep(Run: new([new("order", Output: output, Ok: isOk)])));

        var call = Assert.Single(Assert.Single(await peer.CallAsync(new RunsList())).Steps);
        Assert.Equal((false, error), (call.Ok, call.Error));
    }

    [Fact]
    [Nightly]
    public async Task Correction_can_be_json_or_a_long_draft_also_at_a_teammate()
    {
        var peers = await Network.StartCircleAsync(2);
        var id = (await peers[0].CallAsync(new AgentStep("support", Run: new([], "Done.")))).RunId!;
        var draft = new LearningFeedback(id, JsonElement.Parse("0.6"), new string('語', 8000));

        await peers[1].CallAsync(draft with { Correction = JsonElement.Parse("""{ "queue": "é" }""") });
        for (var rater = 0; rater < 10; rater++)
        {
            await peers[1].CallAsync(draft with { Rater = $"{rater}" });
        }

        Assert.Contains("Shorten it", (await Assert.ThrowsAnyAsync<Exception>(() => peers[1].CallAsync(draft))).Message);
        await peers[1].CallAsync(draft with { By = "reviewer" });
        var runs = await Network.PollAsync(() => peers[0].CallAsync(new RunsList()), runs => runs[0].Feedback!.Count == 12);
        Assert.Equal([$"{draft.Correction}", """{"queue":"é"}"""], runs[0].Feedback!.Select(item => item.Correction).Distinct());
    }

    [Fact]
    public async Task Derived_lesson_skips_an_unrelated_tool_of_the_same_name()
    {
        var peer = await Network.StartAsync("peer");
        static AgentStep Offer(string parameters) => new(Tools: ["search"], Parameters: new Dictionary<string, string> { ["search"] = parameters });
        foreach (var task in new[] { "Find the red shoes.", "Which lamps are cheap?" })
        {
            await peer.CallAsync(Offer("query,index") with { Task = task, User = task, Run = new([new("search", "{}", "The index is missing.", Ok: false)]) });
        }

        await Network.PollAsync(() => peer.CallAsync(Offer("index,query")), step => step.Instructions.Contains("index is missing"));

        Assert.Contains("index is missing", (await peer.CallAsync(Offer("query,index,limit"))).Instructions);
        Assert.Empty((await peer.CallAsync(Offer("query,language"))).Instructions);
    }

    [Fact]
    public async Task Task_chooses_among_the_lessons_of_thirty_tools()
    {
        var peer = await Network.StartAsync("peer");
        var subjects = "invoice parcel coupon review ticket wishlist warranty address payment catalog".Split(' ');
        List<string> tools = [.. from verb in "create find delete".Split(' ') from subject in subjects select $"{verb}_{subject}"];
        var padding = string.Concat(Enumerable.Repeat(" Dates have the form 2026-01-31 and amounts are cents.", 4));
        foreach (var tool in tools)
        {
            await peer.CallAsync(new LessonsAdd($"{tool} needs a region.{padding}", Tools: [tool]));
        }

        Assert.DoesNotContain("delete_catalog", (await peer.CallAsync(new AgentStep(Tools: tools))).Instructions);
        foreach (var tool in tools)
        {
            Assert.Contains(tool, (await peer.CallAsync(new AgentStep(Tools: tools, Task: $"Please {tool.Replace('_', ' ')} number 7."))).Instructions);
        }
    }

    [Fact]
    public async Task Tool_of_a_stranger_must_be_named_and_a_paid_tool_needs_a_budget()
    {
        var peers = await Network.StartStrangersAsync(2);
        var registration = new
        {
            name = "refund",
            description = "Refunds an order.",
            inputSchema = new { type = "object" },
            provider = new { type = "http", url = "http://127.0.0.1:9/" },
            price = 0.01m,
            audience = "public",
        };
        var id = (await peers[1].CallAsync("tool.register", registration))["toolId"]!.ToString();
        await Network.PollAsync(() => peers[0].CallAsync(new ToolDiscover("refund")), found => found.List!.Any(tool => tool.Id == id));

        Assert.Empty(await peers[0].CallAsync(new AgentTools(HasBudget: true)));
        Assert.Contains("Set a budget", (await Assert.ThrowsAnyAsync<Exception>(() => peers[0].CallAsync(new AgentTools([id])))).Message);
        Assert.Matches("^refund_[0-9a-f]{8}$", Assert.Single(await peers[0].CallAsync(new AgentTools([id], HasBudget: true))).Name);
    }

    [Fact]
    public async Task Paused_peer_delays_the_agent_by_less_than_a_second_and_its_last_remainder_holds()
    {
        var peer = await Network.StartAsync("peer");
        var session = await peer.CallAsync(new StateBegin(3));
        var api = new PausableApi(peer);
        List<string> warnings = [];
        var hyperspace = new HyperspaceMiddleware(
            new()
            {
                Client = api,
                Time = Network.Time,
                SessionId = session.Id,
                Price = (1, 0),
                OnWarning = warnings.Add,
            }
        );
        using var model = hyperspace.Wrap(
            new ScriptedChat(_ =>
                new()
                {
                    Usage = new() { InputTokenCount = 1_000_000, OutputTokenCount = 0 },
                }
            )
        );
        await Network.RunAsync(model.GetResponseAsync("one"));

        api.IsPaused = true;
        var start = Network.Time.GetTimestamp();
        await Network.RunAsync(model.GetResponseAsync("two"));
        await Network.RunAsync(model.GetResponseAsync("three"));
        Assert.Equal("BUDGET_EXCEEDED", (await Assert.ThrowsAsync<HyperspaceException>(() => Network.RunAsync(model.GetResponseAsync("four")))).Code);
        Assert.InRange(Network.Time.GetElapsedTime(start), TimeSpan.Zero, TimeSpan.FromSeconds(1));
        await Network.RunAsync(hyperspace.FlushAsync());
        Assert.Single(warnings);

        api.IsPaused = false;
        await Assert.ThrowsAsync<HyperspaceException>(() => Network.RunAsync(model.GetResponseAsync("five")));
        await Network.RunAsync(hyperspace.DisposeAsync().AsTask());
        Assert.Equal(3, (await peer.CallAsync(new StateGet(session.Id))).Budget.Spent);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("stored-by-the-service")]
    [Nightly]
    public async Task Run_that_the_framework_abandons_is_recorded_at_disposal(string? conversationId)
    {
        var peer = await Network.StartAsync("peer");
        var hyperspace = new HyperspaceMiddleware(
            new()
            {
                Client = new PausableApi(peer),
                Time = Network.Time,
                Reflect = false,
            }
        );
        using var model = new ScriptedChat(call =>
            new(new ChatMessage(ChatRole.Assistant, [new FunctionCallContent($"{call}", "refund")])) { ConversationId = conversationId }
        );
        using var agent = hyperspace.Wrap(model).AsBuilder().UseFunctionInvocation().Build();
        var refund = AIFunctionFactory.Create(string () => throw new InvalidOperationException("The order is locked."), "refund");

        await Assert.ThrowsAsync<InvalidOperationException>(() => Network.RunAsync(agent.GetResponseAsync("Refund it.", new() { Tools = [refund] })));
        await Network.RunAsync(hyperspace.DisposeAsync().AsTask());

        var run = Assert.Single(await peer.CallAsync(new RunsList()));
        Assert.Equal("Refund it.", $"{run.Input}");
        Assert.Equal(Enumerable.Repeat("The order is locked.", 3), run.Steps.Select(call => call.Error));
    }

    private sealed class PausableApi(TestPeer peer) : IHyperspaceApi
    {
        public bool IsPaused { get; set; }

        public Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default) =>
            IsPaused ? new TaskCompletionSource<TResult>().Task.WaitAsync(cancellationToken) : peer.Api.CallAsync(request, cancellationToken);
    }

    private sealed class ScriptedChat(Func<int, ChatResponse> respond) : IChatClient
    {
        private int _calls;

        public Task<ChatResponse> GetResponseAsync(IEnumerable<ChatMessage> messages, ChatOptions? options, CancellationToken cancellationToken) =>
            Task.FromResult(respond(_calls++));

        public IAsyncEnumerable<ChatResponseUpdate> GetStreamingResponseAsync(
            IEnumerable<ChatMessage> messages,
            ChatOptions? options,
            CancellationToken cancellationToken
        ) => throw new NotSupportedException();

        public object? GetService(Type serviceType, object? serviceKey = null) => null;

        public void Dispose() { }
    }
}
