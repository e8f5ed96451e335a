using Hyperspace.Libp2p.MulticastDns;
using Hyperspace.Tests.Libp2p.MulticastDns;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests multicast DNS discovery against js-libp2p 2 and 3 in both directions.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class MdnsInteropTests(JsLibp2pFixture js)
{
    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Local_and_js_peers_discover_each_other(int line)
    {
        var options = Multicast.OnLoopback();
        await using var us = await TestSwitch.StartAsync();
        await using var peer = await js.StartAsync(line, new { mdns = new { port = options.Port, interval = 1000 } });

        // js-libp2p chooses its own multicast interface, so listen on all interfaces.
        await using var discovery = MdnsDiscovery.Start(us.Switch, options with { LoopbackOnly = false });

        // js-libp2p does not dial the peers that it discovers.
        await Eventually.TrueAsync(() => us.Switch.ConnectedPeers.Contains(peer.PeerId));
        await Eventually.TrueAsync(async () => JsPeer.Strings(await peer.CallAsync("discovered"), "peers").Contains(us.PeerId.ToString()));
    }
}
