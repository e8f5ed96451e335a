using System.Net;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Endpoints.AgentProtocol;

namespace Hyperspace.Tests.Host;

/// <summary>Tests request parsing and errors of the peer's Agent Protocol endpoint. The interop tests cover runs.</summary>
public class AgentProtocolEndpointTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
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
    [InlineData("POST", "runs", """{"input":"a","stream_mode":"debug"}""", 422, "INVALID_PARAMS")]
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
    public void Run_input_becomes_the_task_input(string body, string input, string? taskType)
    {
        var task = RunRequest.Parse(JsonSerializer.Deserialize<JsonElement>(body)).ToTask("c", [], null).Request;
        Assert.Equal((input, taskType), (task.Input, task.TaskType));
    }
}
