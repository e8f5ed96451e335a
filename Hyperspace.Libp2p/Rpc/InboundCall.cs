using System.Collections.Concurrent;
using System.Diagnostics;
using Hyperspace.Libp2p.Rpc.Wire;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>Handles one inbound RPC stream: reads the request, runs the handler, and writes the response frames and the final status.</summary>
internal sealed class InboundCall(
    IPeerStream stream,
    ISwitch @switch,
    ReceivedCalls received,
    RpcOptions options,
    TraceBudget traces,
    TimeProvider time,
    ILogger logger
)
{
    private const int LargeFrameBytes = 64 * 1024;
    private static readonly TimeSpan ErrorTimeout = TimeSpan.FromSeconds(5);
    private bool _insideFrame;

    // Set when the call completes or the caller aborts it, whichever happens first.
    private bool _isFinished;

    /// <summary>Sends an error response and closes the write side of the stream.</summary>
    public async Task RefuseAsync(RpcException failure, CancellationToken cancellationToken)
    {
        using var timer = new TimedCancellation(ErrorTimeout, time, cancellationToken);
        await stream.WriteLastAsync(RpcFrames.EncodeError(failure.Status, failure.Message, failure.IsBusy), timer.Token).ConfigureAwait(false);
    }

    /// <summary>Handles the call. If the stream fails or stalls, this method throws and the switch resets the stream.</summary>
    public async Task ServeAsync(ConcurrentDictionary<string, RpcHandler> handlers, CancellationToken stopping, CancellationToken cancellationToken)
    {
        RpcException failure;
        try
        {
            var request = await ReadRequestAsync(handlers, stopping, cancellationToken).ConfigureAwait(false);
            stream.SetCallersRelayRoom(request.RelayRoom);
            var kind = options.GetTrafficKind(stream.RemotePeer, request.Method, true);
            stream.CountAs(@switch.Traffic, request.Method, kind);
            if (request.CallId != 0 && !received.TryAdd(stream.RemotePeer, request.CallId, TimeSpan.FromMilliseconds(request.RepeatedAfterMs)))
            {
                await stream.WriteLastAsync(RpcFrames.EncodeDuplicate(), cancellationToken).ConfigureAwait(false);
                return;
            }

            if (kind == TrafficKind.Served && @switch.Traffic?.Budget.State.IsServingPaused == true)
            {
                throw new RpcException(RpcStatus.ResourceExhausted, "The peer has reached its cap on background traffic. Use another peer, or retry later.");
            }

            await RunAsync(request, handlers[request.Method], stopping, cancellationToken).ConfigureAwait(false);
            return;
        }
        catch (RpcException e)
        {
            failure = e;
        }
        catch (RelayCapException e)
        {
            // The stream has written nothing of the frame, or has reset itself.
            _insideFrame = false;
            failure = new RpcException(RpcStatus.ResourceExhausted, e.Message);
        }

        if (_insideFrame)
        {
            throw new IOException("The response was aborted in the middle of a frame.", failure);
        }

        await RefuseAsync(failure, cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask AuthorizeAsync(ConcurrentDictionary<string, RpcHandler> handlers, string method, int length, CancellationToken cancellationToken)
    {
        if (!options.HandlersRegistered.IsCompleted && !handlers.ContainsKey(method))
        {
            await options.HandlersRegistered.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!options.HandlersRegistered.IsCompleted)
            {
                throw new RpcException(RpcStatus.Unavailable, "The peer is still starting. Try again shortly.");
            }
        }

        if (!handlers.ContainsKey(method))
        {
            stream.CountAs(@switch.Traffic, "unknown", options.GetTrafficKind(stream.RemotePeer, method, true));
            throw new RpcException(RpcStatus.Unimplemented, $"The peer does not implement method '{method}'.");
        }

        await options.AuthorizeAsync(stream.RemotePeer, method, length, cancellationToken).ConfigureAwait(false);
    }

    private async Task<Request> ReadRequestAsync(
        ConcurrentDictionary<string, RpcHandler> handlers,
        CancellationToken stopping,
        CancellationToken cancellationToken
    )
    {
        using var timer = new TimedCancellation(options.RequestTimeout, time, stopping, cancellationToken);
        try
        {
            var length = await stream.ReadLengthAsync(options.MaxRequestBytes + RpcFrames.Overhead, timer.Token).ConfigureAwait(false)
                ?? throw new EndOfStreamException("The caller closed the stream without sending a request.");
            var head = new byte[Math.Min(length, RpcFrames.Overhead)];
            var read = 0;
            string? method = null;
            while (method is null && read < head.Length)
            {
                var count = await stream.ReadAsync(head.AsMemory(read), timer.Token).ConfigureAwait(false);
                read += count > 0 ? count : throw MessageFraming.TruncatedMessage();
                method = read < length ? RpcFrames.PeekMethod(head.AsSpan(0, read)) : null;
            }

            var request = read == length ? RpcFrames.ParseRequest(head, options) : null;
            method ??= request?.Method
                ?? throw new RpcException(RpcStatus.InvalidArgument, "Invalid RPC request: it must start with version 1 and the method.");
            await AuthorizeAsync(handlers, method, length, timer.Token).ConfigureAwait(false);
            stream.ApplyRelayCap(options.GetRelayUse(method), length, read);
            request ??= RpcFrames.ParseRequest(
                await stream.ReadBodyAsync(length, head.AsMemory(0, read), () => timer.Restart(options.RequestTimeout), timer.Token).ConfigureAwait(false),
                options
            );

            // In protobuf, the last occurrence of a field wins.
            return request.Method == method ? request : throw new RpcException(RpcStatus.InvalidArgument, "Invalid RPC request: it names two methods.");
        }
        catch (IOException e) when (e is MessageTooLargeException or StrangerLimitException)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, e.Message);
        }
        catch (MessageFramingException e)
        {
            throw new RpcException(RpcStatus.InvalidArgument, e.Message);
        }
        catch (OperationCanceledException) when (timer.TimedOut)
        {
            throw new RpcException(RpcStatus.DeadlineExceeded, $"The request was not received within {options.RequestTimeout.TotalSeconds:0} s.");
        }
    }

    private async Task RunAsync(Request request, RpcHandler handler, CancellationToken stopping, CancellationToken cancellationToken)
    {
        var activity = StartActivity(request);
        var started = time.GetTimestamp();
        var status = nameof(RpcStatus.Unavailable);
        try
        {
            await RunWithDeadlineAsync(request, handler, stopping, cancellationToken).ConfigureAwait(false);
            status = RpcMeasurement.Ok;
        }
        catch (RpcException e)
        {
            status = e.Status.ToString();
            throw;
        }
        finally
        {
            RpcMeasurement.RecordCompletion(Libp2pTelemetry.ServerCalls, activity, request.Method, status, time.GetElapsedTime(started));
        }
    }

    private Activity? StartActivity(Request request)
    {
        if (request.Traceparent.Length == 0 && !(Libp2pTelemetry.Activities.HasListeners() && options.RootTraceMethods.Contains(request.Method)))
        {
            return null;
        }

        var parent = traces.GetParentContext(stream.RemotePeer, request.Traceparent);
        if (request.Traceparent.Length == 0 && parent != default && TraceContext.Rate is not null)
        {
            // The caller's trace budget is exhausted and there is no trace to propagate.
            return null;
        }

        return TraceContext
            .Start(Libp2pTelemetry.Activities, request.Method, ActivityKind.Server, parent, TraceContext.StrangerCallTags)
            ?.SetTag("rpc.system.name", Libp2pTelemetry.RpcSystem)
            .SetTag("rpc.method", request.Method)
            .SetTag("hyperspace.peer.id", stream.RemotePeer.ToString());
    }

    private async Task RunWithDeadlineAsync(Request request, RpcHandler handler, CancellationToken stopping, CancellationToken cancellationToken)
    {
        var allowed = RpcFrames.GetTimeout(request, options);
        using var timer = new TimedCancellation(allowed, time, stopping, cancellationToken);
        var call = new RpcCall(stream.RemotePeer, request.Method, request.Payload.Memory, time.GetUtcNow() + allowed) { Stream = stream };
        var callerWatch = WatchCallerAsync(timer);
        try
        {
            var last = await RunHandlerAsync(handler, call, timer).ConfigureAwait(false);
            _insideFrame = true;
            await stream.WriteLastAsync((byte[])[.. last, .. RpcFrames.EncodeEnd()], timer.Token).ConfigureAwait(false);
            _insideFrame = false;
        }
        catch (RpcException)
        {
            throw;
        }
        catch (OperationCanceledException) when (timer.Token.IsCancellationRequested)
        {
            if (timer.TimedOut)
            {
                throw new RpcException(RpcStatus.DeadlineExceeded, $"Method '{call.Method}' timed out after {allowed.TotalMilliseconds:0} ms.");
            }

            if (stopping.IsCancellationRequested)
            {
                throw new RpcException(RpcStatus.Unavailable, "The peer is shutting down.");
            }

            throw new IOException("The caller canceled the call or disconnected.");
        }
        finally
        {
            // The watch task ends when the switch closes the stream. Await it only if it is the one canceling this call.
            if (Interlocked.Exchange(ref _isFinished, true))
            {
                await callerWatch.ConfigureAwait(false);
            }

            await timer.CancelAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Runs the handler and writes the frames that it yields. If the handler completes immediately after yielding a small last frame, that frame is returned
    /// instead of written. The last frame and the end-of-call marker can then be sent in a single write.
    /// </summary>
    private async Task<byte[]> RunHandlerAsync(RpcHandler handler, RpcCall call, TimedCancellation timer)
    {
        var frames = StartHandler(call, () => handler(call, timer.Token).GetAsyncEnumerator(timer.Token));
        var next = Task.FromResult(false);
        var last = Array.Empty<byte>();
        try
        {
            while (true)
            {
                next = frames.MoveNextAsync().AsTask();
                if (last.Length > 0 && next is not { IsCompletedSuccessfully: true, Result: false })
                {
                    await WriteAsync(last, timer.Token).ConfigureAwait(false);
                    last = [];
                }

                // A handler that ignores its token must not delay the caller beyond the deadline.
                if (!await next.WaitAsync(timer.Token).ConfigureAwait(false))
                {
                    return last;
                }

                var frame = frames.Current;
                if (frame.Length > options.MaxFrameBytes)
                {
                    throw new RpcException(
                        RpcStatus.ResourceExhausted,
                        $"A response frame of '{call.Method}' exceeds the maximum of {options.MaxFrameBytes} bytes."
                    );
                }

                // A handler counts a large frame against its memory budget until it is resumed, so send the frame first.
                if (frame.Length >= LargeFrameBytes)
                {
                    await WriteAsync(RpcFrames.EncodePayloadHeader(frame.Length), timer.Token).ConfigureAwait(false);
                    await WriteAsync(frame, timer.Token).ConfigureAwait(false);
                }
                else
                {
                    last = RpcFrames.EncodePayload(frame);
                }
            }
        }
        catch (Exception e) when (next.IsFaulted && e is not RpcException)
        {
            throw OnHandlerFailed(call, e);
        }
        catch (OperationCanceledException) when (!timer.Token.IsCancellationRequested)
        {
            throw new RpcException(RpcStatus.Cancelled, $"Method '{call.Method}' was canceled by the remote peer.");
        }
        finally
        {
            if (next.IsCompleted)
            {
                await frames.DisposeAsync().ConfigureAwait(false);
            }
            else
            {
                Abandon(frames, next, call);
            }
        }
    }

    private IAsyncEnumerator<ReadOnlyMemory<byte>> StartHandler(RpcCall call, Func<IAsyncEnumerator<ReadOnlyMemory<byte>>> start)
    {
        try
        {
            return start();
        }
        catch (Exception e) when (e is not RpcException)
        {
            throw OnHandlerFailed(call, e);
        }
    }

    private RpcException OnHandlerFailed(RpcCall call, Exception e)
    {
        logger.LogError(e, "RPC handler for {Method} failed for caller {Caller}.", call.Method, call.Caller);
        return new RpcException(RpcStatus.Internal, $"Method '{call.Method}' failed on the remote peer. See that peer's log for details.");
    }

    private void Abandon(IAsyncEnumerator<ReadOnlyMemory<byte>> frames, Task<bool> next, RpcCall call) =>
        DisposeAfterAsync(frames, next, call).OnFailure(e => logger.LogWarning(e, "Failed to dispose the RPC handler for {Method}.", call.Method));

    private async Task DisposeAfterAsync(IAsyncEnumerator<ReadOnlyMemory<byte>> frames, Task next, RpcCall call)
    {
        await next.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        if (next.Exception?.InnerException is { } e and not OperationCanceledException)
        {
            logger.LogWarning(e, "RPC handler for {Method} failed after the server had stopped waiting for its result.", call.Method);
        }

        await frames.DisposeAsync().ConfigureAwait(false);
    }

    // The caller sends nothing after the request. A reset means cancellation, any data is a protocol error, and a half-close is ignored. Read without a token,
    // because canceling the read would throw two exceptions per call.
    private async Task WatchCallerAsync(TimedCancellation call)
    {
        var isGone = false;
        try
        {
            isGone = await stream.ReadAsync(new byte[1], CancellationToken.None).ConfigureAwait(false) > 0;
        }
        catch (IOException)
        {
            isGone = true;
        }

        if (isGone && !Interlocked.Exchange(ref _isFinished, true))
        {
            stream.Reset();
            await call.CancelAsync().ConfigureAwait(false);
        }
    }

    private async Task WriteAsync(ReadOnlyMemory<byte> frame, CancellationToken cancellationToken)
    {
        _insideFrame = true;
        await stream.WriteAsync(frame, cancellationToken).ConfigureAwait(false);
        _insideFrame = false;
    }
}
