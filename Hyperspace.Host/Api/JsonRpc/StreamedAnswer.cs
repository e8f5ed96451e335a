using System.Threading.Channels;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// The answer to a POST whose caller accepts lines of JSON: notifications as they come, then the reply. It stays open while the call's subscriptions
/// last. So a client without a WebSocket reads streams, too. A slow reader loses notifications, not the reply.
/// </summary>
internal sealed class StreamedAnswer(HttpContext context, CancellationToken stopping) : INotifications
{
    /// <summary>What the caller accepts to get one.</summary>
    public const string ContentType = "application/x-ndjson";

    private readonly Channel<byte[]> _lines = Channel.CreateBounded<byte[]>(new BoundedChannelOptions(ApiLimits.QueuedMessages) { SingleReader = true });

    public CancellationToken Closed => context.RequestAborted;

    public Subscriptions Subscriptions { get; } = new();

    /// <summary>Whether a request asks for one.</summary>
    public static bool IsWanted(HttpRequest request) => request.Headers.Accept.ToString().Contains(ContentType, StringComparison.OrdinalIgnoreCase);

    public bool TryNotify(object notification) => _lines.Writer.TryWrite(LineOf(NotificationText.Of(notification)));

    /// <summary>Serves the call; ends with its answer.</summary>
    public async Task RunAsync(JsonRpcDispatcher dispatcher, ReadOnlyMemory<byte> call)
    {
        context.Response.ContentType = ContentType;
        await context.Response.StartAsync(Closed);
        var writing = WriteAsync();
        try
        {
            if (await dispatcher.DispatchAsync(call, this, Closed) is { } reply)
            {
                await _lines.Writer.WriteAsync(LineOf(reply), Closed);
            }

            if (!Subscriptions.IsEmpty)
            {
                using var ended = CancellationTokenSource.CreateLinkedTokenSource(Closed, stopping);
                await Task.Delay(Timeout.Infinite, ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            _lines.Writer.TryComplete();
            await writing;
        }
    }

    private static byte[] LineOf(byte[] json) => [.. json, (byte)'\n'];

    private async Task WriteAsync()
    {
        await foreach (var line in _lines.Reader.ReadAllAsync(CancellationToken.None))
        {
            // A write to a caller that went away does nothing.
            await context.Response.Body.WriteAsync(line, CancellationToken.None);
            await context.Response.Body.FlushAsync(CancellationToken.None);
        }
    }
}
