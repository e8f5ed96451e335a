using Hyperspace.Libp2p.Noise;

namespace Hyperspace.Libp2p.Switch;

/// <content>The write path. Writers share a bounded buffer, and a flush sends one buffer while the next fills.</content>
internal sealed partial class PeerConnection
{
    /// <summary>The maximum number of frame bytes buffered for the socket. Beyond this limit, writers wait.</summary>
    private const int MaxPendingBytes = 256 * 1024;

    /// <summary>
    /// The extra buffer space for control frames (pings, window updates, resets), in bytes. If it fills, the remote peer is not reading and the connection is
    /// closed.
    /// </summary>
    private const int ControlReserveBytes = 1024 * 1024;

    /// <summary>The number of waiting writers woken when a flush frees buffer space. Each writer then wakes the next.</summary>
    private const int WritersPerFlush = 4;

    /// <summary>The maximum time between flushes for them to count as a burst.</summary>
    private static readonly TimeSpan BurstThreshold = TimeSpan.FromMicroseconds(15);

    private readonly Queue<TaskCompletionSource> _waitingWriters = new();
    private NoiseFrameWriter _pending = new();
    private NoiseFrameWriter _spare = new();
    private TaskCompletionSource? _drained;
    private bool _flushing;
    private long _flushedAt;

    /// <summary>Writes all data, waiting for the remote peer's window and for buffer space. Then sends FIN if this is the last write.</summary>
    public async ValueTask WriteAsync(PeerStream stream, ReadOnlyMemory<byte> data, bool isLast, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        while (true)
        {
            Task? wait = null;
            TaskCompletionSource? turn = null;
            bool flush;
            lock (_gate)
            {
                if (!stream.IsWritable)
                {
                    WakeNextWriter();
                    throw stream.CreateClosedException();
                }

                while (data.Length > 0 && _pending.Length < MaxPendingBytes)
                {
                    var written = _session.Write(stream.State, data.Span);
                    if (written == 0)
                    {
                        wait = stream.WaitForWindowAsync();
                        break;
                    }

                    OnDataSent();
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

                flush = BeginFlush();
            }

            StartFlush(flush);
            if (wait is null)
            {
                return;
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
        }
    }

    private bool BeginFlush()
    {
        if (_flushing || _fault is not null || _pending.Length == 0)
        {
            return false;
        }

        _flushing = true;
        return true;
    }

    /// <summary>
    /// Flushes inline if the connection was idle, which gives the lowest latency for a single message. During a burst, flushes on the thread pool so that
    /// frames are batched into fewer sends.
    /// </summary>
    private void StartFlush(bool begun)
    {
        if (!begun)
        {
            return;
        }

        if (_time.GetElapsedTime(Volatile.Read(ref _flushedAt)) < BurstThreshold)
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

                    (batch, _pending, _spare) = (_pending, _spare, _pending);
                    for (var i = 0; i < WritersPerFlush; i++)
                    {
                        WakeNextWriter();
                    }
                }

                Libp2pTelemetry.RecordBytesSent(batch.Length);
                await _upgraded.Channel.SendAsync(batch, ClosedToken).ConfigureAwait(false);
                batch.Clear();
            }
        }
        catch (Exception e) when (IsEndOfConnection(e))
        {
            Abort(e as IOException ?? new IOException("The connection was closed.", e));
            lock (_gate)
            {
                EndFlush();
            }
        }
    }

    private void EndFlush()
    {
        _flushing = false;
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
        if (_pending.Length < MaxPendingBytes && _waitingWriters.TryDequeue(out var next))
        {
            next.TrySetResult();
        }
    }

    /// <summary>Cancels a writer's wait. If the writer was already woken, wakes the next writer instead.</summary>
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
}
