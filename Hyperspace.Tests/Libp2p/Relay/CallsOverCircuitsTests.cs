using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Threading.Channels;
using Google.Protobuf;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Relay;

/// <summary>Tests RPC between two peers that are connected only through a relay with go-libp2p's limits. The relay follows a fake clock.</summary>
public sealed class CallsOverCircuitsTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _circuitTime = new(DateTimeOffset.UtcNow);
    private readonly List<IAsyncDisposable> _owned = [];
    private readonly Channel<byte[]> _frames = Channel.CreateUnbounded<byte[]>();
    private readonly TaskCompletionSource _handlerEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TestSwitch _relay = null!;
    private TestSwitch _caller = null!;
    private TestSwitch _callee = null!;
    private RpcService _rpc = null!;
    private int _executions;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var owned in _owned.AsEnumerable().Reverse())
        {
            await owned.DisposeAsync();
        }
    }

    [Fact]
    public async Task Calls_that_exceed_one_circuit_in_total_all_succeed_and_run_once()
    {
        await StartAsync();
        for (var call = 0; call < 12; call++)
        {
            await (call % 3 == 0 ? CallAsync(requestBytes: 70_000, responseBytes: 1) : CallAsync(requestBytes: 4, responseBytes: 70_000));
        }

        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => CallAsync(requestBytes: 4, responseBytes: 50_000)));
        Assert.Equal(16, _executions);
        Assert.Empty(_caller.Switch.ConnectedPeers.Intersect([_callee.PeerId]));
        Assert.Equal([_callee.PeerId], _caller.Switch.LimitedPeers);
    }

    [Theory]
    [InlineData(128 * 1024, 1, RpcLimits.MaxRequestBytes)]
    [InlineData(32 * 1024, 4, 150_000)]
    public async Task Requests_and_responses_larger_than_a_circuit_arrive_intact(uint circuitBytes, int calls, int bytes)
    {
        await StartAsync(new RelayLimit(TimeSpan.FromMinutes(2), circuitBytes));
        await Task.WhenAll(Enumerable.Range(0, calls).Select(_ => EchoAsync(bytes)));
    }

    [Fact]
    public async Task Stream_of_small_frames_continues_in_order_when_the_relay_ends_its_circuits()
    {
        await StartAsync();
        await using var frames = await StartStreamAsync();
        for (var i = 0; i < 1000; i++)
        {
            _frames.Writer.TryWrite([.. BitConverter.GetBytes(i), .. new byte[500]]);
            _circuitTime.Advance(TimeSpan.FromMinutes(i % 300 == 0 ? 2 : 0));
            Assert.True(await frames.MoveNextAsync());
            Assert.Equal(i, BitConverter.ToInt32(frames.Current.Span));
        }

        _frames.Writer.Complete();
        Assert.False(await frames.MoveNextAsync());
    }

    [Fact]
    public async Task Connection_continues_without_calls_in_the_last_tenth_of_the_relays_budget()
    {
        await StartAsync(budget: 100_000_000);
        _relay.Switch.Traffic.Relayed.Spend(89_800_000, long.MaxValue, _circuitTime.GetUtcNow());
        Assert.Contains(_callee.PeerId, _caller.Switch.ConnectedPeers);
        Assert.Equal(RpcStatus.ResourceExhausted, (await Assert.ThrowsAsync<RpcException>(() => EchoAsync(200_000))).Status);
        Assert.Equal([_callee.PeerId], _caller.Switch.LimitedPeers);
        Assert.Contains($"disconnected {_callee.PeerId}", _caller.Events);
    }

    [Fact]
    public async Task Call_in_flight_survives_its_relay_and_can_still_be_canceled()
    {
        await StartAsync();
        await using (var frames = await StartStreamAsync())
        {
            await ListenAtAnotherRelayAsync(await StartRelayAsync(limit: default(RelayLimit)));
            await Eventually.TrueAsync(() => _caller.Switch.ConnectedPeers.Contains(_callee.PeerId));
            await _relay.Switch.DisposeAsync();
            _frames.Writer.TryWrite(new byte[1_000_000]);
            Assert.True(await frames.MoveNextAsync());
            Assert.Equal(1_000_000, frames.Current.Length);
        }

        await _handlerEnded.Task.WaitAsync(TestSwitch.Timeout);
    }

    [Fact]
    public async Task Another_peer_cannot_continue_a_connection_whose_id_it_knows()
    {
        await StartAsync();
        var connection = _caller.Switch.GetConnections(_callee.PeerId)[0];
        var circuit = await DialAsStrangerAsync(new ChainFrame { Kind = ChainFrameKind.Replace, Id = connection.Chain!.Id });
        Assert.Equal(new ChainFrame { Kind = ChainFrameKind.Close }, await CircuitChain.ReadFrameAsync(circuit.Channel, default));
        await EchoAsync(10);
        Assert.True(connection.IsUsable);
    }

    [Fact]
    public async Task Circuit_without_room_is_kept_for_a_reserved_message_until_that_is_overdue()
    {
        await StartAsync(limit: default(RelayLimit));
        var time = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        using var chain = new CircuitChain(1, time);
        var circuit = await DialAsStrangerAsync(new ChainFrame { Kind = ChainFrameKind.Open });
        chain.Add(
            circuit with
            {
                Inbound = true,
                Limit = new() { Allowance = new(450_000, 0) },
            },
            ChainFrameKind.Open
        );

        Assert.Null(chain.Reserve(250_000));
        Assert.NotNull(chain.Reserve(250_000));

        Assert.False(chain.WaitForDemandAsync(default).IsCompleted);
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(chain.WaitForDemandAsync(default).IsCompleted);
    }

    [Fact]
    public async Task Peer_that_sends_more_than_the_window_after_a_gap_is_disconnected()
    {
        await StartAsync(limit: default(RelayLimit));
        var circuit = await DialAsStrangerAsync(new ChainFrame { Kind = ChainFrameKind.Open });
        var data = ByteString.CopyFrom(new byte[SwitchLimits.MaxCircuitWindow / 16]);
        for (var sequence = 1ul; sequence <= 18; sequence++)
        {
            await circuit.Channel.WriteAsync(new ChainFrame { Sequence = sequence, Data = data }.ToByteArray(), default);
        }

        // Without the bound, the unanswered ping would close the connection later.
        using var timeout = new CancellationTokenSource(Hyperspace.Libp2p.Yamux.YamuxLimits.PingTimeout * 0.9);
        while ((await CircuitChain.ReadFrameAsync(circuit.Channel, timeout.Token)).Kind != ChainFrameKind.Close) { }
    }

    [Fact]
    public async Task Reserved_frame_counts_once_and_its_handler_learns_when_it_exceeds_the_relay_cap()
    {
        await StartAsync();
        await _rpc.CallUnaryAsync(_callee.PeerId, "reserved", BitConverter.GetBytes(50_000), TestSwitch.Timeout);
        Assert.InRange(_callee.Switch.Traffic.RelayCap.Spent.Get(DateTimeOffset.UtcNow), 0, 51_000);

        var tooLarge = BitConverter.GetBytes(11_000_000);
        var error = await Assert.ThrowsAsync<RpcException>(() => _rpc.CallUnaryAsync(_callee.PeerId, "reserved", tooLarge, TestSwitch.Timeout));
        Assert.Contains("cap of 10 MB", error.Message, StringComparison.Ordinal);
        Assert.Equal(1, _executions);
    }

    [Fact]
    public async Task Bulk_method_does_not_use_a_limited_circuit()
    {
        await StartAsync();
        var error = await Assert.ThrowsAsync<RpcException>(() => _rpc.CallUnaryAsync(_callee.PeerId, "bulk", new byte[4], TestSwitch.Timeout));
        Assert.Equal((RpcStatus.Unavailable, true), (error.Status, error.IsUnsent));
    }

    [Fact]
    public async Task Gossip_moves_from_an_unlimited_circuit_to_a_direct_connection()
    {
        await StartAsync(limit: default(RelayLimit));
        var received = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var (sender, receiver) = (Own(new GossipSubService(_caller.Switch, _caller.Keys)), Own(new GossipSubService(_callee.Switch, _callee.Keys)));
        using var subscription = receiver.Subscribe("news", _ => received.TrySetResult());
        await Eventually.TrueAsync(() => sender.GetSubscribers("news").Count == 1);

        await ConnectDirectlyAsync();
        await sender.PublishAsync("news", new byte[1]);
        await received.Task.WaitAsync(TestSwitch.Timeout);
        Assert.DoesNotContain($"disconnected {_callee.PeerId}", _caller.Events);
    }

    [Fact]
    public async Task Neighbor_is_redialed_through_its_other_relay_when_a_relay_dies()
    {
        await StartAsync();
        var other = await StartRelayAsync(limit: null);
        var first = _caller.Switch.GetConnections(_callee.PeerId)[0];
        await ListenAtAnotherRelayAsync(other);

        // The caller tries the new relay, and the new circuit replaces the first one.
        var circuits = await Eventually.PollAsync(
            () => Task.FromResult(_caller.Switch.GetConnections(_callee.PeerId)),
            all => all is [{ IsIdentified: true } only] && only != first
        );
        var address = circuits[0].RemoteAddress;

        await (address.ToString().Contains(other.PeerId.ToString(), StringComparison.Ordinal) ? other : _relay).Switch.DisposeAsync();
        await Eventually.TrueAsync(() => _caller.Switch.GetConnections(_callee.PeerId).Any(c => c.IsIdentified && !c.RemoteAddress.Equals(address)));
        await CallAsync(requestBytes: 4, responseBytes: 1);
    }

    private async Task StartAsync(RelayLimit? limit = null, long? budget = null)
    {
        _relay = await StartRelayAsync(limit, budget);
        (_caller, _callee) = (await StartPeerAsync(), await StartPeerAsync());
        _rpc = Own(new RpcService(_caller.Switch, new RpcOptions { BulkMethods = new HashSet<string> { "bulk" } }));
        var server = Own(new RpcService(_callee.Switch));
        server.Handle("sized", ServeSizedAsync);
        server.Handle("echo", (call, _) => new[] { call.Payload }.ToAsyncEnumerable());
        server.Handle("reserved", (call, stop) =>
        {
            call.ReserveFrame(BitConverter.ToInt32(call.Payload.Span));
            return ServeSizedAsync(call, stop);
        });
        server.Handle("bulk", ServeSizedAsync);
        server.Handle("stream", (_, stop) => ServeStreamAsync(stop));
        await _caller.Switch.DialAsync(await _callee.ListenAtAsync(_relay.Address));
        await Eventually.TrueAsync(() => _caller.Switch.Find(_callee.PeerId)!.Protocols.Contains(RpcService.ProtocolId));

        async Task<TestSwitch> StartPeerAsync()
        {
            var peer = Own(
                await TestSwitch.StartAsync(o =>
                    o with
                    {
                        ListenAddresses = [],
                        NeighborProtocol = RpcService.ProtocolId,
                        PathCheckInterval = TimeSpan.FromMilliseconds(20),
                    }
                )
            );
            peer.Switch.UseRelays(_circuitTime);
            return peer;
        }
    }

    private async Task<TestSwitch> StartRelayAsync(RelayLimit? limit, long? budget = null)
    {
        var options = RelayPeer.HighLimits with { CircuitLimit = limit ?? new RelayLimit(TimeSpan.FromMinutes(2), 128 * 1024), DailyBudget = budget };
        return Own((await RelayPeer.StartRelayAsync(options, _circuitTime)).Peer);
    }

    // The caller does not accept a new loopback address from a relayed peer, so it must already know the relay.
    private async Task ListenAtAnotherRelayAsync(TestSwitch relay)
    {
        _caller.Switch.AddAddresses(relay.PeerId, [relay.Address], AddressScope.Loopback);
        await _callee.ListenAtAsync(relay.Address);
    }

    /// <summary>Connects the peers without a relay, and waits until the relayed connection has closed.</summary>
    private async Task ConnectDirectlyAsync()
    {
        var listener = await _callee.Switch.ListenAsync(Multiaddr.Parse("/ip4/127.0.0.1/tcp/0"));
        await _caller.Switch.DialAsync(listener.Addresses[0]);
        await Eventually.TrueAsync(() => !_caller.Switch.GetConnections(_callee.PeerId).Any(c => c.IsRelayed));
    }

    private async Task<UpgradedConnection> DialAsStrangerAsync(ChainFrame first)
    {
        var stranger = Own(await TestSwitch.StartAsync(o => o with { NeighborProtocol = RpcService.ProtocolId })).Switch.UseRelays();
        var circuit = await stranger.Dialer.DialAsync(Multiaddr.Parse($"{_relay.Address}/p2p-circuit"), _callee.PeerId, default);
        await circuit.Channel.WriteAsync(first.ToByteArray(), default);
        return circuit;
    }

    private async Task EchoAsync(int bytes)
    {
        var request = RandomNumberGenerator.GetBytes(bytes);
        Assert.True((await _rpc.CallUnaryAsync(_callee.PeerId, "echo", request, TestSwitch.Timeout)).Span.SequenceEqual(request));
    }

    private async Task CallAsync(int requestBytes, int responseBytes)
    {
        var request = new byte[requestBytes];
        BitConverter.TryWriteBytes(request, responseBytes);
        Assert.Equal(responseBytes, (await _rpc.CallUnaryAsync(_callee.PeerId, "sized", request, TestSwitch.Timeout)).Length);
    }

    private async Task<IAsyncEnumerator<ReadOnlyMemory<byte>>> StartStreamAsync()
    {
        var frames = _rpc.CallAsync(_callee.PeerId, "stream", new byte[1], TimeSpan.FromMinutes(5)).GetAsyncEnumerator();
        _frames.Writer.TryWrite([0]);
        Assert.True(await frames.MoveNextAsync());
        return frames;
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeSizedAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        Interlocked.Increment(ref _executions);
        await Task.Yield();
        yield return new byte[BitConverter.ToInt32(call.Payload.Span)];
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeStreamAsync([EnumeratorCancellation] CancellationToken stop)
    {
        try
        {
            await foreach (var frame in _frames.Reader.ReadAllAsync(stop))
            {
                yield return frame;
            }
        }
        finally
        {
            _handlerEnded.TrySetResult();
        }
    }

    private T Own<T>(T owned)
        where T : IAsyncDisposable
    {
        _owned.Add(owned);
        return owned;
    }
}
