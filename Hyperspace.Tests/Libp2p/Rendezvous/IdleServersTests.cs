using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rendezvous;

namespace Hyperspace.Tests.Libp2p.Rendezvous;

public sealed class IdleServersTests
{
    [Fact]
    public void Protected_servers_relays_and_the_oldest_connections_stay_and_busy_ones_are_not_closed()
    {
        var (old, young) = (Create(minutes: 9), Create(minutes: 8));
        ConnectedServer[] needed = [Create(1) with { IsProtected = true }, Create(1) with { IsProtected = true }, Create(1) with { IsRelay = true }];

        Assert.Equal([young.Peer], IdleServers.Select([young, Create(1) with { IsIdle = false }, old, .. needed]));
    }

    [Fact]
    public void Protected_servers_are_never_closed() =>
        Assert.Empty(IdleServers.Select(Enumerable.Range(0, 2 * RendezvousLimits.MaxIdleServers).Select(n => Create(n) with { IsProtected = true })));

    private static ConnectedServer Create(int minutes) =>
        new(KeyPair.Generate().PeerId, IsProtected: false, IsRelay: false, IsIdle: true, TimeSpan.FromMinutes(minutes));
}
