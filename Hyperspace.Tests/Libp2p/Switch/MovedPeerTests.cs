using System.Diagnostics;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Yamux;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>
/// Tests recovery after a peer changes networks: the old connection stops responding without closing, and the peer is reachable over a new connection.
/// </summary>
[Nightly]
public class MovedPeerTests(ITestOutputHelper output)
{
    /// <param name="providerDialedFirst">Whether the provider dialed the connection that stops responding.</param>
    /// <param name="providerNoticed">Whether the provider closes the old connection. The consumer is never notified of the close.</param>
    [ThoroughTheory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Calls_and_gossip_resume_after_the_provider_reconnects(bool providerDialedFirst, bool providerNoticed)
    {
        await using var consumer = await Stack.StartAsync();
        await using var provider = await Stack.StartAsync();
        var (first, second) = providerDialedFirst ? (provider, consumer) : (consumer, provider);
        await using var path = new SilentProxy(second.Network.Address);
        await first.Network.Switch.DialAsync(path.Address.WithPeer(second.Network.PeerId));
        await Stack.UntilMeshedAsync(consumer, provider);
        var running = CallAsync(consumer, provider, "wait");
        await provider.Waiting.Task.WaitAsync(TestSwitch.Timeout);

        var old = Assert.Single(consumer.Network.Switch.GetConnections(provider.Network.PeerId));

        path.Silence();
        await (providerNoticed ? provider.Network.Switch.DisconnectAsync(consumer.Network.PeerId) : Task.CompletedTask);
        await provider.Network.Switch.DialAsync(consumer.Network.Address);
        await Eventually.TrueAsync(() => consumer.Network.Switch.GetConnections(provider.Network.PeerId).Count > 1);
        var since = Stopwatch.StartNew();

        Assert.Equal([1, 2, 3], await CallAsync(consumer, provider, "echo"));
        var called = since.Elapsed;
        await Task.WhenAll(consumer.GossipReachesAsync(provider), provider.GossipReachesAsync(consumer));
        var gossiped = since.Elapsed;
        Assert.Equal(RpcStatus.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => running)).Status);
        var failed = since.Elapsed;
        output.WriteLine(
            $"After the provider reconnected: first call {called.TotalMilliseconds:F0} ms, gossip in both directions {gossiped.TotalMilliseconds:F0} "
                + $"ms, in-flight call failed after {failed.TotalMilliseconds:F0} ms."
        );
        Assert.DoesNotContain(old, consumer.Network.Switch.GetConnections(provider.Network.PeerId));
        Assert.DoesNotContain($"disconnected {provider.Network.PeerId}", consumer.Network.Events);
    }

    [Fact]
    public async Task Call_redials_when_the_connection_is_unresponsive()
    {
        await using var consumer = await Stack.StartAsync();
        await using var provider = await Stack.StartAsync();
        await using var path = new SilentProxy(provider.Network.Address);
        await consumer.Network.Switch.DialAsync(path.Address.WithPeer(provider.Network.PeerId));
        await consumer.Network.UntilIdentifiedAsync(provider.Network.PeerId);

        path.Close();
        var since = Stopwatch.StartNew();
        Assert.Equal([1, 2, 3], await CallAsync(consumer, provider, "echo"));
        output.WriteLine($"The call succeeded at the peer's other address after {since.ElapsedMilliseconds} ms.");
    }

    [ThoroughFact]
    public async Task Gossip_reconnects_automatically_when_the_connection_is_unresponsive()
    {
        await using var consumer = await Stack.StartAsync();
        await using var provider = await Stack.StartAsync();
        await using var path = new SilentProxy(provider.Network.Address);
        await consumer.Network.Switch.DialAsync(path.Address.WithPeer(provider.Network.PeerId));
        await Stack.UntilMeshedAsync(consumer, provider);

        path.Close();
        var since = Stopwatch.StartNew();
        await Task.WhenAll(consumer.GossipReachesAsync(provider), provider.GossipReachesAsync(consumer));
        output.WriteLine($"Gossip resumed after {since.ElapsedMilliseconds} ms without a call or an explicit dial.");
    }

    [ThoroughFact]
    public async Task Peer_that_detects_a_network_change_reconnects_proactively()
    {
        await using var consumer = await Stack.StartAsync();
        await using var provider = await Stack.StartAsync();
        await using var path = new SilentProxy(provider.Network.Address);
        await consumer.Network.Switch.DialAsync(path.Address.WithPeer(provider.Network.PeerId));
        await Stack.UntilMeshedAsync(consumer, provider);
        var old = Assert.Single(consumer.Network.Switch.GetConnections(provider.Network.PeerId));

        path.Close();
        provider.Network.Switch.Recovery.OnNetworkChanged();
        var since = Stopwatch.StartNew();
        await Eventually.TrueAsync(() => consumer.Network.Switch.GetConnections(provider.Network.PeerId).Count > 1);
        await Eventually.TrueAsync(() => !consumer.Network.Switch.GetConnections(provider.Network.PeerId).Contains(old));
        output.WriteLine($"The old connection was replaced after {since.ElapsedMilliseconds} ms.");
    }

    private static Task<byte[]> CallAsync(Stack caller, Stack callee, string method) => caller.CallAsync(callee, method);

    /// <summary>A switch with GossipSub, Kademlia and RPC services.</summary>
    private sealed class Stack : IAsyncDisposable
    {
        private const string Topic = "news";
        private int _receivedCount;

        private Stack(TestSwitch network)
        {
            Network = network;
            Gossip = new GossipSubService(network.Switch, network.Keys);
            Dht = new KademliaService(network.Switch);
            Rpc = new RpcService(network.Switch);
            Rpc.Handle("echo", (call, _) => Answer(call.Payload));
            Rpc.Handle("wait", (_, stop) => WaitAsync(stop));
            Gossip.Subscribe(Topic, _ => Interlocked.Increment(ref _receivedCount));
        }

        public TestSwitch Network { get; }

        /// <summary>Completes when a call reaches this peer's <c>wait</c> handler.</summary>
        public TaskCompletionSource Waiting { get; } = new();

        public GossipSubService Gossip { get; }

        public KademliaService Dht { get; }

        public RpcService Rpc { get; }

        public static async Task<Stack> StartAsync() =>
            new(
                await TestSwitch.StartAsync(o =>
                    o with
                    {
                        OptimisticProtocols = new HashSet<string> { RpcService.ProtocolId, "/meshsub/1.2.0" },
                        // A ping timeout would also close a dead connection, and hide a fault in the faster detection that these tests cover.
                        Yamux = new YamuxOptions { KeepAliveInterval = HangGuard.Never, PingTimeout = HangGuard.Never },
                    }
                )
            );

        public static Task UntilMeshedAsync(Stack a, Stack b) =>
            Eventually.TrueAsync(() => a.Gossip.GetMesh(Topic).Contains(b.Network.PeerId) && b.Gossip.GetMesh(Topic).Contains(a.Network.PeerId));

        public async Task<byte[]> CallAsync(Stack callee, string method) =>
            (await Rpc.CallUnaryAsync(callee.Network.PeerId, method, new byte[] { 1, 2, 3 }, TimeSpan.FromSeconds(60))).ToArray();

        /// <summary>Publishes ten messages per second until the other peer receives one.</summary>
        public async Task GossipReachesAsync(Stack other)
        {
            var before = Volatile.Read(ref other._receivedCount);
            using var beat = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
            var published = 0;
            while (Volatile.Read(ref other._receivedCount) == before)
            {
                await Gossip.PublishAsync(Topic, Guid.NewGuid().ToByteArray());
                Assert.True(++published < 700, "No message arrived in 70 s.");
                await beat.WaitForNextTickAsync();
            }
        }

        public async ValueTask DisposeAsync()
        {
            await Rpc.DisposeAsync();
            await Dht.DisposeAsync();
            await Gossip.DisposeAsync();
            await Network.DisposeAsync();
        }

        private static async IAsyncEnumerable<ReadOnlyMemory<byte>> Answer(ReadOnlyMemory<byte> payload)
        {
            yield return payload;
            await Task.CompletedTask;
        }

        private async IAsyncEnumerable<ReadOnlyMemory<byte>> WaitAsync([System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken stop)
        {
            Waiting.TrySetResult();
            await Task.Delay(Timeout.Infinite, stop);
            yield break;
        }
    }
}
