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

/// <summary>Speaks to one agent by A2A 1.0 or 0.3 (ADR-0042 says why not by a package). What the agent answers has a limit and is a value.</summary>
/// <param name="http">Sends the requests.</param>
/// <param name="agent">Where to.</param>
/// <param name="headers">Of each request.</param>
internal sealed class A2aClient(HttpClient http, AgentInterface agent, IReadOnlyDictionary<string, string> headers)
{
    // A result in base64, and what stands around it.
    private const int MaxAnswer = 2 * ToolLimits.ResultBytes;

    // The last messages are enough to find what the agent said last.
    private const int History = 4;

    /// <summary>Sends a message; gives what comes back until the agent has no more to say or the caller stops to listen.</summary>
    /// <param name="given">A tool's parameters: message, data, contextId, taskId.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <exception cref="HttpRequestException">The agent can't be reached.</exception>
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

    /// <summary>How a task is.</summary>
    /// <exception cref="HttpRequestException">The agent can't be reached.</exception>
    public Task<AgentAnswer> GetTaskAsync(string id, CancellationToken cancellationToken) =>
        CallAsync(
            RequestOf("GetTask", "tasks/get", HttpMethod.Get, $"tasks/{Uri.EscapeDataString(id)}", new JsonObject { ["id"] = id, ["historyLength"] = History }),
            cancellationToken
        );

    /// <summary>Tells the agent to stop working on a task.</summary>
    /// <exception cref="HttpRequestException">The agent can't be reached.</exception>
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
            return AgentAnswer.Unreadable($"The agent's answer has more than {MaxAnswer} bytes.");
        }

        var answer = AgentAnswer.Read(Encoding.UTF8.GetString(bytes));
        return response.IsSuccessStatusCode || answer.Error is { Code: < 0 }
            ? answer
            : AgentAnswer.Failed(
                (int)response.StatusCode,
                $"It answered {(int)response.StatusCode} {response.ReasonPhrase}{(answer.Error is { IsReadable: true } error ? $": {error.Message}" : ".")}"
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
            // A2A 0.3 takes objects only.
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
                throw new HttpRequestException($"It sent more than {TokenReader.MaxBody} bytes.");
            }
        }
    }
}
