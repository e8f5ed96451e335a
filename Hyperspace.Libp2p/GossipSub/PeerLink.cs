using System.Buffers;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Manages the single outbound GossipSub stream to a peer. Opens the stream, writes queued frames, and reopens the stream after a failure.</summary>
internal sealed class PeerLink(
    ISwitch network,
    PeerId peer,
    GossipSubOptions options,
    Action<PeerLink> onReopened,
    Action<PeerLink> onLost,
    Action<int> onWritten
)
{
    private const int BufferSize = 64 * 1024;
    private const int MaxMessageHeaderSize = 16;
    private const int DiscardBufferSize = 64;
    private const int MaxDelayFactor = 32;
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(10);
    private readonly CancellationTokenSource _stop = new();
    private Task _loop = Task.CompletedTask;

    public PeerId Peer { get; } = peer;

    public OutboundQueue Queue { get; } = new(options.MaxQueuedBytes, GossipSubLimits.MaxQueuedControlBytes);

    public void Start() => _loop = Task.Run(RunAsync);

    /// <summary>Stops the send loop. The returned task never faults.</summary>
    public Task StopAsync()
    {
        _stop.Cancel();
        return _loop;
    }

    private async Task RunAsync()
    {
        var delay = options.ReopenDelay;
        var isFirstStream = true;
        var openedAt = 0L;
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                var stream = await OpenAsync().ConfigureAwait(false);
                await using (stream.ConfigureAwait(false))
                {
                    if (!isFirstStream)
                    {
                        onReopened(this);
                    }

                    isFirstStream = false;
                    delay = options.ReopenDelay;
                    openedAt = options.TimeProvider.GetTimestamp();
                    await WriteUntilMovedAsync(stream).ConfigureAwait(false);
                    continue;
                }
            }
            catch (OperationCanceledException) when (_stop.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
            {
                options.Logger?.LogDebug("GossipSub stream to {Peer} failed: {Reason}", Peer, e.Message);
            }

            if (!network.ConnectedPeers.Contains(Peer))
            {
                onLost(this);
                return;
            }

            if (openedAt != 0 && options.TimeProvider.GetElapsedTime(openedAt) > options.ReopenDelay * MaxDelayFactor)
            {
                // The stream was open for a long time, so retry immediately. Another connection to the peer may be available.
                openedAt = 0;
                continue;
            }

            try
            {
                await Task.Delay(delay, options.TimeProvider, _stop.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                return;
            }

            delay = ExponentialBackoff.GetNext(delay, options.ReopenDelay * MaxDelayFactor);
        }
    }

    private async Task<IPeerStream> OpenAsync()
    {
        using var timeout = new CancellationTokenSource(OpenTimeout, options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, _stop.Token);
        return await network.OpenStreamAsync(Peer, GossipSubProtocol.Ids, linked.Token).ConfigureAwait(false);
    }

    /// <summary>Writes queued frames until a better connection replaces the stream's connection. Throws if the stream fails.</summary>
    private async Task WriteUntilMovedAsync(IPeerStream stream)
    {
        stream.CountAs(null, TrafficKind.Served);
        var moveRequested = stream.MoveRequested;
        var isMoved = false;
        using var broken = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        var watch = WatchForResetAsync(stream, broken);
        using var wake = CancellationTokenSource.CreateLinkedTokenSource(broken.Token, moveRequested);
        var buffer = ArrayPool<byte>.Shared.Rent(BufferSize);
        try
        {
            while (!moveRequested.IsCancellationRequested)
            {
                await Queue.WaitForItemsAsync(wake.Token).ConfigureAwait(false);
                await DrainQueueAsync(stream, buffer, broken.Token).ConfigureAwait(false);
            }

            isMoved = true;
        }
        catch (OperationCanceledException) when (!broken.IsCancellationRequested)
        {
            isMoved = true;
        }
        finally
        {
            await broken.CancelAsync().ConfigureAwait(false);
            if (!isMoved)
            {
                stream.Reset();
            }

            ArrayPool<byte>.Shared.Return(buffer);
            await watch.ConfigureAwait(false);
        }
    }

    /// <summary>Writes all queued items. Small items are batched in the buffer, and an item that exceeds the buffer is written directly.</summary>
    private async ValueTask DrainQueueAsync(IPeerStream stream, byte[] buffer, CancellationToken cancellationToken)
    {
        var used = 0;
        while (Queue.TryTake(out var frame, out var message))
        {
            var size = frame?.Length ?? message!.Encoded.Length + MaxMessageHeaderSize;
            if (used + size > buffer.Length && used > 0)
            {
                await FlushAsync(stream, buffer.AsMemory(0, used), cancellationToken).ConfigureAwait(false);
                used = 0;
            }

            var body = frame is not null ? frame : message!.Encoded;
            if (message is not null)
            {
                used += GossipRpcCodec.WriteMessageHeader(buffer.AsSpan(used), message);
            }

            if (size <= buffer.Length)
            {
                body.CopyTo(buffer.AsMemory(used));
                used += body.Length;
            }
            else
            {
                await FlushAsync(stream, buffer.AsMemory(0, used), cancellationToken).ConfigureAwait(false);
                used = 0;
                await FlushAsync(stream, body, cancellationToken).ConfigureAwait(false);
            }
        }

        await FlushAsync(stream, buffer.AsMemory(0, used), cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask FlushAsync(IPeerStream stream, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        if (!data.IsEmpty)
        {
            await stream.WriteAsync(data, cancellationToken).ConfigureAwait(false);
            onWritten(data.Length);
        }
    }

    /// <summary>Reads from the outbound stream to detect a reset before the next write. The remote peer is not expected to send data.</summary>
    private static async Task WatchForResetAsync(IPeerStream stream, CancellationTokenSource broken)
    {
        var discard = new byte[DiscardBufferSize];
        try
        {
            while (await stream.ReadAsync(discard, broken.Token).ConfigureAwait(false) > 0) { }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            await broken.CancelAsync().ConfigureAwait(false);
        }
    }
}
