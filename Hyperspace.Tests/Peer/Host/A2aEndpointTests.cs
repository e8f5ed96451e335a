using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Endpoints.A2a;
using Microsoft.Extensions.Logging.Abstractions;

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
    [InlineData("""{"parts":[{"text":"a"}],"metadata":{"budget":1}}""", "\"a\"")]
    [InlineData("""{"parts":[{"data":{"n":1}}]}""", """{"n":1}""")]
    [InlineData("""{"parts":[{"data":1,"metadata":{"a":1}}],"metadata":{"b":2}}""", """{"$parts":[{"content":1,"metadata":{"a":1}}],"metadata":{"b":2}}""")]
    [InlineData("""{"parts":[{"text":"a"},{"url":"https://a/b","filename":"b"}]}""", """["a",{"$link":"https://a/b","name":"b"}]""")]
    [InlineData("""{"parts":[{"raw":"YQ"}]}""", """{"$file":"ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb","size":1}""")]
    public void Message_parts_become_the_task_input(string message, string input) => Assert.Equal(input, Read(message).Request.Input);

    [Theory]
    [InlineData("""{"text":"a"}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[]}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":["a"]}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"text":"a"}],"metadata":{"budget":"much"}}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"text":"a"}],"metadata":{"taskType":1}}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"raw":"not base64!"}]}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"text":"a"},{"video":"b"}]}""", "INVALID_PARAMS")]
    [InlineData("""{"parts":[{"text":"a","url":"https://a/b"}]}""", "INVALID_PARAMS")]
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

    [Theory]
    [InlineData("""{"tenant":"t"}""", "UNSUPPORTED_OPERATION")]
    [InlineData("""{"message":{"reference_task_ids":["t"]}}""", null)]
    [InlineData("""{"message":{"extensions":["https://a/b"]}}""", null)]
    [InlineData("""{"message":{"role":"ROLE_AGENT"}}""", "INVALID_PARAMS")]
    [InlineData("""{"message":{"contextId":"chat"}}""", null)]
    [InlineData("""{"configuration":{"blocking":false}}""", "UNSUPPORTED_OPERATION")]
    [InlineData("""{"configuration":{"returnImmediately":1}}""", "INVALID_PARAMS")]
    [InlineData("""{"configuration":{"historyLength":-1}}""", "INVALID_PARAMS")]
    [InlineData("""{"configuration":{"acceptedOutputModes":["image/png"]}}""", "CONTENT_TYPE_NOT_SUPPORTED")]
    [InlineData("""{"tenant":"","message":{"extensions":[]},"configuration":{"accepted_output_modes":["text"]},"later":1}""", null)]
    public void Unsupported_parameter_is_rejected(string parameters, string? reason)
    {
        var error = Record.Exception(() => A2aParameters.ValidateSend(A2aParameters.Normalize(Parse(parameters))));
        Assert.Equal(reason, ((A2aException?)error)?.Error.Reason);
    }

    [Theory]
    [InlineData("""{"type":"image","data":"AA==","mimeType":"image/png"}""", """{"raw":"AA==","mediaType":"image/png"}""")]
    [InlineData("""{"type":"resource","resource":{"uri":"file:///my%20notes.md","text":"hi"}}""", """{"raw":"aGk=","filename":"my notes.md"}""")]
    [InlineData("""{"type":"resource","resource":{"uri":"ni:///sha-256;x","blob":"AA=="}}""", """{"raw":"AA=="}""")]
    [InlineData("""{"type":"hologram"}""", """{"data":{"type":"hologram"}}""")]
    public void Content_block_becomes_a_part(string block, string part) => Assert.Equal(part, A2aParts.FromBlock(block).ToJson().ToJsonString());

    [Fact]
    public void Question_is_the_status_of_a_live_task_and_a_message_answers_it()
    {
        var asking = View(WorkStatus.InputRequired, null) with { Questions = [new TaskQuestion("book", "Which city?", """["Oslo"]""", false)] };
        var status = A2aTaskMapper.ToJson(asking)["status"]!;
        Assert.Equal("TASK_STATE_INPUT_REQUIRED", status["state"]!.GetValue<string>());
        Assert.Equal("""[{"text":"Which city?"},{"data":["Oslo"]}]""", status["message"]!["parts"]!.ToJsonString());

        var answer = Parse("""{"message":{"parts":[{"text":"Oslo"}]}}""");
        Assert.Equal(new TaskCommands.Answer(asking.Id, "book", "\"Oslo\""), A2aTaskSubmission.ParseAnswer(answer, asking, new()));
        Assert.Equal(A2aError.UnsupportedOperation, Refuse(answer, View(WorkStatus.Working, null)));
        Assert.Equal(A2aError.InvalidParams, Refuse(Parse("""{"message":{"contextId":"other","parts":[{"text":"Oslo"}]}}"""), asking));

        static A2aError Refuse(JsonElement message, TaskView task) =>
            Assert.Throws<A2aException>(() => A2aTaskSubmission.ParseAnswer(message, task, new())).Error;
    }

    [Fact]
    public void Resent_answer_is_not_applied_to_the_next_question()
    {
        var (history, first) = (new A2aAnswerHistory(), View(WorkStatus.InputRequired, null) with { QuestionsVersion = 1 });
        var second = first with { QuestionsVersion = 3 };
        var yes = Parse("""{"messageId":"0123456789abcdef","parts":[{"text":"yes"}]}""");
        Assert.False(history.IsResent(yes, first));
        Assert.False(history.IsResent(yes, first));
        Assert.True(history.IsResent(yes, second));
        Assert.False(history.IsResent(Parse("""{"messageId":"fedcba9876543210","parts":[{"text":"yes"}]}"""), second));
    }

    [Theory]
    [InlineData("", 0)]
    [InlineData("""[{"TaskId":"t","Id""", 0)]
    [InlineData("[null]", 0)]
    [InlineData("[{}]", 0)]
    [InlineData("""[{"TaskId":"t","Id":"h","Url":"http://127.0.0.1:1/"}]""", 1)]
    public void Damaged_webhook_file_yields_no_webhooks(string content, int count)
    {
        using var directories = new Clusters.TemporaryDirectories();
        var data = Directory.CreateDirectory(directories.Next()).FullName;
        File.WriteAllText(Path.Combine(data, "webhooks.json"), content);
        Assert.Equal(count, WebhookNotifier.Load(new SmallFiles(data), NullLogger.Instance).Count);
    }

    [Fact]
    public void Task_updates_contain_the_artifact_and_then_the_final_status()
    {
        var (working, done) = (View(WorkStatus.Working, null), View(WorkStatus.Completed, """{"n":1}""") with { Text = "One." });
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
    public void Printed_webhook_has_no_secrets() =>
        Assert.DoesNotContain("secret", new Webhook("t", "w", "https://example.org/secret", "secret", "Bearer", "secret").ToString(), StringComparison.Ordinal);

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
    [InlineData("a2a/tasks?page_size=0", null, 400, "INVALID_PARAMS")]
    [InlineData("a2a/tasks?pageToken=unknown", null, 400, "INVALID_PARAMS")]
    [InlineData("a2a/tasks?statusTimestampAfter=yesterday", null, 400, "INVALID_PARAMS")]
    [InlineData("a2a/tasks?status=done", null, 400, "INVALID_PARAMS")]
    [InlineData("a2a/tasks?A2A-Version=0.3", null, 400, "VERSION_NOT_SUPPORTED")]
    [InlineData("a2a/tasks?A2A-Version=1.9", null, 400, "VERSION_NOT_SUPPORTED")]
    [InlineData("a2a/nothing", null, 404, "METHOD_NOT_FOUND")]
    [InlineData("a2a/message:send", "{", 400, "PARSE_ERROR")]
    public async Task Error_response_has_the_A2A_reason_and_http_status(string path, string? body, int status, string reason)
    {
        using var response = body is null ? await peer.Http.GetAsync(path) : await peer.Http.PostAsync(path, new StringContent(body));
        var error = (await response.Content.ReadFromJsonAsync<JsonObject>())!["error"]!;
        Assert.Equal((status, reason), ((int)response.StatusCode, error["details"]![0]!["reason"]!.GetValue<string>()));
    }

    [Theory]
    [InlineData("1.0", "TASK_NOT_FOUND")]
    [InlineData("1.0.1", "TASK_NOT_FOUND")]
    [InlineData("1", "TASK_NOT_FOUND")]
    [InlineData("0.3.0", "TASK_NOT_FOUND")]
    [InlineData("1.9", "VERSION_NOT_SUPPORTED")]
    [InlineData("1.x", "VERSION_NOT_SUPPORTED")]
    [InlineData("0.30", "VERSION_NOT_SUPPORTED")]
    public async Task Version_must_match_in_its_major_and_minor_number(string version, string reason)
    {
        using var call = new StringContent("""{"jsonrpc":"2.0","id":7,"method":"GetTask","params":{"id":"gone"}}""");
        using var request = new HttpRequestMessage(HttpMethod.Post, "a2a") { Content = call, Headers = { { "A2A-Version", version } } };
        using var response = await peer.Http.SendAsync(request);
        var reply = (await response.Content.ReadFromJsonAsync<JsonObject>())!;
        Assert.Equal((7, reason), ((int?)reply["id"], (string?)reply["error"]!["data"]![0]!["reason"]));
    }

    [Fact]
    public async Task Message_cannot_decide_an_approval()
    {
        var run = JsonNode.Parse("""{"task":"x","plan":{"steps":[{"id":"ok","approval":"Send?"}]}}""")!.AsObject();
        var taskId = (string)(await peer.CallAsync("recursive.run", run))["result"]!["taskId"]!;
        var message = new
        {
            messageId = "m",
            role = "ROLE_USER",
            taskId,
            parts = new[] { new { text = "yes" } },
        };
        using var response = await peer.Http.PostAsJsonAsync("a2a/message:send", new { message });
        var error = (await response.Content.ReadFromJsonAsync<JsonObject>())!["error"]!;
        Assert.Equal("UNSUPPORTED_OPERATION", (string?)error["details"]![0]!["reason"]);
        Assert.Contains($"hyperspace task answer {taskId}", (string?)error["message"], StringComparison.Ordinal);
        Assert.Equal("input-required", (string?)(await peer.CallAsync("recursive.get", new JsonObject { ["taskId"] = taskId }))["result"]!["status"]);
    }

    private static A2aTaskSubmission Read(string message) => A2aTaskSubmission.Parse(Parse($$"""{"message":{{message}}}"""), null);

    private static JsonElement Parse(string json) => JsonSerializer.Deserialize<JsonElement>(json);

    private static TaskView View(WorkStatus status, string? output)
    {
        var (none, now) = (Amount.MicroUsdc(0), DateTimeOffset.UnixEpoch);
        var step = new TaskStepView("task", status, "", new ToolId("p/agent"), 1, none, output, null, null);
        var request = new TaskRequest("\"x\"", null, null, null, none, TimeSpan.FromHours(1));
        return new TaskView(
            new TaskId("task_1"),
            status,
            request,
            none,
            none,
            now,
            status is WorkStatus.Working or WorkStatus.InputRequired ? null : now,
            output,
            null,
            [step]
        );
    }
}
