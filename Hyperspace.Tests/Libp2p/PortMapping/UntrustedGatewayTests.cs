using System.Net;
using System.Net.Sockets;
using System.Text;
using Hyperspace.Libp2p.PortMapping;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.PortMapping;

/// <summary>Tests that port mapping accepts only the gateway's responses, and that the gateway cannot direct requests elsewhere.</summary>
public class UntrustedGatewayTests
{
    private static readonly IPAddress Router = IPAddress.Parse("192.168.1.1");
    private static readonly Uri Location = new("http://192.168.1.1:5000/root.xml");

    // The clock never advances, so no request times out.
    private readonly GatewayChannel _channel = new(new GatewayRoute(IPAddress.Loopback, IPAddress.Loopback, 1), new FakeTimeProvider());

    [Theory]
    [InlineData("http://192.168.1.1:49000/a", true)]
    [InlineData("http://127.0.0.1:7420/rpc", false)]
    [InlineData("http://192.168.1.1@10.0.0.1/a", false)]
    [InlineData("http://192.168.1.1.example.com/a", false)]
    [InlineData("//10.0.0.1/a", false)]
    [InlineData("file://192.168.1.1/a", false)]
    public void Url_is_accepted_only_on_the_router(string url, bool accepted)
    {
        Assert.Equal(accepted, UpnpMessages.ParseSearchResponse(Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\nlocation: {url}\r\n\r\n"), Router) is not null);
        Assert.Equal(accepted ? 1 : 0, UpnpMessages.ParseDescription(Encoding.UTF8.GetBytes(FakeGateway.Describe(url)), Location, Router).Count);
    }

    [Fact]
    public void Description_with_a_DTD_is_rejected()
    {
        var xml = Encoding.UTF8.GetBytes("<!DOCTYPE root [<!ENTITY path '/control'>]>" + FakeGateway.Describe("&path;"));
        Assert.Throws<PortMappingException>(() => UpnpMessages.ParseDescription(xml, Location, Router));
    }

    [Fact]
    public void Pcp_response_for_another_nonce_or_port_is_ignored()
    {
        var nonce = "twelve bytes"u8.ToArray();
        var response = PcpMessages.CreatePcpRequest(new IPEndPoint(Router, 7421), nonce, 20_000, TimeSpan.FromMinutes(1));
        response[1] |= 0x80;
        Assert.Equal(20_000, PcpMessages.ParsePcpResponse(response, nonce, 7421)!.External.Port);
        Assert.Null(PcpMessages.ParsePcpResponse(response, new byte[12], 7421));
        Assert.Null(PcpMessages.ParsePcpResponse(response, nonce, 7420));
    }

    [SkippableFact]
    public async Task Datagram_from_another_host_is_ignored()
    {
        Skip.If(OperatingSystem.IsMacOS(), "macOS has only one loopback address.");
        using var router = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        using var stranger = new UdpClient(new IPEndPoint(IPAddress.Parse("127.0.0.2"), 0));
        var exchange = _channel.ExchangeAsync(((IPEndPoint)router.Client.LocalEndPoint!).Port, [1], Encoding.ASCII.GetString, default);
        var client = (await router.ReceiveAsync().WaitAsync(HangGuard.Timeout)).RemoteEndPoint;
        await stranger.SendAsync("stranger"u8.ToArray(), client);
        await router.SendAsync("router"u8.ToArray(), client);
        Assert.Equal("router", await exchange.WaitAsync(HangGuard.Timeout));
    }

    [Theory]
    [InlineData("302 Found\r\nLocation: /other\r\nContent-Length: 0", "HTTP status 302")]
    [InlineData("200 OK\r\nContent-Length: 65537", "the HTTP request failed (ConfigurationLimitExceeded)")]
    public async Task Redirect_and_oversized_body_are_rejected(string response, string detail)
    {
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        var request = _channel.RequestAsync(new Uri($"http://{server.LocalEndpoint}/root.xml"), null, default);
        using (var connection = await server.AcceptTcpClientAsync().WaitAsync(HangGuard.Timeout))
        {
            await HttpHead.ReadAsync(connection.GetStream(), default);
            await connection.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 {response}\r\n\r\n"));
        }

        Assert.Equal(detail, (await Assert.ThrowsAsync<PortMappingException>(() => request.WaitAsync(HangGuard.Timeout))).Message);
    }
}
