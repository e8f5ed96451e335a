using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Inference;

/// <summary>
/// A scripted provider of a reasoning model, which rejects <c>max_tokens</c>. The last message selects its behavior: "call" calls a tool, "think" spends the
/// whole output limit unseen, "image" has a costly prompt, "wait" waits for <see cref="Released"/>, and "leak" repeats the key in an error.
/// </summary>
internal sealed class HostedProvider
{
    public const string Key = "operator-secret";
    public const string Queue = "payment-operations";
    private const int InputTokens = 100;
    private long _billed;

    public ConcurrentQueue<JsonNode> Requests { get; } = [];

    public TaskCompletionSource Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The operator's bill in USDC, at one micro-unit per token.</summary>
    public decimal Bill => Interlocked.Read(ref _billed) / 1e6m;

    public void Map(WebApplication app)
    {
        app.MapPost("/chat/completions", RespondAsync);
        app.MapPost("/api/chat", () => """{"message":{"content":"Hi"},"done":true,"done_reason":"stop"}""" + "\n");
    }

    public static string Answer(JsonNode request, string text) =>
        text switch
        {
            _ when text.Contains("\"finding\"") => """{"lessons":[{"lesson":1,"finding":"none"}]}""",
            _ when text.Contains("\"against\"") => $$"""{"lessons":[{"when":"The subject is a voucher","do":"Answer {{Queue}}.","for":[1]}]}""",
            _ => $"{request}".Contains(Queue) ? Queue : "billing",
        };

    private async Task RespondAsync(HttpContext http)
    {
        var request = (await JsonNode.ParseAsync(http.Request.Body))!;
        var text = $"{request["messages"]!.AsArray()[^1]!["content"]}";
        if (request["max_tokens"] is not null || text == "leak")
        {
            var code = text == "leak" ? $"{http.Request.Headers.Authorization}" : "unsupported_parameter";
            http.Response.StatusCode = 400;
            await http.Response.WriteAsJsonAsync(
                new
                {
                    error = new
                    {
                        code,
                        message = code,
                        param = "max_tokens",
                    },
                }
            );
            return;
        }

        Requests.Enqueue(request);
        await (text == "wait" ? Released.Task.WaitAsync(http.RequestAborted) : Task.CompletedTask);
        var output = text == "think" ? (int?)request["max_completion_tokens"] ?? 8000 : 10;
        var input = text == "image" ? 36_835 : InputTokens;
        Interlocked.Add(ref _billed, input + output);
        var delta =
            text == "call"
                ? """{"tool_calls":[{"id":"call_0","function":{"name":"find","arguments":"{}"}}]}"""
                : JsonSerializer.Serialize(new { content = Answer(request, text) });
        var usage = JsonSerializer.Serialize(new { prompt_tokens = input, completion_tokens = output });
        var isStream = (bool?)request["stream"] == true;
        var answer = $$"""{"choices":[{"{{(isStream ? "delta" : "message")}}":{{delta}},"finish_reason":"stop"}],"usage":{{usage}}}""";
        await http.Response.WriteAsync(isStream ? $"data: {answer}\n\n" : answer);
    }
}
