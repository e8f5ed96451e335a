using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Transports;

public sealed class WebSocketProxyTests : IDisposable
{
    private const string Password = "s3cret";
    private const string Relay = "/p2p/12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp/p2p-circuit";

    private readonly TcpListener _proxy = new(IPAddress.Loopback, 0);
    private readonly ConcurrentQueue<string> _tunnels = new();

    public WebSocketProxyTests() => _proxy.Start();

    public void Dispose() => _proxy.Dispose();

    [Theory]
    [InlineData("/dns4/member.test", "member.test:443")]
    [InlineData("/ip4/192.0.2.7", "192.0.2.7:443")]
    [InlineData("/ip6/2001:db8::7", "[2001:db8::7]:443")]
    public async Task Dial_tunnels_through_an_authenticating_proxy_without_local_DNS(string host, string authority)
    {
        await using var member = await StartMemberAsync();
        await using var office = await StartOfficeAsync(Password);

        await office.Switch.DialAsync(Multiaddr.Parse($"{host}/tcp/443/tls/ws/p2p/{member.PeerId}"));

        var data = Enumerable.Range(0, 200_000).Select(i => (byte)i).ToArray();
        Assert.Equal(data, await office.EchoAsync(member.PeerId, data));
        Assert.Equal([$"CONNECT {authority} HTTP/1.1"], _tunnels);
    }

    [Theory]
    [InlineData("443/tls/ws", "10.0.0.1", "has no public address")]
    [InlineData("8443/tls/ws", null, "only with TLS on port 443")]
    [InlineData("443/ws", null, "only with TLS on port 443")]
    [InlineData("443/tls/ws", null, null)]
    [InlineData("8443/tls/ws", "11.1.0.2", null)]
    public async Task Name_from_a_distant_peer_is_checked_before_the_proxy_receives_it(string port, string? resolved, string? refusal)
    {
        await using var member = await StartMemberAsync();
        await using var office = await StartOfficeAsync(Password, resolved);
        var address = Multiaddr.Parse($"/dns4/learned.test/tcp/{port}/p2p/{member.PeerId}");

        var error = await Record.ExceptionAsync(() => office.Switch.DialLearnedAsync(address, default));

        Assert.Equal((refusal is null, refusal is null), (error is null, !_tunnels.IsEmpty));
        Assert.Contains(refusal ?? "", error?.Message ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rejected_credentials_are_explained_and_never_quoted()
    {
        await using var member = await StartMemberAsync();
        await using var office = await StartOfficeAsync("wr0ng");

        var error = await Assert.ThrowsAsync<IOException>(() => office.Switch.DialAsync(Multiaddr.Parse($"/dns4/member.test/tcp/443/wss/p2p/{member.PeerId}")));

        Assert.Contains("requires valid credentials", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("wr0ng", error.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/dns4/member.test/tcp/443/tls/ws", true)]
    [InlineData("/dns4/member.test/tcp/443", false)]
    [InlineData("/dns4/intranet.test/tcp/443/tls/ws", false)]
    [InlineData("/dns4/localhost/tcp/443/tls/ws", false)]
    [InlineData("/ip4/127.0.0.2/tcp/443/tls/ws", false)]
    [InlineData("/ip6/::1/tcp/443/tls/ws", false)]
    [InlineData("/dns4/a@b\r\nc/tcp/443/tls/ws", false)]
    public void Only_WebSocket_addresses_outside_loopback_and_the_bypass_list_are_proxied(string address, bool isProxied) =>
        Assert.Equal(isProxied, WebSocketProxy.Find(new WebProxy("http://proxy.test:3128", false, ["intranet"]), Multiaddr.Parse(address)) is not null);

    [Fact]
    public void Proxied_public_addresses_are_dialed_before_TCP()
    {
        string[] expected =
        [
            "/ip4/11.1.0.2/tcp/443/tls/ws",
            "/ip4/11.1.0.2/tcp/7421",
            "/ip4/10.0.0.2/tcp/443/tls/ws",
            "/ip4/11.2.0.2/tcp/443/tls/ws" + Relay,
            "/ip4/11.2.0.2/tcp/7421" + Relay,
        ];
        var addresses = Enumerable.Reverse(expected).Select(Multiaddr.Parse).ToList();

        Assert.Equal(expected, DialOrder.Sort(addresses, new WebProxy("http://proxy.test:3128")).Select(a => a.ToString()));
        Assert.Equal(expected[1], DialOrder.Sort(addresses, new WebProxy()).First().ToString());
    }

    private Task<TestSwitch> StartOfficeAsync(string password, string? resolved = null) =>
        TestSwitch.StartAsync(o =>
            o with
            {
                Proxy = new WebProxy($"http://ann:{password}@{_proxy.LocalEndpoint}") { Credentials = new NetworkCredential("ann", password) },
                LookUpHost = (_, _, _) =>
                    resolved is null ? throw new SocketException((int)SocketError.TryAgain) : Task.FromResult<IPAddress[]>([IPAddress.Parse(resolved)]),
                ConnectTimeout = TestSwitch.Timeout,
                UpgradeTimeout = TestSwitch.Timeout,
            }
        );

    /// <summary>Starts a peer with a TLS listener, and a proxy that leads every tunnel to that peer.</summary>
    private async Task<TestSwitch> StartMemberAsync()
    {
        var member = await TestSwitch.StartAsync(o =>
            o with
            {
                ListenAddresses = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/0/tls/ws")],
                UpgradeTimeout = TestSwitch.Timeout,
            }
        );
        _ = ServeAsync(IPEndPoint.Parse($"127.0.0.1:{member.Address.GetValue("tcp")}"));
        return member;
    }

    private async Task ServeAsync(IPEndPoint target)
    {
        while (true)
        {
            using var client = await _proxy.AcceptTcpClientAsync();
            var stream = client.GetStream();
            var request = HttpHead.Parse((await HttpHead.ReadAsync(stream, CancellationToken.None)).Head)!;
            if (request.GetSingleValue("Proxy-Authorization") != "Basic " + Convert.ToBase64String(Encoding.ASCII.GetBytes($"ann:{Password}")))
            {
                await stream.WriteAsync("HTTP/1.1 407 No\r\nProxy-Authenticate: Basic\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"u8.ToArray());
                continue;
            }

            _tunnels.Enqueue(request.FirstLine);
            using var server = new TcpClient();
            await server.ConnectAsync(target);
            await stream.WriteAsync("HTTP/1.1 200 OK\r\n\r\n"u8.ToArray());
            await Task.WhenAny(stream.CopyToAsync(server.GetStream()), server.GetStream().CopyToAsync(stream));
            return;
        }
    }
}
