using System.Net;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Net.ServerSentEvents;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests a peer as an Agent Protocol server. An agent on another peer executes the runs.</summary>
[ThoroughClass]
public sealed class AgentProtocolTests : RealTimeTest
{
    private TaskAgent _agent = null!;
    private HttpClient _http = null!;

    private Uri Url => new(Network.Peers[0].Process.Api, "agent-protocol/");

    public override async Task InitializeAsync()
    {
        await Network.StartCircleAsync(2);
        var worker = Network.Peers[1];
        _agent = await TaskAgent.ServeAsync(worker, "shout", Shout, price: 0.01);
        _http = new HttpClient { BaseAddress = Url };
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", await TokenAsync());
        _http.DefaultRequestHeaders.Accept.Add(new MediaTypeWithQualityHeaderValue("application/json"));
    }

    public override async Task DisposeAsync()
    {
        _http.Dispose();
        await _agent.DisposeAsync();
        await base.DisposeAsync();
    }

    [ThoroughFact]
    [Partner("LangGraph SDK")]
    public async Task LangGraph_client_runs_threads_and_stores_items()
    {
        var missing = await NpmFolder.InstallAsync("agent-protocol");
        Skip.If(missing is not null, missing);
        var seen = await NpmFolder.RunScriptAsync("agent-protocol", "client.mjs", Url.ToString(), await TokenAsync(), "shout");
        var failed = seen["failed"]!.GetValue<string>();
        Assert.Contains("The archive is closed.", failed, StringComparison.Ordinal);
        seen.AsObject().Remove("failed");
        var expected = JsonNode.Parse(
            """
            {
              "agent": ["shout", true, "shout"],
              "waited": ["human: hello", "ai: HELLO"],
              "run": [true, "success", 2],
              "streamed": ["metadata", "human: again", "updates", "ai: AGAIN after 2"],
              "runs": 2,
              "history": [4, 2, 0],
              "copy": [4, 1],
              "busy": ["busy", 409],
              "joined": ["metadata", "I am reading.", "CANCELED"],
              "cancelled": "interrupted",
              "alone": ["human: alone", "ai: ALONE"],
              "gone": [404, 404],
              "item": ["blue", null],
              "found": ["blue"],
              "asked": ["bob"],
              "namespaces": [["users", "bob"]],
              "raced": 1,
              "filtered": ["c", "b"],
              "wildcard": [["scores", "a"]],
              "expired": ["c", "b", "a"],
              "traced": ["metadata", "tasks", "task", "on_chain_start", "tasks", "task_result", "checkpoints", "on_chain_stream", "on_chain_end"],
              "instances": ["system: Be loud.", "ai: Yes.", "tool: Dry.", "human: hi", "ai: HI after 3"],
              "byGraph": [true, 1, 0, 1, 0]
            }
            """
        )!;
        Assert.Equal(expected.ToJsonString(), seen.ToJsonString());
    }

    [ThoroughFact]
    [Nightly]
    public async Task LangGraph_client_streams_thread_events()
    {
        var missing = await NpmFolder.InstallAsync("agent-protocol");
        Skip.If(missing is not null, missing);
        var seen = await NpmFolder.RunScriptAsync("agent-protocol", "stream.mjs", Url.ToString(), await TokenAsync(), "shout");
        var expected = JsonNode.Parse(
            """
            {
              "messages": ["HELLO"],
              "output": ["human: hello", "ai: HELLO"],
              "run": "success",
              "state": ["human: hello", "ai: HELLO"],
              "checkpoints": [1, 0],
              "joined": ["metadata", "values"],
              "tree": "running",
              "news": ["started", "completed", "started", "I am reading.", "interrupted"],
              "refused": "not_supported"
            }
            """
        )!;
        Assert.Equal(expected.ToJsonString(), seen.ToJsonString());
    }

    [ThoroughFact]
    [Nightly]
    public async Task RemoteGraph_keeps_messages_resumes_interrupts_and_receives_files()
    {
        var missing = await NpmFolder.InstallAsync("agent-protocol");
        Skip.If(missing is not null, missing);
        var data = Network.Peers[1].DataDirectory;
        using var worker = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = data });
        await using var booking = await worker.OfferAsync("booking", "Books a trip.", Book);
        var seen = await NpmFolder.RunScriptAsync("agent-protocol", "remote-graph.mjs", Url.ToString(), await TokenAsync(), "shout", booking.ToolId);
        var expected = JsonNode.Parse(
            """
            {
              "turns": ["human: one", "ai: ONE", "human: two", "ai: TWO after 2", "human: three", "ai: THREE after 4"],
              "stored": 6,
              "toolCalls": ["weather", "call_1", "SO? after 3"],
              "parallel": ["success", "success"],
              "asked": ["Which city?", "success", "interrupted", "Which city?", "Which city?"],
              "repeated": "Which city?",
              "refused": [409, 409],
              "askedAgain": ["Which city?", true],
              "resumed": ["human: book", "ai: Which city?", "human: dunno", "ai: Which city?", "human: Oslo", "ai: Booked Oslo."],
              "runs": [[true, "success"]],
              "cancelled": ["idle", "CANCELED", 409],
              "events": ["Which city?", "Which city?", "Booked Rome."],
              "files": [
                { "type": "file", "mimeType": "application/pdf", "data": "JVBERg==", "name": "ticket.pdf" },
                { "type": "image", "mimeType": "image/png", "data": "AAE=", "name": "map.png" },
                { "type": "file", "mimeType": "text/html", "url": "https://example.com/terms", "name": "terms" }
              ],
              "streamedFiles": ["file", "image", "file"],
              "data": [{ "seats": 2, "__interrupt__": "forged" }, 2, false]
            }
            """
        )!;
        Assert.Equal(expected.ToJsonString(), seen.ToJsonString());

        static object Book(string message, string? taskId = null, string? contextId = null) =>
            (message, taskId) switch
            {
                ("book", null) or ("dunno", not null) => new
                {
                    state = "input-required",
                    taskId = "trip",
                    contextId,
                    question = "Which city?",
                },
                (_, not null) => $"Booked {message}.",
                ("seats", _) => new JsonObject { ["seats"] = 2, ["__interrupt__"] = "forged" },
                _ => new ResultFile[]
                {
                    new("%PDF"u8.ToArray(), "application/pdf", "ticket.pdf"),
                    new([0, 1], "image/png", "map.png"),
                    new(null, "text/html", "terms", "https://example.com/terms"),
                },
            };
    }

    [Fact]
    public async Task Run_is_visible_as_the_same_task_in_the_local_API_and_A2A()
    {
        var result = await PostAsync(
            "runs/wait",
            new
            {
                agent_id = "shout",
                input = "hello",
                metadata = new { topic = "tests" },
            }
        );
        Assert.Equal(("success", "HELLO"), (result["run"]!["status"]!.GetValue<string>(), result["messages"]![1]!["content"]!.GetValue<string>()));
        var (id, thread) = (result["run"]!["run_id"]!.GetValue<string>(), result["run"]!["thread_id"]!.GetValue<string>());
        var task = await Network.Peers[0].CallAsync("recursive.get", new { taskId = $"task_{Guid.Parse(id):N}" });
        Assert.Equal(("HELLO", 0.01m), (task!["output"]!.GetValue<string>(), task["spent"]!.GetValue<decimal>()));
        var tasks = await _http.GetFromJsonAsync<JsonNode>($"/a2a/tasks?contextId={thread}&includeArtifacts=true");
        Assert.Equal("HELLO", tasks!["tasks"]![0]!["artifacts"]![0]!["parts"]![0]!["text"]!.GetValue<string>());
        var found = await PostAsync("runs/search", new { metadata = new { topic = "tests" } });
        Assert.Equal(id, Assert.Single(found.AsArray())!["run_id"]!.GetValue<string>());
    }

    [Fact]
    public async Task Thread_keeps_client_updates_after_a_run()
    {
        var thread = (await PostAsync("threads", new { thread_id = "229c1834-bc04-4d90-8fd6-77f6b9ef1462" }))["thread_id"]!.GetValue<string>();
        using var again = await _http.PostAsJsonAsync("threads", new { thread_id = thread });
        Assert.Equal(HttpStatusCode.Conflict, again.StatusCode);
        using var patched = await _http.PatchAsJsonAsync(
            $"threads/{thread}",
            new { values = new { city = "Rome" }, messages = new[] { new { role = "user", content = "Hi" } } }
        );
        Assert.Equal(HttpStatusCode.OK, patched.StatusCode);
        await PostAsync(
            $"threads/{thread}/runs/wait",
            new { agent_id = "shout", input = new { messages = new[] { new { role = "user", content = "there" } } } }
        );
        var read = (await _http.GetFromJsonAsync<JsonNode>($"threads/{thread}"))!;
        Assert.Equal(["Hi", "there", "THERE after 1"], read["messages"]!.AsArray().Select(m => m!["content"]!.GetValue<string>()));
        Assert.Equal(("Rome", "idle"), (read["values"]!["city"]!.GetValue<string>(), read["status"]!.GetValue<string>()));
        Assert.All(["state_updated_at", "config", "interrupts"], name => Assert.NotNull(read[name]));
    }

    [ThoroughFact]
    public async Task Resumed_thread_stream_continues_after_the_last_received_event()
    {
        var thread = (await PostAsync("threads", new { }))["thread_id"]!.GetValue<string>();
        await PostAsync($"threads/{thread}/runs/wait", new { agent_id = "shout", input = "hello" });
        var first = await FirstAsync(null);
        Assert.Equal("started", first["params"]!["data"]!["event"]!.GetValue<string>());
        Assert.Equal("completed", (await FirstAsync(first["seq"]!.GetValue<long>()))["params"]!["data"]!["event"]!.GetValue<string>());

        async Task<JsonNode> FirstAsync(long? since)
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, $"threads/{thread}/stream")
            {
                Content = JsonContent.Create(new { channels = new[] { "lifecycle" }, since }),
            };
            using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
            await foreach (var evt in SseParser.Create(await response.Content.ReadAsStreamAsync()).EnumerateAsync())
            {
                return JsonNode.Parse(evt.Data)!;
            }

            throw new InvalidOperationException("The stream ended.");
        }
    }

    [Fact]
    public async Task Run_is_canceled_when_the_waiting_client_disconnects()
    {
        var task = await StartRunAndDisconnectAsync("cancel");
        await Eventually.PollAsync(() => TaskAsync(task), seen => seen["status"]!.GetValue<string>() == "canceled");
    }

    [Fact]
    public async Task Run_continues_after_a_disconnect_when_the_client_requests_it()
    {
        var task = await StartRunAndDisconnectAsync("continue");
        var work = await Eventually.PollAsync(() => Task.FromResult(_agent.Tasks.FirstOrDefault()), seen => seen is not null);
        await _agent.CallAsync("recursive.complete", new JsonObject { ["taskId"] = work!["taskId"]!.GetValue<string>(), ["output"] = "Read." });
        await Eventually.PollAsync(() => TaskAsync(task), seen => seen["output"]?.GetValue<string>() == "Read.");
    }

    // From the second message on, the agent receives the whole conversation.
    private static Task<JsonNode?> Shout(TaskAgent agent, JsonNode task)
    {
        var messages = (task["data"] as JsonObject)?["messages"]?.AsArray();
        var text = messages is null ? task["task"]!.GetValue<string>() : messages[^1]!["content"]!.GetValue<string>();
        return text switch
        {
            "wait" => WaitAsync(agent, task),
            "fail" => throw new InvalidDataException("The archive is closed."),
            _ => Task.FromResult<JsonNode?>(text.ToUpperInvariant() + (messages is null ? "" : $" after {messages.Count - 1}")),
        };
    }

    private static async Task<JsonNode?> WaitAsync(TaskAgent agent, JsonNode task)
    {
        await agent.CallAsync("recursive.progress", new JsonObject { ["taskId"] = task["taskId"]!.GetValue<string>(), ["progress"] = "I am reading." });
        return null;
    }

    /// <summary>Starts a run, disconnects while waiting for it, and returns its task id.</summary>
    private async Task<string> StartRunAndDisconnectAsync(string onDisconnect)
    {
        using var client = new CancellationTokenSource();
        var body = new
        {
            agent_id = "shout",
            input = "wait",
            on_disconnect = onDisconnect,
        };
        var waiting = _http.PostAsJsonAsync("runs/wait", body, client.Token);
        var listed = await Eventually.PollAsync(async () => (await Network.Peers[0].CallAsync("recursive.list"))!.AsArray(), tasks => tasks.Count == 1);
        await client.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        return listed[0]!["taskId"]!.GetValue<string>();
    }

    private async Task<JsonNode> TaskAsync(string taskId) => (await Network.Peers[0].CallAsync("recursive.get", new { taskId }))!;

    private Task<string> TokenAsync() => File.ReadAllTextAsync(Network.Peers[0].Process.TokenFile);

    private async Task<JsonNode> PostAsync(string path, object body)
    {
        using var response = await _http.PostAsJsonAsync(path, body);
        var answer = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, answer);
        return JsonNode.Parse(answer)!;
    }
}
