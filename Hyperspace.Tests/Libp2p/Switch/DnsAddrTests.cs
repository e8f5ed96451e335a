using System.Collections.Concurrent;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Switch;

public class DnsAddrTests
{
    private const string First = "/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N";
    private const string Second = "/p2p/12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";

    private readonly ConcurrentQueue<string> _queries = new();

    [Fact]
    public async Task Nested_names_resolve_to_the_dialable_addresses_of_one_peer_or_of_all()
    {
        await using var peer = await StartAsync(name =>
            name switch
            {
                "all.test" => [$"dnsaddr=/dnsaddr/a.test{First}", $"dnsaddr=/dnsaddr/b.test{Second}", "dnsaddr=/dnsaddr/broken.test", "v=spf1"],
                "a.test" =>
                [
                    $"dnsaddr=/ip4/11.1.0.2/udp/1/quic-v1{First}",
                    $"dnsaddr=/ip4/11.1.0.2/udp/1/quic-v1/webtransport{First}",
                    $"dnsaddr=/ip4/11.1.0.2/tcp/9{Second}",
                    "dnsaddr=/ip4/11.1.0.2/tcp/8",
                    $"dnsaddr=/ip4/11.1.0.2/tcp/1{First}",
                ],
                "b.test" => [$"dnsaddr=/dns/b.test/tcp/443/wss{Second}"],
                _ => throw new IOException("timeout"),
            }
        );

        Assert.Equal([$"/ip4/11.1.0.2/tcp/1{First}"], await ResolveAsync(peer, $"/dnsaddr/all.test{First}"));
        Assert.DoesNotContain("_dnsaddr.b.test", _queries);
        Assert.Equal([$"/ip4/11.1.0.2/tcp/1{First}", $"/dns/b.test/tcp/443/wss{Second}"], await ResolveAsync(peer, "/dnsaddr/all.test"));
        Assert.True(peer.Switch.Connectivity.Find(ConnectivityStep.Dns)?.Succeeded);
    }

    [Theory]
    [InlineData(1, SwitchLimits.MaxDnsAddrDepth)]
    [InlineData(10, SwitchLimits.MaxDnsAddrLookups)]
    public async Task Endless_nesting_stops_at_the_limits(int children, int queries)
    {
        await using var peer = await StartAsync(name =>
            [$"dnsaddr=/dnsaddr/{name}", .. Enumerable.Range(0, children).Select(i => $"dnsaddr=/dnsaddr/{i}.{name}")]
        );

        await Assert.ThrowsAnyAsync<IOException>(() => ResolveAsync(peer, "/dnsaddr/loop.test"));

        Assert.Equal(queries, _queries.Count);
    }

    [Fact]
    public async Task Dial_connects_through_the_name_and_reuses_the_connection()
    {
        await using var bob = await TestSwitch.StartAsync();
        await using var alice = await StartAsync(_ => [$"dnsaddr=/dns4/localhost/tcp/{bob.Address.GetValue("tcp")}/p2p/{bob.PeerId}"]);

        Assert.Equal(bob.PeerId, await alice.Switch.DialAsync(Multiaddr.Parse($"/dnsaddr/bob.test/p2p/{bob.PeerId}")));
        Assert.Equal(bob.PeerId, await alice.Switch.DialAsync(Multiaddr.Parse("/dnsaddr/bob.test")));

        Assert.Single(alice.Switch.Connections);
    }

    [Fact]
    public async Task DNS_failure_is_reported_as_the_failing_step_and_as_the_cause_of_the_dial_failure()
    {
        await using var peer = await StartAsync(_ => throw new IOException("no answer"));
        var address = Multiaddr.Parse($"/dnsaddr/all.test{First}");

        await Assert.ThrowsAnyAsync<IOException>(() => peer.Switch.DialAsync(address));

        Assert.Equal(
            new ConnectivityResult(ConnectivityStep.Dns, false, "cannot resolve all.test: no answer"),
            peer.Switch.Connectivity.Find(ConnectivityStep.Dns)
        );
        Assert.Equal(DialFailureKind.HostNotFound, peer.Switch.GetLastDialFailure(address)?.Kind);
    }

    private static async Task<IEnumerable<string>> ResolveAsync(TestSwitch peer, string address) =>
        (await peer.Switch.ResolveAsync(Multiaddr.Parse(address))).Select(a => a.ToString());

    private Task<TestSwitch> StartAsync(Func<string, IReadOnlyList<string>> zone) =>
        TestSwitch.StartAsync(o =>
            o with
            {
                LookUpTxt = (name, _) =>
                {
                    _queries.Enqueue(name);
                    return Task.FromResult(zone(name["_dnsaddr.".Length..]));
                },
            }
        );
}
