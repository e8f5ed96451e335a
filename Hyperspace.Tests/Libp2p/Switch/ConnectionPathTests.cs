using System.Net;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Switch;

public sealed class ConnectionPathTests
{
    [Theory]
    [InlineData("/ip4/127.0.0.1/tcp/1", PathKind.Lan)]
    [InlineData("/ip4/192.168.1.3/tcp/1", PathKind.Lan)]
    [InlineData("/ip6/2a01:1::3/tcp/1", PathKind.Lan)]
    [InlineData("/ip6/2a01:2::3/tcp/1", PathKind.Direct)]
    [InlineData("/ip4/11.1.0.2/tcp/1", PathKind.Direct)]
    [InlineData("/dns4/example.com/tcp/443/wss", PathKind.Direct)]
    public void Path_is_lan_for_a_private_address_or_the_local_ipv6_prefix(string remote, PathKind expected) =>
        Assert.Equal(new ConnectionPath(expected), ConnectionPath.Classify(Multiaddr.Parse(remote), isLimited: false, [IPAddress.Parse("2a01:1::2")]));

    [Fact]
    public void Circuit_names_its_relay_and_its_limit()
    {
        var relay = PeerId.Parse("12D3KooWEGiCKVJDBPRtN8PEPQnQ1Nq6GLbxFcaJxZV8KzCeSvHH");
        var circuit = Multiaddr.Parse($"/ip4/192.168.1.3/tcp/1/p2p/{relay}/p2p-circuit");
        Assert.Equal(new ConnectionPath(PathKind.Relayed, relay, IsLimited: true), ConnectionPath.Classify(circuit, isLimited: true, []));
    }
}
