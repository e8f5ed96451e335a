using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Switch;

/// <content>The write path. Writers share a bounded buffer, and a flush sends one buffer while the next fills.</content>
internal sealed partial class PeerConnection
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
    private NoiseFrameWriter _pending = new();
    private NoiseFrameWriter _spare = new();
    private TaskCompletionSource? _drained;
    private bool _flushing;
    private long _flushedAt;

    // The pending bytes that do not start a flush. They are sent with the next frame, path check or tick.
    private int _deferredBytes;

    // Large writes take turns with small slices, so that a small call does not wait behind them. On loopback, even a full buffer leaves immediately.
    private int SliceBytes => IsLoopback ? MaxPendingBytes : 16 * 1024;

    /// <summary>
    /// Writes all data, waiting as needed for the remote peer's receive window and for space in the send buffer. If this is the last write, sends FIN
    /// afterward.
    /// </summary>
    public async ValueTask WriteAsync(PeerStream stream, ReadOnlyMemory<byte> data, bool isLast, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var size = data.Length;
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
                    var written = _session.Write(stream.State, data.Span[..Math.Min(data.Length, SliceBytes)]);
                    if (written == 0)
                    {
                        wait = stream.WaitForWindowAsync();
                        break;
                    }

                    OnDataSent();
                    _sentDataBytes += written;
                    CountData(stream, written, 0);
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
                        _session.CloseWrite(stream.State);
                    }

                    WakeNextWriter();
                }

                CountBuffers();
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

    /// <summary>
    /// Returns whether a stream's FIN can share a later packet. The remote peer does not wait for the FIN of a request that it has completed. A separate packet
    /// would be a quarter of a background request's traffic, and a quarter of the sends in a burst of calls.
    /// </summary>
    private bool CanDeferFin(PeerStream stream) =>
        stream is { State: { Inbound: false, ReadClosed: true }, Traffic.IsOpenRequest: true }
        && (stream.Traffic.Kind == TrafficKind.Call ? _time.GetElapsedTime(LastOutboundCallAt) < CallBurstInterval : !IsLoopback)
        && _pending.Length == _deferredBytes
        && IsUsable
        && !IsRelayed;

    /// <summary>Takes the lock. Disposing the result releases it, and sends the frames that were added meanwhile.</summary>
    private SendScope Sending(bool flushes = true)
    {
        _gate.Enter();
        return new SendScope(this, flushes);
    }

    /// <summary>
    /// Starts sending the buffered frames. If the connection was idle, they are sent on the calling thread, which gives the lowest latency for a single
    /// message. During a burst or concurrent calls, they are sent from the thread pool so that more frames are batched into each send.
    /// </summary>
    private void ExitAndFlush(bool flushes)
    {
        flushes &= !_flushing && _fault is null && _pending.Length != _deferredBytes;
        _flushing |= flushes;
        _gate.Exit();
        if (!flushes)
        {
            return;
        }

        if (Volatile.Read(ref _openCalls) > 1 || _time.GetElapsedTime(Volatile.Read(ref _flushedAt)) < BurstThreshold)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static connection => _ = connection.FlushAsync(), this, preferLocal: false);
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
            if (!IsLoopback && !IsRelayed && _upgraded.HandshakeRoundTrip >= MinBatchingRoundTrip && Now < _upgraded.HandshakeRoundTrip)
            {
                await Task.Delay(InitialBatchDelay, _time, ClosedToken).ConfigureAwait(false);
            }

            while (true)
            {
                NoiseFrameWriter batch;
                lock (_gate)
                {
                    if (_pending.Length == 0 || _fault is not null)
                    {
                        EndFlush();
                        return;
                    }

                    batch = _pending;
                    _pending = _spare;
                    _spare = batch;
                    Meter.CountFrames(batch.Length, _sentDataBytes, isSent: true, IsRelayed);
                    _sentDataBytes = 0;
                    _deferredBytes = 0;
                    for (var i = 0; i < WritersPerFlush; i++)
                    {
                        WakeNextWriter();
                    }
                }

                await _channel.SendAsync(batch, ClosedToken).ConfigureAwait(false);
                batch.Clear();
            }
        }
        catch (Exception e) when (IsEndOfConnection(e))
        {
            Abort(e as IOException ?? new IOException("The connection was closed.", e), isByRemote: true);
            lock (_gate)
            {
                EndFlush();
            }
        }
    }

    private void EndFlush()
    {
        _flushing = false;
        CountBuffers();
        Volatile.Write(ref _flushedAt, _time.GetTimestamp());
        _drained?.TrySetResult();
        _drained = null;
    }

    private Task WaitForDrainAsync()
    {
        lock (_gate)
        {
            return _flushing ? (_drained ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task : Task.CompletedTask;
        }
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
            lock (_gate)
            {
                WakeNextWriter();
            }
        }
    }

    private readonly ref struct SendScope(PeerConnection connection, bool flushes)
    {
        public void Dispose() => connection.ExitAndFlush(flushes);
    }
}
