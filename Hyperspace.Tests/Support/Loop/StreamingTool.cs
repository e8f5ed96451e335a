using System.Collections.Concurrent;
using System.Text;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Loop;

/// <summary>An HTTP tool on loopback that streams the requested number of tokens as server-sent events.</summary>
internal sealed class StreamingTool : IAsyncDisposable
{
    private WebApplication _app = null!;
    private readonly ConcurrentDictionary<int, long> _sent = new();
    private readonly TaskCompletionSource _canceled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile CountingTool.Gate? _gate;

    private StreamingTool() { }

    public Uri Url => new(_app.Urls.First());

    /// <summary>Returns the total number of tokens sent by all streams that requested the given length.</summary>
    public long GetSentCount(int tokens) => _sent.GetValueOrDefault(tokens);

    /// <summary>A task that completes when the client cancels a paused stream.</summary>
    public Task Canceled => _canceled.Task;

    /// <summary>Pauses each stream at the token given by its <c>holdAt</c> parameter until the returned gate is opened.</summary>
    public CountingTool.Gate Close() => _gate = new CountingTool.Gate();

    /// <summary>Starts the tool. If a network is specified, the tool stops with it.</summary>
    public static async Task<StreamingTool> StartAsync(TestNetwork? network = null)
    {
        var tool = new StreamingTool();
        tool._app = await (network?.StartSiteAsync(Map) ?? LoopbackSite.StartAsync(Map));
        return tool;

        void Map(WebApplication app) => app.MapPost("/", async (HttpContext context, StreamRequest request) =>
            {
                context.Response.ContentType = "text/event-stream";
                for (var i = 0; i < request.Tokens; i++)
                {
                    if (i == request.CutAfter)
                    {
                        context.Abort();
                        return;
                    }

                    if (i == request.HoldAt)
                    {
                        context.RequestAborted.Register(() => tool._canceled.TrySetResult());
                        await tool._gate!.PassAsync().WaitAsync(context.RequestAborted);
                    }

                    // Writes to a closed connection succeed until the abort is signaled, but the flush result shows that the reader is gone.
                    var token = Encoding.UTF8.GetBytes($"data: t{i} {new string('.', request.Padding)}\n\n");
                    if ((await context.Response.BodyWriter.WriteAsync(token, context.RequestAborted)).IsCompleted)
                    {
                        return;
                    }

                    tool._sent.AddOrUpdate(request.Tokens, 1, (_, sent) => sent + 1);
                }

                await context.Response.WriteAsync("data: [DONE]\n\n", context.RequestAborted);
            });
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    /// <summary>The tool's request parameters.</summary>
    internal sealed record StreamRequest(int Tokens, int Padding, int CutAfter = -1, int HoldAt = -1);
}
