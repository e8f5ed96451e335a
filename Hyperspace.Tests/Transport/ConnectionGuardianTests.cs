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

public class ConnectionGuardianTests : PatientTestKit
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Peers_are_dialed_listed_and_disconnected_and_subscribers_are_notified()
    {
        await using var here = await TestSwitch.StartAsync();
        await using var there = await TestSwitch.StartAsync();
        var connections = Connections(here.Switch);
        connections.Tell(new ConnectionCommands.Subscribe());
        await ExpectMsgAsync<ConnectionsSubscribed>(m => Assert.Empty(m.Peers), Timeout);

        var replyTo = CreateTestProbe();
        connections.Tell(new ConnectionCommands.Dial(there.Address.ToString()), replyTo);
        await replyTo.ExpectMsgAsync<Dialed>(m => Assert.Equal(there.PeerId.ToString(), m.PeerId), Timeout);
        var up = (await ExpectMsgAsync<PeerUp>(Timeout)).Peer;
        Assert.Equal(there.PeerId.ToString(), up.PeerId);
        Assert.Contains(TestSwitch.Echo, up.Protocols);
        connections.Tell(new ConnectionCommands.List(), replyTo);
        await replyTo.ExpectMsgAsync<Connections>(m => Assert.Equal([up.PeerId], m.Peers.Select(p => p.PeerId)), Timeout);

        connections.Tell(new ConnectionCommands.Close(up.PeerId), replyTo);
        await replyTo.ExpectMsgAsync<Closed>(Timeout);
        await FishForMessageAsync<PeerDown>(m => m.PeerId == up.PeerId, Timeout);
        Assert.Empty(here.Switch.ConnectedPeers);
    }

    [Fact]
    public async Task Restarted_actor_reports_connected_peers_to_subscribers_and_keeps_connections_open()
    {
        await using var here = await TestSwitch.StartAsync();
        await using var there = await TestSwitch.StartAsync();
        var connections = Connections(here.Switch);
        await here.Switch.DialAsync(there.Address);
        await here.UntilIdentifiedAsync(there.PeerId);
        connections.Tell(new ConnectionCommands.Subscribe());
        await ExpectMsgAsync<ConnectionsSubscribed>(m => Assert.Single(m.Peers), Timeout);

        Sys.ActorSelection("/user/connections/*").Tell(Kill.Instance);

        await FishForMessageAsync<ConnectionsSubscribed>(m => m.Peers.Select(p => p.PeerId).SequenceEqual([there.PeerId.ToString()]), Timeout);
        Assert.Equal([1, 2, 3], await here.EchoAsync(there.PeerId, [1, 2, 3]));
        await there.Switch.DisconnectAsync(here.PeerId);
        await FishForMessageAsync<PeerDown>(_ => true, Timeout);
        Assert.DoesNotContain($"disconnected {there.PeerId}", here.News.Take(here.News.Count - 1));
    }

    [Theory]
    [InlineData("nonsense", ErrorCodes.InvalidParams)]
    [InlineData("/ip4/127.0.0.1/tcp/1", ErrorCodes.PeerUnreachable)]
    public async Task Failed_dial_returns_a_refusal(string address, string code)
    {
        await using var here = await TestSwitch.StartAsync();
        Connections(here.Switch).Tell(new ConnectionCommands.Dial(address));
        await ExpectMsgAsync<Refusal>(m => Assert.Equal(code, m.Code), Timeout);
    }

    [Fact]
    public async Task Dials_over_the_limit_are_rejected_immediately_and_a_crash_fails_pending_dials()
    {
        var network = new StuckSwitch();
        var connections = Connections(network);
        var taken = TransportLimits.Dials + TransportLimits.WaitingDials;
        for (var i = 0; i < taken + 5; i++)
        {
            connections.Tell(new ConnectionCommands.Dial("/ip4/127.0.0.1/tcp/1"));
        }

        for (var i = 0; i < 5; i++)
        {
            await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.RateLimited, m.Code), Timeout);
        }

        Assert.Equal(TransportLimits.Dials, network.Dials);
        Sys.ActorSelection("/user/connections/*").Tell(Kill.Instance);
        for (var i = 0; i < taken; i++)
        {
            await ExpectMsgAsync<Refusal>(m => Assert.Equal(ErrorCodes.Internal, m.Code), Timeout);
        }
    }

    [Fact]
    public async Task Subscriber_converges_on_the_connected_peers_under_rapid_churn()
    {
        await using var here = await TestSwitch.StartAsync();
        var connections = Connections(here.Switch);
        connections.Tell(new ConnectionCommands.Subscribe());
        await ExpectMsgAsync<ConnectionsSubscribed>(Timeout);
        await using var last = await TestSwitch.StartAsync();
        for (var i = 0; i < 10; i++)
        {
            await using var passing = await TestSwitch.StartAsync();
            await passing.Switch.DialAsync(here.Address);
        }

        await last.Switch.DialAsync(here.Address);
        var known = new HashSet<string>();
        await Eventually.TrueAsync(async () =>
        {
            while (await ReceiveOneAsync(TimeSpan.Zero) is { } news)
            {
                _ = news is PeerUp up ? known.Add(up.Peer.PeerId) : news is PeerDown down && known.Remove(down.PeerId);
            }

            return known.SetEquals([last.PeerId.ToString()]) && here.Switch.ConnectedPeers.Count == 1;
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
