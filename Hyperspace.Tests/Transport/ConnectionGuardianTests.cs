using Akka.Actor;
using Hyperspace.Actors.Transport;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Libp2p;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Transport;

public class ConnectionGuardianTests : LongTimeoutTestKit
{
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    [Fact]
    public async Task Peers_are_dialed_listed_and_disconnected_and_subscribers_are_notified()
    {
        await using var local = await TestSwitch.StartAsync();
        await using var remote = await TestSwitch.StartAsync();
        var connections = Connections(local.Switch);
        connections.Tell(new ConnectionCommands.Subscribe());
        await ExpectMsgAsync<ConnectionsSubscribed>(m => Assert.Empty(m.Peers), Timeout);

        var replyTo = CreateTestProbe();
        connections.Tell(new ConnectionCommands.Dial(remote.Address.ToString()), replyTo);
        await replyTo.ExpectMsgAsync<Dialed>(m => Assert.Equal(remote.PeerId.ToString(), m.PeerId), Timeout);
        var up = (await ExpectMsgAsync<PeerUp>(Timeout)).Peer;
        Assert.Equal(remote.PeerId.ToString(), up.PeerId);
        Assert.Contains(TestSwitch.Echo, up.Protocols);
        connections.Tell(new ConnectionCommands.List(), replyTo);
        await replyTo.ExpectMsgAsync<Connections>(m => Assert.Equal([up.PeerId], m.Peers.Select(p => p.PeerId)), Timeout);

        connections.Tell(new ConnectionCommands.Close(up.PeerId), replyTo);
        await replyTo.ExpectMsgAsync<Closed>(Timeout);
        await FishForMessageAsync<PeerDown>(m => m.PeerId == up.PeerId, Timeout);
        Assert.Empty(local.Switch.ConnectedPeers);
    }

    [Fact]
    public async Task Restarted_actor_reports_connected_peers_to_subscribers_and_keeps_connections_open()
    {
        await using var local = await TestSwitch.StartAsync();
        await using var remote = await TestSwitch.StartAsync();
        var connections = Connections(local.Switch);
        connections.Tell(new ConnectionCommands.Subscribe());
        await ExpectMsgAsync<ConnectionsSubscribed>(Timeout);
        await local.Switch.DialAsync(remote.Address);
        await ExpectMsgAsync<PeerUp>(Timeout);

        Sys.ActorSelection("/user/connections/*").Tell(Kill.Instance);

        await FishForMessageAsync<ConnectionsSubscribed>(m => m.Peers.Select(p => p.PeerId).SequenceEqual([remote.PeerId.ToString()]), Timeout);
        Assert.Equal([1, 2, 3], await local.EchoAsync(remote.PeerId, [1, 2, 3]));
        await remote.Switch.DisconnectAsync(local.PeerId);
        await FishForMessageAsync<PeerDown>(_ => true, Timeout);
        Assert.DoesNotContain($"disconnected {remote.PeerId}", local.Events.Take(local.Events.Count - 1));
    }

    [Theory]
    [InlineData("nonsense", ErrorCodes.InvalidParams)]
    [InlineData("/ip4/127.0.0.1/tcp/1", ErrorCodes.PeerUnreachable)]
    public async Task Failed_dial_returns_a_refusal(string address, string code)
    {
        await using var local = await TestSwitch.StartAsync();
        Connections(local.Switch).Tell(new ConnectionCommands.Dial(address));
        await ExpectMsgAsync<Refusal>(m => Assert.Equal(code, m.Code), Timeout);
    }

    [Fact]
    public async Task Dials_over_the_limit_are_rejected_immediately_and_a_crash_fails_pending_dials()
    {
        var network = new StuckSwitch();
        var connections = Connections(network);
        var capacity = TransportLimits.MaxConcurrentDials + TransportLimits.MaxQueuedDials;
        for (var i = 0; i < capacity + 5; i++)
        {
            connections.Tell(new ConnectionCommands.Dial("/ip4/127.0.0.1/tcp/1"));
        }

        for (var i = 0; i < 5; i++)
        {
            await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.RateLimited, m.Code), Timeout);
        }

        Assert.Equal(TransportLimits.MaxConcurrentDials, network.Dials);
        Sys.ActorSelection("/user/connections/*").Tell(Kill.Instance);
        for (var i = 0; i < capacity; i++)
        {
            await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.Internal, m.Code), Timeout);
        }
    }

    [Fact]
    public async Task Subscriber_converges_on_the_connected_peers_under_rapid_churn()
    {
        await using var local = await TestSwitch.StartAsync();
        var connections = Connections(local.Switch);
        connections.Tell(new ConnectionCommands.Subscribe());
        await ExpectMsgAsync<ConnectionsSubscribed>(Timeout);
        await using var last = await TestSwitch.StartAsync();
        for (var i = 0; i < 10; i++)
        {
            await using var passing = await TestSwitch.StartAsync();
            await passing.Switch.DialAsync(local.Address);
        }

        await last.Switch.DialAsync(local.Address);
        var known = new HashSet<string>();
        await Eventually.TrueAsync(async () =>
        {
            while (await ReceiveOneAsync(TimeSpan.Zero) is { } notification)
            {
                _ = notification is PeerUp up ? known.Add(up.Peer.PeerId) : notification is PeerDown down && known.Remove(down.PeerId);
            }

            return known.SetEquals([last.PeerId.ToString()]) && local.Switch.ConnectedPeers.Count == 1;
        });
    }

    private IActorRef Connections(ISwitch network) =>
        Sys.ActorOf(Props.Create(() => new ConnectionGuardian(network, NullLoggerFactory.Instance)), "connections");

    /// <summary>A switch whose dials never complete unless they are canceled.</summary>
    private sealed class StuckSwitch : ISwitch
    {
        private readonly InMemorySwitch _nobody = new InMemoryNetwork().Add(1);
        private int _dials;

        public int Dials => _dials;

        public PeerId LocalPeer => _nobody.LocalPeer;

        public IReadOnlyList<Multiaddr> ListenAddresses => [];

        public IReadOnlyCollection<PeerId> ConnectedPeers => [];

        public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer = 32) { }

        public void Unhandle(string protocol) { }

        public async Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default)
        {
            Interlocked.Increment(ref _dials);
            await Task.Delay(System.Threading.Timeout.Infinite, cancellationToken);
            return LocalPeer;
        }

        public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default) =>
            Task.FromException<IPeerStream>(new IOException("Nobody is there."));

        public Task DisconnectAsync(PeerId peer) => Task.CompletedTask;

        public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses) { }

        public PeerRecord? Find(PeerId peer) => null;

        public IDisposable Observe(ISwitchObserver observer) => _nobody.Observe(observer);
    }
}
