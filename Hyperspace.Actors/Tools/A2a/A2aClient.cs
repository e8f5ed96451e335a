using System.Net;
using System.Net.Http.Headers;
using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// A client that calls one agent over A2A 1.0 or 0.3. Responses are limited in size, and the agent's errors are returned instead of thrown.
/// The A2A package is not used, because it supports only 1.0 and has no limit on responses. A message that the agent has accepted is never sent again.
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

    /// <summary>Sends a message and yields the agent's responses until the stream ends or the caller stops enumerating.</summary>
    /// <param name="message">The message.</param>
    /// <param name="files">The contents of the message's files, by their hashes.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public async IAsyncEnumerable<A2aAgentResponse> SendAsync(
        TaskMessage message,
        IReadOnlyDictionary<string, byte[]> files,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        // A new task returns immediately, because its id is needed to cancel it. For an answer, an immediate response would only repeat the question.
        var isBlocking = message.ReplyTo is not null;

        // fasta2a requires the output modes, as early versions of A2A did. An empty list accepts every mode.
        var configuration = agent.IsLegacy
            ? new JsonObject { ["blocking"] = isBlocking, ["acceptedOutputModes"] = new JsonArray() }
            : new JsonObject { ["returnImmediately"] = !isBlocking };
        var parameters = new JsonObject { ["message"] = CreateMessage(message, files), ["configuration"] = configuration };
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
        var isJsonRpcError = agentResponse.Error is { Code: < 0 } && response.StatusCode != HttpStatusCode.RequestEntityTooLarge;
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

    private JsonObject CreateMessage(TaskMessage message, IReadOnlyDictionary<string, byte[]> files)
    {
        var parts = A2aPart.FromMessage(message, file => new(Value: null, new(files[file.Hash], file.MimeType, file.Name)));
        if (agent.ReadsOnlyText)
        {
            parts = parts.ConvertAll(part => IsPlainData(part) ? new(MessagePart.FromText(part.Value!.Content)) : part);
        }
        else if (message.Parts.All(part => part is { IsData: true, Metadata: null } or { Metadata: A2aRunner.LessonsMark }))
        {
            // Many other agents read only text too.
            parts.Insert(0, new(MessagePart.FromText(message.Data ?? "")));
        }

        var json = new JsonObject
        {
            ["messageId"] = Guid.NewGuid().ToString(),
            ["role"] = agent.IsLegacy ? "user" : "ROLE_USER",
            ["parts"] = new JsonArray([.. parts.Select(part => part.ToJson(agent.IsLegacy))]),
        };
        A2aPart.AddIfPresent(json, "contextId", message.ConversationId);
        A2aPart.AddIfPresent(json, "taskId", message.ReplyTo);
        A2aPart.AddIfPresent(json, "kind", agent.IsLegacy ? "message" : null);
        A2aPart.AddIfPresent(json, "metadata", StrictJson.ParseNode(message.Metadata ?? "null"));
        return json;

        // Data with metadata, such as a function's result, has its own reader.
        static bool IsPlainData(A2aPart part) => part is { Value.IsData: true, Metadata: null };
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
