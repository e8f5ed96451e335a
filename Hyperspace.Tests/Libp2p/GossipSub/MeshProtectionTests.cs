using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests that connections to mesh peers are preferred when the switch trims connections, and that short connections carry no gossip.</summary>
public class MeshProtectionTests
{
    [Fact]
    public async Task Mesh_peer_is_tagged_until_it_leaves_the_mesh()
    {
        var network = new InMemoryNetwork();
        var (here, there) = (network.Add(1), network.Add(2));
        await using var ours = new GossipSubService(here, GossipKeys.Key(1));
        await using var theirs = new GossipSubService(there, GossipKeys.Key(2));
        using var subscription = ours.Subscribe("news", _ => { });
        var other = theirs.Subscribe("news", _ => { });
        await here.DialAsync(there.ListenAddresses[0].WithPeer(there.LocalPeer));
        await Eventually.TrueAsync(() => here.Tags.GetValueOrDefault(there.LocalPeer) > 0);
        other.Dispose();
        await Eventually.TrueAsync(() => here.Tags.GetValueOrDefault(there.LocalPeer) == 0);
    }

    [Fact]
    public async Task Transient_peer_gets_no_subscriptions_from_a_well_connected_peer_until_it_lasts()
    {
        var (network, time) = (new InMemoryNetwork(), new FakeTimeProvider());
        var hub = network.Add(1);
        await using var ours = new GossipSubService(hub, GossipKeys.Key(1), new GossipSubOptions { TimeProvider = time });
        var others = Enumerable.Range(2, GossipSubLimits.MaxEagerPeers + 1).Select(network.Add).ToList();
        foreach (var other in others)
        {
            other.Handle("/meshsub/1.2.0", (stream, token) => stream.ReadToEndAsync(token));
            hub.TransientPeers[other.LocalPeer] = true;
            await hub.DialAsync(other.ListenAddresses[0].WithPeer(other.LocalPeer));
        }

        await Eventually.TrueAsync(() => ours.DeferredPeers == 1);
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal(GossipSubLimits.MaxEagerPeers, ours.GetScores().Count);

        hub.TransientPeers.Clear();
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal(others.Count, ours.GetScores().Count);
    }
}
