using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Inference;

/// <summary>A hosted provider that has only the chat completions and embeddings APIs, and whose responses a test scripts.</summary>
internal sealed class QuirkyProvider
{
    public const string Key = "operator-secret";

    /// <summary>The cost of an answer, in tokens.</summary>
    public const int Tokens = 12;

    public ConcurrentQueue<JsonObject> Requests { get; } = [];

    /// <summary>Returns the status and the body for a request.</summary>
    public Func<JsonObject, (int Status, string Body)> Respond { get; set; } = _ => Answer("""{"content":"Hi"}""");

    /// <summary>The <c>Retry-After</c> header of every response, or null.</summary>
    public string? RetryAfter { get; set; }

    /// <summary>Returns a stream of deltas.</summary>
    public static (int Status, string Body) Answer(params string[] deltas)
    {
        const string End = """{"choices":[{"delta":{},"finish_reason":"stop"}],"usage":{"prompt_tokens":10,"completion_tokens":2}}""";
        var chunks = deltas.Select(delta => $$"""{"choices":[{"delta":{{delta}}}]}""").Concat([End, "[DONE]"]);
        return (200, string.Concat(chunks.Select(chunk => $"data: {chunk}\n\n")));
    }

    /// <summary>Returns an error in OpenAI's shape.</summary>
    public static (int Status, string Body) Error(int status, string message, string? code = null) =>
        (status, JsonSerializer.Serialize(new { error = new { message, code } }));

    /// <summary>Returns the refusal of a field, as GPT-4.1 words it, or else an answer.</summary>
    public static (int Status, string Body) Refuse(JsonObject request, params string[] fields) =>
        Array.Find(fields, request.ContainsKey) is { } field ? Error(400, $"Unrecognized request argument supplied: {field}") : Answer("""{"content":"Hi"}""");

    /// <summary>Behaves as Gemini 3: calls a tool with a signature, and answers only if the next request returns that signature.</summary>
    public static (int Status, string Body) CallWithSignature(JsonObject request, string id, string tool = "find", string arguments = "{}")
    {
        var call = new JsonObject
        {
            ["id"] = id,
            ["type"] = "function",
            ["function"] = new JsonObject { ["name"] = tool, ["arguments"] = arguments },
            ["extra_content"] = JsonNode.Parse("""{"google":{"thought_signature":"Ej+Q/w=="}}"""),
        };
        return request["messages"]!.AsArray().Select(message => message!["tool_calls"]?[0]).OfType<JsonNode>().LastOrDefault() switch
        {
            null => Answer($$"""{"tool_calls":[{{call.ToJsonString()}}]}"""),
            var returned when JsonNode.DeepEquals(returned["extra_content"], call["extra_content"]) => Answer("""{"content":"Signed"}"""),
            _ => (400, """[{"error":{"code":400,"message":"Function call is missing a thought_signature.","status":"INVALID_ARGUMENT"}}]"""),
        };
    }

    public void Map(WebApplication app)
    {
        app.MapPost("/chat/completions", RespondAsync);
        app.MapPost("/embeddings", RespondAsync);
    }

    private async Task RespondAsync(HttpContext http)
    {
        var request = (await JsonNode.ParseAsync(http.Request.Body))!.AsObject();
        Requests.Enqueue(request);
        var (status, body) = Respond(request);
        http.Response.StatusCode = status;
        http.Response.ContentType = body.StartsWith("data:", StringComparison.Ordinal) ? "text/event-stream" : "application/json";
        http.Response.Headers.RetryAfter = RetryAfter;
        await http.Response.WriteAsync(body);
    }
}
