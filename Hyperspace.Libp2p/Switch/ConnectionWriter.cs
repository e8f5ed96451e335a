using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Libp2p.Yamux;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// The write path of a connection. Writers share a bounded buffer, and a flush sends one buffer while the next fills. <see cref="Sending"/> and the
/// asynchronous methods take the connection's lock. Use the other members under that lock.
/// </summary>
internal sealed class ConnectionWriter(PeerConnection connection, Lock gate, YamuxSession session, IFrameChannel channel, TimeProvider time, ILogger logger)
    : IDisposable
{
    /// <summary>The maximum number of frame bytes buffered for the socket. Beyond this limit, writers wait.</summary>
    private const int MaxPendingBytes = 256 * 1024;

    /// <summary>
    /// The extra send buffer space reserved for control frames (pings, window updates, resets), in bytes. If even this space fills up, the remote peer is
    /// assumed to have stopped reading, and the connection is closed.
    /// </summary>
    private const int ControlReserveBytes = 1024 * 1024;

    /// <summary>The number of waiting writers that are woken when a flush frees buffer space. Each woken writer then wakes one more.</summary>
    private const int WritersPerFlush = 4;

    /// <summary>
    /// The time window for detecting a burst of sends. A send is part of a burst if the time since the previous flush is shorter than this value.
    /// </summary>
    private static readonly TimeSpan BurstThreshold = TimeSpan.FromMicroseconds(15);

    /// <summary>The maximum interval between the ends of two calls at which another call is expected to follow.</summary>
    private static readonly TimeSpan CallBurstInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The minimum round-trip time at which a connection's first sends are batched.</summary>
    private static readonly TimeSpan MinBatchingRoundTrip = TimeSpan.FromMilliseconds(30);

    /// <summary>The time for which each send in a connection's first round trip waits for further frames.</summary>
    internal static readonly TimeSpan InitialBatchDelay = TimeSpan.FromMilliseconds(4);

    private readonly Queue<TaskCompletionSource> _waitingWriters = new();
    private int _sentDataBytes;
    private NoiseFrameWriter _pending = new();
    private NoiseFrameWriter _spare = new();
    private TaskCompletionSource? _drained;
    private bool _flushing;
    private long _flushedAt;

    // The pending bytes that do not start a flush. They are sent with the next frame, path check or tick.
    private int _deferredBytes;

    /// <summary>Whether a control frame was dropped because the remote peer is not reading. The connection must then be closed.</summary>
    public bool HasOverflowed { get; private set; }

    /// <summary>The bytes that a running flush holds.</summary>
    public int FlushingBytes => _flushing ? _pending.Length + _spare.Length : 0;

    // Large writes take turns with small slices, so that a small call does not wait behind them. On loopback, even a full buffer leaves immediately.
    private int SliceBytes => connection.IsLoopback ? MaxPendingBytes : 16 * 1024;

    /// <summary>Takes the lock. Disposing the result releases it, and sends the frames that were added meanwhile.</summary>
    public SendScope Sending(bool flushes = true)
    {
        gate.Enter();
        return new SendScope(this, flushes);
    }

    /// <summary>
    /// Writes all data, waiting as needed for the remote peer's receive window and for space in the send buffer. If this is the last write, sends FIN
    /// afterward.
    /// </summary>
    public async ValueTask WriteAsync(PeerStream stream, ReadOnlyMemory<byte> data, bool isLast, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var size = data.Length;
        stream.SpendAllowance(size);
        var maxPending = data.Length < SliceBytes / 2 ? MaxPendingBytes : SliceBytes;
        var isCharged = false;
        for (var hasTurn = false; ; hasTurn = true)
        {
            isCharged = isCharged || ChargeRelayCap(stream, data.Length, isInsideWrite: data.Length < size);
            Task? wait = null;
            TaskCompletionSource? turn = null;
            using (Sending())
            {
                if (!stream.IsWritable)
                {
                    WakeNextWriter();
                    throw stream.CreateClosedException();
                }

                for (; data.Length > 0 && _pending.Length < (hasTurn ? MaxPendingBytes : maxPending); hasTurn = false)
                {
                    var written = session.Write(stream.State, data.Span[..Math.Min(data.Length, SliceBytes)]);
                    if (written == 0)
                    {
                        wait = stream.WaitForWindowAsync();
                        break;
                    }

                    connection.OnDataSent();
                    _sentDataBytes += written;
                    connection.Traffic.CountData(stream, written, 0);
                    data = data[written..];
                }

                if (data.Length > 0 && wait is null)
                {
                    turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                    _waitingWriters.Enqueue(turn);
                    wait = turn.Task;
                }
                else
                {
                    if (isLast && wait is null)
                    {
                        session.CloseWrite(stream.State);
                    }

                    WakeNextWriter();
                }

                connection.CountBuffers();
            }

            if (wait is null)
            {
                return;
            }

            // A call's result may have been paid for, so it is never dropped. Its handler limits the unsent results instead.
            var lease = stream.Traffic.Kind == TrafficKind.Call && stream.Traffic.IsAssigned ? null : stream.Lease;
            if (lease?.TryAdd(0, size) == false)
            {
                PassTurn(turn);
                stream.Reset();
                throw new StrangerLimitException();
            }

            try
            {
                await wait.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                PassTurn(turn);
                throw;
            }
            finally
            {
                lease?.TryAdd(0, -size);
            }
        }
    }

    public Task WaitForDrainAsync()
    {
        lock (gate)
        {
            return _flushing ? (_drained ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task : Task.CompletedTask;
        }
    }

    /// <summary>Buffers a frame of the Yamux session.</summary>
    public void Append(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload)
    {
        if (payload.IsEmpty && _pending.Length > MaxPendingBytes + ControlReserveBytes)
        {
            // Do not throw here, because this method also sends FIN and GoAway. The read loop ends the connection instead.
            HasOverflowed = true;
            return;
        }

        if (payload.IsEmpty && YamuxHeader.Read(header) is { Type: YamuxType.Ping } ping)
        {
            connection.Meter.ChargePing(connection.Inbound || ping.Flags == YamuxFlags.Ack);
        }

        _pending.Append(header);
        _pending.Append(payload);
    }

    /// <summary>Buffers the FIN of a disposed stream. If the remote peer is not waiting for the FIN, it starts no flush.</summary>
    public void AppendFin(PeerStream stream)
    {
        var canDefer = CanDeferFin(stream);
        session.CloseWrite(stream.State);
        _deferredBytes = canDefer ? _pending.Length : 0;
    }

    /// <summary>Makes the current <see cref="Sending"/> scope flush the deferred frames.</summary>
    public void ReleaseDeferred() => _deferredBytes = 0;

    /// <summary>Wakes all writers that wait for buffer space, so that they see that the connection has closed.</summary>
    public void WakeAllWriters()
    {
        while (_waitingWriters.TryDequeue(out var writer))
        {
            writer.TrySetResult();
        }
    }

    /// <summary>Releases the buffers. Call this after the connection has closed and drained.</summary>
    public void Dispose()
    {
        _pending.Dispose();
        _spare.Dispose();
    }

    /// <summary>Charges the rest of a write in advance, so that concurrent messages do not all break off. Returns false if the cap does not apply.</summary>
    private bool ChargeRelayCap(PeerStream stream, int bytes, bool isInsideWrite)
    {
        if (!stream.IsUnderRelayCap)
        {
            return false;
        }

        if (stream.SpendRelayCap(bytes))
        {
            return true;
        }

        lock (gate)
        {
            WakeNextWriter();
        }

        throw stream.FailAtRelayCap(isInsideWrite);
    }

    /// <summary>
    /// Returns whether a stream's FIN can share a later packet. The remote peer does not wait for the FIN of a request that it has completed. A separate packet
    /// would be a quarter of a background request's traffic, and a quarter of the sends in a burst of calls.
    /// </summary>
    private bool CanDeferFin(PeerStream stream) =>
        stream is { State: { Inbound: false, ReadClosed: true }, Traffic.IsOpenRequest: true }
        && (stream.Traffic.Kind == TrafficKind.Call ? time.GetElapsedTime(connection.Traffic.LastOutboundCallAt) < CallBurstInterval : !connection.IsLoopback)
        && _pending.Length == _deferredBytes
        && connection.IsUsable
        && !connection.IsRelayed;

    /// <summary>
    /// Starts sending the buffered frames. If the connection was idle, they are sent on the calling thread, which gives the lowest latency for a single
    /// message. During a burst or concurrent calls, they are sent from the thread pool so that more frames are batched into each send.
    /// </summary>
    private void ExitAndFlush(bool flushes)
    {
        flushes &= !_flushing && !connection.IsClosed && _pending.Length != _deferredBytes;
        _flushing |= flushes;
        gate.Exit();
        if (!flushes)
        {
            return;
        }

        if (connection.Traffic.HasConcurrentCalls || time.GetElapsedTime(Volatile.Read(ref _flushedAt)) < BurstThreshold)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static writer => _ = writer.FlushAsync(), this, preferLocal: false);
        }
        else
        {
            _ = FlushAsync();
        }
    }

    private async Task FlushAsync()
    {
        try
        {
            // Linux counts its initial congestion window in packets, whatever their size. Ten small frames, each sent alone, would delay the first response
            // by a round trip.
            var roundTrip = connection.HandshakeRoundTrip;
            if (!connection.IsLoopback && !connection.IsRelayed && roundTrip >= MinBatchingRoundTrip && connection.Now < roundTrip)
            {
                await Task.Delay(InitialBatchDelay, time, connection.ClosedToken).ConfigureAwait(false);
            }

            while (true)
            {
                NoiseFrameWriter batch;
                lock (gate)
                {
                    if (_pending.Length == 0 || connection.IsClosed)
                    {
                        EndFlush();
                        return;
                    }

                    batch = _pending;
                    _pending = _spare;
                    _spare = batch;
                    connection.Meter.CountFrames(batch.Length, _sentDataBytes, isSent: true, connection.IsRelayed);
                    _sentDataBytes = 0;
                    _deferredBytes = 0;
                    for (var i = 0; i < WritersPerFlush; i++)
                    {
                        WakeNextWriter();
                    }
                }

                await channel.SendAsync(batch, connection.ClosedToken).ConfigureAwait(false);
                batch.Clear();
            }
        }
        catch (Exception e)
        {
            if (!PeerConnection.IsEndOfConnection(e))
            {
                logger.LogError(e, "Closing the connection with {Peer} because of an internal error", connection.RemotePeer);
            }

            connection.Abort(e as IOException ?? new IOException("The connection was closed.", e), isByRemote: true);
            lock (gate)
            {
                EndFlush();
            }
        }
    }

    private void EndFlush()
    {
        _flushing = false;
        connection.CountBuffers();
        Volatile.Write(ref _flushedAt, time.GetTimestamp());
        _drained?.TrySetResult();
        _drained = null;
    }

    private void WakeNextWriter()
    {
        // A writer that has canceled its wait is skipped.
        while (_pending.Length < SliceBytes && _waitingWriters.TryDequeue(out var next) && !next.TrySetResult()) { }
    }

    /// <summary>Cancels a writer's wait for buffer space. If that writer was already woken, the next waiting writer is woken in its place.</summary>
    private void PassTurn(TaskCompletionSource? turn)
    {
        if (turn is not null && !turn.TrySetCanceled())
        {
            lock (gate)
            {
                WakeNextWriter();
            }
        }
    }

    public readonly ref struct SendScope(ConnectionWriter writer, bool flushes)
    {
        public void Dispose() => writer.ExitAndFlush(flushes);
    }
}
