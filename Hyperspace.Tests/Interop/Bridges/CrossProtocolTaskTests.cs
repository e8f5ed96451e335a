using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Verifies that MCP with the Tasks extension, A2A and the Agent Protocol all operate on the same underlying task.</summary>
[ThoroughClass]
public sealed class CrossProtocolTaskTests : RealTimeTest
{
    private const string Revision = "2026-07-28";
    private TaskAgent _agent = null!;
    private HttpClient _http = null!;

    public override async Task InitializeAsync()
    {
        await Network.StartCircleAsync(2);
        var (caller, worker) = (Network.Peers[0].Process, Network.Peers[1]);
        _agent = await TaskAgent.ServeAsync(worker, "shout", Shout);
        _http = new HttpClient { BaseAddress = caller.Api };
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", await File.ReadAllTextAsync(caller.TokenFile));
    }

    public override async Task DisposeAsync()
    {
        _http.Dispose();
        await _agent.DisposeAsync();
        await base.DisposeAsync();
    }

    [Fact]
    public async Task Task_started_over_one_protocol_is_visible_and_cancelable_over_the_others()
    {
        Func<string, Task<string>>[] begin = [DelegateAsync, SendAsync, RunAsync];
        Func<string, Task<string>>[] getStatus =
        [
            async id => (await McpAsync("tasks/get", id))["result"]!["status"]!.GetValue<string>(),
            async id => (await _http.GetFromJsonAsync<JsonNode>($"a2a/tasks/{id}"))!["status"]!["state"]!.GetValue<string>(),
            async id => (await _http.GetFromJsonAsync<JsonNode>(RunOf(id)))!["status"]!.GetValue<string>(),
        ];
        Func<string, Task>[] cancel =
        [
            id => McpAsync("tasks/cancel", id),
            id => PostAsync($"a2a/tasks/{id}:cancel", []),
            id => PostAsync($"{RunOf(id)}/cancel", []),
        ];
        for (var protocol = 0; protocol < begin.Length; protocol++)
        {
            var id = await begin[protocol]("wait");
            Assert.Equal(["working", "TASK_STATE_WORKING", "pending"], await Task.WhenAll(getStatus.Select(l => l(id))));
            await cancel[(protocol + 1) % cancel.Length](id);
            Assert.Equal(["cancelled", "TASK_STATE_CANCELED", "interrupted"], await Task.WhenAll(getStatus.Select(l => l(id))));
        }
    }

    [ThoroughFact]
    [Nightly]
    public async Task Client_with_task_support_polls_for_the_result_and_a_client_without_it_waits()
    {
        var id = await DelegateAsync("hello");
        var ended = await Eventually.PollAsync(async () => (await McpAsync("tasks/get", id))["result"]!, task => task["status"]!.ToString() != "working");
        Assert.Equal("HELLO", ended["result"]!["content"]![0]!["text"]!.GetValue<string>());
        var waited = (await CallAsync("delegate", Job("hello"), supportsTasks: false))["result"]!;
        Assert.Equal(("complete", "HELLO"), (waited["resultType"]!.GetValue<string>(), waited["content"]![0]!["text"]!.GetValue<string>()));

        // An agent failure is returned as the task's result. A request that the peer rejects creates no task.
        id = await DelegateAsync("fail");
        ended = await Eventually.PollAsync(async () => (await McpAsync("tasks/get", id))["result"]!, task => task["status"]!.ToString() != "working");
        Assert.Equal(("completed", true), (ended["status"]!.GetValue<string>(), ended["result"]!["isError"]!.GetValue<bool>()));
        var refused = (await CallAsync("delegate", new JsonObject { ["task"] = "hello", ["max_cost"] = 1000 }, supportsTasks: true))["result"]!;
        Assert.True(refused["isError"]!.GetValue<bool>());
        Assert.StartsWith("BUDGET_EXCEEDED", refused["content"]![0]!["text"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal(-32602, (await McpAsync("tasks/get", "task_of_nobody"))["error"]!["code"]!.GetValue<int>());
        Assert.Equal(-32021, (await McpAsync("tasks/get", id, supportsTasks: false))["error"]!["code"]!.GetValue<int>());
    }

    [Fact]
    public async Task Approval_is_given_in_a_form_and_never_by_the_model()
    {
        foreach (
            var (response, outcome) in new[] { ("""{"action":"accept","content":{"approve":true}}""", "completed"), ("""{"action":"decline"}""", "failed") }
        )
        {
            var plan = new { steps = new[] { new { id = "check", approval = "Send it?" } } };
            var id = (
                await Network
                    .Peers[0]
                    .CallAsync(
                        "recursive.run",
                        new
                        {
                            task = "offer",
                            plan,
                            budget = 0.1,
                        }
                    )
            )!["taskId"]!.ToString();
            var shown = (await CallAsync("status", new JsonObject { ["task_id"] = id }, supportsTasks: false))["result"]!["content"]!;
            Assert.Equal("Send it?", shown[0]!["text"]!.ToString());
            Assert.Contains($"hyperspace task answer {id} yes", shown.ToJsonString(), StringComparison.Ordinal);
            var refused = await CallAsync("delegate", new JsonObject { ["task_id"] = id, ["task"] = "yes" }, supportsTasks: true);
            Assert.True(refused["result"]!["isError"]!.GetValue<bool>());

            var waiting = (await McpAsync("tasks/get", id))["result"]!;
            Assert.Equal("input_required", waiting["status"]!.ToString());
            var responses = new JsonObject { [Assert.Single(waiting["inputRequests"]!.AsObject()).Key] = JsonNode.Parse(response) };
            Assert.Null((await McpAsync("tasks/update", id, new() { ["taskId"] = id, ["inputResponses"] = responses }, supportsTasks: true))["error"]);
            Assert.Equal(outcome, (await Network.Peers[0].CallAsync("recursive.get", new { taskId = id, wait = true }))!["status"]!.ToString());
        }
    }

    private static Task<JsonNode?> Shout(TaskAgent agent, JsonNode task) =>
        task["task"]!.GetValue<string>() switch
        {
            "wait" => Task.FromResult<JsonNode?>(null),
            "fail" => throw new InvalidDataException("The archive is closed."),
            var text => Task.FromResult<JsonNode?>(text.ToUpperInvariant()),
        };

    private static string RunOf(string taskId) => $"agent-protocol/runs/{Guid.Parse(taskId["task_".Length..])}";

    private static JsonObject Job(string text) => new() { ["task"] = text, ["agent"] = "shout" };

    private async Task<string> DelegateAsync(string text)
    {
        var begun = (await CallAsync("delegate", Job(text), supportsTasks: true))["result"]!;
        Assert.Equal("task", begun["resultType"]!.GetValue<string>());
        return begun["taskId"]!.GetValue<string>();
    }

    private async Task<string> SendAsync(string text)
    {
        var message = new JsonObject
        {
            ["parts"] = new JsonArray(new JsonObject { ["text"] = text }),
            ["metadata"] = new JsonObject { ["taskType"] = "shout" },
        };
        var sent = await PostAsync(
            "a2a/message:send",
            new()
            {
                ["message"] = message,
                ["configuration"] = new JsonObject { ["returnImmediately"] = true },
            }
        );
        return sent!["task"]!["id"]!.GetValue<string>();
    }

    private async Task<string> RunAsync(string text)
    {
        var run = await PostAsync("agent-protocol/runs", new() { ["agent_id"] = "shout", ["input"] = text });
        return $"task_{Guid.Parse(run!["run_id"]!.GetValue<string>()):N}";
    }

    private async Task<JsonNode?> PostAsync(string path, JsonObject body)
    {
        using var response = await _http.PostAsJsonAsync(path, body);
        var answer = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, answer);
        return answer.Length == 0 ? null : JsonNode.Parse(answer);
    }

    private Task<JsonNode> CallAsync(string tool, JsonObject arguments, bool supportsTasks) =>
        McpAsync("tools/call", tool, new() { ["name"] = tool, ["arguments"] = arguments }, supportsTasks);

    private Task<JsonNode> McpAsync(string method, string taskId, bool supportsTasks = true) =>
        McpAsync(method, taskId, new() { ["taskId"] = taskId }, supportsTasks);

    private async Task<JsonNode> McpAsync(string method, string name, JsonObject parameters, bool supportsTasks)
    {
        parameters["_meta"] = new JsonObject
        {
            ["io.modelcontextprotocol/protocolVersion"] = Revision,
            ["io.modelcontextprotocol/clientInfo"] = new JsonObject { ["name"] = "test", ["version"] = "1" },
            ["io.modelcontextprotocol/clientCapabilities"] = supportsTasks
                ? new JsonObject
                {
                    ["extensions"] = new JsonObject { [TaskExtension.Id] = new JsonObject() },
                    ["elicitation"] = new JsonObject(),
                }
                : [],
        };
        var call = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = method,
            ["params"] = parameters,
        };
        using var request = new HttpRequestMessage(HttpMethod.Post, "mcp") { Content = JsonContent.Create(call) };
        request.Headers.Accept.ParseAdd("application/json, text/event-stream");
        foreach (var (header, value) in new[] { ("MCP-Protocol-Version", Revision), ("Mcp-Method", method), ("Mcp-Name", name), ("Hyperspace-Run", "one-job") })
        {
            request.Headers.Add(header, value);
        }

        using var response = await _http.SendAsync(request);
        var answer = await response.Content.ReadAsStringAsync();
        return JsonNode.Parse(answer.StartsWith('{') ? answer : answer.Split("data: ", 2)[1].Split('\n')[0])!;
    }
}
