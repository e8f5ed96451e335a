using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Rendezvous;

/// <summary>Runs the service against DHT servers on loopback.</summary>
public sealed class RendezvousServiceTests : IAsyncLifetime
{
    private const string NeighborProtocol = "/test/neighbor/1.0.0";
    private static readonly RendezvousTopic Everybody = new("everybody"u8.ToArray(), IsAnnounced: true, null);

    private readonly Stack<IAsyncDisposable> _running = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        while (_running.TryPop(out var item))
        {
            await item.DisposeAsync();
        }
    }

    [Fact]
    public async Task Peers_that_start_together_meet_and_do_not_serve_the_dht()
    {
        var server = await StartServerAsync();
        var (alice, _) = await StartPeerAsync([server.Address], [Everybody]);
        var (bob, _) = await StartPeerAsync([server.Address], [Everybody]);

        await alice.UntilIdentifiedAsync(bob.PeerId);

        Assert.DoesNotContain(RendezvousOptions.DhtProtocol, alice.Switch.Find(bob.PeerId)!.Protocols);
        await UntilStepAsync(alice, ConnectivityStep.Bootstrap, succeeded: true);
        await UntilStepAsync(alice, ConnectivityStep.Rendezvous, succeeded: true);
    }

    [Fact]
    public async Task Provider_under_yesterdays_key_is_dialed_and_disconnected_if_it_lacks_the_neighbor_protocol()
    {
        var server = await StartServerAsync();
        var impostor = Own(await TestSwitch.StartAsync());
        var dht = Own(new KademliaService(impostor.Switch, new KademliaOptions { ProtocolId = RendezvousOptions.DhtProtocol, Mode = KademliaMode.Client }));
        await impostor.Switch.DialAsync(server.Address);
        await impostor.UntilIdentifiedAsync(server.PeerId);
        var time = new NoonTimeProvider();
        await Eventually.TrueAsync(async () => await dht.ProvideAsync(Everybody.GetKey(time.GetUtcNow().AddDays(-1))) == 1);
        var wasDialed = new TaskCompletionSource<PeerConnection>(TaskCreationOptions.RunContinuationsAsynchronously);

        var (alice, service) = await StartPeerAsync([server.Address], [], time: time);
        alice.Switch.ConnectionIdentified += (connection, _) =>
        {
            if (connection.RemotePeer == impostor.PeerId)
            {
                wasDialed.TrySetResult(connection);
            }
        };
        service.SetTopics([Everybody]);

        var dialed = await wasDialed.Task.WaitAsync(HangGuard.Timeout);
        await Eventually.TrueAsync(() => dialed.ClosedToken.IsCancellationRequested);
    }

    [Fact]
    public async Task Search_dials_only_the_wanted_peer()
    {
        var server = await StartServerAsync();
        var silent = Everybody with { Peers = new HashSet<PeerId>() };
        var (inviter, _) = await StartPeerAsync([server.Address], [silent]);
        var (stranger, _) = await StartPeerAsync([server.Address], [silent]);
        await UntilStepAsync(inviter, ConnectivityStep.Rendezvous, succeeded: true);
        await UntilStepAsync(stranger, ConnectivityStep.Rendezvous, succeeded: true);
        var (joiner, service) = await StartPeerAsync([server.Address], []);
        await UntilStepAsync(joiner, ConnectivityStep.Bootstrap, succeeded: true);

        Assert.True(await service.FindAsync(inviter.PeerId, silent.Secret, CancellationToken.None).WaitAsync(HangGuard.Timeout));

        Assert.Contains(inviter.PeerId, joiner.Switch.ConnectedPeers);
        Assert.Null(joiner.Switch.Find(stranger.PeerId));
    }

    [Fact]
    public async Task Listing_returns_an_unknown_provider_that_can_then_be_dialed()
    {
        var server = await StartServerAsync();
        var (member, _) = await StartPeerAsync([server.Address], [Everybody with { Peers = new HashSet<PeerId>() }]);
        await UntilStepAsync(member, ConnectivityStep.Rendezvous, succeeded: true);
        var (joiner, service) = await StartPeerAsync([server.Address], []);

        var found = Assert.Single(await service.ListAsync(Everybody.Secret, CancellationToken.None).WaitAsync(HangGuard.Timeout));
        await joiner.Switch.ConnectAsync(found with { Addresses = [] });

        await joiner.UntilIdentifiedAsync(member.PeerId);
    }

    [Fact]
    public async Task Restarted_peer_reaches_the_dht_without_a_bootstrap_list()
    {
        var (server, store) = (await StartServerAsync(), new SnapshotStore());
        var (before, service) = await StartPeerAsync([server.Address], [Everybody], store);
        await UntilStepAsync(before, ConnectivityStep.Rendezvous, succeeded: true);
        await service.DisposeAsync();

        var (after, _) = await StartPeerAsync([], [], store);

        await after.UntilIdentifiedAsync(server.PeerId);
    }

    [Fact]
    public async Task Unreachable_dht_is_reported_and_ends_a_search()
    {
        var notAServer = Own(await TestSwitch.StartAsync());
        var (alice, service) = await StartPeerAsync([notAServer.Address], [Everybody]);

        Assert.False(await service.FindAsync(notAServer.PeerId, "secret"u8.ToArray(), CancellationToken.None).WaitAsync(HangGuard.Timeout));

        var result = Assert.Single(alice.Switch.Connectivity.Results, result => result.Step is ConnectivityStep.Bootstrap or ConnectivityStep.Rendezvous);
        Assert.Equal((ConnectivityStep.Bootstrap, false), (result.Step, result.Succeeded));
        Assert.StartsWith("no DHT server responded (1 tried): ", result.Detail, StringComparison.Ordinal);
    }

    private static Task UntilStepAsync(TestSwitch peer, ConnectivityStep step, bool succeeded) =>
        Eventually.TrueAsync(() => peer.Switch.Connectivity.Find(step)?.Succeeded == succeeded);

    private async Task<TestSwitch> StartServerAsync()
    {
        var server = Own(await TestSwitch.StartAsync());
        Own(new KademliaService(server.Switch, new KademliaOptions { ProtocolId = RendezvousOptions.DhtProtocol }));
        return server;
    }

    private async Task<(TestSwitch Peer, RendezvousService Service)> StartPeerAsync(
        Multiaddr[] bootstrap,
        RendezvousTopic[] topics,
        IRoutingTableStore? store = null,
        TimeProvider? time = null
    )
    {
        var peer = Own(await TestSwitch.StartAsync());
        peer.Switch.Handle(NeighborProtocol, TestSwitch.EchoAsync);
        var options = new RendezvousOptions
        {
            Bootstrap = bootstrap,
            NeighborProtocol = NeighborProtocol,
            IsAnnounceable = _ => true,
            Store = store,
        };
        var service = Own(new RendezvousService(peer.Switch, options, time));
        service.SetTopics(topics);
        service.Start();
        return (peer, service);
    }

    private T Own<T>(T item)
        where T : IAsyncDisposable
    {
        _running.Push(item);
        return item;
    }

    // Runs at real speed from noon, so that the day cannot change during a test.
    private sealed class NoonTimeProvider : TimeProvider
    {
        private readonly TimeSpan _offset = TimeSpan.FromHours(12) - DateTimeOffset.UtcNow.TimeOfDay;

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + _offset;
    }

    private sealed class SnapshotStore : IRoutingTableStore
    {
        private ReadOnlyMemory<byte>? _snapshot;

        public ValueTask<ReadOnlyMemory<byte>?> LoadAsync(CancellationToken cancellationToken) => ValueTask.FromResult(_snapshot);

        public ValueTask SaveAsync(ReadOnlyMemory<byte> snapshot, CancellationToken cancellationToken)
        {
            _snapshot = snapshot;
            return ValueTask.CompletedTask;
        }
    }
}
