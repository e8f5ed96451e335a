using Hyperspace.Libp2p.Kademlia.Wire;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>The result of a Kademlia request to a peer.</summary>
/// <param name="Reply">The response, or null if there was none.</param>
/// <param name="IsUnresponsive">True if the peer was unreachable or timed out; false if it responded or rejected the request.</param>
internal readonly record struct KademliaRequestResult(Message? Reply, bool IsUnresponsive);

/// <summary>
/// Sends Kademlia requests to peers, with a timeout and a concurrency limit. Each request has one response, and streams are reused for sequential requests.
/// </summary>
internal sealed class KademliaMessenger(ISwitch @switch, KademliaOptions options, TimeProvider time) : IAsyncDisposable
{
    private const int MaxAttempts = 2;

    private readonly StreamPool _pool = new(KademliaLimits.MaxIdleStreams, options.StreamReuseTimeout, time);
    private readonly SemaphoreSlim _requestSlots = new(options.MaxConcurrentRequests);

    /// <summary>Sends a request and reads the response.</summary>
    /// <exception cref="OperationCanceledException">The caller's token was canceled.</exception>
    public Task<KademliaRequestResult> RequestAsync(PeerId peer, Message request, CancellationToken cancellationToken) =>
        ExchangeAsync(peer, request.ToLengthPrefixed(), cancellationToken);

    /// <summary>
    /// Sends a message that has no response of its own, and uses a ping on the same stream to confirm that the message was accepted. The remote peer handles
    /// requests in order, and ends the stream if it rejects one. A response to the ping therefore means that the message was accepted. The way in which the
    /// stream ends cannot serve as confirmation, because js-libp2p resets the stream even after accepting the message.
    /// </summary>
    /// <exception cref="OperationCanceledException">The caller's token was canceled.</exception>
    public Task<KademliaRequestResult> SendAsync(PeerId peer, Message message, CancellationToken cancellationToken) =>
        ExchangeAsync(peer, [.. message.ToLengthPrefixed(), .. KademliaMessages.Ping().ToLengthPrefixed()], cancellationToken);

    /// <summary>Closes the idle streams.</summary>
    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    private async Task<KademliaRequestResult> ExchangeAsync(PeerId peer, byte[] bytes, CancellationToken cancellationToken)
    {
        using var timer = new TimedCancellation(options.RpcTimeout, time, cancellationToken);
        try
        {
            await _requestSlots.WaitAsync(timer.Token).ConfigureAwait(false);
            try
            {
                // The remote peer may have closed the idle stream, so a failure here is retried on a new stream.
                var reply = _pool.Take(peer) is { } idle ? await TryExchangeAsync(idle, bytes, timer.Token).ConfigureAwait(false) : null;

                // Requests are idempotent, so a request on a connection that turns out to be dead is repeated once.
                for (var attempt = 0; reply is null && attempt < MaxAttempts; attempt++)
                {
                    var stream = await @switch.OpenStreamAsync(peer, [options.ProtocolId], timer.Token).ConfigureAwait(false);
                    reply = await ExchangeAsync(stream, bytes, timer.Token).ConfigureAwait(false);
                }

                return new KademliaRequestResult(reply, IsUnresponsive: reply is null);
            }
            finally
            {
                _requestSlots.Release();
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // A malformed response is also an IOException. A reset or malformed response on an open connection counts as a rejection, not as an unresponsive
            // peer.
            return new KademliaRequestResult(Reply: null, IsUnresponsive: !@switch.ConnectedPeers.Contains(peer));
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new KademliaRequestResult(Reply: null, IsUnresponsive: true);
        }
    }

    private async Task<Message?> TryExchangeAsync(IPeerStream stream, byte[] bytes, CancellationToken cancellationToken)
    {
        try
        {
            return await ExchangeAsync(stream, bytes, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>Returns the response, or null if the connection failed before the remote peer accepted the stream.</summary>
    private async Task<Message?> ExchangeAsync(IPeerStream stream, byte[] bytes, CancellationToken cancellationToken)
    {
        try
        {
            await stream.WriteAsync(bytes, cancellationToken).ConfigureAwait(false);
            if (!await stream.WaitForAcceptanceAsync(cancellationToken).ConfigureAwait(false))
            {
                stream.Reset();
                return null;
            }

            var reply = await stream.ReadMessageAsync(options.MaxMessageBytes, cancellationToken).ConfigureAwait(false)
                ?? throw new EndOfStreamException("The peer closed the stream without sending a response.");
            var message = Message.Parser.ParseFrom(reply);
            await _pool.ReturnAsync(stream).ConfigureAwait(false);
            return message;
        }
        catch
        {
            stream.Reset();
            throw;
        }
    }
}
