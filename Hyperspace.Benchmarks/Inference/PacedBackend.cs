using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Benchmarks.Inference;

/// <summary>An OpenAI-compatible server with a set pace, which a tiny model lacks. A request's message is <c>TOKENS INTERVAL_MS</c>.</summary>
internal static class PacedBackend
{
    public const string Model = "m";

    private const int InputTokens = 20;
    private const string Head = """data: {"id":"c","object":"chat.completion.chunk","created":1,"model":"m","choices":[{"index":0,"delta":""";

    public static async Task<WebApplication> StartAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var app = builder.Build();
        app.MapGet("/v1/models", context => context.Response.WriteAsync("""{"data":[{"id":"m"}]}"""));
        app.MapPost("/v1/chat/completions", GenerateAsync);
        await app.StartAsync();
        return app;
    }

    private static async Task GenerateAsync(HttpContext context)
    {
        var script = ((string)(await JsonNode.ParseAsync(context.Request.Body))!["messages"]![0]!["content"]!).Split(' ');
        var (tokens, interval) = (int.Parse(script[0], CultureInfo.InvariantCulture), int.Parse(script[1], CultureInfo.InvariantCulture));
        context.Response.ContentType = "text/event-stream";
        var started = Stopwatch.GetTimestamp();
        for (var n = 1; n <= tokens; n++)
        {
            await context.Response.WriteAsync(Head + """{"content":" word"},"finish_reason":null}]}""" + "\n\n");
            if (TimeSpan.FromMilliseconds(n * interval) - Stopwatch.GetElapsedTime(started) is { Ticks: > 0 } wait)
            {
                await Task.Delay(wait);
            }
        }

        var usage = new JsonObject { ["prompt_tokens"] = InputTokens, ["completion_tokens"] = tokens }.ToJsonString();
        await context.Response.WriteAsync(Head + """{},"finish_reason":"stop"}],"usage":""" + usage + "}\n\ndata: [DONE]\n\n");
    }
}
