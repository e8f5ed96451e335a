using System.Collections.Concurrent;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Inference;

/// <summary>A scripted provider that speaks all three APIs, and keeps each request's bytes.</summary>
internal sealed class NativeProvider
{
    public ConcurrentQueue<(string Path, string Body, Dictionary<string, string> Headers)> Requests { get; } = [];

    /// <summary>Writes the response to a request's body.</summary>
    public Func<HttpContext, string, Task> Respond { get; set; } = (http, _) => http.Response.WriteAsync(Answer(http, "billing"));

    /// <summary>Returns an answer with a new ID and 100 input tokens, in the API of a request.</summary>
    public static string Answer(HttpContext http, string text, int outputTokens = 10)
    {
        var quoted = JsonSerializer.Serialize(text);
        var content = http.Request.Path.Value switch
        {
            "/responses" => $$"""  "output":[{"type":"message","id":"item_{{Guid.NewGuid()}}","content":[{"text":{{quoted}}}]}]""",
            "/messages" => $$"""  "content":[{"type":"text","text":{{quoted}}}]""",
            _ => $$"""  "choices":[{"message":{"content":{{quoted}} } }]""",
        };
        return $$"""{"id":"id_{{Guid.NewGuid().ToString()[..8]}}",{{content}},"usage":{"input_tokens":100,"output_tokens":{{outputTokens}} } }""";
    }

    public void Map(WebApplication app) => app.Map("/{**path}", RespondAsync);

    private async Task RespondAsync(HttpContext http)
    {
        using var reader = new StreamReader(http.Request.Body);
        var body = await reader.ReadToEndAsync();
        if (body == """{"model":"m"}""")
        {
            http.Response.StatusCode = 400;
            return;
        }

        var headers = http.Request.Headers.ToDictionary(header => header.Key.ToLowerInvariant(), header => $"{header.Value}");
        Requests.Enqueue((http.Request.Path + http.Request.QueryString, body, headers));
        await Respond(http, body);
    }
}
