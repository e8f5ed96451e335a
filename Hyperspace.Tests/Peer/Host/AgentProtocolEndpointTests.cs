using System.Net;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.AgentProtocol;
using ThreadState = Hyperspace.Host.Endpoints.AgentProtocol.ThreadState;

namespace Hyperspace.Tests.Host;

/// <summary>Tests request parsing and errors of the peer's Agent Protocol endpoint. The interop tests cover runs.</summary>
public class AgentProtocolEndpointTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Theory]
    [InlineData("""{"total":3}""", null, """{"total":3}""")]
    [InlineData("""{"total":3}""", "3", "3")]
    [InlineData("""{"total":3}""", "Done.", "Done.\n{\"total\":3}")]
    [InlineData("""{"$parts":[{"content":"Done."},{"content":{"total":3}}]}""", null, "Done.\n{\"total\":3}")]
    public void Reply_has_its_data_once_as_text_and_the_state_has_it_as_values(string output, string? text, string content)
    {
        var (none, now) = (Amount.MicroUsdc(0), DateTimeOffset.UnixEpoch);
        var request = new TaskRequest("\"x\"", null, null, null, none, TimeSpan.FromHours(1));
        var update = RunReply.CreateUpdate(new TaskView(new("task_1"), WorkStatus.Completed, request, none, none, now, now, output, null, []) { Text = text });
        Assert.Equal((content, 3), ((string?)update["messages"]![0]!["content"], (int?)update["total"]));
    }

    [Fact]
    public async Task Token_is_required_and_can_be_sent_as_an_api_key()
    {
        using var stranger = new HttpClient { BaseAddress = peer.Api };
        Assert.Equal(HttpStatusCode.Unauthorized, (await stranger.GetAsync("agent-protocol/info")).StatusCode);
        stranger.DefaultRequestHeaders.Add("X-Api-Key", peer.Token);
        Assert.Equal(HttpStatusCode.OK, (await stranger.GetAsync("agent-protocol/info")).StatusCode);
        Assert.Equal(HttpStatusCode.Unauthorized, (await stranger.GetAsync("a2a/tasks")).StatusCode);
    }

    [Theory]
    [InlineData("GET", "nothing", null, 404, "NOT_FOUND")]
    [InlineData("GET", "runs/229c1834-bc04-4d90-8fd6-77f6b9ef1462", null, 404, "NOT_FOUND")]
    [InlineData("GET", "agents/nobody", null, 404, "NOT_FOUND")]
    [InlineData("GET", "store/items?key=a", null, 404, "NOT_FOUND")]
    [InlineData("POST", "threads/229c1834-bc04-4d90-8fd6-77f6b9ef1462/stream", """{"channels":["values"]}""", 404, "NOT_FOUND")]
    [InlineData("POST", "threads", "{", 422, "INVALID_PARAMS")]
    [InlineData("POST", "threads", """{"thread_id":"../x"}""", 422, "INVALID_PARAMS")]
    [InlineData("POST", "runs", "{}", 422, "INVALID_PARAMS")]
    [InlineData("POST", "runs", """{"input":"a","stream_mode":"verbose"}""", 422, "INVALID_PARAMS")]
    [InlineData("POST", "runs", """{"input":"a","webhook":"http://a"}""", 422, "INVALID_PARAMS")]
    [InlineData("POST", "runs", """{"input":"a","metadata":{"budget":"much"}}""", 422, "INVALID_PARAMS")]
    [InlineData("POST", "runs", """{"messages":[{"role":"user","content":[{"type":"image_url"}]}]}""", 422, "INVALID_PARAMS")]
    [InlineData("PUT", "store/items", """{"namespace":["a"],"key":"b","value":1}""", 422, "INVALID_PARAMS")]
    public async Task Invalid_request_is_rejected_with_a_code_and_a_message(string verb, string path, string? body, int status, string code)
    {
        using var request = new HttpRequestMessage(new HttpMethod(verb), "agent-protocol/" + path) { Content = body is null ? null : new StringContent(body) };
        request.Headers.Accept.Add(new MediaTypeWithQualityHeaderValue("application/json"));
        using var response = await peer.Http.SendAsync(request);
        var error = (await response.Content.ReadFromJsonAsync<JsonNode>())!;
        Assert.Equal((status, code), ((int)response.StatusCode, error["code"]!.GetValue<string>()));
        Assert.NotEmpty(error["message"]!.GetValue<string>());
    }

    [Theory]
    [InlineData("POST runs/wait", """{"input":"a","imput":"b"}""", "imput")]
    [InlineData("POST runs/wait?namespace=a", """{"input":"a"}""", "namespace")]
    [InlineData("POST runs", """{"input":"a","config":{"configurable":{"checkpoint_id":"x"}}}""", "config.configurable.checkpoint_id")]
    [InlineData("POST runs", """{"input":"a","after_seconds":5}""", "after_seconds")]
    [InlineData("POST runs", """{"input":"a","metadata":"a"}""", "metadata")]
    [InlineData("POST runs", """{"input":"a","checkpoint":{"checkpoint_id":"a"}}""", "checkpoint.checkpoint_id")]
    [InlineData("POST runs", """{"command":{"resume":"a","goto":"b"}}""", "command.goto")]
    [InlineData("POST runs", """{"command":{"resume":"a"}}""", "command.resume")]
    [InlineData("POST runs", """{"command":{"resume":"a"},"input":"b"}""", "command")]
    [InlineData("POST runs", """{"messages":[["user","a","b"]]}""", "messages")]
    [InlineData("POST runs/a/cancel?action=pause", null, "action")]
    [InlineData("GET runs/a/stream?checkpoint_id=a", null, "checkpoint_id")]
    [InlineData("POST runs/search", """{"status":"done"}""", "status")]
    [InlineData("POST assistants/search", """{"sort_by":"name"}""", "sort_by")]
    [InlineData("POST threads", """{"ttl":{"ttl":5}}""", "ttl")]
    [InlineData("POST threads/search", """{"sort_order":"asc"}""", "sort_order")]
    [InlineData("POST threads/search", """{"limit":5000}""", "limit")]
    [InlineData("GET threads/a?include=ttl", null, "include")]
    [InlineData("GET threads/a/runs?select=status", null, "select")]
    [InlineData("POST threads/a/history", """{"metadata":{"step":1}}""", "metadata")]
    [InlineData("PUT store/items", """{"namespace":["a"],"key":"b","value":{},"index":false}""", "index")]
    [InlineData("PUT store/items", """{"namespace":["a"],"key":"b","value":{},"ttl":0}""", "ttl")]
    [InlineData("GET store/items?key=a&refresh_ttl=true", null, "refresh_ttl")]
    [InlineData("POST store/items/search", """{"filter":{"a":{"$regex":"b"}}}""", "filter.a.$regex")]
    [InlineData("POST store/items/search", """{"filter":{"a":{"$in":1}}}""", "filter.a.$in")]
    public async Task Unimplemented_field_is_rejected_by_name(string route, string? body, string field)
    {
        var (verb, path) = (new HttpMethod(route.Split(' ')[0]), "agent-protocol/" + route.Split(' ')[1]);
        using var request = new HttpRequestMessage(verb, path) { Content = body is null ? null : new StringContent(body) };
        using var response = await peer.Http.SendAsync(request);
        Assert.Equal(HttpStatusCode.UnprocessableEntity, response.StatusCode);
        Assert.Contains($"'{field}'", (await response.Content.ReadFromJsonAsync<JsonNode>())!["message"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"n":{"$gt":4}}""", true)]
    [InlineData("""{"n":{"$gt":5}}""", false)]
    [InlineData("""{"n":{"$gte":5,"$lte":5.0}}""", true)]
    [InlineData("""{"n":{"$gte":5,"$lt":5}}""", false)]
    [InlineData("""{"n":{"$lt":10.5}}""", true)]
    [InlineData("""{"n":{"$lt":"6"}}""", false)]
    [InlineData("""{"n":{"$in":[4,5]},"at":{"$nin":["a"]}}""", true)]
    [InlineData("""{"n":{"$nin":[5]}}""", false)]
    [InlineData("""{"at":{"$gte":"2026-02-01"}}""", true)]
    [InlineData("""{"absent":{"$lt":1}}""", false)]
    [InlineData("""{"absent":{"$ne":1}}""", true)]
    [InlineData("""{"place":{"city":{"$eq":"Rome"}},"tags":["a"]}""", true)]
    [InlineData("""{"place":{"city":"Oslo"}}""", false)]
    public void Filter_compares_values_by_type(string filter, bool matches)
    {
        var value = JsonNode.Parse("""{"n":5,"at":"2026-02-05T10:00:00Z","place":{"city":"Rome","zip":1},"tags":["a"]}""");
        Assert.Equal(matches, JsonFilter.Matches(value, JsonNode.Parse(filter)!.AsObject()));
    }

    [Fact]
    public void Resent_messages_are_not_sent_to_a_named_agent_again()
    {
        var state = ThreadState.Empty.Merge([new("1", "user", "a"), new("task_1", "assistant", "A")], null);
        var body = """{"agent_id":"p/a","messages":[{"id":"1","content":"a"},{"id":"task_1","type":"ai","content":"A"},{"id":"2","content":"b"}]}""";
        Assert.Equal("\"b\"", TaskMessage.WithoutHistory(RunRequest.Parse(JsonElement.Parse(body)).ToTask("c", state).Request.Input));
    }

    [Fact]
    public async Task Thread_stream_rejects_WebSocket_connections()
    {
        using var socket = new ClientWebSocket { Options = { CollectHttpResponseDetails = true } };
        socket.Options.SetRequestHeader("Authorization", $"Bearer {peer.Token}");
        var url = new UriBuilder(new Uri(peer.Api, $"agent-protocol/threads/{Guid.NewGuid()}/stream")) { Scheme = "ws" }.Uri;
        await Assert.ThrowsAsync<WebSocketException>(() => socket.ConnectAsync(url, CancellationToken.None));
        Assert.Equal(HttpStatusCode.UnprocessableEntity, socket.HttpStatusCode);
    }

    [Theory]
    [InlineData("input.inject", "not_supported")]
    [InlineData("subscription.subscribe", "not_supported")]
    [InlineData("run.stop", "unknown_command")]
    [InlineData("run.start", "invalid_argument")]
    [InlineData("agent.getTree", "no_such_run")]
    public async Task Invalid_or_unsupported_command_returns_the_protocols_error_code(string method, string code)
    {
        using var response = await peer.Http.PostAsJsonAsync($"agent-protocol/threads/{Guid.NewGuid()}/commands", new { id = 7, method });
        var answer = (await response.Content.ReadFromJsonAsync<JsonNode>())!;
        Assert.Equal(("error", 7, code), (answer["type"]!.GetValue<string>(), answer["id"]!.GetValue<int>(), answer["error"]!.GetValue<string>()));
        Assert.NotEmpty(answer["message"]!.GetValue<string>());
    }

    [Theory]
    [InlineData("""{"input":"a"}""", "\"a\"", null)]
    [InlineData("""{"assistant_id":"research","input":{"topic":"zeppelins"}}""", """{"topic":"zeppelins"}""", "research")]
    [InlineData("""{"input":{"messages":[{"type":"human","content":[{"type":"text","text":"a"}]}]}}""", "\"a\"", null)]
    [InlineData(
        """{"messages":[{"role":"system","content":"s"},{"role":"user","content":"a"}]}""",
        """{"messages":[{"role":"system","content":"s"},{"role":"user","content":"a"}]}""",
        null
    )]
    [InlineData(
        """{"messages":[{"role":"user","content":[{"type":"text","text":"a"},{"type":"image","url":"u"}]}]}""",
        """{"messages":[{"role":"user","content":[{"type":"text","text":"a"},{"type":"image","url":"u"}]}]}""",
        null
    )]
    [InlineData("""{"input":{"messages":[["human","a"]]}}""", "\"a\"", null)]
    [InlineData("""{"input":{"messages":["a"]}}""", "\"a\"", null)]
    [InlineData("""{"input":{"messages":"a"}}""", "\"a\"", null)]
    [InlineData("""{"input":{"messages":{"role":"user","content":"a"}}}""", "\"a\"", null)]
    [InlineData(
        """{"messages":[["developer","s"],{"type":"AIMessageChunk","content":"a"}]}""",
        """{"messages":[{"role":"system","content":"s"},{"role":"assistant","content":"a"}]}""",
        null
    )]
    [InlineData(
        """{"messages":["a",{"role":"assistant","content":null,"tool_calls":[{"id":"1"}]}]}""",
        """{"messages":[{"role":"user","content":"a"},{"role":"assistant","content":"","tool_calls":[{"id":"1"}]}]}""",
        null
    )]
    public void Run_input_becomes_the_task_input(string body, string input, string? taskType)
    {
        var task = RunRequest.Parse(JsonSerializer.Deserialize<JsonElement>(body)).ToTask("c", ThreadState.Empty).Request;
        Assert.Equal((input, taskType), (TaskMessage.Unwrap(task.Input), task.TaskType));
    }
}
