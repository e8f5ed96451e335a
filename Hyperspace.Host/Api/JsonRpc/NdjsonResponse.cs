using System.Threading.Channels;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Streams the response to a POST as newline-delimited JSON, for clients without a WebSocket. Notifications are sent as they occur, followed by the reply. If
/// the call subscribed to topics, the response stays open for as long as those subscriptions last. If the client reads too slowly, notifications can be
/// dropped. The reply is never dropped.
/// </summary>
internal sealed class NdjsonResponse(HttpContext context, CancellationToken stopping) : INotificationSink
{
    /// <summary>The media type that a client must list in its <c>Accept</c> header to get a streamed response.</summary>
    public const string ContentType = "application/x-ndjson";

    private readonly Channel<byte[]> _lines = Channel.CreateBounded<byte[]>(new BoundedChannelOptions(ApiLimits.MaxQueuedMessages) { SingleReader = true });

    public CancellationToken Closed => context.RequestAborted;

    public Subscriptions Subscriptions { get; } = new();

    /// <summary>Returns whether a request accepts a streamed response.</summary>
    public static bool IsRequested(HttpRequest request) => request.Headers.Accept.ToString().Contains(ContentType, StringComparison.OrdinalIgnoreCase);

    public bool TryNotify(object notification) => _lines.Writer.TryWrite(AppendNewLine(NotificationSerializer.Serialize(notification)));

    /// <summary>Handles the call and completes when the response has ended.</summary>
    public async Task RunAsync(JsonRpcDispatcher dispatcher, ReadOnlyMemory<byte> call)
    {
        context.Response.ContentType = ContentType;
        context.Response.Headers["X-Accel-Buffering"] = "no";
        await context.Response.StartAsync(Closed);

        using var heartbeats = Heartbeats.Start(space => _lines.Writer.TryWrite(space));
        var writing = WriteAsync();
        try
        {
            if (await dispatcher.DispatchAsync(call, this, Closed) is { } reply)
            {
                await _lines.Writer.WriteAsync(AppendNewLine(reply), Closed);
            }

            if (!Subscriptions.IsEmpty)
            {
                using var ended = CancellationTokenSource.CreateLinkedTokenSource(Closed, stopping);
                await new TaskCompletionSource().Task.WaitAsync(ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            _lines.Writer.TryComplete();
            await writing;
        }
    }

    private static byte[] AppendNewLine(byte[] json) => [.. json, (byte)'\n'];

    private async Task WriteAsync()
    {
        await foreach (var line in _lines.Reader.ReadAllAsync(CancellationToken.None))
        {
            // Writing to a disconnected client is a no-op.
            await context.Response.Body.WriteAsync(line, CancellationToken.None);
            await context.Response.Body.FlushAsync(CancellationToken.None);
        }
    }
}
