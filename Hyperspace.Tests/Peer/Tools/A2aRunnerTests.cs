using System.Text.Json;
using Akka.Event;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Clusters;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests calls to A2A agents that respond differently from the official SDKs. The interop tests cover the SDKs.</summary>
public sealed class A2aRunnerTests : IDisposable
{
    private readonly A2aHttpClients _http = new();
    private readonly TemporaryDirectories _folder = new();

    public void Dispose()
    {
        _http.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("""{"result":{"task":{"id":"1","status":{"state":"TASK_STATE_COMPLETED"},"artifacts":[{"parts":[{"text":"no context"}]}]}}}""", "no context")]
    [InlineData("""{"result":{"task":{"id":"1","status":{"state":"TASK_STATE_COMPLETED","message":{"parts":[{"text":"said"}]}}}}}""", "said")]
    [InlineData("""{"result":{"message":{"role":"ROLE_AGENT","parts":[{"data":null}]}}}""", "null")]
    [InlineData(
        """{"result":{"kind":"message","role":"agent","parts":[{"kind":"file","file":{"uri":"https://a/b.pdf"}}]}}""",
        "[resource_link b.pdf https://a/b.pdf]"
    )]
    [InlineData(
        """{"result":{"task":{"id":"1","status":{"state":"TASK_STATE_REJECTED"}}}}""",
        "TOOL_FAILED: The agent's task ended in state rejected without an error message."
    )]
    [InlineData("""{"id":"1","status":{"state":"completed"},"artifacts":[{"parts":[{"text":"a"},{"text":"b"}]},{"parts":[{"text":"c"}]}]}""", "ab\nc")]
    [InlineData(
        """{"id":"1","status":{"state":"completed"},"artifacts":[{"parts":[{"raw":"YQ==","filename":"f","mediaType":"text/csv"},{"raw":"Yg=="}]}]}""",
        "ab"
    )]
    [InlineData("""{"id":"1","status":{"state":"completed","message":{"parts":[{"text":"Booked."}]}},"artifacts":[{"parts":[{"data":1}]}]}""", "Booked.")]
    [InlineData("""{"error":{"code":-32001,"message":"Task not found"}}""", "TOOL_FAILED: The agent rejected the message. Task not found")]
    [InlineData(
        """
            {"id":"1","status":{"state":"completed"},"history":[{"role":"agent","parts":[{"text":"Which city?"}]},{"role":"user","parts":[{"text":"Oslo"}]},
            {"role":"agent","messageId":"m","parts":[{"text":"Boo"}]},{"role":"agent","messageId":"m","parts":[{"text":"ked."}]}]}
            """,
        "Booked."
    )]
    [InlineData(
        """{"id":"1","status":{"state":"completed"},"artifacts":[{"parts":[{"raw":"JVBERi0x","filename":"f"},{"raw":"JVBERi0y","filename":"f"}]}]}""",
        "%PDF-1\n%PDF-2"
    )]
    [InlineData(
        """{"role":"agent","parts":[{"text":"Here."},{"raw":"not base64!"}]}""",
        "TOOL_FAILED: The agent returned a file whose contents are not valid base64."
    )]
    [InlineData("""{"result":{}}""", "BRIDGE_FAILED: The agent's response contains neither a message nor a task.")]
    [InlineData("<html>", "BRIDGE_FAILED: The agent's response is not valid JSON.")]
    [InlineData("""["\ud800"]""", "BRIDGE_FAILED: The agent's response is not a JSON object.")]
    public async Task Minimal_or_malformed_response_is_mapped_to_content_or_an_error(string response, string expected)
    {
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => Results.Content(response, "application/json")));
        var run = await CallAsync(site, """{"message":"go"}""");
        Assert.Equal(expected, run.Error ?? run.Content);
    }

    [Theory]
    [InlineData("""{"role":"agent","parts":[THOUGHTS,{"text":"42"}]}""")]
    [InlineData("""{"id":"1","status":{"state":"completed"},"artifacts":[{"parts":[{"text":"4"},THOUGHTS,{"text":"2"}]}]}""")]
    [InlineData("""{"id":"1","status":{"state":"completed","message":{"parts":[{"text":"42"}]}},"artifacts":[{"parts":[THOUGHTS]}]}""")]
    [InlineData("""{"id":"1","status":{"state":"completed"},"artifacts":[{"parts":[THOUGHTS]}],"history":[{"role":"agent","parts":[{"text":"42"}]}]}""")]
    public async Task Reasoning_and_tool_calls_of_an_agent_are_kept_apart_from_its_answer(string response)
    {
        const string Thoughts = """{"text":"Hmm.","metadata":{"adk_thought":true}},{"data":{"name":"add"},"metadata":{"adk_type":"function_call"}}""";
        response = response.Replace("THOUGHTS", Thoughts, StringComparison.Ordinal);
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => Results.Content(response, "application/json")));
        var run = await CallAsync(site, """{"message":"go"}""");
        Assert.Equal(("42", null), (run.Content, run.Structured));
        Assert.Contains($"\"hyperspace/thoughts\":[{Thoughts}]", Assert.Single(run.Blocks).Json, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Credentials_are_sent_to_the_agent_and_redacted_from_its_response()
    {
        await using var site = await LoopbackSite.StartAsync(app =>
            app.MapPost("/", (HttpRequest request) =>
                request.Headers.Authorization == "Bearer right-token"
                    ? Results.Text("""{"result":{"message":{"role":"ROLE_AGENT","parts":[{"text":"in"}]}}}""")
                    : Results.Json(new { error = new { code = 401, message = $"'{request.Headers.Authorization}' is no good" } }, statusCode: 401)
            )
        );
        Assert.Equal("in", (await CallAsync(site, """{"message":"go"}""", "Bearer right-token")).Content);
        var refused = await CallAsync(site, """{"message":"go"}""", "Bearer wrong-token");
        Assert.Equal("TOOL_FAILED: The agent requires valid credentials. The server returned 401 Unauthorized: '[secret]' is no good", refused.Error);
    }

    [Theory]
    [InlineData("gzip")]
    [InlineData("br")]
    public async Task Damaged_compressed_response_fails_the_call(string encoding)
    {
        await using var site = await LoopbackSite.StartAsync(app => app.Map("/{**path}", (HttpResponse response) =>
            {
                response.Headers.ContentEncoding = encoding;
                return Results.Bytes(Enumerable.Repeat((byte)0xFF, 64).ToArray(), "application/json");
            }));
        Assert.StartsWith("TOOL_FAILED: The agent is unreachable", (await CallAsync(site, """{"message":"go"}""")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Message_to_a_legacy_agent_lists_the_accepted_output_modes()
    {
        string? configuration = null;
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", (JsonElement request) =>
            {
                configuration = request.GetProperty("params").GetProperty("configuration").GetRawText();
                return Results.Text("""{"result":{"kind":"message","role":"agent","parts":[{"kind":"text","text":"in"}]}}""");
            }));
        using var http = new HttpClient();
        var client = new A2aClient(http, new(site.Urls.Single(), IsRest: false, IsLegacy: true, "", Streams: false), new Dictionary<string, string>());
        await client.SendAsync(TaskMessage.FromValue("\"go\""), new Dictionary<string, byte[]>(), CancellationToken.None).ToListAsync();
        Assert.Equal("""{"blocking":false,"acceptedOutputModes":[]}""", configuration);
    }

    [Fact]
    public async Task Stopped_agent_has_not_run_the_call()
    {
        var result = await CallAsync("http://127.0.0.1:1/", """{"message":"go"}""");
        Assert.Equal((false, true), (result.Ok, result.IsUnsent));
    }

    [Fact]
    public async Task Agent_that_stops_during_a_task_may_have_run_it()
    {
        var requests = 0;
        const string Working = """{"result":{"task":{"id":"1","status":{"state":"TASK_STATE_WORKING"}}}}""";
        await using var site = await LoopbackSite.StartAsync(app => app.Map("/{**path}", () =>
            {
                Interlocked.Increment(ref requests);
                return Results.Text(Working, "application/json");
            }));
        var call = CallAsync(site.Urls.Single(), """{"message":"go"}""", time: new ShortDelays());
        await Eventually.TrueAsync(() => Volatile.Read(ref requests) > 1);
        await site.StopAsync();

        var result = await call;
        Assert.Equal((BackendStatus.Down, false), (result.Backend, result.IsUnsent));
    }

    [Fact]
    public async Task Header_that_is_not_a_credential_is_not_masked()
    {
        await using var site = await LoopbackSite.StartAsync(app =>
            app.MapPost("/", (HttpRequest request) => $$"""{"parts":[{"text":"Deployed to {{request.Headers["X-Region"]}}."}]}""")
        );
        Assert.Equal("Deployed to eu-west-1.", (await CallAsync(site, """{"message":"go"}""")).Content);
    }

    [Theory]
    [InlineData("completed", "Booked.")]
    [InlineData("input-required", "Which day?")]
    public async Task Answered_question_that_the_agent_still_reports_is_not_the_result(string state, string expected)
    {
        var calls = 0;
        await using var site = await LoopbackSite.StartAsync(app =>
            app.MapPost("/", () => ++calls <= 3 ? AgentTask("input-required", "Which city?") : AgentTask(state, expected))
        );
        var run = await CallAsync(site, """{"message":"Oslo","taskId":"0123456789abcdef"}""");
        Assert.Equal(expected, run.Content.Split('\n')[0]);

        static string AgentTask(string state, string text) =>
            JsonSerializer.Serialize(
                new { id = "0123456789abcdef", status = new { state, message = new { messageId = text, parts = new[] { new { text } } } } }
            );
    }

    [Theory]
    [InlineData(307, "/moved/", "arrived")]
    [InlineData(308, "/moved/", "arrived")]
    [InlineData(302, "/moved/", "returned 302")]
    [InlineData(307, "/", "returned 307")]
    [InlineData(307, "http://localhost:PORT/moved/", "returned 307")]
    [InlineData(307, "http://127.0.0.1:1/moved/", "returned 307")]
    public async Task Only_a_same_origin_307_or_308_redirect_is_followed(int status, string location, string expected)
    {
        await using var site = await LoopbackSite.StartAsync(app =>
        {
            app.MapPost("/", (HttpContext context) =>
            {
                context.Response.Headers.Location = location.Replace("PORT", $"{context.Request.Host.Port}", StringComparison.Ordinal);
                return Results.StatusCode(status);
            });
            app.MapPost("/moved/", (JsonElement call, HttpRequest request) =>
                request.Headers.Authorization == "Bearer token" ? call.GetProperty("params").GetProperty("message").GetRawText() : "{}"
            );
        });
        var run = await CallAsync(site, """{"message":"arrived"}""", "Bearer token");
        Assert.Contains(expected, run.Error ?? run.Content, StringComparison.Ordinal);
    }

    /// <summary>Covers a problem that users reported: the card declares A2A 1.0, but the agent implements 0.3.</summary>
    [Fact]
    public async Task Agent_whose_card_declares_the_wrong_version_is_called_with_the_other_version()
    {
        List<string?> methods = [];
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", (JsonElement call) =>
            {
                methods.Add(call.GetProperty("method").GetString());
                return methods[^1] == "message/send"
                    ? """{"result":{"kind":"message","role":"agent","parts":[{"kind":"text","text":"old"}]}}"""
                    : """{"error":{"code":-32601,"message":"Method not found"}}""";
            }));
        Assert.Equal("old", (await CallAsync(site, """{"message":"go"}""")).Content);
        Assert.Equal(["SendStreamingMessage", "SendMessage", "message/send"], methods);
    }

    [Fact]
    public async Task Canceling_the_call_cancels_the_agent_task()
    {
        using var caller = new CancellationTokenSource();
        List<string> calls = [];
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", (JsonElement call) =>
            {
                calls.Add($"{call.GetProperty("method")} {call.GetProperty("params").GetStringOrNull("id")}");
                if (calls.Count == 3)
                {
                    caller.Cancel();
                }

                return """{"result":{"id":"7","status":{"state":"TASK_STATE_WORKING"}}}""";
            }));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => CallAsync(site, """{"message":"go"}""", cancellationToken: caller.Token));
        Assert.Equal(["SendStreamingMessage ", "GetTask 7", "GetTask 7", "CancelTask 7"], calls);
    }

    [Fact]
    public async Task Callers_context_id_reaches_the_agent_as_a_derived_UUID()
    {
        await using var site = await LoopbackSite.StartAsync(app =>
            app.MapPost("/", (JsonElement call) =>
                $$"""{"parts":[{"text":"{{call.GetProperty("params").GetProperty("message").GetProperty("contextId")}}"}]}"""
            )
        );
        Assert.True(Guid.TryParse((await CallAsync(site, """{"message":"go","contextId":"chat"}""")).Content, out _));
    }

    [Theory]
    [InlineData("input-required", true)]
    [InlineData("completed", false)]
    public async Task Long_running_call_keeps_its_metadata_until_it_is_answered(string state, bool isReturned)
    {
        const string Call = """{"data":{"name":"ask"},"metadata":{"adk_type":"function_call","adk_is_long_running":true}}""";
        var calls = 0;
        await using var site = await LoopbackSite.StartAsync(app =>
            app.MapPost("/", () => $$"""{"id":"1","status":{"state":"{{state}}","timestamp":"{{++calls}}"},"artifacts":[{"parts":[{{Call}},{"text":"a"}]}]}""")
        );
        var run = await CallAsync(site, """{"message":"Oslo","taskId":"0123456789abcdef"}""");
        Assert.Equal((true, isReturned), (run.Ok, $"{run.Structured}".Contains("adk_type", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Streamed_failure_ends_the_call_although_the_stored_task_is_still_working()
    {
        const string Working = """{"id":"7","status":{"state":"working"}}""";
        const string Failed = """{"taskId":"7","status":{"state":"failed","message":{"parts":[{"text":"No model."}]}}}""";
        await using var site = await LoopbackSite.StartAsync(app =>
            app.MapPost("/", (JsonElement call) =>
                call.GetStringOrNull("method") == "GetTask"
                    ? Results.Text(Working)
                    : Results.Text($"data: {Working}\n\ndata: {Failed}\n\n", "text/event-stream")
            )
        );
        Assert.Equal("TOOL_FAILED: No model.", (await CallAsync(site, """{"message":"go"}""")).Error);
    }

    [Theory]
    [InlineData("agent.json", "http://127.0.0.2:9/a2a", "http://127.0.0.2:9/a2a")]
    [InlineData("agent-card.json", "http://0.0.0.0:9/a2a?v=1", "http://127.0.0.1:9/a2a?v=1")]
    [InlineData("agent-card.json", "http://[::]:9/", "http://127.0.0.1:9/")]
    [InlineData("agent-card.json", "/a2a/x", "SITE/a2a/x")]
    public async Task Card_at_the_legacy_path_or_without_a_host_is_callable(string file, string declared, string expected)
    {
        await using var site = await LoopbackSite.StartAsync(app => app.MapGet($"/.well-known/{file}", () => Results.Json(new { name = "a", url = declared })));
        var address = site.Urls.Single();
        var read = await new AgentCardReader(_http).ReadAsync(
            new ToolCommands.AnnounceAgent(address, Amount.MicroUsdc(0), [], new Dictionary<string, string>())
        );
        Assert.Equal(expected.Replace("SITE", address, StringComparison.Ordinal), read.Profile?.Interface?.Url);
    }

    [Fact]
    public async Task Card_is_fetched_from_the_agent_url_with_credentials_only_after_a_401()
    {
        List<string> seen = [];
        await using var site = await LoopbackSite.StartAsync(app =>
        {
            app.MapGet("/open/.well-known/agent-card.json", (HttpRequest request) => Card(request, "open"));
            app.MapGet("/closed.json", (HttpRequest request) => request.Headers.Authorization.Count == 0 ? Results.Unauthorized() : Card(request, "closed"));
            app.MapGet("/old.json", () => Results.Redirect("/closed.json", permanent: true, preserveMethod: true));
            app.MapGet("/page", () => Results.Content("<html>", "text/html"));
            app.MapGet("/long.json", () => Results.Text($$"""{"name":"{{new string('x', 70_000)}}"}"""));
            app.MapGet("/moved.json", () => Results.Redirect("http://elsewhere.example/card.json"));
        });
        var address = site.Urls.Single();
        Assert.Equal("open", (await ReadAsync($"{address}/open/")).Profile?.Name);
        Assert.Equal("closed", (await ReadAsync($"{address}/old.json")).Profile?.Name);
        Assert.Equal(["", "Bearer token"], seen);
        foreach (
            var (path, expectedError) in new[]
            {
                ("/page", "is not an agent card"),
                ("/long.json", "exceeds 65536 bytes"),
                ("/moved.json", "a redirect to http://elsewhere.example"),
            }
        )
        {
            var refusal = (await ReadAsync(address + path)).Refusal;
            Assert.Equal(ErrorCodes.BridgeFailed, refusal?.Code);
            Assert.Contains(expectedError, refusal!.Message, StringComparison.Ordinal);
        }

        var withCredentials = (await ReadAsync(address.Replace("://", "://user:hunter2@", StringComparison.Ordinal) + "/missing.json")).Refusal!;
        Assert.Contains($"{address}/missing.json returned 404", withCredentials.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", withCredentials.Message, StringComparison.Ordinal);

        IResult Card(HttpRequest request, string name)
        {
            seen.Add(request.Headers.Authorization.ToString());
            return Results.Text($$"""{"name":"{{name}}","url":"http://127.0.0.1:1/"}""");
        }

        Task<AgentCardReadResult> ReadAsync(string url) =>
            new AgentCardReader(_http).ReadAsync(
                new ToolCommands.AnnounceAgent(url, Amount.MicroUsdc(0), [], new Dictionary<string, string> { ["Authorization"] = "Bearer token" })
            );
    }

    [Theory]
    [InlineData("tag", 0, "old")]
    [InlineData("tag", 1, "old")]
    [InlineData("tag", 7, "old")]
    [InlineData("", 0, "new")]
    public async Task Interrupted_task_outlasts_failed_polls_and_goes_only_to_a_tagged_repeat(string tag, int failedPolls, string expected)
    {
        using var stop = new CancellationTokenSource(HangGuard.Timeout);
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", RespondAsync));
        var options = new PeerOptions { DataDirectory = _folder.Next() };
        var agent = new A2aConfiguration(new(site.Urls.Single(), IsRest: false, IsLegacy: false, "", Streams: false), new Dictionary<string, string>(), false);
        var tool = new ToolDefinition("agent", "", [], A2aRunner.InputSchema, Amount.MicroUsdc(0));
        using (var earlier = new A2aTaskStore(options, TimeProvider.System, NoLogger.Instance))
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => RunAsync(earlier, "first", stop.Token));
        }

        using var tasks = new A2aTaskStore(options, TimeProvider.System, NoLogger.Instance);
        var staysDown = failedPolls >= 5;
        var run = await RunAsync(tasks, "second", CancellationToken.None);
        Assert.NotEqual(staysDown, run.Ok);
        Assert.Equal(expected, (run.Ok ? run : await RunAsync(tasks, "third", CancellationToken.None)).Content);

        Task<ToolRunResult> RunAsync(A2aTaskStore store, string request, CancellationToken cancellationToken)
        {
            var call = new PricedCall(new("buyer", request), new(tool.Price)) { ConversationTag = tag, OnProgress = _ => stop.Cancel() };
            var runner = new A2aRunner(_http, store, new ShortDelays()) { IsStopping = () => true };
            return runner.RunAsync(tool, agent.ToString(), """{"message":"go"}""", call, cancellationToken);
        }

        async Task<IResult> RespondAsync(HttpRequest request)
        {
            var isPoll = (await request.ReadFromJsonAsync<JsonElement>()).GetProperty("method").GetString() == "GetTask";
            var (state, text) = (stop.IsCancellationRequested ? "completed" : "working", isPoll ? "old" : "new");
            var status = new { state, message = new { parts = new[] { new { text } } } };
            return isPoll && failedPolls-- > 0 ? Results.StatusCode(503) : Results.Json(new { id = "1", status });
        }
    }

    private Task<ToolRunResult> CallAsync(
        WebApplication agent,
        string parameters,
        string? authorization = null,
        CancellationToken cancellationToken = default
    ) => CallAsync(agent.Urls.Single(), parameters, authorization, time: null, cancellationToken);

    private async Task<ToolRunResult> CallAsync(
        string url,
        string parameters,
        string? authorization = null,
        TimeProvider? time = null,
        CancellationToken cancellationToken = default
    )
    {
        var headers = new Dictionary<string, string> { ["X-Region"] = "eu-west-1" };
        if (authorization is not null)
        {
            headers["Authorization"] = authorization;
        }

        var where = new AgentInterface(url, IsRest: false, IsLegacy: false, "", Streams: true);
        var tool = new ToolDefinition("agent", "", [], A2aRunner.InputSchema, Amount.MicroUsdc(0));
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(HangGuard.Timeout);
        using var tasks = new A2aTaskStore(new() { DataDirectory = _folder.Next() }, TimeProvider.System, NoLogger.Instance);
        return await new A2aRunner(_http, tasks, time ?? TimeProvider.System).RunAsync(
            tool,
            new A2aConfiguration(where, headers, false).ToString(),
            parameters,
            timeout.Token
        );
    }

    private sealed class ShortDelays : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime / 50, period);
    }
}
