using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>
/// Tests AutoNAT against js-libp2p 2 and 3. js-libp2p never dials back private addresses or requests a dial-back for its own, and this is not configurable, so
/// only refusals can be tested on loopback. A successful dial-back is tested if this machine also has the address 11.0.0.2, for example in a separate network
/// namespace.
/// </summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class AutoNatInteropTests(JsLibp2pFixture js)
{
    private const string PublicAddress = "11.0.0.2";

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Js_server_parses_our_request_and_refuses_to_dial_loopback(int line)
    {
        await using var peer = await js.StartAsync(line, new { autoNat = true });
        await using var us = await TestSwitch.StartAsync();
        await using var client = new AutoNatClient(us.Switch, new AutoNatOptions { PrivateNetwork = true });
        await us.Switch.DialAsync(peer.Addresses[0]);
        Assert.Equal(DialBackStatus.DialRefused, await client.RequestDialBackAsync(peer.PeerId));
        Assert.Equal(Reachability.Unknown, client.State.Verdict);
    }

    [ThoroughTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Server_dials_back_a_js_peer_at_a_public_address(int line)
    {
        var port = FreePublicPort();
        await using var us = await TestSwitch.StartAsync();
        var server = new AutoNatServer(us.Switch);
        var answers = new TaskCompletionSource<DialBackStatus>();
        server.Responded += (_, status) => answers.TrySetResult(status);
        await using var peer = await js.StartAsync(line, new { autoNat = true, listen = new[] { $"/ip4/{PublicAddress}/tcp/{port}" } });

        // js-libp2p does not advertise a public address until the address is confirmed.
        await us.Switch.DialAsync(Multiaddr.Parse($"/ip4/{PublicAddress}/tcp/{port}/p2p/{peer.PeerId}"));
        Assert.Equal(DialBackStatus.Ok, await answers.Task.WaitAsync(TestSwitch.Timeout));
    }

    private static int FreePublicPort()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Parse(PublicAddress), 0));
            return ((IPEndPoint)socket.LocalEndPoint!).Port;
        }
        catch (SocketException)
        {
            Skip.If(true, $"This machine does not have the address {PublicAddress}, and js-libp2p does not request dial-backs for private addresses.");
            throw;
        }
    }
}
