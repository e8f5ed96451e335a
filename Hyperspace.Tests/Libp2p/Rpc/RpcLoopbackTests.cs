using System.Runtime.CompilerServices;
using System.Text;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Rpc;

/// <summary>Tests RPC calls between two switches over TCP, Noise and Yamux.</summary>
public sealed class RpcLoopbackTests : IAsyncLifetime
{
    private static readonly TimeSpan Deadline = HangGuard.Timeout;
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _cancelled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TestSwitch _caller = null!;
    private TestSwitch _callee = null!;
    private RpcService _client = null!;
    private RpcService _server = null!;

    private PeerId Callee => _callee.PeerId;

    public async Task InitializeAsync()
    {
        (_caller, _callee) = (await TestSwitch.StartAsync(), await TestSwitch.StartAsync());
        _client = new RpcService(_caller.Switch);
        _server = new RpcService(_callee.Switch);
        _server.Handle("echo", (call, token) => EchoAsync(call.Payload));
        _server.Handle("who", (call, token) => EchoAsync(call.Caller.Bytes));
        _server.Handle("count", CountAsync);
        _server.Handle("throw", (call, token) => ThrowAsync(new InvalidOperationException("secret at line 42")));
        _server.Handle("refuse", (call, token) => ThrowAsync(new RpcException(RpcStatus.PermissionDenied, "Not you.")));
        _server.Handle("throw-at-once", (call, token) => throw new InvalidOperationException("secret at line 43"));
        _server.Handle("big-frame", (call, token) => EchoAsync(new byte[5 * 1024 * 1024]));
        _server.Handle("wait", WaitAsync);
        await _caller.Switch.DialAsync(_callee.Address);
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
        await _caller.DisposeAsync();
        await _callee.DisposeAsync();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(100_000)]
    [InlineData(4 * 1024 * 1024)]
    public async Task Unary_call_returns_the_response(int size)
    {
        var payload = new byte[size];
        new Random(size).NextBytes(payload);
        Assert.Equal(payload, (await _client.CallUnaryAsync(Callee, "echo", payload, Deadline)).ToArray());
    }

    [Fact]
    public async Task Failure_to_open_the_stream_is_reported_with_the_explanation_of_the_application()
    {
        await using var alone = await TestSwitch.StartAsync();
        await using var rpc = new RpcService(alone.Switch, new RpcOptions { ExplainOpenFailure = (peer, _) => $"{peer} is offline." });
        var failure = await Assert.ThrowsAsync<RpcException>(() => rpc.CallUnaryAsync(Callee, "echo", default, Deadline));
        Assert.Equal((RpcStatus.Unavailable, $"{Callee} is offline.", true), (failure.Status, failure.Message, failure.IsUnsent));
    }

    [Fact]
    public async Task Call_that_arrives_before_its_handler_is_registered_waits_for_it()
    {
        await using var starting = await TestSwitch.StartAsync();
        var registered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var rpc = new RpcService(starting.Switch, new RpcOptions { HandlersRegistered = registered.Task, RequestTimeout = Deadline });
        rpc.Handle("early", (call, token) => EchoAsync(call.Payload));
        await _caller.Switch.DialAsync(starting.Address);
        var late = _client.CallUnaryAsync(starting.PeerId, "late", new byte[] { 7 }, Deadline);
        var unknown = _client.CallUnaryAsync(starting.PeerId, "unknown", default, Deadline);
        await Eventually.TrueAsync(() => rpc.InboundCalls == 2);
        await _client.CallUnaryAsync(starting.PeerId, "early", default, Deadline);

        rpc.Handle("late", (call, token) => EchoAsync(call.Payload));
        registered.SetResult();

        Assert.Equal(new byte[] { 7 }, (await late).ToArray());
        Assert.Equal(RpcStatus.Unimplemented, (await Assert.ThrowsAsync<RpcException>(() => unknown)).Status);
    }

    [Fact]
    public async Task Handler_receives_the_peer_id_of_the_caller() =>
        Assert.Equal(_caller.PeerId.Bytes.ToArray(), (await _client.CallUnaryAsync(Callee, "who", default, Deadline)).ToArray());

    [Fact]
    public async Task All_streamed_frames_arrive_in_order()
    {
        var numbers = new List<int>();
        await foreach (var frame in _client.CallAsync(Callee, "count", BitConverter.GetBytes(5000), Deadline))
        {
            numbers.Add(BitConverter.ToInt32(frame.Span));
        }

        Assert.Equal(Enumerable.Range(0, 5000), numbers);
    }

    [Fact]
    public async Task Concurrent_calls_each_get_their_own_response()
    {
        var answers = await Task.WhenAll(Enumerable.Range(0, 200).Select(i => _client.CallUnaryAsync(Callee, "echo", BitConverter.GetBytes(i), Deadline)));
        Assert.Equal(Enumerable.Range(0, 200), answers.Select(a => BitConverter.ToInt32(a.Span)));
        await Eventually.TrueAsync(() => _server.InboundCalls == 0);
    }

    [Fact]
    public async Task Expired_deadline_cancels_the_handler()
    {
        // On a busy machine, a short deadline can expire before the call reaches the handler.
        for (var deadline = TimeSpan.FromMilliseconds(300); !_started.Task.IsCompleted; deadline *= 2)
        {
            Assert.True(deadline < HangGuard.Timeout, "The call did not reach the handler.");
            Assert.Equal(RpcStatus.DeadlineExceeded, (await FailureAsync("wait", default, deadline)).Status);
        }

        await _cancelled.Task.WaitAsync(Deadline);
    }

    [Fact]
    public async Task Caller_cancellation_cancels_the_handler()
    {
        using var cancel = new CancellationTokenSource();
        var call = _client.CallUnaryAsync(Callee, "wait", default, 2 * Deadline, cancel.Token);
        await _started.Task.WaitAsync(Deadline);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        await _cancelled.Task.WaitAsync(Deadline);
        await Eventually.TrueAsync(() => _server.InboundCalls == 0);
    }

    [Fact]
    public async Task Leaving_the_enumeration_early_stops_the_handler()
    {
        await foreach (var frame in _client.CallAsync(Callee, "count", BitConverter.GetBytes(int.MaxValue), Deadline))
        {
            if (BitConverter.ToInt32(frame.Span) == 10)
            {
                break;
            }
        }

        await Eventually.TrueAsync(() => _server.InboundCalls == 0);
    }

    [Fact]
    public async Task Lost_connection_ends_the_call_on_both_sides()
    {
        var call = _client.CallUnaryAsync(Callee, "wait", default, Deadline);
        await _started.Task.WaitAsync(Deadline);
        await _callee.Switch.DisconnectAsync(_caller.PeerId);
        Assert.Equal(RpcStatus.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => call)).Status);
        await _cancelled.Task.WaitAsync(Deadline);
    }

    [Fact]
    public async Task Unknown_method_returns_Unimplemented() => Assert.Equal(RpcStatus.Unimplemented, (await FailureAsync("nothing", new byte[10])).Status);

    [Theory]
    [InlineData("throw")]
    [InlineData("throw-at-once")]
    public async Task Handler_exception_returns_Internal_without_details(string method)
    {
        var e = await FailureAsync(method, default);
        Assert.Equal(RpcStatus.Internal, e.Status);
        Assert.DoesNotContain("secret", e.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("InvalidOperation", e.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task RpcException_from_a_handler_reaches_the_caller_unchanged()
    {
        var e = await FailureAsync("refuse", default);
        Assert.Equal((RpcStatus.PermissionDenied, "Not you."), (e.Status, e.Message));
    }

    [Fact]
    public async Task Oversized_request_or_response_returns_ResourceExhausted()
    {
        Assert.Equal(RpcStatus.ResourceExhausted, (await FailureAsync("echo", new byte[(4 * 1024 * 1024) + 1])).Status);
        Assert.Equal(RpcStatus.ResourceExhausted, (await FailureAsync("big-frame", default)).Status);

        // A caller with a higher limit receives the error from the callee while it is still sending.
        await using var other = await TestSwitch.StartAsync();
        await using var generous = new RpcService(other.Switch, new RpcOptions { MaxRequestBytes = 64 * 1024 * 1024 });
        await other.Switch.DialAsync(_callee.Address);
        var e = await Assert.ThrowsAsync<RpcException>(() => generous.CallUnaryAsync(Callee, "echo", new byte[20 * 1024 * 1024], Deadline));
        Assert.Equal(RpcStatus.ResourceExhausted, e.Status);
    }

    [Fact]
    public async Task Malformed_request_returns_InvalidArgument_and_later_calls_succeed()
    {
        await using (var stream = await _caller.Switch.OpenStreamAsync(Callee, [RpcService.ProtocolId]))
        {
            await stream.WriteAsync(Encoding.ASCII.GetBytes("\u0014GET / HTTP/1.1\r\nHost: x\r\n\r\n"));
            var response = Hyperspace.Libp2p.Rpc.Wire.Response.Parser.ParseFrom(await stream.ReadMessageAsync(1000));
            Assert.Equal((uint)RpcStatus.InvalidArgument, response.Error.Status);
        }

        await _client.CallUnaryAsync(Callee, "echo", default, Deadline);
    }

    [Fact]
    public async Task Call_to_an_unknown_peer_or_a_peer_without_RPC_returns_Unavailable()
    {
        await using var stranger = await TestSwitch.StartAsync();
        Assert.Equal(
            RpcStatus.Unavailable,
            (await Assert.ThrowsAsync<RpcException>(() => _client.CallUnaryAsync(stranger.PeerId, "echo", default, Deadline))).Status
        );
        await _caller.Switch.DialAsync(stranger.Address);
        Assert.Equal(
            RpcStatus.Unavailable,
            (await Assert.ThrowsAsync<RpcException>(() => _client.CallUnaryAsync(stranger.PeerId, "echo", default, Deadline))).Status
        );
    }

    private Task<RpcException> FailureAsync(string method, byte[]? payload, TimeSpan? deadline = null) =>
        Assert.ThrowsAsync<RpcException>(() => _client.CallUnaryAsync(Callee, method, payload, deadline ?? Deadline));

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> EchoAsync(ReadOnlyMemory<byte> payload)
    {
        await Task.Yield();
        yield return payload;
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> CountAsync(RpcCall call, [EnumeratorCancellation] CancellationToken token)
    {
        await Task.Yield();
        for (var i = 0; i < BitConverter.ToInt32(call.Payload.Span); i++)
        {
            token.ThrowIfCancellationRequested();
            yield return BitConverter.GetBytes(i);
        }
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> ThrowAsync(Exception e)
    {
        await Task.Yield();
        throw e;
#pragma warning disable CS0162 // The compiler needs a yield to make an iterator.
        yield return default;
#pragma warning restore CS0162
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> WaitAsync(RpcCall call, [EnumeratorCancellation] CancellationToken token)
    {
        _started.TrySetResult();
        try
        {
            await Task.Delay(Timeout.Infinite, token);
        }
        finally
        {
            _cancelled.TrySetResult();
        }

        yield return default;
    }
}
