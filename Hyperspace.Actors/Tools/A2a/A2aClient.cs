using System.Net.Http.Headers;
using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// A client that calls one agent over A2A 1.0 or 0.3. Responses are limited in size, and the agent's errors are returned instead of thrown. ADR-0042 explains
/// why no existing A2A library is used.
/// </summary>
/// <param name="http">The HTTP client that sends the requests.</param>
/// <param name="agent">The agent's endpoint and protocol.</param>
/// <param name="headers">The headers to add to each request.</param>
internal sealed class A2aClient(HttpClient http, AgentInterface agent, IReadOnlyDictionary<string, string> headers)
{
    // Allows for a base64-encoded result and its envelope.
    private const int MaxResponseBytes = 2 * ToolLimits.MaxResultBytes;

    // Keeps polls small. Some agents treat 0 as unlimited.
    private const int PollHistoryLength = 1;

    // More messages than fit in a response. Some agents return no history if the length is omitted.
    private const int FullHistoryLength = 1_000_000;

    // The names of a file's fields in its reference, in A2A 0.3 and in A2A 1.0.
    private static readonly (string Name, string Legacy, string Current)[] FileFields =
    [
        ("data", "bytes", "raw"),
        (LinkRef.Key, "uri", "url"),
        ("mimeType", "mimeType", "mediaType"),
        ("name", "name", "filename"),
    ];

    /// <summary>Sends a message and yields the agent's responses until the stream ends or the caller stops enumerating.</summary>
    /// <param name="message">The message, whose file references include their contents.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public async IAsyncEnumerable<A2aAgentResponse> SendAsync(TaskMessage message, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // A new task returns immediately, because its id is needed to cancel it. For an answer, an immediate response would only repeat the question.
        var isBlocking = message.ReplyTo is not null;
        var parameters = new JsonObject
        {
            ["message"] = CreateMessage(message),
            ["configuration"] = agent.IsLegacy ? new JsonObject { ["blocking"] = isBlocking } : new JsonObject { ["returnImmediately"] = !isBlocking },
        };
        using var request = CreateRequest(agent.Streams ? Operation.SendStreamingMessage : Operation.SendMessage, parameters);
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
        if (response.Content.Headers.ContentType?.MediaType != "text/event-stream")
        {
            yield return await ReadAsync(response, cancellationToken).ConfigureAwait(false);
            yield break;
        }

        using var body = new LimitedStream(await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false));
        await foreach (var item in SseParser.Create(body).EnumerateAsync(cancellationToken).ConfigureAwait(false))
        {
            if (item.Data.Length > 0)
            {
                yield return A2aAgentResponse.Parse(item.Data);
            }
        }
    }

    /// <summary>Gets the current state of a task, optionally with all of its messages.</summary>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public Task<A2aAgentResponse> GetTaskAsync(string id, CancellationToken cancellationToken, bool withHistory = false)
    {
        var parameters = new JsonObject { ["id"] = id, ["historyLength"] = withHistory ? FullHistoryLength : PollHistoryLength };
        return CallAsync(CreateRequest(Operation.GetTask(id), parameters), cancellationToken);
    }

    /// <summary>Requests cancellation of a task.</summary>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public Task<A2aAgentResponse> CancelTaskAsync(string id, CancellationToken cancellationToken) =>
        CallAsync(CreateRequest(Operation.CancelTask(id), new JsonObject { ["id"] = id }), cancellationToken);

    private async Task<A2aAgentResponse> CallAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        using (request)
        {
            using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
            return await ReadAsync(response, cancellationToken).ConfigureAwait(false);
        }
    }

    private static async Task<A2aAgentResponse> ReadAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        if (await BoundedReader.ReadAsync(body, MaxResponseBytes, cancellationToken).ConfigureAwait(false) is not { } bytes)
        {
            return A2aAgentResponse.Unreadable($"The agent's response exceeds {MaxResponseBytes} bytes.");
        }

        var agentResponse = A2aAgentResponse.Parse(Encoding.UTF8.GetString(bytes));
        var isJsonRpcError = agentResponse.Error is { Code: < 0 };
        if (response.IsSuccessStatusCode || isJsonRpcError)
        {
            return agentResponse;
        }

        var status = (int)response.StatusCode;
        var detail = agentResponse.Error is { IsReadable: true } error ? $": {error.Message}" : ".";
        return A2aAgentResponse.Failed(status, $"The server returned {status} {response.ReasonPhrase}{detail}");
    }

    private HttpRequestMessage CreateRequest(Operation operation, JsonObject parameters)
    {
        var request = agent.IsRest ? CreateRestRequest(operation, parameters) : CreateJsonRpcRequest(operation, parameters);

        request.Headers.Accept.ParseAdd("application/json");
        request.Headers.Accept.ParseAdd("text/event-stream");
        request.Headers.Add("A2A-Version", agent.IsLegacy ? "0.3" : "1.0");
        foreach (var (name, value) in headers)
        {
            request.Headers.Remove(name);
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return request;
    }

    private HttpRequestMessage CreateRestRequest(Operation operation, JsonObject parameters)
    {
        var tenantPrefix = agent.Tenant.Length > 0 ? Uri.EscapeDataString(agent.Tenant) + "/" : "";
        var url = new UriBuilder(agent.Url);
        url.Path = $"{url.Path.TrimEnd('/')}/{tenantPrefix}{operation.RestPath}";

        var content = operation.RestMethod == HttpMethod.Get ? null : CreateContent(parameters, "application/a2a+json");
        return new HttpRequestMessage(operation.RestMethod, url.Uri) { Content = content };
    }

    private HttpRequestMessage CreateJsonRpcRequest(Operation operation, JsonObject parameters)
    {
        if (agent.Tenant.Length > 0)
        {
            parameters["tenant"] = agent.Tenant;
        }

        var call = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = agent.IsLegacy ? operation.LegacyName : operation.Name,
            ["params"] = parameters,
        };
        return new HttpRequestMessage(HttpMethod.Post, agent.Url) { Content = CreateContent(call, "application/json") };
    }

    private static StringContent CreateContent(JsonObject json, string type) => new(json.ToJsonString(), new MediaTypeHeaderValue(type, "utf-8"));

    private JsonObject CreateMessage(TaskMessage message)
    {
        // Many agents read only text. Data with metadata, such as a function's result, has its own reader.
        var needsCopy = message.Parts.All(part => part is { IsData: true, Metadata: null }) && message.Files.Count == 0;
        var parts = needsCopy ? message.Parts.Prepend(MessagePart.FromText(message.Summary)) : message.Parts;
        var json = new JsonObject
        {
            ["messageId"] = Guid.NewGuid().ToString(),
            ["role"] = agent.IsLegacy ? "user" : "ROLE_USER",
            ["parts"] = new JsonArray([.. parts.Select(CreatePart)]),
        };
        AddIfPresent(json, "contextId", message.ConversationId);
        AddIfPresent(json, "taskId", message.ReplyTo);
        return Describe(json, "message", message.Metadata);
    }

    private JsonObject CreatePart(MessagePart part)
    {
        using var content = StrictJson.Parse(part.Content);
        return part switch
        {
            { Text: { } text } => Describe(new() { ["text"] = text }, "text", part.Metadata),
            { IsData: true } => Describe(CreateDataPart(content.RootElement), "data", part.Metadata),
            _ => Describe(CreateFilePart(content.RootElement), "file", part.Metadata),
        };
    }

    private JsonObject Describe(JsonObject json, string kind, string? metadata)
    {
        AddIfPresent(json, "kind", agent.IsLegacy ? kind : null);
        AddIfPresent(json, "metadata", StrictJson.ParseNode(metadata ?? "null"));
        return json;
    }

    private static void AddIfPresent(JsonObject json, string name, JsonNode? value)
    {
        if (value is not null)
        {
            json[name] = value;
        }
    }

    private JsonObject CreateDataPart(JsonElement data)
    {
        var value = JsonSerializer.SerializeToNode(data);

        // A2A 0.3 accepts only objects as data.
        if (agent.IsLegacy && data.ValueKind != JsonValueKind.Object)
        {
            value = new JsonObject { ["data"] = value };
        }

        return new JsonObject { ["data"] = value };
    }

    private JsonObject CreateFilePart(JsonElement file)
    {
        var part = new JsonObject();
        foreach (var (name, legacy, current) in FileFields)
        {
            if (file.GetStringOrNull(name) is { } value)
            {
                part[agent.IsLegacy ? legacy : current] = value;
            }
        }

        return agent.IsLegacy ? new JsonObject { ["file"] = part } : part;
    }

    /// <summary>An A2A operation, with its JSON-RPC names in versions 1.0 and 0.3, and its REST route.</summary>
    private sealed record Operation(string Name, string LegacyName, HttpMethod RestMethod, string RestPath)
    {
        public static Operation SendMessage { get; } = new("SendMessage", "message/send", HttpMethod.Post, "message:send");

        public static Operation SendStreamingMessage { get; } = new("SendStreamingMessage", "message/stream", HttpMethod.Post, "message:stream");

        public static Operation GetTask(string id) => new("GetTask", "tasks/get", HttpMethod.Get, $"tasks/{Uri.EscapeDataString(id)}");

        public static Operation CancelTask(string id) => new("CancelTask", "tasks/cancel", HttpMethod.Post, $"tasks/{Uri.EscapeDataString(id)}:cancel");
    }

    private sealed class LimitedStream(Stream inner) : CountedStream(inner)
    {
        private long _remainingBytes = TokenReader.MaxBodyBytes;

        protected override void Count(ReadOnlySpan<byte> read)
        {
            _remainingBytes -= read.Length;
            if (_remainingBytes < 0)
            {
                throw new HttpRequestException($"The response stream exceeds {TokenReader.MaxBodyBytes} bytes.");
            }
        }
    }
}
