using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Transports;

public class WebSocketTransportTests
{
    [Theory]
    [InlineData("/ip4/127.0.0.1/tcp/1/ws", true, true)]
    [InlineData("/ip6/::1/tcp/1/ws/p2p/12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp", true, true)]
    [InlineData("/ip4/127.0.0.1/tcp/1/tls/ws", true, true)]
    [InlineData("/dns4/example.org/tcp/1/ws", true, false)]
    [InlineData("/dns/example.org/tcp/443/wss", true, false)]
    [InlineData("/dns6/example.org/tcp/443/tls/ws", true, false)]
    [InlineData("/ip4/127.0.0.1/tcp/1", false, false)]
    [InlineData("/ip4/127.0.0.1/udp/1/ws", false, false)]
    [InlineData("/ip4/127.0.0.1/tcp/1/ws/p2p/12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp/p2p-circuit", false, false)]
    public void Transport_dials_and_listens_only_on_WebSocket_addresses(string address, bool dials, bool listens)
    {
        var transport = new WebSocketTransport(new HostResolver(Dns.GetHostAddressesAsync), null, TimeProvider.System);
        Assert.Equal((dials, listens), (transport.CanDial(Multiaddr.Parse(address)), transport.CanListen(Multiaddr.Parse(address))));
        Assert.False(dials && new TcpTransport().CanDial(Multiaddr.Parse(address)));
    }

    [Theory]
    [InlineData("/ip4/127.0.0.1/tcp/0/ws", null)]
    [InlineData("/ip6/::1/tcp/0/ws", null)]
    [InlineData("/ip4/127.0.0.1/tcp/0/ws", "/dns4/localhost")]
    [InlineData("/ip4/127.0.0.1/tcp/0/tls/ws", null)]
    public async Task Two_peers_exchange_data_over_WebSocket(string listen, string? host)
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await StartAsync(listen);
        Assert.EndsWith($"/ws/p2p/{bob.PeerId}", bob.Address.ToString(), StringComparison.Ordinal);
        var address = host is null ? bob.Address : Multiaddr.Parse($"{host}/tcp/{bob.Address.GetValue("tcp")}/ws/p2p/{bob.PeerId}");
        Assert.Equal(bob.PeerId, await alice.Switch.DialAsync(address));
        await bob.UntilIdentifiedAsync(alice.PeerId);
        foreach (var length in (int[])[0, 1, 1_000_000])
        {
            var data = RandomNumberGenerator.GetBytes(length);
            Assert.Equal(data, await alice.EchoAsync(bob.PeerId, data));
            Assert.Equal(data, await bob.EchoAsync(alice.PeerId, data));
        }

        Assert.Equal("ws", bob.Switch.GetRemoteAddress(alice.PeerId)!.Components[^1].Protocol);
        await alice.Switch.DisconnectAsync(bob.PeerId);
        await bob.UntilEventsAsync(news => news.Contains($"disconnected {alice.PeerId}"));
    }

    [Fact]
    public async Task Self_signed_certificate_for_a_name_is_accepted_only_if_the_address_has_a_peer_id()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await StartAsync("/ip4/127.0.0.1/tcp/0/tls/ws");
        var address = Multiaddr.Parse($"/dns4/localhost/tcp/{Port(bob)}/wss");

        var error = await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.DialAsync(address));
        Assert.Contains("TLS handshake", error.Message, StringComparison.Ordinal);
        using var impostor = KeyPair.Generate();
        await Assert.ThrowsAsync<NoiseException>(() => alice.Switch.DialAsync(address.WithPeer(impostor.PeerId)));
        Assert.Equal(bob.PeerId, await alice.Switch.DialAsync(address.WithPeer(bob.PeerId)));
    }

    [Fact]
    public async Task TLS_listener_survives_a_client_without_TLS_and_is_announced_at_the_external_IP_address()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await StartAsync("/ip4/127.0.0.1/tcp/0/tls/ws");
        await Assert.ThrowsAnyAsync<IOException>(() => alice.Switch.DialAsync(Multiaddr.Parse($"/ip4/127.0.0.1/tcp/{Port(bob)}/ws")));
        await alice.Switch.DialAsync(bob.Address);

        bob.Switch.Listeners.Announce("test", [Multiaddr.Parse("/ip4/11.1.0.2/tcp/7421"), Multiaddr.Parse("/ip4/10.0.0.2/tcp/7421")]);
        Assert.Equal(
            [$"/ip4/127.0.0.1/tcp/{Port(bob)}/tls/ws", $"/ip4/11.1.0.2/tcp/{Port(bob)}/tls/ws"],
            bob.Switch.ListenAddresses.Select(a => a.ToString()).Where(a => a.EndsWith("/ws", StringComparison.Ordinal))
        );
    }

    [Theory]
    [InlineData("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "HTTP/1.1 426 ")]
    [InlineData("GET /secret HTTP/1.1\r\nHost: localhost\r\n\r\n", "HTTP/1.1 404 ")]
    [InlineData("\u0013/multistream/1.0.0\n\r\n\r\n", "HTTP/1.1 400 ")]
    public async Task Non_WebSocket_request_gets_an_HTTP_error_and_the_listener_keeps_serving(string request, string answer)
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await StartAsync("/ip4/127.0.0.1/tcp/0/ws");
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, Port(bob));
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
        using var reader = new StreamReader(client.GetStream());
        Assert.StartsWith(answer, await reader.ReadToEndAsync().WaitAsync(TestSwitch.Timeout), StringComparison.Ordinal);
        await alice.Switch.DialAsync(bob.Address);
        Assert.Equal([1], await alice.EchoAsync(bob.PeerId, [1]));
    }

    [Fact]
    public async Task Incomplete_HTTP_header_or_text_message_closes_the_connection()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var bob = await StartAsync("/ip4/127.0.0.1/tcp/0/ws", time);
        using var silent = new TcpClient();
        await silent.ConnectAsync(IPAddress.Loopback, Port(bob));
        await silent.GetStream().WriteAsync("GET / HTTP/1.1\r\n"u8.ToArray());
        using var text = new ClientWebSocket();
        await text.ConnectAsync(new Uri($"ws://127.0.0.1:{Port(bob)}/"), CancellationToken.None);
        await text.SendAsync("hello"u8.ToArray(), WebSocketMessageType.Text, true, CancellationToken.None);
        using var timeout = new CancellationTokenSource(TestSwitch.Timeout);
        await AssertClosedAsync(async () => (await text.ReceiveAsync(new byte[100], timeout.Token)).MessageType == WebSocketMessageType.Close ? 0 : 1);
        await time.AdvanceUntilAsync(
            AssertClosedAsync(async () => await silent.GetStream().ReadAsync(new byte[100], timeout.Token)),
            SwitchLimits.UpgradeTimeout
        );
    }

    [Fact]
    public async Task Non_upgrade_response_fails_the_dial_with_IOException()
    {
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        var serving = Task.Run(async () =>
        {
            using var client = await server.AcceptTcpClientAsync();
            Assert.True(await client.GetStream().ReadAsync(new byte[1000]) > 0);
            await client.GetStream().WriteAsync("HTTP/1.1 403 Forbidden\r\n\r\n"u8.ToArray());
        });
        await using var alice = await TestSwitch.StartAsync();
        var error = await Assert.ThrowsAnyAsync<IOException>(() =>
            alice.Switch.DialAsync(Multiaddr.Parse($"/ip4/127.0.0.1/tcp/{((IPEndPoint)server.LocalEndpoint).Port}/ws"))
        );
        Assert.Contains("403", error.Message, StringComparison.Ordinal);
        await serving;
    }

    private static Task<TestSwitch> StartAsync(string listen, TimeProvider? time = null) =>
        TestSwitch.StartAsync(o => o with { ListenAddresses = [Multiaddr.Parse(listen)], TimeProvider = time ?? o.TimeProvider });

    private static int Port(TestSwitch peer) => int.Parse(peer.Address.GetValue("tcp")!, System.Globalization.CultureInfo.InvariantCulture);

    /// <summary>Asserts that the connection is closed, either gracefully or by a reset.</summary>
    private static async Task AssertClosedAsync(Func<Task<int>> read)
    {
        try
        {
            Assert.Equal(0, await read());
        }
        catch (Exception e) when (e is IOException or WebSocketException) { }
    }
}
