using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.CommandLine;

public class WssPortTests
{
    [Theory]
    [InlineData("/ip4/0.0.0.0/tcp/1,/ip6/::/tcp/1", "443", ",/ip4/0.0.0.0/tcp/443/tls/ws,/ip6/::/tcp/443/tls/ws")]
    [InlineData("/ip4/127.0.0.1/tcp/1,/ip4/127.0.0.1/tcp/2/ws", "443", ",/ip4/127.0.0.1/tcp/443/tls/ws")]
    [InlineData("/ip4/0.0.0.0/tcp/1", "", "")]
    public void Wss_port_adds_one_listener_per_listen_IP_address(string listen, string port, string added)
    {
        var options = new PeerOptions { DataDirectory = "data", Listen = [.. listen.Split(',').Select(Multiaddr.Parse)] };
        Assert.Equal(listen + added, string.Join(',', PeerSettings.Get("wss-port").Apply(options, new(port, "test")).Listen));
    }
}
