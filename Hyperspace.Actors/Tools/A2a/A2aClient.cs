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
/// A client for one agent that uses A2A 1.0 or 0.3. Responses are limited in size, and agent errors are returned as values. ADR-0042 explains why no package is
/// used.
/// </summary>
/// <param name="http">The HTTP client that sends the requests.</param>
/// <param name="agent">The agent's endpoint and protocol.</param>
/// <param name="headers">The headers to add to each request.</param>
internal sealed class A2aClient(HttpClient http, AgentInterface agent, IReadOnlyDictionary<string, string> headers)
{
    // Allows for a base64-encoded result and its envelope.
    private const int MaxAnswer = 2 * ToolLimits.ResultBytes;

    // A few recent messages are enough to find the agent's last reply.
    private const int History = 4;

    /// <summary>Sends a message and yields the agent's responses until the stream ends or the caller stops enumerating.</summary>
    /// <param name="given">The tool's parameters: message, data, contextId and taskId.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public async IAsyncEnumerable<AgentAnswer> SendAsync(JsonElement given, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var parameters = new JsonObject
        {
            ["message"] = MessageOf(given),
            ["configuration"] = agent.IsLegacy ? new JsonObject { ["blocking"] = false } : new JsonObject { ["returnImmediately"] = true },
        };
        using var request = agent.Streams
            ? RequestOf("SendStreamingMessage", "message/stream", HttpMethod.Post, "message:stream", parameters)
            : RequestOf("SendMessage", "message/send", HttpMethod.Post, "message:send", parameters);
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
                yield return AgentAnswer.Read(item.Data);
            }
        }
    }

    /// <summary>Gets the current state of a task.</summary>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public Task<AgentAnswer> GetTaskAsync(string id, CancellationToken cancellationToken) =>
        CallAsync(
            RequestOf("GetTask", "tasks/get", HttpMethod.Get, $"tasks/{Uri.EscapeDataString(id)}", new JsonObject { ["id"] = id, ["historyLength"] = History }),
            cancellationToken
        );

    /// <summary>Requests cancellation of a task.</summary>
    /// <exception cref="HttpRequestException">The agent is unreachable.</exception>
    public Task<AgentAnswer> CancelTaskAsync(string id, CancellationToken cancellationToken) =>
        CallAsync(
            RequestOf("CancelTask", "tasks/cancel", HttpMethod.Post, $"tasks/{Uri.EscapeDataString(id)}:cancel", new JsonObject { ["id"] = id }),
            cancellationToken
        );

    private async Task<AgentAnswer> CallAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        using (request)
        {
            using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
            return await ReadAsync(response, cancellationToken).ConfigureAwait(false);
        }
    }

    private static async Task<AgentAnswer> ReadAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        if (await BoundedReader.ReadAsync(body, MaxAnswer, cancellationToken).ConfigureAwait(false) is not { } bytes)
        {
            return AgentAnswer.Unreadable($"The agent's response exceeds {MaxAnswer} bytes.");
        }

        var answer = AgentAnswer.Read(Encoding.UTF8.GetString(bytes));
        return response.IsSuccessStatusCode || answer.Error is { Code: < 0 }
            ? answer
            : AgentAnswer.Failed(
                (int)response.StatusCode,
                $"The server returned {(int)response.StatusCode} "
                    + $"{response.ReasonPhrase}{(answer.Error is { IsReadable: true } error ? $": {error.Message}" : ".")}"
            );
    }

    private HttpRequestMessage RequestOf(string method, string legacyMethod, HttpMethod verb, string path, JsonObject parameters)
    {
        HttpRequestMessage request;
        if (agent.IsRest)
        {
            var url = new UriBuilder(agent.Url);
            url.Path = $"{url.Path.TrimEnd('/')}/{(agent.Tenant.Length > 0 ? Uri.EscapeDataString(agent.Tenant) + "/" : "")}{path}";
            request = new HttpRequestMessage(verb, url.Uri) { Content = verb == HttpMethod.Get ? null : ContentOf(parameters, "application/a2a+json") };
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
            request = new HttpRequestMessage(HttpMethod.Post, agent.Url) { Content = ContentOf(call, "application/json") };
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

    private static StringContent ContentOf(JsonObject json, string type) => new(json.ToJsonString(), new MediaTypeHeaderValue(type, "utf-8"));

    private JsonObject MessageOf(JsonElement given)
    {
        var text = new JsonObject { ["text"] = given.TextOf("message") };
        var parts = new JsonArray(text);
        if (given.MemberOf("data") is { ValueKind: not (JsonValueKind.Undefined or JsonValueKind.Null) } data)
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

        var message = new JsonObject
        {
            ["messageId"] = Guid.NewGuid().ToString(),
            ["role"] = agent.IsLegacy ? "user" : "ROLE_USER",
            ["parts"] = parts,
        };
        foreach (var id in (string[])["contextId", "taskId"])
        {
            if (given.TextOf(id) is { Length: > 0 } value)
            {
                message[id] = value;
            }
        }

        if (agent.IsLegacy)
        {
            message["kind"] = "message";
            foreach (var part in parts)
            {
                part!["kind"] = part["text"] is null ? "data" : "text";
            }
        }

        return message;
    }

    private sealed class LimitedStream(Stream inner) : CountedStream(inner)
    {
        private long _left = TokenReader.MaxBody;

        protected override void Count(ReadOnlySpan<byte> read)
        {
            _left -= read.Length;
            if (_left < 0)
            {
                throw new HttpRequestException($"The response stream exceeds {TokenReader.MaxBody} bytes.");
            }
        }
    }
}
