using System.Net;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.PortMapping;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.PortMapping;

public class PortMappingTests
{
    private const int Port = 7421;

    public static TheoryData<string> Protocols => ["PCP", "NAT-PMP", "UPnP"];

    [Theory]
    [MemberData(nameof(Protocols))]
    public async Task Mapping_is_created_restored_after_a_router_restart_and_deleted(string protocol)
    {
        var router = new FakeGateway(protocol);
        var mapper = CreateMapper(router);
        var first = await mapper.RefreshAsync(default);
        Assert.Equal($"11.1.0.2:{router.Mappings.Keys.Single()} is forwarded to port 7421 ({protocol})", first.Detail);
        Assert.Equal(PortMappingLimits.MaxRenewalInterval, first.RefreshAfter);

        router.Restart();
        router.External = IPAddress.Parse("11.2.0.2");
        Assert.Equal(new IPEndPoint(router.External, first.External!.Port), (await mapper.RefreshAsync(default)).External);
        Assert.Equal(Port, router.Mappings[first.External.Port]);

        await mapper.DeleteAsync(default);
        Assert.Empty(router.Mappings);
    }

    [Theory]
    [MemberData(nameof(Protocols))]
    public async Task Second_peer_that_wants_the_same_port_gets_another_and_keeps_it(string protocol)
    {
        var router = new FakeGateway(protocol);
        var first = CreateMapper(router);
        var second = CreateMapper(router, Port + 1);
        var taken = (await first.RefreshAsync(default)).External!;
        var other = (await second.RefreshAsync(default)).External!;
        Assert.NotEqual(taken, other);

        await first.DeleteAsync(default);
        Assert.Equal(other, (await second.RefreshAsync(default)).External);
        Assert.Equal(other.Port, Assert.Single(router.Mappings).Key);
    }

    [Theory]
    [MemberData(nameof(Protocols))]
    public async Task Private_external_address_is_reported_and_leaves_no_mapping(string protocol)
    {
        var router = new FakeGateway(protocol) { External = IPAddress.Parse("100.64.0.9") };
        var outcome = await CreateMapper(router).RefreshAsync(default);
        Assert.Null(outcome.External);
        Assert.Contains("100.64.0.9 is private: it is behind another NAT", outcome.Detail, StringComparison.Ordinal);
        Assert.Empty(router.Mappings);
    }

    [Theory]
    [InlineData(60u, 30)]
    [InlineData(1u, 5)]
    [InlineData(uint.MaxValue, 120)]
    public async Task Lease_is_renewed_at_half_its_lifetime_within_bounds(uint granted, int renewal) =>
        Assert.Equal(renewal, (await CreateMapper(new FakeGateway("PCP") { GrantedSeconds = granted }).RefreshAsync(default)).RefreshAfter.TotalSeconds);

    [Fact]
    public async Task Silent_router_is_retried_with_backoff_until_it_responds()
    {
        var router = new FakeGateway("none");
        var mapper = CreateMapper(router);
        foreach (var seconds in new[] { 15, 30, 60, 120, 240, 480, 960, 1800, 1800 })
        {
            var expected = new MappingOutcome(null, "the router 192.168.1.1 does not respond to PCP, NAT-PMP or UPnP", TimeSpan.FromSeconds(seconds));
            Assert.Equal(expected, await mapper.RefreshAsync(default));
        }

        router.Protocol = "UPnP";
        Assert.NotNull((await mapper.RefreshAsync(default)).External);
        router.Protocol = "none";
        Assert.Equal(15, (await mapper.RefreshAsync(default)).RefreshAfter.TotalSeconds);
    }

    [Theory]
    [InlineData(606)]
    [InlineData(718)]
    public async Task Persistent_UPnP_error_is_reported(int code)
    {
        var outcome = await CreateMapper(new FakeGateway("UPnP") { UpnpError = (_, _) => code }).RefreshAsync(default);
        Assert.Equal($"the router 192.168.1.1 did not map port 7421 (UPnP: error {code})", outcome.Detail);
    }

    [Fact]
    public async Task Mapped_address_is_announced_follows_changes_and_is_deleted_on_shutdown()
    {
        var time = new FakeTimeProvider();
        var router = new FakeGateway("PCP");
        await using var peer = await TestSwitch.StartAsync();
        await using var service = new PortMappingService(peer.Switch, () => Volatile.Read(ref router), time, NullLogger.Instance);
        await Eventually.TrueAsync(() => peer.Switch.Connectivity.Find(ConnectivityStep.PortMapping) is { Succeeded: true });
        var (external, local) = Assert.Single(router.Mappings);
        Assert.Equal([$"/ip4/127.0.0.1/tcp/{local}", $"/ip4/11.1.0.2/tcp/{external}"], peer.Switch.ListenAddresses.Select(a => a.ToString()));

        router.External = IPAddress.Parse("11.2.0.2");
        router.Restart();
        await Eventually.TrueAsync(() =>
        {
            // Too slow to reach the next renewal, so only the router's announcement can restore the mapping.
            time.Advance(time.GetUtcNow() - time.Start < TimeSpan.FromSeconds(110) ? TimeSpan.FromMilliseconds(100) : TimeSpan.Zero);
            return peer.Switch.ListenAddresses.Contains(Multiaddr.Parse($"/ip4/11.2.0.2/tcp/{external}"));
        });

        Volatile.Write(ref router, new FakeGateway("none") { Route = router.Route with { Router = IPAddress.Parse("10.0.0.1") } });
        peer.Switch.Recovery.OnNetworkChanged();
        await Eventually.TrueAsync(() => peer.Switch.Connectivity.Find(ConnectivityStep.PortMapping) is { Succeeded: false });
        Assert.Single(peer.Switch.ListenAddresses);

        router.Protocol = "UPnP";
        peer.Switch.Recovery.OnNetworkChanged();
        await Eventually.TrueAsync(() => peer.Switch.ListenAddresses.Count == 2);
        await service.DisposeAsync();
        Assert.Empty(router.Mappings);
    }

    [Fact]
    public async Task Router_that_requires_the_listen_port_and_a_permanent_lease_is_used_but_not_announced()
    {
        await using var peer = await TestSwitch.StartAsync();
        var port = peer.Address.GetValue("tcp");
        var router = new FakeGateway("UPnP")
        {
            UpnpError = (external, lease) =>
                $"{external}" != port ? 724
                : lease != 0 ? 725
                : null,
        };
        await using var service = new PortMappingService(peer.Switch, () => router, new FakeTimeProvider(), NullLogger.Instance);

        await Eventually.TrueAsync(() => peer.Switch.Connectivity.Find(ConnectivityStep.PortMapping) is { Succeeded: true });
        Assert.Equal(port, $"{Assert.Single(router.Mappings).Key}");
        Assert.Single(peer.Switch.ListenAddresses);
    }

    private static PortMapper CreateMapper(FakeGateway router, int port = Port)
    {
        using var keys = KeyPair.FromSeed(new byte[32]);
        return new PortMapper(router, port, keys.PeerId, new byte[PcpMessages.NonceLength]);
    }
}
