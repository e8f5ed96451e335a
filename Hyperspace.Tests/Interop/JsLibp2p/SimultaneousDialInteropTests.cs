using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests simultaneous dials between this implementation and js-libp2p 2 and 3.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class SimultaneousDialInteropTests(JsLibp2pFixture js)
{
    private const int Rounds = 20;

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Simultaneous_dials_always_leave_the_peers_connected_in_both_directions(int line)
    {
        await using var peer = await js.StartAsync(line);
        await using var us = await TestSwitch.StartAsync();
        var crossed = 0;
        for (var round = 1; round <= Rounds; round++)
        {
            await Task.WhenAll(us.Switch.DialAsync(peer.Addresses[0]), peer.DialAsync(us.Address));
            await us.UntilEventsAsync(news => news.Count(n => n == $"identified {peer.PeerId}") == round);
            Assert.Equal([peer.PeerId], us.Switch.ConnectedPeers);
            Assert.Equal([us.PeerId.ToString()], JsPeer.Strings(await peer.CallAsync("peers"), "peers"));
            crossed += us.Switch.GetConnections(peer.PeerId).Count > 1 ? 1 : 0;

            Assert.InRange(await us.Ping.PingAsync(peer.PeerId), TimeSpan.Zero, TestSwitch.Timeout);
            Assert.InRange(await peer.PingAsync(us.PeerId), TimeSpan.Zero, TestSwitch.Timeout);
            byte[] data = [.. Enumerable.Range(0, 10_000 + round).Select(i => (byte)i)];
            Assert.Equal(data, await us.EchoAsync(peer.PeerId, data));
            Assert.Equal(data, await peer.EchoAsync(us.PeerId, data));

            await us.Switch.DisconnectAsync(peer.PeerId);
            await us.UntilEventsAsync(news => news.Count(n => n == $"disconnected {peer.PeerId}") == round);
            await Eventually.TrueAsync(async () => JsPeer.Strings(await peer.CallAsync("peers"), "peers").Count == 0);
        }

        Skip.If(crossed == 0, "Inconclusive: the dials never overlapped.");
    }
}
