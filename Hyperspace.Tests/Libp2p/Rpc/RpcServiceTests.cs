using System.Runtime.CompilerServices;
using System.Text;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Rpc.Wire;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Rpc;

/// <summary>RPC tests that need a fake clock or raw bytes. The loopback tests cover the other cases over real sockets.</summary>
public sealed class RpcServiceTests : IAsyncLifetime
{
    private static readonly TimeSpan Timeout = HangGuard.Timeout;
    private readonly FakeTimeProvider _time = new();
    private readonly InMemorySwitch _caller;
    private readonly InMemorySwitch _callee;
    private readonly RpcService _client;
    private readonly RpcService _server;

    public RpcServiceTests()
    {
        var network = new InMemoryNetwork();
        (_caller, _callee) = (network.Add(1), network.Add(2));
        _caller.AddAddresses(_callee.LocalPeer, _callee.ListenAddresses);
        var options = new RpcOptions
        {
            MaxCallsPerPeer = 3,
            MaxRequestBytes = 100_000,
            MaxFrameBytes = 100_000,
            MaxDeadline = TimeSpan.FromMinutes(1),
        };
        _client = new RpcService(_caller, new RpcOptions(), _time);
        _server = new RpcService(_callee, options, _time);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task Deadline_cancels_the_handler_and_ends_the_call()
    {
        var started = new TaskCompletionSource<RpcCall>();
        var cancelled = new TaskCompletionSource();
        _server.Handle("wait", (call, token) => WaitAsync(call, started, cancelled, token));
        var answer = _client.CallUnaryAsync(_callee.LocalPeer, "wait", default, TimeSpan.FromSeconds(30));
        var call = await started.Task.WaitAsync(Timeout);
        Assert.Equal(_time.GetUtcNow() + TimeSpan.FromSeconds(30), call.Deadline);
        Assert.False(cancelled.Task.IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(31));
        var e = await Assert.ThrowsAsync<RpcException>(() => answer.WaitAsync(Timeout));
        Assert.Equal(RpcStatus.DeadlineExceeded, e.Status);
        await cancelled.Task.WaitAsync(Timeout);
    }

    [Fact]
    public async Task Callee_caps_the_deadline_and_responds_even_if_the_handler_ignores_cancellation()
    {
        var started = new TaskCompletionSource<RpcCall>();
        var never = new TaskCompletionSource();
        _server.Handle("stuck", (call, _) => StuckAsync(call, started, never.Task));
        var answer = _client.CallUnaryAsync(_callee.LocalPeer, "stuck", default, TimeSpan.FromMinutes(5));
        var call = await started.Task.WaitAsync(Timeout);
        Assert.Equal(_time.GetUtcNow() + TimeSpan.FromMinutes(1), call.Deadline);
        _time.Advance(TimeSpan.FromSeconds(61));
        var e = await Assert.ThrowsAsync<RpcException>(() => answer.WaitAsync(Timeout));
        Assert.Equal(RpcStatus.DeadlineExceeded, e.Status);
        never.SetResult();
    }

    [Fact]
    public async Task Caller_that_sends_no_request_times_out()
    {
        await using var stream = await _caller.OpenStreamAsync(_callee.LocalPeer, [RpcService.ProtocolId]);
        await Eventually.TrueAsync(() => _server.InboundCalls == 1);
        var error = ErrorAsync(stream);
        await Eventually.TrueAsync(() =>
        {
            // The call is counted before its timer starts, so keep advancing the clock.
            _time.Advance(TimeSpan.FromSeconds(31));
            return error.IsCompleted;
        });
        Assert.Equal(RpcStatus.DeadlineExceeded, await error);
        await Eventually.TrueAsync(() => _server.InboundCalls == 0);
    }

    [Fact]
    public async Task Call_over_the_per_peer_limit_is_rejected_until_a_slot_is_released()
    {
        var release = new TaskCompletionSource();
        _server.Handle("hold", (call, token) => HoldAsync(release.Task, token));
        var held = Enumerable.Range(0, 3).Select(_ => _client.CallUnaryAsync(_callee.LocalPeer, "hold", default, TimeSpan.FromMinutes(1))).ToArray();
        await Eventually.TrueAsync(() => _server.InboundCalls == 3);
        var e = await Assert.ThrowsAsync<RpcException>(() =>
            _client.CallUnaryAsync(_callee.LocalPeer, "hold", default, TimeSpan.FromMinutes(1)).WaitAsync(Timeout)
        );
        Assert.Equal(RpcStatus.ResourceExhausted, e.Status);
        release.SetResult();
        await Task.WhenAll(held).WaitAsync(Timeout);
        await Eventually.TrueAsync(() => _server.InboundCalls == 0);
        await _client.CallUnaryAsync(_callee.LocalPeer, "hold", default, TimeSpan.FromMinutes(1)).WaitAsync(Timeout);
    }

    [Fact]
    public async Task Slow_caller_applies_backpressure_to_the_handler()
    {
        var produced = 0;
        _server.Handle("flood", (_, token) => FloodAsync(() => Interlocked.Increment(ref produced), token));
        await using var stream = await _caller.OpenStreamAsync(_callee.LocalPeer, [RpcService.ProtocolId]);
        await stream.WriteAsync(RpcFrames.EncodeRequest("flood", default, TimeSpan.FromSeconds(30), null));

        // The pipe holds 256 KiB, so the handler blocks after a few 50,000-byte frames and resumes as they are read.
        await Eventually.TrueAsync(() => Volatile.Read(ref produced) >= 5);
        for (var i = 0; i < 50; i++)
        {
            Assert.NotNull(await stream.ReadMessageAsync(200_000));
            Assert.InRange(Volatile.Read(ref produced), i, i + 8);
        }

        stream.Reset();
        await Eventually.TrueAsync(() => _server.InboundCalls == 0);
    }

    [Fact]
    public async Task Last_frame_and_end_marker_are_sent_in_one_write()
    {
        _server.Handle("echo", (call, _) => One(call.Payload));
        await using var stream = await _caller.OpenStreamAsync(_callee.LocalPeer, [RpcService.ProtocolId]);
        await stream.WriteAsync(RpcFrames.EncodeRequest("echo", "yes"u8.ToArray(), TimeSpan.FromSeconds(30), null));
        byte[] expected = [.. RpcFrames.EncodePayload("yes"u8.ToArray()), .. RpcFrames.EncodeEnd()];
        var answer = new byte[100];
        Assert.Equal(expected, answer[..await stream.ReadAsync(answer).AsTask().WaitAsync(Timeout)]);
        Assert.Equal(0, await stream.ReadAsync(answer).AsTask().WaitAsync(Timeout));
    }

    [Theory]
    [InlineData("ffffffffffffffffff01", RpcStatus.InvalidArgument)] // invalid uvarint
    [InlineData("ffffff7f", RpcStatus.ResourceExhausted)] // declares a length of 256 MiB
    [InlineData("03ffffff", RpcStatus.InvalidArgument)] // invalid protobuf
    [InlineData("00", RpcStatus.Unimplemented)] // version 0
    [InlineData("020801", RpcStatus.InvalidArgument)] // no method
    [InlineData("0508011201780a", RpcStatus.Unimplemented)] // method "x"
    public async Task Malformed_request_gets_an_error_status(string hex, RpcStatus status)
    {
        await using var stream = await _caller.OpenStreamAsync(_callee.LocalPeer, [RpcService.ProtocolId]);
        await stream.WriteAsync(Convert.FromHexString(hex));
        Assert.Equal(status, await ErrorAsync(stream));
        await Eventually.TrueAsync(() => _server.InboundCalls == 0);
    }

    [Fact]
    public async Task Random_requests_never_break_the_service()
    {
        var random = new Random(3);
        for (var i = 0; i < 500; i++)
        {
            var bytes = new byte[random.Next(1, 60)];
            random.NextBytes(bytes);
            var stream = await _caller.OpenStreamAsync(_callee.LocalPeer, [RpcService.ProtocolId]);
            await stream.WriteAsync(bytes);
            await stream.CloseWriteAsync();
            await WaitForStreamEndAsync(stream);
            await Eventually.TrueAsync(() => _server.InboundCalls == 0);
            await stream.DisposeAsync();
        }

        _server.Handle("echo", (call, _) => One(call.Payload));
        Assert.Equal([1], (await _client.CallUnaryAsync(_callee.LocalPeer, "echo", new byte[] { 1 }, TimeSpan.FromSeconds(5))).ToArray());
    }

    [Fact]
    public async Task Frame_of_an_unknown_kind_is_skipped()
    {
        _callee.Handle("/other", (_, _) => Task.CompletedTask);
        _callee.Handle(RpcService.ProtocolId, async (stream, token) =>
        {
            await stream.WriteAsync(Convert.FromHexString("04fa3e0101"), token); // field 1007
            await stream.WriteAsync(RpcFrames.EncodePayload("yes"u8.ToArray()), token);
            await stream.WriteAsync(RpcFrames.EncodeEnd(), token);
        });
        var answer = await _client.CallUnaryAsync(_callee.LocalPeer, "any", default, TimeSpan.FromSeconds(5));
        Assert.Equal("yes", Encoding.UTF8.GetString(answer.Span));
    }

    [Fact]
    public async Task Truncated_response_returns_Unavailable_and_malformed_response_returns_Internal()
    {
        _callee.Handle(RpcService.ProtocolId, async (stream, token) => await stream.WriteAsync(RpcFrames.EncodePayload(new byte[3]), token));
        var e = await Assert.ThrowsAsync<RpcException>(() => _client.CallUnaryAsync(_callee.LocalPeer, "any", default, TimeSpan.FromSeconds(5)));
        Assert.Equal(RpcStatus.Unavailable, e.Status);
        _callee.Handle(RpcService.ProtocolId, async (stream, token) => await stream.WriteAsync(new byte[] { 2, 0xff, 0xff }, token));
        e = await Assert.ThrowsAsync<RpcException>(() => _client.CallUnaryAsync(_callee.LocalPeer, "any", default, TimeSpan.FromSeconds(5)));
        Assert.Equal(RpcStatus.Internal, e.Status);
    }

    [Fact]
    public async Task Stopped_service_cancels_its_handlers_and_rejects_calls()
    {
        var started = new TaskCompletionSource<RpcCall>();
        var cancelled = new TaskCompletionSource();
        _server.Handle("wait", (call, token) => WaitAsync(call, started, cancelled, token));
        var answer = _client.CallUnaryAsync(_callee.LocalPeer, "wait", default, TimeSpan.FromSeconds(30));
        await started.Task.WaitAsync(Timeout);
        await _server.DisposeAsync().AsTask().WaitAsync(Timeout);
        await cancelled.Task.WaitAsync(Timeout);
        Assert.Equal(RpcStatus.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => answer.WaitAsync(Timeout))).Status);
        var e = await Assert.ThrowsAsync<RpcException>(() =>
            _client.CallUnaryAsync(_callee.LocalPeer, "wait", default, TimeSpan.FromSeconds(30)).WaitAsync(Timeout)
        );
        Assert.Equal(RpcStatus.Unavailable, e.Status);
    }

    /// <summary>Waits until the remote side closes or resets the stream.</summary>
    private static async Task WaitForStreamEndAsync(IPeerStream stream)
    {
        var answer = new byte[1024];
        try
        {
            while (await stream.ReadAsync(answer).AsTask().WaitAsync(Timeout) > 0) { }
        }
        catch (IOException)
        {
            // A reset also ends the stream.
        }
    }

    private static async Task<RpcStatus> ErrorAsync(IPeerStream stream)
    {
        var bytes = await stream.ReadMessageAsync(10_000).AsTask().WaitAsync(Timeout);
        return (RpcStatus)Response.Parser.ParseFrom(bytes!).Error.Status;
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> One(ReadOnlyMemory<byte> frame)
    {
        await Task.Yield();
        yield return frame;
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> WaitAsync(
        RpcCall call,
        TaskCompletionSource<RpcCall> started,
        TaskCompletionSource cancelled,
        [EnumeratorCancellation] CancellationToken token
    )
    {
        started.SetResult(call);
        try
        {
            await Task.Delay(System.Threading.Timeout.Infinite, token);
        }
        finally
        {
            cancelled.SetResult();
        }

        yield return default;
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> StuckAsync(RpcCall call, TaskCompletionSource<RpcCall> started, Task never)
    {
        started.SetResult(call);
        await never;
        yield return default;
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> HoldAsync(Task release, [EnumeratorCancellation] CancellationToken token)
    {
        await release.WaitAsync(token);
        yield return new byte[1];
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> FloodAsync(Action produced, [EnumeratorCancellation] CancellationToken token)
    {
        await Task.Yield();
        while (!token.IsCancellationRequested)
        {
            produced();
            yield return new byte[50_000];
        }
    }
}
