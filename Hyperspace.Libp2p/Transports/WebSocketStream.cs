using System.Net.WebSockets;
using System.Runtime.CompilerServices;

namespace Hyperspace.Libp2p.Transports;

/// <summary>Exposes a WebSocket's binary messages as a byte stream, ignoring message boundaries (libp2p/specs websockets).</summary>
internal sealed class WebSocketStream(WebSocket socket) : DuplexStream
{
    /// <inheritdoc/>
    /// <exception cref="IOException">The WebSocket failed, or a text message was received.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            while (true)
            {
                var received = await socket.ReceiveAsync(buffer, cancellationToken).ConfigureAwait(false);
                switch (received.MessageType)
                {
                    case WebSocketMessageType.Close:
                        return 0;
                    case WebSocketMessageType.Text:
                        throw new IOException("The remote peer sent a WebSocket text message; libp2p requires binary messages.");
                    case WebSocketMessageType.Binary when received.Count > 0 || buffer.IsEmpty:
                        return received.Count;
                }
            }
        }
        catch (WebSocketException e)
        {
            throw new IOException($"The WebSocket connection failed: {e.Message}", e);
        }
    }

    /// <inheritdoc/>
    /// <exception cref="IOException">The WebSocket failed.</exception>
    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            await socket.SendAsync(buffer, WebSocketMessageType.Binary, endOfMessage: true, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is WebSocketException or InvalidOperationException and not ObjectDisposedException)
        {
            // InvalidOperationException means that the remote peer has closed the WebSocket.
            throw new IOException($"The WebSocket connection failed: {e.Message}", e);
        }
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            socket.Dispose();
        }

        base.Dispose(disposing);
    }
}
