using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>A request to a worker, which is a task type or a tool ID.</summary>
internal sealed record EntryRequest(string Worker, string Text)
{
    public string Conversation { get; init; } = Guid.NewGuid().ToString();

    public object? Data { get; init; }

    public object? Metadata { get; init; }

    public byte[]? File { get; init; }

    public bool IsNamed => Worker.Contains('/', StringComparison.Ordinal);
}

/// <summary>One way for a client to use a peer's tasks.</summary>
internal interface ITaskEntry
{
    /// <summary>Starts a task, and returns its ID.</summary>
    Task<string> StartAsync(EntryRequest request);

    /// <summary>Returns all that the client sees of a task, with its files in base64.</summary>
    Task<string> ReadAsync(string id);

    Task AnswerAsync(string id, string text);

    Task AnswerAsync(string id, string text, byte[] file);

    Task CancelAsync(string id);
}

/// <summary>The SDK, over HTTP or Akka.Remote.</summary>
internal sealed class ApiEntry(IHyperspaceApi api) : ITaskEntry
{
    private IHyperspaceFiles Files => (IHyperspaceFiles)api;

    public async Task<string> StartAsync(EntryRequest request)
    {
        var run = new RecursiveRun(ToJson(request.Data ?? request.Text), Budget: 0.01m, Wait: false, ConversationId: request.Conversation)
        {
            Files = request.File is null ? null : [await Files.UploadAsync(request.File)],
            Metadata = request.Metadata is null ? null : ToJson(request.Metadata),
        };
        return (await api.CallAsync(request.IsNamed ? run with { Worker = request.Worker } : run with { TaskType = request.Worker })).TaskId;
    }

    public async Task<string> ReadAsync(string id)
    {
        var task = await api.CallAsync(new RecursiveGet(id));
        return task.Files is [var file] ? Convert.ToBase64String(await Files.DownloadAsync(file)) : ToJson(task).ToString();
    }

    public Task AnswerAsync(string id, string text) => api.CallAsync(new RecursiveAnswer(id, ToJson(text)));

    public async Task AnswerAsync(string id, string text, byte[] file) =>
        await api.CallAsync(new RecursiveAnswer(id, ToJson(new object[] { text, await Files.UploadAsync(file) })));

    public Task CancelAsync(string id) => api.CallAsync(new RecursiveCancel(id));

    private static JsonElement ToJson(object value) => JsonSerializer.SerializeToElement(value, ApiJson.Options);
}

/// <summary>The command line.</summary>
internal sealed class CommandEntry(string data, string folder) : ITaskEntry
{
    public async Task<string> StartAsync(EntryRequest request)
    {
        var path = Path.Combine(folder, "input");
        await File.WriteAllBytesAsync(path, request.File ?? []);
        string[] file = request.File is null ? [] : ["--file", path];
        string[] metadata = request.Metadata is null ? [] : ["--metadata", JsonSerializer.Serialize(request.Metadata)];
        string[] terms = [request.IsNamed ? "--worker" : "--type", request.Worker, "--conversation", request.Conversation, "--budget", "0.01"];
        var input = request.Data is null ? request.Text : JsonSerializer.Serialize(request.Data);
        return (string)JsonNode.Parse((await RunAsync(["run", input, "--no-wait", "--json", .. terms, .. file, .. metadata])).Output)!["taskId"]!;
    }

    public async Task<string> ReadAsync(string id)
    {
        var saved = Directory.CreateDirectory(Path.Combine(folder, id)).FullName;
        var shown = await RunAsync("get", id, "--out", saved);
        return Directory.GetFiles(saved) is [var file] ? Convert.ToBase64String(await File.ReadAllBytesAsync(file)) : shown.ToString();
    }

    public Task AnswerAsync(string id, string text) => RunAsync("answer", id, text);

    public async Task AnswerAsync(string id, string text, byte[] file)
    {
        var path = Path.Combine(folder, "answer");
        await File.WriteAllBytesAsync(path, file);
        await RunAsync("answer", id, text, "--file", path, "--no-wait");
    }

    public Task CancelAsync(string id) => RunAsync("cancel", id);

    private Task<CliResult> RunAsync(params string[] arguments) => Cli.RunAsync(null, ["task", .. arguments, "--data", data]);
}

/// <summary>MCP with the Tasks extension. A model passes on the reference of a file that the peer already has.</summary>
internal sealed class McpEntry(HttpClient http, IHyperspaceFiles files) : ITaskEntry
{
    private const string Revision = "2026-07-28";

    public async Task<string> StartAsync(EntryRequest request)
    {
        var data = request.File is null ? request.Data : await files.UploadAsync(request.File);
        var started = await DelegateAsync(
            new
            {
                task = request.Text,
                agent = request.Worker,
                conversation = request.Conversation,
                data,
            }
        );
        return (string?)started["result"]?["taskId"] ?? throw new InvalidOperationException(started.ToString());
    }

    public async Task<string> ReadAsync(string id) => (await CallAsync("tasks/get", id, new { taskId = id })).ToJsonString();

    public Task AnswerAsync(string id, string text) => DelegateAsync(new { task = text, task_id = id });

    public async Task AnswerAsync(string id, string text, byte[] file) =>
        await DelegateAsync(
            new
            {
                task = text,
                task_id = id,
                data = await files.UploadAsync(file),
            }
        );

    public Task CancelAsync(string id) => CallAsync("tasks/cancel", id, new { taskId = id });

    private Task<JsonNode> DelegateAsync(object arguments) => CallAsync("tools/call", "delegate", new { name = "delegate", arguments });

    private async Task<JsonNode> CallAsync(string method, string name, object parameters)
    {
        var json = JsonSerializer.SerializeToNode(parameters)!;
        json["_meta"] = new JsonObject
        {
            ["io.modelcontextprotocol/protocolVersion"] = Revision,
            ["io.modelcontextprotocol/clientInfo"] = new JsonObject { ["name"] = "test", ["version"] = "1" },
            ["io.modelcontextprotocol/clientCapabilities"] = new JsonObject { ["extensions"] = new JsonObject { [TaskExtension.Id] = new JsonObject() } },
        };
        using var request = new HttpRequestMessage(HttpMethod.Post, "mcp")
        {
            Content = JsonContent.Create(
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method,
                    @params = json,
                }
            ),
            Headers =
            {
                { "MCP-Protocol-Version", Revision },
                { "Mcp-Method", method },
                { "Mcp-Name", name },
                { "Hyperspace-Run", "table" },
            },
        };
        request.Headers.Accept.ParseAdd("application/json, text/event-stream");
        using var response = await http.SendAsync(request);
        var body = await response.Content.ReadAsStringAsync();
        return JsonNode.Parse(body.StartsWith('{') ? body : body.Split("data: ", 2)[1].Split('\n')[0])!;
    }
}

/// <summary>A2A over HTTP+JSON.</summary>
internal sealed class A2aEntry(HttpClient http) : ITaskEntry
{
    public async Task<string> StartAsync(EntryRequest request)
    {
        object first = request.Data is null ? new { text = request.Text } : new { data = request.Data };
        object[] parts = request.File is null ? [first] : [first, new { raw = request.File }];
        var body = new
        {
            message = new
            {
                parts,
                contextId = request.Conversation,
                metadata = request.Metadata,
            },
            metadata = request.IsNamed ? null : new { taskType = request.Worker },
            configuration = new { returnImmediately = true },
        };
        return (string)(await http.PostJsonAsync(request.IsNamed ? $"a2a/{request.Worker}/message:send" : "a2a/message:send", body))!["task"]!["id"]!;
    }

    public Task<string> ReadAsync(string id) => http.GetStringAsync($"a2a/tasks/{id}");

    public Task AnswerAsync(string id, string text) =>
        http.PostJsonAsync("a2a/message:send", new { message = new { taskId = id, parts = new[] { new { text } } } });

    public Task AnswerAsync(string id, string text, byte[] file) =>
        http.PostJsonAsync("a2a/message:send", new { message = new { taskId = id, parts = new object[] { new { text }, new { raw = file } } } });

    public Task CancelAsync(string id) => http.PostJsonAsync($"a2a/tasks/{id}:cancel", new { });
}

/// <summary>The Agent Protocol. An ID is the path of a run.</summary>
internal sealed class AgentProtocolEntry(HttpClient http) : ITaskEntry
{
    /// <summary>A setting of the client that no worker may receive.</summary>
    public const string Setting = "ada-lovelace";

    public async Task<string> StartAsync(EntryRequest request)
    {
        var content = CreateContent(request.Text, request.File);
        var input = request.Data ?? new { messages = new { content, metadata = request.Metadata } };
        var config = new { configurable = new { user = Setting }, metadata = new { user = Setting } };
        var runs = $"agent-protocol/threads/{request.Conversation}/runs";
        return $"{runs}/{(await http.PostJsonAsync(runs, new { agent_id = request.Worker, input, config, if_not_exists = "create" }))!["run_id"]}";
    }

    public async Task<string> ReadAsync(string id)
    {
        using var events = new StreamReader(await http.GetStreamAsync($"{id}/stream?stream_mode=custom&stream_mode=updates"));
        var seen = "";
        while (!seen.Contains("\"progress\"", StringComparison.Ordinal) && await events.ReadLineAsync().WaitAsync(HangGuard.Timeout) is { } line)
        {
            seen += line;
        }

        return seen;
    }

    public Task AnswerAsync(string id, string text) => http.PostJsonAsync(id[..id.LastIndexOf('/')], new { command = new { resume = text } });

    public Task AnswerAsync(string id, string text, byte[] file) =>
        http.PostJsonAsync(id[..id.LastIndexOf('/')], new { input = new { messages = new { content = CreateContent(text, file) } } });

    public Task CancelAsync(string id) => http.PostJsonAsync($"{id}/cancel", new { });

    private static object CreateContent(string text, byte[]? file) =>
        file is null ? text : new object[] { new { type = "text", text }, new { type = "file", base64 = file } };
}

internal static class JsonPosts
{
    public static async Task<JsonNode?> PostJsonAsync(this HttpClient http, string path, object body)
    {
        using var response = await http.PostAsJsonAsync(path, body);
        var text = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, text);
        return text.Length == 0 ? null : JsonNode.Parse(text);
    }
}
