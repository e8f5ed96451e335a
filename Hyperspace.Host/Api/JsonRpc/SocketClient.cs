using System.Net.WebSockets;
using System.Threading.Channels;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// One WebSocket: calls run side by side up to a limit, which counts replies that have not left yet; one writer; a slow reader loses notifications,
/// not replies.
/// </summary>
internal sealed class SocketClient(WebSocket socket, CancellationToken aborted) : INotifications, IDisposable
{
    private readonly CancellationTokenSource _closed = CancellationTokenSource.CreateLinkedTokenSource(aborted);
    private readonly SemaphoreSlim _running = new(ApiLimits.ConcurrentCalls);
    private readonly Channel<(byte[] Text, bool IsReply)> _outgoing = Channel.CreateBounded<(byte[], bool)>(
        new BoundedChannelOptions(ApiLimits.QueuedMessages) { SingleReader = true }
    );

    // Read once: calls may still look at it after the source is disposed.
    public CancellationToken Closed { get; private set; }

    public Subscriptions Subscriptions { get; } = new();

    public bool TryNotify(object notification) => _outgoing.Writer.TryWrite((NotificationText.Of(notification), false));

    public async Task RunAsync(JsonRpcDispatcher dispatcher)
    {
        Closed = _closed.Token;
        var writing = WriteAsync();
        try
        {
            while (await ReceiveAsync() is { } message)
            {
                await _running.WaitAsync(Closed);
                _ = ServeAsync(dispatcher, message);
            }
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            // The client went away; there is nobody to tell.
        }
        finally
        {
            await _closed.CancelAsync();
            _outgoing.Writer.TryComplete();
            await writing;
        }
    }

    public void Dispose() => _closed.Dispose();

    private async Task ServeAsync(JsonRpcDispatcher dispatcher, byte[] message)
    {
        var isAnswered = false;
        try
        {
            var reply = await dispatcher.DispatchAsync(message, this, Closed);
            if (reply is not null)
            {
                await _outgoing.Writer.WriteAsync((reply, true), Closed);
                isAnswered = true;
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ChannelClosedException)
        {
            // The client went away before its answer.
        }
        finally
        {
            if (!isAnswered)
            {
                _running.Release();
            }
        }
    }

    private async Task<byte[]?> ReceiveAsync()
    {
        using var message = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer, Closed);
            if (part.MessageType == WebSocketMessageType.Close)
            {
                await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, CancellationToken.None);
                return null;
            }

            message.Write(buffer, 0, part.Count);
            if (message.Length > ApiLimits.RequestBytes)
            {
                await socket.CloseOutputAsync(WebSocketCloseStatus.MessageTooBig, $"at most {ApiLimits.RequestBytes} bytes", CancellationToken.None);
                return null;
            }

            if (part.EndOfMessage)
            {
                return message.ToArray();
            }
        }
    }

    private async Task WriteAsync()
    {
        try
        {
            await foreach (var (text, isReply) in _outgoing.Reader.ReadAllAsync(Closed))
            {
                await socket.SendAsync(text, WebSocketMessageType.Text, endOfMessage: true, Closed);
                if (isReply)
                {
                    _running.Release();
                }
            }
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            await _closed.CancelAsync();
        }
    }
}
