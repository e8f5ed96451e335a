using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Learning;

/// <summary>A request received by the stub model.</summary>
/// <param name="Path">The request path, for example <c>/v1/chat/completions</c>.</param>
/// <param name="Authorization">The Authorization header, or an empty string if there is none.</param>
/// <param name="Body">The JSON request body.</param>
internal sealed record ModelRequest(string Path, string Authorization, JsonNode Body);

/// <summary>A loopback chat model server that implements the OpenAI API at <c>/v1/chat/completions</c> and the Ollama API at <c>/api/chat</c>.</summary>
internal sealed class StubModel : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopped = new();
    private WebApplication _app = null!;

    private StubModel() { }

    /// <summary>The function that returns the model's output for a zero-based request number.</summary>
    public Func<int, string> ResponseText { get; set; } = _ => "{}";

    /// <summary>The HTTP status code of all responses.</summary>
    public int Status { get; set; } = StatusCodes.Status200OK;

    /// <summary>Whether the server accepts requests but never responds.</summary>
    public bool Hangs { get; set; }

    /// <summary>A semaphore that allows one response per release, or null to respond immediately.</summary>
    public SemaphoreSlim? ResponseGate { get; set; }

    /// <summary>The URL to redirect requests to, or null to respond normally.</summary>
    public string? RedirectUrl { get; set; }

    public ConcurrentQueue<ModelRequest> Requests { get; } = new();

    public Uri Url => new(_app.Urls.First());

    public static async Task<StubModel> StartAsync()
    {
        var stub = new StubModel();
        stub._app = await LoopbackSite.StartAsync(app => app.MapPost("/{**path}", stub.HandleRequestAsync));
        return stub;
    }

    public async ValueTask DisposeAsync()
    {
        await _stopped.CancelAsync();
        await _app.DisposeAsync();
        _stopped.Dispose();
    }

    private async Task HandleRequestAsync(HttpContext context)
    {
        var body = (await JsonNode.ParseAsync(context.Request.Body))!;
        var number = Requests.Count;
        Requests.Enqueue(new ModelRequest(context.Request.Path, context.Request.Headers.Authorization.ToString(), body));
        using var gone = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, _stopped.Token);
        try
        {
            await (Hangs ? Task.Delay(Timeout.Infinite, gone.Token) : ResponseGate?.WaitAsync(gone.Token) ?? Task.CompletedTask);
        }
        catch (OperationCanceledException)
        {
            return;
        }

        if (RedirectUrl is not null)
        {
            context.Response.Redirect(RedirectUrl, permanent: false, preserveMethod: true);
            return;
        }

        context.Response.StatusCode = Status;
        if (Status != StatusCodes.Status200OK)
        {
            await context.Response.WriteAsync($"{{\"error\":{{\"message\":\"Incorrect API key provided: {context.Request.Headers.Authorization}\"}}}}");
        }
        else if (context.Request.Path == "/v1/chat/completions")
        {
            await WriteOpenAiAsync(context.Response, (string)body["model"]!, ResponseText(number));
        }
        else
        {
            await WriteOllamaAsync(context.Response, (string)body["model"]!, ResponseText(number), body["stream"]?.GetValue<bool>() ?? true);
        }
    }

    private static Task WriteOpenAiAsync(HttpResponse response, string model, string text) =>
        response.WriteAsJsonAsync(
            new
            {
                id = "chatcmpl-1",
                @object = "chat.completion",
                created = 1_800_000_000,
                model,
                choices = new[]
                {
                    new
                    {
                        index = 0,
                        message = new { role = "assistant", content = text },
                        finish_reason = "stop",
                    },
                },
                usage = new
                {
                    prompt_tokens = 10,
                    completion_tokens = 10,
                    total_tokens = 20,
                },
            }
        );

    /// <summary>
    /// Writes a response in Ollama's format. A streamed response has one JSON object per line, each with a chunk of text, and the last object is marked as
    /// done.
    /// </summary>
    private static async Task WriteOllamaAsync(HttpResponse response, string model, string text, bool stream)
    {
        response.ContentType = stream ? "application/x-ndjson" : "application/json";
        foreach (var piece in stream ? text.Chunk(7).Select(chars => new string(chars)) : [])
        {
            await response.WriteAsync(Line(piece, done: false) + "\n");
            await response.Body.FlushAsync();
        }

        await response.WriteAsync(Line(stream ? "" : text, done: true) + "\n");

        string Line(string content, bool done) =>
            JsonSerializer.Serialize(
                new
                {
                    model,
                    created_at = "2027-01-15T08:00:00Z",
                    message = new { role = "assistant", content },
                    done,
                    done_reason = done ? "stop" : null,
                }
            );
    }
}
