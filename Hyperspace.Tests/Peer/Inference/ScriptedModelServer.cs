using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Inference;

/// <summary>
/// An OpenAI-compatible server for faults that real servers cannot produce on demand. The last message is a script, <c>COUNT END</c>: the number of tokens,
/// followed by <c>stop</c>, <c>hang</c>, <c>break</c> (a clean end without a finish reason), <c>inflate</c> (an impossible usage),
/// <c>hidden</c> (1,000 more tokens than were sent) or an HTTP status.
/// </summary>
internal sealed class ScriptedModelServer : IAsyncDisposable
{
    /// <summary>The text of each token. Its last character is split between two writes.</summary>
    public const string Token = "é";

    /// <summary>The reported prompt tokens, of which <see cref="CachedTokens"/> are cached.</summary>
    public const int InputTokens = 20;

    public const int CachedTokens = 8;

    private WebApplication _app = null!;
    private int _hanging;

    public Uri Url => new(_app.Urls.First());

    public ConcurrentQueue<JsonNode> Requests { get; } = [];

    /// <summary>The number of hanging requests whose client is still connected.</summary>
    public int Hanging => Volatile.Read(ref _hanging);

    /// <summary>A script that replaces those of the requests, or null.</summary>
    public string? Override { get; set; }

    public static async Task<ScriptedModelServer> StartAsync(params string[] models)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var server = new ScriptedModelServer { _app = builder.Build() };
        var list = new JsonObject { ["data"] = new JsonArray([.. models.Select(model => new JsonObject { ["id"] = model })]) }.ToJsonString();
        server._app.Run(context =>
            context.Request.Path.Value switch
            {
                "/v1/models" => context.Response.WriteAsync(list),
                "/v1/chat/completions" => server.ChatAsync(context),
                "/v1/embeddings" => context.Response.WriteAsync("""{"data":[{"index":0,"embedding":[1,0]}],"usage":{"prompt_tokens":2}}"""),
                _ => Task.FromResult(context.Response.StatusCode = 404),
            }
        );
        await server._app.StartAsync();
        return server;
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private async Task ChatAsync(HttpContext context)
    {
        var (request, response) = ((await JsonNode.ParseAsync(context.Request.Body))!, context.Response);
        Requests.Enqueue(request);
        var content = request["messages"]!.AsArray()[^1]!["content"]!;
        var script = (Override ?? (content is JsonArray parts ? parts[0]!["text"]! : content).ToString()).Split(' ');
        if (int.TryParse(script[1], CultureInfo.InvariantCulture, out var status))
        {
            response.StatusCode = status;
            await response.WriteAsync("""{"error":{"message":"The backend's reason."}}""");
            return;
        }

        var count = Math.Min(int.Parse(script[0], CultureInfo.InvariantCulture), (int?)request["max_tokens"] ?? int.MaxValue);
        var chunk = Encoding.UTF8.GetBytes($$$"""data: {"choices":[{"delta":{"content":"{{{Token}}}"}}]}""" + "\n\n");
        for (var n = 0; n < count; n++)
        {
            await response.Body.WriteAsync(chunk.AsMemory(..^8));
            await response.Body.WriteAsync(chunk.AsMemory(^8..));
        }

        if (script[1] == "hang")
        {
            Interlocked.Increment(ref _hanging);
            await Task.Delay(Timeout.Infinite, context.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            Interlocked.Decrement(ref _hanging);
        }
        else if (script[1] != "break")
        {
            var (input, output) = script[1] == "inflate" ? (1_000_000, 1_000_000) : (InputTokens, script[1] == "hidden" ? count + 1000 : count);
            var usage = new JsonObject
            {
                ["prompt_tokens"] = input,
                ["completion_tokens"] = output,
                ["prompt_tokens_details"] = new JsonObject { ["cached_tokens"] = CachedTokens },
            };
            await response.WriteAsync(
                $$"""data: {"choices":[{"delta":{},"finish_reason":"stop"}],"usage":{{usage.ToJsonString()}}}""" + "\n\ndata: [DONE]\n\n"
            );
        }
    }
}
