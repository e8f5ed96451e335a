using System.Diagnostics;
using Google.Protobuf;
using Hyperspace.Libp2p.Rpc.Wire;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>
/// An outbound RPC. Opens the stream, sends the request, and can read response frames while the request is still being sent. If the connection fails before the
/// callee has accepted the stream, the request is repeated once on another connection. The callee serves only the copy that arrives first.
/// </summary>
internal sealed class OutboundCall(ISwitch @switch, RpcOptions options, TimeProvider time, PeerId peer, string method, TimeSpan idleTimeout) : IAsyncDisposable
{
    private const string Ok = RpcMeasurement.Ok;
    private IPeerStream? _stream;
    private TimedCancellation? _timer;
    private readonly long _startedAt = time.GetTimestamp();
    private Activity? _activity;

    // A call that is not read to completion counts as canceled.
    private string _status = nameof(RpcStatus.Cancelled);
    private Task _sending = Task.CompletedTask;
    private CancellationToken _stopping;
    private CancellationToken _callerToken;
    private bool _ended;
    private TimeSpan _deadline;
    private byte[]? _reusable;
    private bool _isConsuming;

    // The copy of a repeated request whose response is not being read.
    private (IPeerStream Stream, Task Sending)? _otherCopy;
    private bool _hasSwitchedCopy;

    private TimeSpan Remaining => TimeSpan.FromTicks(Math.Max(1, (_deadline - time.GetElapsedTime(_startedAt)).Ticks));

    /// <summary>Opens the stream and starts sending the request.</summary>
    /// <exception cref="RpcException">The call could not be started.</exception>
    public async Task StartAsync(ReadOnlyMemory<byte> payload, TimeSpan deadline, CancellationToken stopping, CancellationToken cancellationToken)
    {
        try
        {
            await SendAsync(payload, deadline, stopping, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            _status = e.Status.ToString();
            throw;
        }
    }

    private void Validate(ReadOnlyMemory<byte> payload, TimeSpan deadline)
    {
        if (method.Length == 0 || method.Length > RpcLimits.MaxMethodLength)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"Invalid method name: expected 1 to {RpcLimits.MaxMethodLength} characters.")
            {
                IsUnsent = true,
            };
        }

        if (payload.Length > options.MaxRequestBytes)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, $"The request is {payload.Length} bytes; the maximum is {options.MaxRequestBytes}.")
            {
                IsUnsent = true,
            };
        }

        if (deadline <= TimeSpan.Zero)
        {
            throw new RpcException(RpcStatus.DeadlineExceeded, "The deadline passed before the call started. The request was not sent.") { IsUnsent = true };
        }
    }

    private async Task SendAsync(ReadOnlyMemory<byte> payload, TimeSpan deadline, CancellationToken stopping, CancellationToken cancellationToken)
    {
        _stopping = stopping;
        _callerToken = cancellationToken;
        cancellationToken.ThrowIfCancellationRequested();
        Validate(payload, deadline);
        var maxDeadline = options.GetMaxDeadline(method);
        if (deadline > maxDeadline)
        {
            deadline = maxDeadline;
        }

        _deadline = deadline;

        // Background calls that synchronize peers are frequent and belong to no trace, so they get no activity.
        _activity = Activity.Current is null ? null : Libp2pTelemetry.Activities.StartActivity(method, ActivityKind.Client);
        _activity?.SetTag("rpc.system.name", Libp2pTelemetry.RpcSystem).SetTag("rpc.method", method).SetTag("hyperspace.peer.id", peer.ToString());
        _timer = new TimedCancellation(idleTimeout < deadline ? idleTimeout : deadline, time, stopping, cancellationToken);
        var callId = (ulong)Random.Shared.NextInt64(1, long.MaxValue);
        var isSent = false;
        try
        {
            var stream = await OpenAsync().ConfigureAwait(false);
            Send(stream, RpcFrames.EncodeRequest(method, payload, deadline, TraceContext.Current, callId, relayRoom: stream.GetRelayRoom()));
            isSent = true;
            var sentAt = time.GetTimestamp();
            if (await stream.WaitForAcceptanceAsync(_timer.Token).ConfigureAwait(false))
            {
                return;
            }

            // The connection has failed without a response. The first copy stays open, because it may have arrived.
            _otherCopy = (stream, _sending);
            _stream = null;
            stream = await OpenAsync().ConfigureAwait(false);
            var repeatedAfterMs = (uint)time.GetElapsedTime(sentAt).TotalMilliseconds + 1;
            Send(stream, RpcFrames.EncodeRequest(method, payload, Remaining, TraceContext.Current, callId, repeatedAfterMs, stream.GetRelayRoom()));
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or OperationCanceledException)
        {
            var failure = TranslateException(e);
            if (failure is not RpcException failed)
            {
                throw failure;
            }

            var explain = stopping.IsCancellationRequested || e is RelayCapException ? null : options.ExplainOpenFailure;
            var isUnsent = !isSent || (e is StreamRejectedException && _otherCopy is null);
            throw new RpcException(failed.Status, explain?.Invoke(peer, failed.Message) ?? failed.Message, e) { IsUnsent = isUnsent };
        }
    }

    private Task<IPeerStream> OpenAsync() => @switch.OpenStreamAsync(peer, [RpcService.ProtocolId], !options.BulkMethods.Contains(method), _timer!.Token);

    private void Send(IPeerStream stream, byte[] request)
    {
        _stream = stream;
        if (options.UserMethods.Contains(method))
        {
            stream.Exempt();
        }

        stream.CountAs(@switch.Traffic, method, options.GetTrafficKind(peer, method, false));
        stream.ApplyRelayCap(options.GetRelayUse(method), request.Length);
        stream.ExpectBytes(options.MaxFrameBytes + RpcFrames.Overhead, isSpeculative: true);

        // Not awaited, because the callee may reject the request before reading all of it and then stop opening its window.
        _sending = WriteAsync(stream, request);
    }

    private async Task WriteAsync(IPeerStream stream, ReadOnlyMemory<byte> request)
    {
        for (; idleTimeout < _deadline && request.Length > RpcLimits.ProgressBytes; request = request[RpcLimits.ProgressBytes..])
        {
            await stream.WriteAsync(request[..RpcLimits.ProgressBytes], _timer!.Token).ConfigureAwait(false);
            OnProgress();
        }

        await stream.WriteAsync(request, _timer!.Token).ConfigureAwait(false);
    }

    // The time that the caller spends on a frame is not the callee's delay.
    private void OnProgress()
    {
        if (idleTimeout < _deadline)
        {
            _timer!.Restart(_isConsuming || Remaining < idleTimeout ? Remaining : idleTimeout);
        }
    }

    /// <summary>Reads the next response frame, or returns null when the call is complete.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public async ValueTask<ReadOnlyMemory<byte>?> ReadNextFrameAsync()
    {
        try
        {
            if (_isConsuming)
            {
                _isConsuming = false;
                OnProgress();
            }

            while (await _stream!.ReadLengthAsync(options.MaxFrameBytes + RpcFrames.Overhead, _timer!.Token).ConfigureAwait(false) is { } length)
            {
                var body = await _stream!.ReadBodyAsync(length, default, OnProgress, _timer.Token, _reusable).ConfigureAwait(false);
                _reusable = options.BufferReusingMethods.Contains(method) ? body : null;
                var response = RpcFrames.ParseResponse(body);
                switch (response.FrameCase)
                {
                    case Response.FrameOneofCase.Payload:
                        _isConsuming = true;
                        OnProgress();
                        if (response.Payload.Length > options.MaxFrameBytes)
                        {
                            throw new RpcException(
                                RpcStatus.ResourceExhausted,
                                $"A response frame from the peer exceeds the maximum of {options.MaxFrameBytes} bytes."
                            );
                        }

                        return response.Payload.Memory;
                    case Response.FrameOneofCase.End:
                        _ended = true;
                        _status = Ok;
                        return null;
                    case Response.FrameOneofCase.Error:
                        _ended = true;
                        throw RpcFrames.ToException(response.Error);
                    case Response.FrameOneofCase.Duplicate when _otherCopy is { } first && !_hasSwitchedCopy:
                        _otherCopy = (_stream!, _sending);
                        _hasSwitchedCopy = true;
                        (_stream, _sending) = first;
                        break;
                    case Response.FrameOneofCase.Duplicate:
                        throw new RpcException(RpcStatus.Unavailable, $"The peer rejected the call to '{method}' as a duplicate. The outcome is unknown.");
                    case Response.FrameOneofCase.None:
                        break;
                }
            }

            throw new EndOfStreamException("The peer closed the stream before the response was complete.");
        }
        catch (RpcException e)
        {
            _status = e.Status.ToString();
            throw;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or OperationCanceledException)
        {
            var failure = TranslateException(e);
            if (failure is RpcException failed)
            {
                _status = failed.Status.ToString();
            }

            throw failure;
        }
    }

    /// <summary>Closes the stream if the call is complete. Otherwise resets the stream, which cancels the call on the remote peer.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stream is { } stream)
        {
            if (!_ended || !_sending.IsCompletedSuccessfully)
            {
                stream.Reset();
                await _timer!.CancelAsync().ConfigureAwait(false);
                await _sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await stream.DisposeAsync().ConfigureAwait(false);
        }

        if (_otherCopy is var (other, sending))
        {
            other.Reset();
            await _timer!.CancelAsync().ConfigureAwait(false);
            await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await other.DisposeAsync().ConfigureAwait(false);
        }

        _timer?.Dispose();
        RpcMeasurement.RecordCompletion(Libp2pTelemetry.ClientCalls, _activity, method, _status, time.GetElapsedTime(_startedAt));
    }

    private Exception TranslateException(Exception e) =>
        e switch
        {
            _ when e.GetBaseException() is RelayCapException cap => new RpcException(RpcStatus.ResourceExhausted, cap.Message, e),
            MessageTooLargeException => new RpcException(RpcStatus.ResourceExhausted, $"The peer's response is too large: {e.Message}", e),
            MessageFramingException or InvalidProtocolBufferException => new RpcException(
                RpcStatus.Internal,
                "The peer's response is not a valid RPC message.",
                e
            ),
            IOException or ObjectDisposedException => new RpcException(RpcStatus.Unavailable, $"The call to '{method}' failed: {e.Message}", e),
            _ when _callerToken.IsCancellationRequested => new OperationCanceledException($"The call to '{method}' was canceled.", e, _callerToken),
            _ when _stopping.IsCancellationRequested => new RpcException(RpcStatus.Unavailable, "This peer is shutting down.", e),
            _ => new RpcException(
                RpcStatus.DeadlineExceeded,
                $"The call to '{method}' {(Remaining.TotalSeconds > 1 ? "made no progress" : "exceeded its deadline")}. The outcome is unknown.",
                e
            ),
        };
}
