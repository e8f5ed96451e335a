using System.Net.Http.Headers;
using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;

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

    // The names of a file's fields in the tool's parameters, in A2A 0.3 and in A2A 1.0.
    private static readonly (string Name, string Legacy, string Current)[] FileFields =
    [
        ("data", "bytes", "raw"),
        ("uri", "uri", "url"),
        ("mimeType", "mimeType", "mediaType"),
        ("name", "name", "filename"),
    ];

    /// <summary>Sends a message and yields the agent's responses until the stream ends or the caller stops enumerating.</summary>
    /// <param name="arguments">The tool's parameters: message, data, files, contextId and taskId.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public async IAsyncEnumerable<A2aAgentResponse> SendAsync(JsonElement arguments, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // A new task returns immediately, because its id is needed to cancel it. For an answer, an immediate response would only repeat the question.
        var isBlocking = arguments.GetStringOrNull("taskId") is not null;
        var parameters = new JsonObject
        {
            ["message"] = CreateMessage(arguments),
            ["configuration"] = agent.IsLegacy ? new JsonObject { ["blocking"] = isBlocking } : new JsonObject { ["returnImmediately"] = !isBlocking },
        };
        using var request = agent.Streams
            ? CreateRequest("SendStreamingMessage", "message/stream", HttpMethod.Post, "message:stream", parameters)
            : CreateRequest("SendMessage", "message/send", HttpMethod.Post, "message:send", parameters);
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
    public Task<A2aAgentResponse> GetTaskAsync(string id, CancellationToken cancellationToken, bool withHistory = false) =>
        CallAsync(
            CreateRequest(
                "GetTask",
                "tasks/get",
                HttpMethod.Get,
                $"tasks/{Uri.EscapeDataString(id)}",
                new JsonObject { ["id"] = id, ["historyLength"] = withHistory ? FullHistoryLength : PollHistoryLength }
            ),
            cancellationToken
        );

    /// <summary>Requests cancellation of a task.</summary>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public Task<A2aAgentResponse> CancelTaskAsync(string id, CancellationToken cancellationToken) =>
        CallAsync(
            CreateRequest("CancelTask", "tasks/cancel", HttpMethod.Post, $"tasks/{Uri.EscapeDataString(id)}:cancel", new JsonObject { ["id"] = id }),
            cancellationToken
        );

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
        if (response.IsSuccessStatusCode || agentResponse.Error is { Code: < 0 })
        {
            return agentResponse;
        }

        return A2aAgentResponse.Failed(
            (int)response.StatusCode,
            $"The server returned {(int)response.StatusCode} "
                + $"{response.ReasonPhrase}{(agentResponse.Error is { IsReadable: true } error ? $": {error.Message}" : ".")}"
        );
    }

    private HttpRequestMessage CreateRequest(string method, string legacyMethod, HttpMethod verb, string path, JsonObject parameters)
    {
        HttpRequestMessage request;
        if (agent.IsRest)
        {
            var url = new UriBuilder(agent.Url);
            url.Path = $"{url.Path.TrimEnd('/')}/{(agent.Tenant.Length > 0 ? Uri.EscapeDataString(agent.Tenant) + "/" : "")}{path}";
            request = new HttpRequestMessage(verb, url.Uri) { Content = verb == HttpMethod.Get ? null : CreateContent(parameters, "application/a2a+json") };
        }
        else
        {
            if (agent.Tenant.Length > 0)
            {
                parameters["tenant"] = agent.Tenant;
            }

            var call = new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["id"] = 1,
                ["method"] = agent.IsLegacy ? legacyMethod : method,
                ["params"] = parameters,
            };
            request = new HttpRequestMessage(HttpMethod.Post, agent.Url) { Content = CreateContent(call, "application/json") };
        }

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

    private static StringContent CreateContent(JsonObject json, string type) => new(json.ToJsonString(), new MediaTypeHeaderValue(type, "utf-8"));

    private JsonObject CreateMessage(JsonElement arguments)
    {
        var text = new JsonObject { ["text"] = arguments.GetStringOrNull("message") };
        var parts = new JsonArray(text);
        if (arguments.GetPropertyOrDefault("data") is { ValueKind: not (JsonValueKind.Undefined or JsonValueKind.Null) } data)
        {
            // A2A 0.3 accepts only objects as data.
            var isWrapped = agent.IsLegacy && data.ValueKind != JsonValueKind.Object;
            parts.Add(
                new JsonObject
                {
                    ["data"] = isWrapped ? new JsonObject { ["data"] = JsonSerializer.SerializeToNode(data) } : JsonSerializer.SerializeToNode(data),
                }
            );
        }

        foreach (var file in arguments.GetArrayOrEmpty("files"))
        {
            parts.Add(CreateFilePart(file));
        }

        if (parts.Count > 1 && arguments.GetStringOrNull("message") is "")
        {
            parts.Remove(text);
        }

        var message = new JsonObject
        {
            ["messageId"] = Guid.NewGuid().ToString(),
            ["role"] = agent.IsLegacy ? "user" : "ROLE_USER",
            ["parts"] = parts,
        };
        foreach (var id in (string[])["contextId", "taskId"])
        {
            if (arguments.GetStringOrNull(id) is { Length: > 0 } value)
            {
                message[id] = value;
            }
        }

        if (agent.IsLegacy)
        {
            message["kind"] = "message";
            foreach (var part in parts)
            {
                part!["kind"] = part.AsObject().GetAt(0).Key;
            }
        }

        return message;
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
