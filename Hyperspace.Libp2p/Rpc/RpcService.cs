using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>
/// Implements <c>/hyperspace/rpc/1.0.0</c>, with one stream per call. The caller writes one request and keeps its side of the stream open until the call ends
/// or fails. The serving peer writes each response frame as the handler yields it, subject to flow control. That peer then writes a final frame that marks the
/// end of the call. If the caller resets the stream before that frame, the handler is canceled. Closing only the write side does not cancel the call. See
/// <c>docs/reference/protocol.md</c>, "rpc".
/// </summary>
public sealed class RpcService : IRpc, IAsyncDisposable
{
    /// <summary>The protocol id.</summary>
    public const string ProtocolId = "/hyperspace/rpc/1.0.0";

    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(5);

    private readonly ISwitch _switch;
    private readonly RpcOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly TraceBudget _traces;
    private readonly ReceivedCalls _received;
    private readonly ReceivedCalls _receivedFromStrangers;
    private readonly ConcurrentDictionary<string, RpcHandler> _handlers = new(StringComparer.Ordinal);
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, int> _callsByPeer = [];
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _calls;
    private int _trustedCalls;
    private bool _stopped;

    /// <summary>Creates the service and registers its protocol handler on <paramref name="switch"/>. Add methods with <see cref="Handle"/>.</summary>
    public RpcService(ISwitch @switch, RpcOptions? options = null, TimeProvider? time = null, ILogger<RpcService>? logger = null)
    {
        _switch = @switch;
        _options = options ?? new RpcOptions();
        _time = time ?? @switch.TimeProvider;
        _logger = logger ?? NullLogger<RpcService>.Instance;
        _traces = new TraceBudget(_time);
        _received = new ReceivedCalls(RpcLimits.MaxRememberedCalls, _time);
        _receivedFromStrangers = new ReceivedCalls(RpcLimits.MaxRememberedCalls, _time);

        // The switch resets excess streams without a status. Set its limit higher so that the first calls over the RPC limit still receive one.
        _switch.Handle(ProtocolId, ServeAsync, _options.MaxCallsPerPeer + 32, runOnLimited: true);
    }

    /// <summary>The number of in-flight inbound calls.</summary>
    public int InboundCalls
    {
        get
        {
            lock (_gate)
            {
                return _calls;
            }
        }
    }

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">The method name is empty, too long or already registered.</exception>
    public void Handle(string method, RpcHandler handler)
    {
        ArgumentException.ThrowIfNullOrEmpty(method);
        ArgumentNullException.ThrowIfNull(handler);
        if (method.Length > RpcLimits.MaxMethodLength)
        {
            throw new ArgumentException($"The method name exceeds the maximum of {RpcLimits.MaxMethodLength} characters.", nameof(method));
        }

        if (!_handlers.TryAdd(method, handler))
        {
            throw new ArgumentException($"A handler for method '{method}' is already registered.", nameof(method));
        }
    }

    /// <inheritdoc/>
    /// <exception cref="RpcException">The call failed. <see cref="RpcException.Status"/> identifies the cause.</exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was canceled.</exception>
    public IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        CancellationToken cancellationToken = default
    ) => CallAsync(peer, method, payload, deadline, deadline, cancellationToken);

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        TimeSpan idleTimeout,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var call = new OutboundCall(_switch, _options, _time, peer, method, idleTimeout);
        await using (call.ConfigureAwait(false))
        {
            await call.StartAsync(payload, deadline, _stopping.Token, cancellationToken).ConfigureAwait(false);
            while (await call.ReadNextFrameAsync().ConfigureAwait(false) is { } frame)
            {
                yield return frame;
            }
        }
    }

    /// <summary>
    /// Cancels all inbound and outbound calls and waits briefly for handlers to finish. Later calls fail with <see cref="RpcStatus.Unavailable"/>.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            if (_stopped)
            {
                return;
            }

            _stopped = true;
            if (_calls == 0)
            {
                _drained.TrySetResult();
            }
        }

        await _stopping.CancelAsync().ConfigureAwait(false);
        try
        {
            await _drained.Task.WaitAsync(DrainTimeout, _time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            _logger.LogWarning("{Calls} RPC handlers did not finish within {Timeout} after cancellation.", InboundCalls, DrainTimeout);
        }
    }

    private async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        var isStranger = _switch.IsStranger(stream.RemotePeer);
        var received = isStranger ? _receivedFromStrangers : _received;
        var call = new InboundCall(stream, _switch, received, _options, _traces, _time, _logger);
        var refusal = Admit(stream.RemotePeer, isStranger);
        if (refusal is not null)
        {
            await call.RefuseAsync(refusal, cancellationToken).ConfigureAwait(false);
            return;
        }

        try
        {
            await call.ServeAsync(_handlers, _stopping.Token, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Release(stream.RemotePeer, isStranger);
        }
    }

    private RpcException? Admit(PeerId peer, bool isStranger)
    {
        lock (_gate)
        {
            var peerCalls = _callsByPeer.GetValueOrDefault(peer);
            if (_stopped)
            {
                return new RpcException(RpcStatus.Unavailable, "The peer is shutting down.");
            }

            if ((!isStranger && _trustedCalls >= _options.MaxCalls) || peerCalls >= _options.MaxCallsPerPeer)
            {
                return new RpcException(RpcStatus.ResourceExhausted, "Too many concurrent calls. Retry after some calls have completed.") { IsBusy = true };
            }

            _calls++;
            if (!isStranger)
            {
                _trustedCalls++;
            }

            _callsByPeer[peer] = peerCalls + 1;
            return null;
        }
    }

    private void Release(PeerId peer, bool isStranger)
    {
        lock (_gate)
        {
            if (!isStranger)
            {
                _trustedCalls--;
            }

            _callsByPeer[peer]--;
            if (_callsByPeer[peer] == 0)
            {
                _callsByPeer.Remove(peer);
            }

            _calls--;
            if (_calls == 0 && _stopped)
            {
                _drained.TrySetResult();
            }
        }
    }
}
