using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Benchmarks.Payments;

/// <summary>An HTTP server that produces the tokens for the benchmark's streams. It returns the requested number of tokens as server-sent events.</summary>
internal sealed class TokenSource : IAsyncDisposable
{
    private readonly WebApplication _app;

    private TokenSource(WebApplication app) => _app = app;

    public string Url => _app.Urls.First();

    public static async Task<TokenSource> StartAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var app = builder.Build();
        app.MapPost("/", async (HttpContext context, TokenRequest request) =>
        {
            context.Response.ContentType = "text/event-stream";
            for (var i = 0; i < request.Tokens; i++)
            {
                await context.Response.WriteAsync("data: token\n\n", context.RequestAborted);
                if (i % 16 == 15)
                {
                    await context.Response.Body.FlushAsync(context.RequestAborted);
                }
            }
        });
        await app.StartAsync();
        return new TokenSource(app);
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    /// <summary>The request body, which specifies the number of tokens to return.</summary>
    internal sealed record TokenRequest(int Tokens);
}
