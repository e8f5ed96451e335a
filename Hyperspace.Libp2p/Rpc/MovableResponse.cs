using System.Collections.Concurrent;
using System.Security.Cryptography;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>
/// Tracks the inbound calls that have moved off a limited circuit and are waiting for the caller to resume them on a new stream. Only admitted calls have
/// an entry.
/// </summary>
internal sealed class MovingCalls
{
    private readonly ConcurrentDictionary<(PeerId Caller, ulong Token), TaskCompletionSource<ResponseLeg>> _waiting = new();

    /// <summary>Sends a move frame on a stream, and waits for the stream on which the caller resumes the call.</summary>
    public async Task<ResponseLeg> MoveAsync(IPeerStream from, int nextFrameBytes, CancellationToken cancellationToken)
    {
        var token = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
        var resumed = _waiting[(from.RemotePeer, token)] = new TaskCompletionSource<ResponseLeg>(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            await from.WriteLastAsync(RpcFrames.EncodeMove(token, nextFrameBytes), cancellationToken).ConfigureAwait(false);
            await using (cancellationToken.Register(() => resumed.TrySetCanceled(cancellationToken)).ConfigureAwait(false))
            {
                return await resumed.Task.ConfigureAwait(false);
            }
        }
        catch when (!resumed.TrySetCanceled(CancellationToken.None) && resumed.Task.IsCompletedSuccessfully)
        {
            // The caller resumed before the move frame was complete. Its new stream would otherwise hold a call slot forever.
            (await resumed.Task.ConfigureAwait(false)).Released.TrySetResult(null);
            throw;
        }
        finally
        {
            _waiting.TryRemove((from.RemotePeer, token), out _);
        }
    }

    /// <summary>Hands a stream to a waiting call. The task completes when the call no longer uses the stream.</summary>
    /// <exception cref="RpcException">The caller has no waiting call with this token.</exception>
    public Task ResumeAsync(IPeerStream stream, ulong token)
    {
        var leg = new ResponseLeg(stream);
        return _waiting.TryRemove((stream.RemotePeer, token), out var resumed) && resumed.TrySetResult(leg)
            ? leg.Released.Task
            : throw new RpcException(RpcStatus.Unavailable, "The call ended before it was resumed on another connection.");
    }
}

/// <summary>One of the successive streams that carry a response.</summary>
internal sealed class ResponseLeg(IPeerStream stream)
{
    public IPeerStream Stream { get; } = stream;

    /// <summary>Completes when the call stops using this stream. The result is the next stream, or null if the call has ended.</summary>
    public TaskCompletionSource<ResponseLeg?> Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
}

/// <summary>
/// The callee's side of a call that arrived over a limited circuit. When the circuit cannot carry the next frame, is about to expire or has been replaced, the
/// response continues on a new stream. The move frame is the last frame on the old stream, so no frame is lost or repeated. Each write must be whole frames.
/// </summary>
internal sealed class MovableResponse : IPeerStream
{
    private readonly SemaphoreSlim _writing = new(1);
    private readonly CancellationTokenSource _ended = new();
    private readonly ISwitch _switch;
    private readonly MovingCalls _moves;
    private readonly TimeProvider _time;
    private readonly Task _moving;
    private volatile ResponseLeg _leg;
    private volatile ResponseLeg? _leaving;
    private volatile IOException? _fault;

    public MovableResponse(IPeerStream stream, ISwitch @switch, MovingCalls moves, TimeProvider time)
    {
        (_leg, _switch, _moves, _time) = (new ResponseLeg(stream), @switch, moves, time);
        Path = new LimitedPath(stream.Allowance!.MaxMessageBytes - RpcFrames.Overhead, token => @switch.WaitForUnlimitedPathAsync(stream.RemotePeer, token));
        _moving = MoveOnRequestAsync();
    }

    /// <summary>The limits of the circuit on which the call arrived.</summary>
    public LimitedPath Path { get; }

    public PeerId RemotePeer => _leg.Stream.RemotePeer;

    public string Protocol => _leg.Stream.Protocol;

    /// <summary>Checks that a path to the caller can carry an encoded frame.</summary>
    /// <exception cref="RpcException">The frame is too large for the only path.</exception>
    public async ValueTask EnsureFitsAsync(int bytes, CancellationToken cancellationToken)
    {
        if (
            _leg.Stream.Allowance is { MaxMessageBytes: var max }
            && bytes > max
            && !await _switch.WaitForUnlimitedPathAsync(RemotePeer, cancellationToken).ConfigureAwait(false)
        )
        {
            throw new RpcException(RpcStatus.PathTooSmall, PathTooSmallException.Describe("response", bytes, max));
        }
    }

    /// <summary>
    /// Reads from the call's current stream, following the call when it moves. The read detects that the caller has reset the call or disconnected.
    /// </summary>
    public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        for (var leg = _leg; leg is not null; leg = await leg.Released.Task.WaitAsync(cancellationToken).ConfigureAwait(false))
        {
            try
            {
                if (await leg.Stream.ReadAsync(buffer, cancellationToken).ConfigureAwait(false) is > 0 and var count)
                {
                    return count;
                }
            }
            catch (Exception e) when (e is ObjectDisposedException || (e is IOException && _leaving == leg))
            {
                // The call has left this stream, so its end does not cancel the call.
            }
        }

        return _fault is null ? 0 : throw new IOException(_fault.Message, _fault);
    }

    public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) => WriteAsync(data, isLast: false, cancellationToken);

    public ValueTask WriteLastAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) =>
        WriteAsync(data, isLast: true, cancellationToken);

    public ValueTask CloseWriteAsync(CancellationToken cancellationToken = default) => WriteLastAsync(ReadOnlyMemory<byte>.Empty, cancellationToken);

    public void Reset() => _leg.Stream.Reset();

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync().ConfigureAwait(false);
        await _moving.ConfigureAwait(false);
        _leg.Released.TrySetResult(null);
        _ended.Dispose();
        _writing.Dispose();
    }

    private async ValueTask WriteAsync(ReadOnlyMemory<byte> data, bool isLast, CancellationToken cancellationToken)
    {
        await _writing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            for (var moves = 0; _leg.Stream.Allowance?.TryReserve(data.Length) == false; moves++)
            {
                if (moves == RpcLimits.MaxMovesPerFrame)
                {
                    throw new IOException($"A response frame of {data.Length} bytes did not fit into {moves} new circuits.");
                }

                await MoveAsync(data.Length, cancellationToken).ConfigureAwait(false);
            }

            if (isLast)
            {
                await _ended.CancelAsync().ConfigureAwait(false);
            }

            await (isLast ? _leg.Stream.WriteLastAsync(data, cancellationToken) : _leg.Stream.WriteAsync(data, cancellationToken)).ConfigureAwait(false);
        }
        finally
        {
            _writing.Release();
        }
    }

    private async Task MoveOnRequestAsync()
    {
        try
        {
            while (_fault is null && _leg is { Stream.Allowance: not null } leg)
            {
                using var wake = CancellationTokenSource.CreateLinkedTokenSource(leg.Stream.MoveRequested, _ended.Token);
                await Task.WhenAny(new TaskCompletionSource().Task.WaitAsync(wake.Token), leg.Released.Task).ConfigureAwait(false);
                await _writing.WaitAsync(_ended.Token).ConfigureAwait(false);
                try
                {
                    if (_leg == leg && _fault is null && !_ended.IsCancellationRequested)
                    {
                        await MoveAsync(0, _ended.Token).ConfigureAwait(false);
                    }
                }
                finally
                {
                    _writing.Release();
                }
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The call has ended, or the next read reports the failed move.
        }
    }

    private async Task MoveAsync(int nextFrameBytes, CancellationToken cancellationToken)
    {
        var old = _leaving = _leg;
        using var timer = new TimedCancellation(RpcLimits.MoveTimeout, _time, cancellationToken);
        try
        {
            _leg = await _moves.MoveAsync(old.Stream, nextFrameBytes, timer.Token).ConfigureAwait(false);
            await old.Stream.DisposeAsync().ConfigureAwait(false);
            old.Released.TrySetResult(_leg);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            _fault = new IOException("The caller did not resume the call on another connection.", e);
            old.Stream.Reset();
            old.Released.TrySetResult(null);
            throw _fault;
        }
    }
}
