using System.Net.WebSockets;
using System.Threading.Channels;
using Hyperspace.Actors.Runtime.Common;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Serves JSON-RPC on one WebSocket connection. A limited number of calls run concurrently, and a call counts toward the limit until its reply is sent. A
/// single writer sends all messages. If the client reads too slowly, notifications can be dropped, but replies never are.
/// </summary>
internal sealed class JsonRpcSocketConnection(WebSocket socket, ILogger log, CancellationToken aborted) : INotificationSink, IDisposable
{
    private const int ReceiveBufferBytes = 16 * 1024;

    private readonly CancellationTokenSource _closed = CancellationTokenSource.CreateLinkedTokenSource(aborted);
    private readonly SemaphoreSlim _callSlots = new(ApiLimits.MaxConcurrentCalls);
    private readonly Channel<(byte[] Text, bool IsReply)> _outgoing = Channel.CreateBounded<(byte[], bool)>(
        new BoundedChannelOptions(ApiLimits.MaxQueuedMessages) { SingleReader = true }
    );

    // Cache the token, because calls can still read it after its source is disposed.
    public CancellationToken Closed { get; private set; }

    public Subscriptions Subscriptions { get; } = new();

    public bool TryNotify(object notification) => _outgoing.Writer.TryWrite((NotificationSerializer.Serialize(notification), IsReply: false));

    public async Task RunAsync(JsonRpcDispatcher dispatcher)
    {
        Closed = _closed.Token;
        var writing = WriteAsync();
        try
        {
            while (await ReceiveAsync() is { } message)
            {
                await _callSlots.WaitAsync(Closed);
                ServeAsync(dispatcher, message).LogFailure(log, "serve a WebSocket request");
            }
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            // The client disconnected, so no error can be sent.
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
        var isReplyQueued = false;
        try
        {
            var reply = await dispatcher.DispatchAsync(message, this, Closed);
            if (reply is not null)
            {
                await _outgoing.Writer.WriteAsync((reply, IsReply: true), Closed);
                isReplyQueued = true;
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ChannelClosedException)
        {
            // The client disconnected before the reply was ready.
        }
        finally
        {
            if (!isReplyQueued)
            {
                _callSlots.Release();
            }
        }
    }

    private async Task<byte[]?> ReceiveAsync()
    {
        using var message = new MemoryStream();
        var buffer = new byte[ReceiveBufferBytes];
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer, Closed);
            if (part.MessageType == WebSocketMessageType.Close)
            {
                await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, CancellationToken.None);
                return null;
            }

            message.Write(buffer, 0, part.Count);
            if (message.Length > ApiLimits.MaxRequestBytes)
            {
                await socket.CloseOutputAsync(WebSocketCloseStatus.MessageTooBig, $"Message exceeds {ApiLimits.MaxRequestBytes} bytes", CancellationToken.None);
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
                    _callSlots.Release();
                }
            }
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            await _closed.CancelAsync();
        }
    }
}
