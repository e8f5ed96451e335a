using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Tests.Host;

/// <summary>Tests the peer's A2A endpoint: routes, messages and tasks. The interop tests cover the official client.</summary>
public class A2aEndpointTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    private const string Peer = "12D3KooWB6xvyYWZRTdWdGcwwYTjDdZp5ti9XvbffxWMMWbJQWNH";

    [Theory]
    [InlineData("POST", "", null, null, "")]
    [InlineData("POST", "/message:send", "SendMessage", null, "")]
    [InlineData("POST", "/" + Peer + "/writer/message:stream", "SendStreamingMessage", Peer + "/writer", "")]
    [InlineData("GET", "/tasks", "ListTasks", null, "")]
    [InlineData("GET", "/tasks/t", "GetTask", null, "id=t")]
    [InlineData("POST", "/tasks/t:cancel", "CancelTask", null, "id=t")]
    [InlineData("GET", "/tasks/t:cancel", null, null, "")]
    [InlineData("POST", "/tasks/t:subscribe", "SubscribeToTask", null, "id=t")]
    [InlineData("DELETE", "/tasks/t/pushNotificationConfigs/h", "DeleteTaskPushNotificationConfig", null, "taskId=t,id=h")]
    [InlineData("POST", "/elsewhere", null, null, "")]
    public void Path_is_parsed_into_agent_method_and_task(string verb, string path, string? method, string? agent, string named)
    {
        var route = A2aRoute.Parse(verb, path);
        Assert.Equal((method, agent, named), (route.Method, route.Agent?.Value, string.Join(',', route.PathParameters.Select(n => $"{n.Name}={n.Value}"))));
        Assert.Equal(path.Length == 0, route.IsJsonRpc);
    }

    [Theory]
    [InlineData("""{"parts":[{"text":"a"},{"text":"b"}]}""", "\"a\\nb\"")]
    [InlineData("""{"parts":[{"data":{"n":1}}]}""", """{"n":1}""")]
    [InlineData("""{"parts":[{"text":"sum"},{"data":[1]},{"data":[2]}]}""", """{"text":"sum","data":[[1],[2]]}""")]
    [InlineData("""{"parts":[{"url":"https://a/b","filename":"b"},{"raw":"aGk=","mediaType":"text/plain"}]}""", "\"b https://a/b\\nhi\"")]
    public void Message_parts_become_the_task_input(string message, string input) => Assert.Equal(input, Read(message).Request.Input);

    [Theory]
    [InlineData("""{"text":"a"}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[]}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":["a"]}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"text":"a"}],"metadata":{"budget":"much"}}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"text":"a"}],"metadata":{"taskType":1}}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"raw":"AA==","mediaType":"image/png"}]}""", "CONTENT_TYPE_NOT_SUPPORTED")]
    public void Invalid_message_is_rejected(string message, string reason) =>
        Assert.Equal(reason, Assert.Throws<A2aException>(() => Read(message)).Error.Reason);

    [Fact]
    public void Resent_message_maps_to_the_same_task_whose_id_identifies_the_context()
    {
        const string Message = """{"messageId":"0123456789abcdef","contextId":"c","parts":[{"text":"a"}]}""";
        Assert.Equal(Read(Message).TaskId, Read(Message).TaskId);
        Assert.NotEqual(Read(Message).TaskId, Read(Message.Replace("\"a\"", "\"b\"", StringComparison.Ordinal)).TaskId);
        Assert.StartsWith(A2aTaskSubmission.GetTaskIdPrefix("c"), Read(Message).TaskId.Value, StringComparison.Ordinal);

        // A short, handwritten ID may be reused for other messages, so it is not deduplicated.
        const string Short = """{"messageId":"1","parts":[{"text":"a"}]}""";
        Assert.NotEqual(Read(Short).TaskId, Read(Short).TaskId);
    }

    [Fact]
    public void Agents_question_is_surfaced_and_the_reply_is_routed_to_that_agent()
    {
        var asking = View(WorkStatus.Completed, """{"state":"input-required","taskId":"7","question":"Which city?"}""", "Which city?");
        var json = A2aTaskMapper.ToJson(asking);
        Assert.Equal("TASK_STATE_INPUT_REQUIRED", json["status"]!["state"]!.GetValue<string>());
        Assert.Equal("Which city?", json["status"]!["message"]!["parts"]![0]!["text"]!.GetValue<string>());
        Assert.Null(json["artifacts"]);

        var answer = A2aTaskSubmission.Parse(Parse("""{"message":{"parts":[{"text":"Paris"}]}}"""), null, asking).Request;
        Assert.Equal("""{"message":"Paris","taskId":"7"}""", answer.Input);
        Assert.Contains("\"tool\":\"p/agent\"", answer.Plan, StringComparison.Ordinal);
    }

    [Fact]
    public void Task_updates_contain_the_artifact_and_then_the_final_status()
    {
        var (working, done) = (View(WorkStatus.Working, null), View(WorkStatus.Completed, """{"n":1}""", "One."));
        Assert.Empty(A2aTaskMapper.GetUpdates(working, working));
        var news = A2aTaskMapper.GetUpdates(working, done).ToList();
        Assert.Equal("""[{"text":"One."},{"data":{"n":1}}]""", news[0]["artifactUpdate"]!["artifact"]!["parts"]!.ToJsonString());
        Assert.Equal("TASK_STATE_COMPLETED", news[1]["statusUpdate"]!["status"]!["state"]!.GetValue<string>());
    }

    [Theory]
    [InlineData("http://127.0.0.1:1/", true)]
    [InlineData("https://example.org/", true)]
    [InlineData("http://10.0.0.1/", false)]
    [InlineData("http://[fd00::1]/", false)]
    [InlineData("http://169.254.169.254/latest", false)]
    [InlineData("file:///etc/hostname", false)]
    [InlineData("", false)]
    public void Webhook_url_must_be_public_or_loopback(string url, bool isAccepted)
    {
        var read = Record.Exception(() => Webhook.Parse("t", JsonSerializer.SerializeToElement(new { url })));
        Assert.Equal(isAccepted, read is null);
    }

    [Fact]
    public async Task Only_the_agent_card_is_readable_without_a_token()
    {
        using var stranger = new HttpClient { BaseAddress = peer.Api };
        var card = await stranger.GetFromJsonAsync<JsonObject>(".well-known/agent-card.json");
        Assert.Equal($"{peer.Api}a2a", card!["supportedInterfaces"]![0]!["url"]!.GetValue<string>());
        Assert.Equal("Bearer", card["securitySchemes"]!["token"]!["httpAuthSecurityScheme"]!["scheme"]!.GetValue<string>());
        foreach (var path in new[] { "a2a", "a2a/tasks", "a2a/tasks/x/.well-known/agent-card.jsonx" })
        {
            Assert.Equal(HttpStatusCode.Unauthorized, (await stranger.GetAsync(path)).StatusCode);
        }

        using var post = await stranger.PostAsync(".well-known/agent-card.json", null);
        Assert.Equal(HttpStatusCode.Unauthorized, post.StatusCode);
    }

    [Theory]
    [InlineData("a2a/tasks/gone", null, 404, "TASK_NOT_FOUND")]
    [InlineData("a2a/tasks?pageSize=0", null, 400, "INVALID_PARAMS")]
    [InlineData("a2a/tasks?status=done", null, 400, "INVALID_PARAMS")]
    [InlineData("a2a/tasks?A2A-Version=0.3", null, 400, "VERSION_NOT_SUPPORTED")]
    [InlineData("a2a/nothing", null, 404, "METHOD_NOT_FOUND")]
    [InlineData("a2a/message:send", "{", 400, "PARSE_ERROR")]
    public async Task Error_response_has_the_A2A_reason_and_http_status(string path, string? body, int status, string reason)
    {
        using var response = body is null ? await peer.Http.GetAsync(path) : await peer.Http.PostAsync(path, new StringContent(body));
        var error = (await response.Content.ReadFromJsonAsync<JsonObject>())!["error"]!;
        Assert.Equal((status, reason), ((int)response.StatusCode, error["details"]![0]!["reason"]!.GetValue<string>()));
    }

    private static A2aTaskSubmission Read(string message) => A2aTaskSubmission.Parse(Parse($$"""{"message":{{message}}}"""), null);

    private static JsonElement Parse(string json) => JsonSerializer.Deserialize<JsonElement>(json);

    private static TaskView View(WorkStatus status, string? output, string? said = null)
    {
        var (none, now) = (Amount.MicroUsdc(0), DateTimeOffset.UnixEpoch);
        var step = new TaskStepView("task", status, "", new ToolId("p/agent"), 1, none, output, null, said);
        var request = new TaskRequest("\"x\"", null, null, null, none, TimeSpan.FromHours(1));
        return new TaskView(new TaskId("task_1"), status, request, none, none, now, status == WorkStatus.Working ? null : now, output, null, [step]);
    }
}
