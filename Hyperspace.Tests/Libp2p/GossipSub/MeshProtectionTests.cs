using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests that connections to mesh peers are protected when the switch trims excess connections.</summary>
public class MeshProtectionTests
{
    [Fact]
    public async Task Mesh_peer_is_protected_until_it_leaves_the_mesh()
    {
        var network = new InMemoryNetwork();
        var (here, there) = (network.Add(1), network.Add(2));
        await using var ours = new GossipSubService(here, GossipKeys.Key(1));
        await using var theirs = new GossipSubService(there, GossipKeys.Key(2));
        using var subscription = ours.Subscribe("news", _ => { });
        var other = theirs.Subscribe("news", _ => { });
        await here.DialAsync(there.ListenAddresses[0].WithPeer(there.LocalPeer));
        await Eventually.TrueAsync(() => here.ProtectedPeers.GetValueOrDefault(there.LocalPeer));
        other.Dispose();
        await Eventually.TrueAsync(() => !here.ProtectedPeers.GetValueOrDefault(there.LocalPeer));
    }
}
