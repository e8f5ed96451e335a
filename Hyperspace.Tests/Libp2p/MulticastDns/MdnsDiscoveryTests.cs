using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.MulticastDns;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.MulticastDns;

public class MdnsDiscoveryTests
{
    [SkippableFact]
    public async Task Peers_on_one_network_discover_each_other_despite_invalid_packets()
    {
        var options = Multicast.OnLoopback();
        await using var first = await TestSwitch.StartAsync();
        await using var second = await TestSwitch.StartAsync();
        await using var one = MdnsDiscovery.Start(first.Switch, options);
        using var noise = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        noise.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastInterface, IPAddress.Loopback.GetAddressBytes());
        foreach (
            var packet in (byte[][])
                [
                    [],
                    [1, 2, 3],
                    new byte[9000],
                    new byte[20_000],
                ]
        )
        {
            noise.SendTo(packet, new IPEndPoint(Multicast.Group, options.Port));
        }

        await using var two = MdnsDiscovery.Start(second.Switch, options);
        await Eventually.TrueAsync(() => first.Switch.ConnectedPeers.Contains(second.PeerId) && second.Switch.ConnectedPeers.Contains(first.PeerId));
    }

    [SkippableFact]
    public async Task Discovery_follows_an_interface_that_comes_and_goes()
    {
        IReadOnlyList<MdnsInterface> interfaces = [];
        var options = Multicast.OnLoopback() with { QueryInterval = TimeSpan.FromDays(1), InterfaceCheckInterval = TimeSpan.FromDays(1) };
        await using var first = await TestSwitch.StartAsync();
        await using var second = await TestSwitch.StartAsync();
        await using var one = MdnsDiscovery.Start(first.Switch, options with { GetInterfaces = () => Volatile.Read(ref interfaces) });
        await using var two = MdnsDiscovery.Start(second.Switch, options);
        await Eventually.TrueAsync(() => first.Switch.Connectivity.Find(ConnectivityStep.Mdns) is { Succeeded: false });

        Volatile.Write(ref interfaces, MdnsInterface.GetAll());
        first.Switch.Recovery.OnNetworkChanged();
        await Eventually.TrueAsync(() => first.Switch.ConnectedPeers.Contains(second.PeerId));
        await Eventually.TrueAsync(() => first.Switch.Connectivity.Find(ConnectivityStep.Mdns) is { Succeeded: true });

        Volatile.Write(ref interfaces, []);
        first.Switch.Recovery.OnNetworkChanged();
        await Eventually.TrueAsync(() => first.Switch.Connectivity.Find(ConnectivityStep.Mdns) is { Succeeded: false });
    }

    [SkippableFact]
    public async Task Discovered_peer_is_dialed_although_an_unlimited_circuit_exists()
    {
        var options = Multicast.OnLoopback();
        await using var relay = (await RelayPeer.StartRelayAsync(RelayPeer.HighLimits with { CircuitLimit = default })).Peer;
        await using var target = await RelayPeer.StartAsync();
        await using var dialer = await RelayPeer.StartAsync();
        await dialer.Switch.DialAsync(await target.ListenAtAsync(relay.Address));
        await target.Switch.ListenAsync(Multiaddr.Parse("/ip4/127.0.0.1/tcp/0"));

        await using var one = MdnsDiscovery.Start(target.Switch, options);
        await using var two = MdnsDiscovery.Start(dialer.Switch, options);
        await Eventually.TrueAsync(() => dialer.Switch.FindDirectConnection(target.PeerId) is not null);
    }

    [Fact]
    public async Task Unavailable_port_is_reported_instead_of_thrown()
    {
        using var owner = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { ExclusiveAddressUse = true };
        owner.Bind(new IPEndPoint(IPAddress.Any, 0));
        var port = ((IPEndPoint)owner.LocalEndPoint!).Port;
        await using var peer = await TestSwitch.StartAsync();
        await using var discovery = MdnsDiscovery.Start(peer.Switch, new MdnsOptions { Port = port, LoopbackOnly = true });

        await Eventually.TrueAsync(() => peer.Switch.Connectivity.Find(ConnectivityStep.Mdns) is { Succeeded: false });
        Assert.Contains($"UDP port {port}", peer.Switch.Connectivity.Find(ConnectivityStep.Mdns)!.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Queries_slow_down_and_only_periodic_queries_yield_to_other_hosts()
    {
        var start = DateTimeOffset.UnixEpoch;
        var schedule = new MdnsQuerySchedule(TimeSpan.FromSeconds(10));
        Assert.True(schedule.TryTake(start));
        schedule.OnQueryReceived(start.AddSeconds(0.5));
        Assert.Equal([1, 3, 7, 15, 25, 35], Enumerable.Range(1, 40).Where(second => schedule.TryTake(start.AddSeconds(second))).ToArray());

        schedule.OnQueryReceived(start.AddSeconds(42));
        Assert.Equal(start.AddSeconds(52), schedule.DueAt);
    }

    [Fact]
    public void Failed_query_is_retried_quickly_a_limited_number_of_times()
    {
        var schedule = new MdnsQuerySchedule(TimeSpan.FromMinutes(1));
        var now = DateTimeOffset.UnixEpoch;
        var delays = new List<double>();
        while (delays.Count < 18 && schedule.TryTake(now))
        {
            schedule.OnSendFailed(now);
            delays.Add((schedule.DueAt - now).TotalSeconds);
            now = schedule.DueAt;
        }

        Assert.Equal([.. Enumerable.Repeat(0.25, 16), 1, 2], delays);
    }

    [Fact]
    public void Repeated_advertisement_is_dialed_a_bounded_number_of_times_until_it_changes()
    {
        using var keys = KeyPair.Generate();
        var found = new MdnsDiscoveredPeer(keys.PeerId, "a", [Multiaddr.Parse("/ip4/192.168.1.7/tcp/4001")]);
        var history = new MdnsDialHistory(MdnsLimits.MaxPeers);
        var now = DateTimeOffset.UnixEpoch;
        int[] dialed = [.. Enumerable.Range(0, 3600).Where(second => history.TryDial(found, now.AddSeconds(second)))];
        Assert.Equal([0, 1, 2, 4, 8, 16, 32, 64, 128, 256], dialed);

        history.OnConnected(found, now.AddSeconds(260));
        now = now.AddHours(1);
        Assert.False(history.TryDial(found, now));
        Assert.True(history.TryDial(found with { Instance = "restarted" }, now));
        Assert.True(history.TryDial(found with { Addresses = [Multiaddr.Parse("/ip4/192.168.1.8/tcp/4001")] }, now));
        history.OnConnected(found, now);
        Assert.True(history.TryDial(found, now));
    }
}
