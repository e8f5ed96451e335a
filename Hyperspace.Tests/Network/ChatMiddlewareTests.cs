using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;
using ChatCompletionOptions = OpenAI.Chat.ChatCompletionOptions;

namespace Hyperspace.Tests.Network;

/// <summary>Tests the requests of the C# middleware. AdapterConformanceTests runs it with real peers.</summary>
public sealed class ChatMiddlewareTests : VirtualTimeTest
{
    private const string Prompt = "Reflect.";
    private readonly RecordingApi _api = new();
    private readonly ConcurrentQueue<string> _warnings = [];
    private Func<string, ChatOptions?, Task<ChatResponse>> _serve = (_, _) => Task.FromResult(Answer());

    private HyperspaceMiddleware Middleware => field ??= Create("triage");

    private IChatClient Model => Middleware.Wrap(new ScriptedChat(this));

    [Fact]
    public async Task Run_has_its_system_prompt_and_the_turns_that_the_provider_stores()
    {
        var first = await Model.GetResponseAsync("Hi.", new() { Instructions = "Ticket 1" });
        await Model.GetResponseAsync([new(ChatRole.User, [new DataContent(new byte[1], "image/png")])], new() { ConversationId = first.ConversationId });
        await Model.GetResponseAsync("Hi.", new() { Instructions = $"Ticket {string.Concat(Enumerable.Repeat("sk-secret1 ", 30_000))}2" });
        await Middleware.FlushAsync();

        var steps = _api.Requests.OfType<AgentStep>().Where(step => step.Run is null).ToList();
        Assert.Equal([true, true, false], steps.Select(step => step.Conversation == steps[0].Conversation));
        Assert.Matches(@"^Ticket\s+\[truncated: \d+ more characters]\s+2$", steps[2].SystemPrompt!.Replace("sk-secret1 ", ""));
        Assert.Equal(["Hi.", "Done.", "[image]"], _api.Runs.SelectMany(run => run.Turns ?? []).Select(turn => turn.Text));
    }

    [Fact]
    public async Task Run_lists_the_keys_of_only_its_own_calls()
    {
        var call = new ChatMessage(ChatRole.Assistant, [new FunctionCallContent("call_0", "find", new Dictionary<string, object?> { ["room"] = 12 })]);
        _serve = (text, _) => Task.FromResult(text.Length > 0 ? new ChatResponse(call) : Answer());
        var find = (AIFunction)Assert.Single(await Middleware.GetToolsAsync());
        foreach (var task in (string[])["One.", "Two."])
        {
            await Model.GetResponseAsync(task);
            var result = new FunctionResultContent("call_0", await find.InvokeAsync(new() { ["room"] = 12 }));
            await Model.GetResponseAsync([new(ChatRole.User, task), call, new(ChatRole.Tool, [result])]);
            await Middleware.FlushAsync();
        }

        Assert.Equal(_api.Requests.OfType<ToolInvoke>().Select(invoke => invoke.IdempotencyKey), _api.Runs.Select(run => Assert.Single(run.CallKeys!)));
    }

    [Fact]
    public async Task Overlapping_identical_calls_of_an_applications_loop_share_their_keys()
    {
        var call = new ChatMessage(ChatRole.Assistant, [new FunctionCallContent("call_0", "find", new Dictionary<string, object?>())]);
        _serve = (text, _) => Task.FromResult(text.Length > 0 ? new ChatResponse(call) : Answer());
        var find = (AIFunction)Assert.Single(await Middleware.GetToolsAsync());
        await Model.GetResponseAsync("One.");
        await Model.GetResponseAsync("Two.");
        await find.InvokeAsync([]);
        await find.InvokeAsync([]);

        await Middleware.FlushAsync();

        Assert.Equal([2, 2], _api.Runs.Select(run => run.CallKeys!.Count));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Overlapping_identical_calls_keep_their_own_keys(bool isWrapped)
    {
        var tools = await Middleware.GetToolsAsync();
        var options = new ChatOptions { Tools = isWrapped ? Middleware.WrapTools(tools) : tools };
        using var agent = new FunctionInvokingChatClient(Model);
        var results = 0;
        _serve = async (text, _) =>
        {
            if (text.Length > 0)
            {
                return new(new ChatMessage(ChatRole.Assistant, [new FunctionCallContent("call_0", "find")]));
            }

            // The second run begins and ends after the first run's call.
            await (results++ == 0 ? agent.GetResponseAsync("2", options) : Task.CompletedTask);
            return Answer();
        };

        await agent.GetResponseAsync("1", options);
        await Middleware.FlushAsync();

        var keys = _api.Requests.OfType<AgentStep>().OrderBy(step => step.Task).SelectMany(step => step.Run?.CallKeys ?? []);
        Assert.Equal(_api.Requests.OfType<ToolInvoke>().Select(invoke => invoke.IdempotencyKey), keys);
    }

    [Fact]
    public async Task Budget_above_the_tool_loop_is_rejected_before_any_call()
    {
        _serve = (_, _) => throw new InvalidOperationException("The model was called.");
        using var agent = Create("triage", maxTokens: 3000).Wrap(new FunctionInvokingChatClient(new ScriptedChat(this)));

        Assert.Contains("below function invocation", (await Assert.ThrowsAsync<HyperspaceException>(() => agent.GetResponseAsync("Hi."))).Message);
    }

    [Fact]
    public async Task Choices_share_the_budget()
    {
        _serve = (_, options) => Task.FromResult(new ChatResponse(new ChatMessage(ChatRole.Assistant, $"{options!.MaxOutputTokens}")));
        var patched = new ChatCompletionOptions();
#pragma warning disable SCME0001 // Patch is experimental.
        patched.Patch.Set("$.n"u8, 3);
#pragma warning restore SCME0001
        ChatOptions[] requests =
        [
            new() { RawRepresentationFactory = _ => patched },
            new() { RawRepresentationFactory = _ => new { CandidateCount = 3 } },
            new() { AdditionalProperties = new() { ["n"] = 3 } },
        ];

        foreach (var options in requests)
        {
            Assert.Matches("^99[0-9]$", (await Create("triage", maxTokens: 3000).Wrap(new ScriptedChat(this)).GetResponseAsync("Hi.", options)).Text);
        }
    }

    [Fact]
    public async Task Reasoning_that_only_the_total_includes_spends_the_budget()
    {
        _serve = (_, _) =>
            Task.FromResult(
                new ChatResponse
                {
                    Usage = new()
                    {
                        InputTokenCount = 10,
                        OutputTokenCount = 10,
                        TotalTokenCount = 10_000,
                    },
                }
            );
        using var model = Create("triage", maxTokens: 10_000).Wrap(new ScriptedChat(this));

        await model.GetResponseAsync("One.");

        Assert.Equal("BUDGET_EXCEEDED", (await Assert.ThrowsAsync<HyperspaceException>(() => model.GetResponseAsync("Two."))).Code);
    }

    [Fact]
    public async Task Budget_lowers_the_providers_own_limits()
    {
        ChatOptions sent = null!;
        _serve = (_, options) =>
        {
            sent = options!;
            return Task.FromResult(Answer());
        };
        using var model = Create("triage", maxTokens: 3000).Wrap(new ScriptedChat(this));
        var own = new ChatOptions { MaxOutputTokens = 10, RawRepresentationFactory = _ => new ChatCompletionOptions { MaxOutputTokenCount = 50_000 } };
        own.AdditionalProperties = new() { ["num_predict"] = -1 };

        await model.GetResponseAsync("Hi.", own);

        Assert.InRange(((ChatCompletionOptions)sent.RawRepresentationFactory!(model)!).MaxOutputTokenCount ?? 0, 2900, 3000);
        Assert.InRange((int)sent.AdditionalProperties!["num_predict"]!, 2900, 3000);
    }

    [Fact]
    public async Task Patched_limit_above_the_budget_is_rejected()
    {
        using var model = Create("triage", maxTokens: 3000).Wrap(new ScriptedChat(this));
        var raw = new ChatCompletionOptions();
#pragma warning disable SCME0001 // Patch is experimental.
        raw.Patch.Set("$.max_tokens"u8, 50_000);
#pragma warning restore SCME0001

        var error = await Assert.ThrowsAsync<HyperspaceException>(() => model.GetResponseAsync("Hi.", new() { RawRepresentationFactory = _ => raw }));

        Assert.Equal("BUDGET_EXCEEDED", error.Code);
    }

    [Fact]
    public async Task Run_continues_after_a_hosted_approval_and_an_unknown_function_until_an_error()
    {
        var approval = new ToolApprovalRequestContent("1", new McpServerToolCallContent("1", "query", "db"));
        var outputs = new Queue<AIContent>([approval, new FunctionCallContent("2", "missing"), new ErrorContent("Down.")]);
        _serve = (_, _) => Task.FromResult(new ChatResponse(new ChatMessage(ChatRole.Assistant, [outputs.Dequeue()])));
        using var agent = new FunctionInvokingChatClient(Model);

        var first = await agent.GetResponseAsync("Count.");
        await agent.GetResponseAsync([new(ChatRole.User, "Count."), .. first.Messages, new(ChatRole.User, [approval.CreateResponse(true)])]);
        await Middleware.FlushAsync();

        Assert.True(Assert.Single(_api.Runs) is { Crashed: true, Calls: [{ Name: "missing", Ok: false }] });
    }

    [Fact]
    public async Task Structured_answer_excludes_commentary()
    {
        _serve = (_, _) => Task.FromResult(new ChatResponse([new(ChatRole.Assistant, "Counting."), new(ChatRole.Assistant, """{"data":1}""")]));

        await Model.GetResponseAsync<int>("Count.");
        await Middleware.FlushAsync();

        Assert.Equal("""{"data":1}""", Assert.Single(_api.Runs).Structured?.Json);
    }

    [Fact]
    public async Task Feedback_after_a_handoff_rates_the_agent_of_its_middleware()
    {
        var routed = await Model.GetResponseAsync("Route it.");
        var answered = await Create("billing").Wrap(new ScriptedChat(this)).GetResponseAsync("Answer it.");

        await Middleware.FeedbackAsync(new ChatResponse([.. routed.Messages, .. answered.Messages]), new(false));

        Assert.Equal(Middleware.GetRun(routed).RunId, Assert.Single(_api.Requests.OfType<LearningFeedback>()).RunId);
    }

    [Fact]
    public async Task Failed_call_is_a_crash_unless_it_is_repeated()
    {
        var failures = 2;
        _serve = (_, _) => failures-- > 0 ? throw new IOException() : Task.FromResult(Answer());

        await Assert.ThrowsAsync<IOException>(() => Model.GetResponseAsync("Lost."));
        await Assert.ThrowsAsync<IOException>(() => Model.GetResponseAsync("Repeated."));
        await Model.GetResponseAsync("Repeated.");
        await Middleware.FlushAsync();

        Assert.Equal([false, true], _api.Runs.Select(run => run.Crashed).Order());
    }

    [Fact]
    public async Task Failure_of_a_hosted_tool_is_recorded()
    {
        AIContent[] contents = [new McpServerToolCallContent("1", "query", "db"), new McpServerToolResultContent("1") { Outputs = [new ErrorContent("No.")] }];
        _serve = (_, _) => Task.FromResult(new ChatResponse(new ChatMessage(ChatRole.Assistant, contents)));

        await Model.GetResponseAsync("Count.");
        await Middleware.FlushAsync();

        Assert.Contains(_api.Requests, request => request is AgentStep { Tools: ["query"], Run.Calls: [{ Ok: false, Output: "No." }] });
    }

    [Fact]
    public async Task Idle_middleware_reflects_with_known_options_and_goes_on_after_an_error()
    {
        await Model.GetResponseAsync(
            "Hi.",
            new()
            {
                AdditionalProperties = new() { ["store"] = false, ["novel"] = 1 },
            }
        );
        await Middleware.FlushAsync();
        _serve = (_, options) => throw new IOException(string.Concat(options!.AdditionalProperties!.Keys));
        _api.Prompts = 2;

        var ended = await Network.PollAsync(() => Task.FromResult(_api.Requests.OfType<LearningEndReflection>().ToList()), all => all.Count == 2);

        Assert.All(ended, end => Assert.Equal("store", end.Error));
        Assert.Equal([true, false, true], _api.Requests.OfType<LearningBeginReflection>().Select(poll => poll.Background).Take(3));
    }

    [Fact]
    public async Task Stream_that_fails_beside_a_reflection_in_a_shared_context_is_repeated()
    {
        await Model.GetResponseAsync("Hi.");
        await Middleware.FlushAsync();
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var reflection = new TaskCompletionSource<ChatResponse>();
        _serve = (text, _) =>
        {
            started.TrySetResult();
            return text != Prompt && reflection.TrySetResult(Answer()) ? throw new IOException("Context size has been exceeded.") : reflection.Task;
        };
        _api.Prompts = 1;
        var flushed = Middleware.FlushAsync();
        await started.Task;

        Assert.Equal("Done.", (await Model.GetStreamingResponseAsync("More.").ToChatResponseAsync()).Text);
        await flushed;
    }

    [Fact]
    public async Task Cached_lessons_last_an_hour_and_spare_a_control_and_waiting_runs_are_sent_without_a_flush()
    {
        _api.Hangs = 1;
        Assert.Single((await AskAsync("First.")).Lessons);
        _api.HoldsOut = true;
        await AskAsync("Control.");
        await Network.RunAsync(Middleware.FlushAsync());
        _api.Hangs = int.MaxValue;

        Assert.Single((await AskAsync("Cached.")).Lessons);
        Assert.True((await AskAsync("Control.")).HeldOut);
        await Network.PassAsync(TimeSpan.FromHours(1));
        Assert.Empty((await AskAsync("Expired.")).Lessons);
        Assert.Single(_warnings);
        _api.Hangs = 0;
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Equal([0.1, 0.1, 0, 0, 0], _api.Runs.Select(run => run.Exposure!.Share));
    }

    [Fact]
    public async Task Hanging_process_warns_once_and_a_later_outage_warns_again()
    {
        await AskAsync("First.");
        for (var round = 0; round < 8; round++)
        {
            await Network.RunAsync(Middleware.FlushAsync());
            _api.Hangs = 1;
            await AskAsync("Delayed.");
            await Network.RunAsync(Middleware.FlushAsync());
            await AskAsync("Answered.");
        }

        Assert.Single(_warnings);
        _api.Hangs = int.MaxValue;
        await AskAsync("Unanswered.");
        await Network.PassAsync(TimeSpan.FromSeconds(50));

        Assert.Equal(2, _warnings.Count);
    }

    private async Task<RunInfo> AskAsync(string task) => Middleware.GetRun(await Network.RunAsync(Model.GetResponseAsync(task)));

    private static ChatResponse Answer() => new(new ChatMessage(ChatRole.Assistant, "Done.")) { ConversationId = $"resp_{Guid.NewGuid()}" };

    private HyperspaceMiddleware Create(string taskType, long? maxTokens = null) =>
        new(
            new()
            {
                Client = _api,
                Time = Network.Time,
                TaskType = taskType,
                MaxTokens = maxTokens,
                OnWarning = _warnings.Enqueue,
            }
        );

    private sealed class RecordingApi : IHyperspaceApi
    {
        public ConcurrentQueue<object> Requests { get; } = [];

        /// <summary>The number of the next requests that receive no response.</summary>
        public int Hangs { get; set; }

        public bool HoldsOut { get; set; }

        public int Prompts { get; set; }

        public IEnumerable<EndedRun> Runs => Requests.OfType<AgentStep>().Select(step => step.Run).OfType<EndedRun>();

        public Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default)
        {
            if (Hangs > 0)
            {
                Hangs--;
                return new TaskCompletionSource<TResult>().Task.WaitAsync(cancellationToken);
            }

            Requests.Enqueue(request);
            object? reply = (object)request switch
            {
                AgentStep { Run: { } run } => new AgentGuidance("", true, [], RunId: run.Id),
                AgentStep => new AgentGuidance("A lesson.", true, [], SessionId: "session", Exposure: new(HoldsOut ? [] : ["lesson"], HoldsOut, Share: 0.1)),
                AgentTools => JsonSerializer.Deserialize<TResult>("""[{ "Id": "peer/find", "Name": "find", "Description": "" }]"""),
                ToolInvoke => JsonSerializer.Deserialize<TResult>("""{ "Ok": true, "Content": "Found.", "Blocks": [] }"""),
                LearningBeginReflection => new ReflectionRequest("id", Prompts-- > 0 ? Prompt : null, 100, null),
                _ => null,
            };
            return Task.FromResult((TResult)reply!);
        }
    }

    private sealed class ScriptedChat(ChatMiddlewareTests test) : IChatClient
    {
        public Task<ChatResponse> GetResponseAsync(IEnumerable<ChatMessage> messages, ChatOptions? options, CancellationToken cancellationToken) =>
            test._serve(messages.Last().Text, options);

        public async IAsyncEnumerable<ChatResponseUpdate> GetStreamingResponseAsync(
            IEnumerable<ChatMessage> messages,
            ChatOptions? options,
            [EnumeratorCancellation] CancellationToken cancellationToken
        )
        {
            yield return new(ChatRole.Assistant, (await GetResponseAsync(messages, options, cancellationToken)).Text);
        }

        public object? GetService(Type serviceType, object? serviceKey = null) => null;

        public void Dispose() { }
    }
}
