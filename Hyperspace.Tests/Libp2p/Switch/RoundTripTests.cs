using System.Buffers;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>
/// Counts the round trips of calls, and tests silent connections. The clock moves only when a test advances it. A step that needed a flight which the test is
/// still delaying would never complete.
/// </summary>
public sealed class RoundTripTests : IAsyncLifetime
{
    // Larger than everything else that a connection sends, so that the byte count shows when the request has left.
    private const int RequestBytes = 10_000;
    private const int MultistreamBytes = 28;
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(600);
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(1);
    private static readonly Multiaddr CallerAddress = Multiaddr.Parse("/ip4/11.1.0.1/udp/4001");
    private static readonly Multiaddr CalleeAddress = Multiaddr.Parse("/ip4/11.1.0.2/udp/4001");

    private readonly Clock _time = new();
    private readonly MemoryTransport.Network _network = new();
    private readonly SteppedLink _link = new();
    private readonly SteppedLink _secondLink = new();
    private TestSwitch _caller = null!;
    private TestSwitch _callee = null!;
    private RpcService _client = null!;
    private RpcService _server = null!;
    private int _links;
    private int _executions;
    private int _resultBytes = 1;
    private bool _isBlocking;

    private int Executions => Volatile.Read(ref _executions);

    public async Task InitializeAsync()
    {
        _network.Connect = () =>
            (
                Interlocked.Increment(ref _links) switch
                {
                    1 => _link,
                    2 => _secondLink,
                    _ => new SteppedLink(),
                }
            ).CreateEnds();
        (_caller, _callee) = (await StartAsync(CallerAddress, _ => false), await StartAsync(CalleeAddress, _ => _isBlocking));
        (_client, _server) = (new RpcService(_caller.Switch, time: _time), new RpcService(_callee.Switch, time: _time));
        _server.Handle("work", (_, _) => WorkAsync());
        _caller.Switch.AddAddresses(_callee.PeerId, [CalleeAddress], AddressScope.Loopback);
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
        await _caller.DisposeAsync();
        await _callee.DisposeAsync();
    }

    [Fact]
    public async Task First_call_takes_two_round_trips_after_the_transport_has_connected()
    {
        var call = await CallNewPeerAsync();
        await Eventually.TrueAsync(() => Executions == 1);
        Assert.Equal(RoundTrip, _caller.Switch.GetRoundTripTime(_callee.PeerId));

        _link.Up.Hold();
        _link.Down.Deliver();
        Assert.Equal(1, await call);
    }

    [Fact]
    public async Task Small_writes_in_the_first_round_trip_leave_in_one_packet()
    {
        _time.HoldsBatches = true;
        _link.Down.Hold();
        var dial = _caller.Switch.DialAsync(CalleeAddress.WithPeer(_callee.PeerId));
        await Eventually.TrueAsync(() => _link.Down.WrittenBytes > MultistreamBytes);
        _time.Advance(RoundTrip);
        _link.Down.Deliver(thenHold: true);
        await dial;
        var writes = _link.Up.WriteSizes.Count;

        await using var stream = await _caller.Switch.OpenStreamAsync(_callee.PeerId, [RpcService.ProtocolId]);
        for (var i = 0; i < 20; i++)
        {
            await stream.WriteAsync(new byte[50]);
        }

        Assert.Equal(writes, _link.Up.WriteSizes.Count);
        _time.ReleaseBatches();
        await Eventually.TrueAsync(() => _link.Up.WriteSizes.Count > writes);

        // Later packets are not counted, because identify sends concurrently.
        Assert.InRange(_link.Up.WriteSizes[writes], 20 * 50, int.MaxValue);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(RpcLimits.MaxFrameBytes)]
    public async Task Call_after_a_pause_takes_one_round_trip(int resultBytes)
    {
        _resultBytes = resultBytes;
        await ConnectAndPauseAsync();

        var call = CallAsync();
        await Eventually.TrueAsync(() => Executions == 1);
        _link.Up.Hold();
        _link.Down.Deliver();
        Assert.Equal(resultBytes, await call);
    }

    [Fact]
    public async Task Length_and_method_of_a_large_request_open_the_window_for_the_whole_request()
    {
        const int Length = 3_000_000;
        await _caller.Switch.DialAsync(CalleeAddress.WithPeer(_callee.PeerId));
        await using var stream = (PeerStream)await _caller.Switch.OpenStreamAsync(_callee.PeerId, [RpcService.ProtocolId]);
        var prefix = new ArrayBufferWriter<byte>();
        Varint.Write(prefix, Length);
        prefix.Write<byte>([0x08, 1, 0x12, 4, .. "work"u8]);

        await stream.WriteAsync(prefix.WrittenMemory);
        await Eventually.TrueAsync(() => stream.State.SendWindow > Length - 100);
    }

    [Fact]
    public async Task Rejected_proposal_fails_the_call_as_unsent()
    {
        _callee.Switch.Unhandle(RpcService.ProtocolId);
        var call = await CallNewPeerAsync();
        _link.Down.Deliver();

        var failure = await Assert.ThrowsAsync<RpcException>(() => call);
        Assert.Equal((RpcStatus.Unavailable, true), (failure.Status, failure.IsUnsent));
        Assert.IsType<StreamRejectedException>(failure.InnerException);
    }

    [Fact]
    public async Task Connection_that_is_closed_after_the_handshake_fails_the_call_as_unsent()
    {
        _isBlocking = true;
        var failure = await Assert.ThrowsAsync<RpcException>(CallAsync);
        Assert.Equal((RpcStatus.Unavailable, true, 0), (failure.Status, failure.IsUnsent, Executions));
    }

    [Fact]
    public async Task Silent_peer_is_unresponsive_after_four_round_trips_until_it_responds()
    {
        var call = await CallNewPeerAsync();
        await Eventually.TrueAsync(() => Executions == 1);
        _network.OnDial = (_, _) => throw new IOException("No route.");

        _time.Advance((4 * RoundTrip) - Tick);
        Assert.False(_caller.Switch.IsUnresponsive(_callee.PeerId));
        _time.Advance(Tick);
        Assert.True(_caller.Switch.IsUnresponsive(_callee.PeerId));

        _link.Down.Deliver();
        Assert.Equal(1, await call);
        await Eventually.TrueAsync(() => !_caller.Switch.IsUnresponsive(_callee.PeerId));
    }

    [Fact]
    public async Task Peer_whose_connection_timed_out_is_unresponsive_until_a_probe_reaches_it()
    {
        await ConnectAndPauseAsync();
        var connection = Assert.Single(_caller.Switch.GetConnections(_callee.PeerId));
        _ = connection.ProbeAsync();
        _time.Advance(SwitchLimits.MinUnresponsiveTime);
        connection.AbortAsDead();
        await Eventually.TrueAsync(() => _caller.Switch.ConnectedPeers.Count == 0);
        Assert.True(_caller.Switch.IsUnresponsive(_callee.PeerId));
        Assert.NotNull(_caller.Switch.GetRoundTripTime(_callee.PeerId));

        _time.Advance(SwitchLimits.InitialProbeBackoff);
        await Eventually.TrueAsync(() => !_caller.Switch.IsUnresponsive(_callee.PeerId));
        Assert.Contains(_callee.PeerId, _caller.Switch.ConnectedPeers);
    }

    [Fact]
    public async Task Peer_whose_dial_timed_out_is_unresponsive()
    {
        var dialing = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _network.OnDial = (_, stop) =>
        {
            dialing.TrySetResult();
            return Task.Delay(Timeout.Infinite, stop);
        };
        var call = CallAsync();
        await dialing.Task.WaitAsync(TestSwitch.Timeout);
        Assert.False(_caller.Switch.IsUnresponsive(_callee.PeerId));

        _time.Advance(SwitchLimits.ConnectTimeout);
        Assert.True((await Assert.ThrowsAsync<RpcException>(() => call)).IsUnsent);
        Assert.True(_caller.Switch.IsUnresponsive(_callee.PeerId));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Request_on_a_silent_connection_is_repeated_on_another_and_runs_once(bool hasArrived)
    {
        await ConnectAndPauseAsync();
        _link.Up.Deliver(thenHold: !hasArrived);
        var call = CallAsync();
        await Eventually.TrueAsync(() => Executions == (hasArrived ? 1 : 0));

        _time.Advance(Tick);
        await _callee.Switch.DialAsync(CallerAddress);
        await Eventually.TrueAsync(() => _caller.Switch.GetConnections(_callee.PeerId).Any(c => c is { Inbound: true, IsIdentified: true }));
        _time.Advance(_caller.Switch.GetConnections(_callee.PeerId)[0].Liveness.ProbeDelay - Tick);
        await Eventually.TrueAsync(() => _secondLink.Down.WrittenBytes > RequestBytes);

        // If the first copy was served, the response can only come over the first connection.
        if (hasArrived)
        {
            _link.Down.Deliver();
        }

        Assert.Equal((1, 1), (await call, Executions));
    }

    [Fact]
    public async Task Request_that_may_have_arrived_is_not_reported_as_unsent()
    {
        await ConnectAndPauseAsync();
        var call = CallAsync();
        await Eventually.TrueAsync(() => Executions == 1);

        Assert.Single(_caller.Switch.GetConnections(_callee.PeerId)).AbortAsDead();
        var failure = await Assert.ThrowsAsync<RpcException>(() => call);
        Assert.Equal((RpcStatus.Unavailable, false, 1, 2), (failure.Status, failure.IsUnsent, Executions, _links));
    }

    [Fact]
    public async Task Lookup_does_not_wait_for_an_unresponsive_peer()
    {
        await using var server = new KademliaService(_callee.Switch, time: _time);
        await using var client = new KademliaService(_caller.Switch, time: _time);
        await _caller.Switch.DialAsync(CalleeAddress.WithPeer(_callee.PeerId));
        await _caller.UntilIdentifiedAsync(_callee.PeerId);
        byte[] key = [0x12, 32, .. new byte[32]];
        Assert.Equal(1, await client.ProvideAsync(key).WaitAsync(TestSwitch.Timeout));

        await HoldDownAsync();
        _ = Assert.Single(_caller.Switch.GetConnections(_callee.PeerId)).ProbeAsync();
        _time.Advance(SwitchLimits.MinUnresponsiveTime);
        Assert.Equal(0, await client.ProvideAsync(key).WaitAsync(TestSwitch.Timeout));
    }

    /// <summary>Starts a call, delivers only the callee's first flight, one round trip later, and waits until the request has been sent.</summary>
    private async Task<Task<int>> CallNewPeerAsync()
    {
        _link.Down.Hold();
        var call = CallAsync();
        await Eventually.TrueAsync(() => _link.Down.WrittenBytes > MultistreamBytes);
        _time.Advance(RoundTrip);
        _link.Down.Deliver(thenHold: true);
        await Eventually.TrueAsync(() => _link.Up.WrittenBytes > RequestBytes);
        return call;
    }

    /// <summary>Connects the peers and lets two seconds pass. The callee's bytes are delayed from then on.</summary>
    private async Task ConnectAndPauseAsync()
    {
        await _caller.Switch.DialAsync(CalleeAddress.WithPeer(_callee.PeerId));
        await Task.WhenAll(_caller.UntilIdentifiedAsync(_callee.PeerId), _callee.UntilIdentifiedAsync(_caller.PeerId));
        await HoldDownAsync();
        _time.Advance(TimeSpan.FromSeconds(2));
    }

    /// <summary>Delays the callee's further bytes, and waits until the caller has processed the earlier bytes, which would count as a response.</summary>
    private Task HoldDownAsync()
    {
        _link.Down.Hold();
        return Eventually.TrueAsync(() => _link.Down.IsIdle);
    }

    private async Task<int> CallAsync() =>
        (await _client.CallUnaryAsync(_callee.PeerId, "work", new byte[RequestBytes], TimeSpan.FromMinutes(1)).WaitAsync(TestSwitch.Timeout)).Length;

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> WorkAsync()
    {
        Interlocked.Increment(ref _executions);
        yield return new byte[_resultBytes];
        await Task.CompletedTask;
    }

    private async Task<TestSwitch> StartAsync(Multiaddr address, Func<PeerId, bool> isBlocked)
    {
        var peer = await TestSwitch.StartAsync(o =>
            o with
            {
                ListenAddresses = [],
                TimeProvider = _time,
                IsBlocked = isBlocked,
                OptimisticProtocols = new HashSet<string> { RpcService.ProtocolId, new KademliaOptions().ProtocolId },
            }
        );
        peer.Switch.AddTransport(new MemoryTransport(_network));
        await peer.Switch.ListenAsync(address);
        return peer;
    }

    /// <summary>A fake clock on which the batching delay of a new connection passes by itself, unless a test holds it.</summary>
    private sealed class Clock : FakeTimeProvider
    {
        private readonly Lock _gate = new();

        public bool HoldsBatches { get; set; }

        public void ReleaseBatches()
        {
            lock (_gate)
            {
                HoldsBatches = false;
            }

            Advance(ConnectionWriter.InitialBatchDelay);
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            lock (_gate)
            {
                return dueTime == ConnectionWriter.InitialBatchDelay && !HoldsBatches
                    ? System.CreateTimer(callback, state, dueTime, period)
                    : base.CreateTimer(callback, state, dueTime, period);
            }
        }
    }
}
