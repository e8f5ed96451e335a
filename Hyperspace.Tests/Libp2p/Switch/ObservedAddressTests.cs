using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>Tests how reports from other peers determine the external address and the NAT type.</summary>
public class ObservedAddressTests
{
    private const int ListenPort = 7421;
    private static readonly IPAddress Home = IPAddress.Parse("12.0.0.1");

    private readonly ObservedAddressTable _table = new();
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch;

    [Theory]
    [InlineData(NatType.PortPreserving, "7421", 7421)]
    [InlineData(NatType.PortPreserving, "7421", 7421, 666, 7421, 7421)]
    [InlineData(NatType.Unknown, "3000 7421", 3000)]
    [InlineData(NatType.EndpointIndependent, "3000 7421", 3000, 3000, 666)]
    [InlineData(NatType.Symmetric, "7421", 3000, 4000)]
    [InlineData(NatType.Symmetric, "7421", 3000, 4000, 7421)]
    public void Observed_ports_determine_the_nat_type_and_the_candidates(NatType nat, string candidates, params int[] ports)
    {
        foreach (var (index, port) in ports.Index())
        {
            Add(index, $"{Home}:{port}");
        }

        Assert.Equal(new ExternalAddress(Home, ports.Length > 1, nat), _table.Current);
        Assert.Equal(candidates, string.Join(' ', _table.GetCandidates(ListenPort).Select(e => e.Port)));
    }

    [Fact]
    public void Connection_from_another_port_reveals_a_port_preserving_router()
    {
        _table.Add(Report(1, $"{Home}:50000") with { Local = IPEndPoint.Parse("192.168.1.10:50000") }, _now);
        Assert.Equal(NatType.PortPreserving, _table.Current!.Nat);
        Assert.Equal([new IPEndPoint(Home, ListenPort)], _table.GetCandidates(ListenPort));
    }

    [Fact]
    public void Own_address_means_no_nat()
    {
        _table.Add(Report(1, $"{Home}:7421") with { Local = new IPEndPoint(Home, ListenPort) }, _now);
        Assert.Equal(NatType.None, _table.Current!.Nat);
    }

    [Fact]
    public void Many_liars_in_one_network_cannot_replace_the_address()
    {
        Add(1, $"{Home}:7421");
        for (var host = 1; host < 100; host++)
        {
            Assert.False(_table.Add(Report(2, "13.0.0.1:7421") with { Observer = IPAddress.Parse($"11.2.{host}.1") }, _now));
        }

        Assert.Equal(Home, _table.Current!.Ip);
    }

    [Fact]
    public void Inbound_reports_count_only_until_a_dialed_peer_reports()
    {
        AddInboundLies();
        Assert.Equal(new ExternalAddress(IPAddress.Parse("13.0.0.1"), true, NatType.Unknown), _table.Current);
        Add(200, $"{Home}:7421");
        AddInboundLies();
        Assert.Equal([new IPEndPoint(Home, ListenPort)], _table.GetCandidates(ListenPort));

        void AddInboundLies()
        {
            for (var network = 0; network < 50; network++)
            {
                _table.Add(Report(network, $"13.0.0.1:{1000 + network}") with { Inbound = true }, _now);
            }
        }
    }

    [Fact]
    public void Two_new_reports_replace_an_address_that_many_old_reports_support()
    {
        for (var network = 0; network < 50; network++)
        {
            Add(network, $"{Home}:7421");
        }

        Assert.False(Add(100, "12.9.9.9:7421"));
        Assert.Equal(["12.0.0.1:7421", "12.9.9.9:7421"], _table.GetCandidates(ListenPort).Select(e => e.ToString()));
        Assert.True(Add(101, "12.9.9.9:7421"));
        Assert.Equal(["12.9.9.9:7421"], _table.GetCandidates(ListenPort).Select(e => e.ToString()));
    }

    [Fact]
    public void Oldest_report_is_evicted_at_the_limit()
    {
        Add(0, $"{Home}:7421");
        for (var network = 1; network <= SwitchLimits.MaxAddressObservers; network++)
        {
            Assert.Equal(Home, _table.Current!.Ip);
            Add(network, $"13.0.0.{network}:7421");
        }

        Assert.NotEqual(Home, _table.Current!.Ip);
    }

    [Fact]
    public void Return_to_a_recent_address_is_not_a_network_change()
    {
        Add(1, $"{Home}:7421");
        Assert.True(Add(1, "12.9.9.9:7421"));
        Assert.False(Add(1, $"{Home}:7421"));
        Assert.Equal(Home, _table.Current!.Ip);
        _now += TimeSpan.FromHours(1);
        Assert.True(Add(1, "12.9.9.9:7421"));
    }

    [Fact]
    public async Task Switch_reports_an_address_change_at_a_limited_rate_and_announces_nothing()
    {
        await using var peer = await TestSwitch.StartAsync(o =>
            o with
            {
                IsPublic = ip => IPAddress.IsLoopback(ip) || PublicAddress.IsPublic(ip),
                TimeProvider = new FakeTimeProvider(),
            }
        );
        var changes = 0;
        peer.Switch.NetworkChanged += () => changes++;
        peer.Switch.External.RecordObservation(Report(1, "10.0.0.1:7421"));
        peer.Switch.External.RecordObservation(Report(1, $"{Home}:7421") with { Observer = IPAddress.Parse("192.168.1.11") });
        Assert.Empty(peer.Switch.External.Addresses);

        peer.Switch.External.RecordObservation(Report(1, $"{Home}:3000"));
        peer.Switch.External.RecordObservation(Report(2, $"{Home}:4000"));
        Assert.Equal(0, changes);
        Assert.Equal(
            new ConnectivityResult(ConnectivityStep.ExternalAddress, true, $"{Home}"),
            peer.Switch.Connectivity.Find(ConnectivityStep.ExternalAddress)
        );
        Assert.False(peer.Switch.Connectivity.Find(ConnectivityStep.NatType)!.Succeeded);
        Assert.Equal([Multiaddr.Parse($"/ip4/{Home}/tcp/{peer.Address.GetValue("tcp")}")], peer.Switch.External.ObservedAddresses);
        Assert.Single(peer.Switch.ListenAddresses);

        for (var host = 1; host < 10; host++)
        {
            peer.Switch.External.RecordObservation(Report(1, $"13.0.0.{host}:7421"));
            peer.Switch.External.RecordObservation(Report(2, $"13.0.0.{host}:7421"));
        }

        Assert.Equal(SwitchLimits.ExternalAddressChangesPerMinute, changes);
    }

    private static AddressObservation Report(int network, string observed) =>
        new(IPAddress.Parse($"11.{network}.0.2"), new IPEndPoint(IPAddress.Parse("192.168.1.10"), ListenPort), IPEndPoint.Parse(observed), Inbound: false);

    private bool Add(int network, string observed) => _table.Add(Report(network, observed), _now);
}
