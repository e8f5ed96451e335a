using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Hyperspace.Tests.Libp2p.Relay;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>Tests which dials leave from the listen port. Most tests treat loopback as the public internet.</summary>
public class ListenPortTests
{
    private static readonly Multiaddr AnyPort = Multiaddr.Parse("/ip4/127.0.0.1/tcp/0");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_a_public_destination_is_dialed_from_the_listen_port_and_reports_an_address(bool isPublic)
    {
        await using var alice = await TestSwitch.StartAsync(o => isPublic ? o with { IsPublic = _ => true } : o);
        await using var bob = await TestSwitch.StartAsync();
        await alice.Switch.DialAsync(bob.Address);
        await alice.UntilIdentifiedAsync(bob.PeerId);
        Assert.Equal(isPublic, LeftFromListenPort(alice, bob));
        Assert.Equal(isPublic ? [alice.Address.WithoutPeer()] : [], alice.Switch.External.ObservedAddresses);
    }

    [Fact]
    public async Task Hole_punch_and_dial_by_name_report_the_host_that_the_router_now_admits()
    {
        await using var alice = await TestSwitch.StartAsync(o => o with { LookUpHost = (_, _, _) => Task.FromResult<IPAddress[]>([IPAddress.Loopback]) });
        await using var bob = await TestSwitch.StartAsync();
        List<IPAddress> contacted = [];
        alice.Switch.Connecting += contacted.Add;

        await (await alice.Switch.PunchAsync(TcpSockets.ToEndpoint(bob.Address)!, default)).Stream.DisposeAsync();
        await alice.Switch.DialAsync(Multiaddr.Parse($"/dns4/bob.test/tcp/{bob.Address.GetValue("tcp")}"));

        Assert.Equal([IPAddress.Loopback, IPAddress.Loopback], contacted);
    }

    [Fact]
    public async Task Own_listen_address_is_not_dialed_for_another_peer()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        var failure = await Assert.ThrowsAsync<IOException>(() => alice.Switch.DialAsync(alice.Address.WithoutPeer().WithPeer(bob.PeerId)));
        Assert.EndsWith("this peer itself listens at that address.", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Peer_with_a_relay_address_is_dialed_from_another_port()
    {
        await using var alice = await TestSwitch.StartAsync(o => o with { IsPublic = _ => true });
        await using var bob = await TestSwitch.StartAsync();
        alice.Switch.AddAddresses(bob.PeerId, [Multiaddr.Parse($"{alice.Address}/p2p-circuit")]);
        await alice.Switch.DialAsync(bob.Address);
        Assert.False(LeftFromListenPort(alice, bob));
    }

    [Fact]
    public async Task Failed_handshake_from_the_listen_port_is_retried_from_another_port()
    {
        await using var alice = await TestSwitch.StartAsync(o => o with { IsPublic = _ => true });
        using var listener = TcpSockets.Listen(AnyPort);
        var dial = alice.Switch.DialAsync(Multiaddr.FromTcp((IPEndPoint)listener.LocalEndPoint!));
        var sources = new List<Multiaddr>();
        while (sources.Count < 2)
        {
            using var accepted = await listener.AcceptAsync().WaitAsync(TestSwitch.Timeout);
            sources.Add(Multiaddr.FromTcp((IPEndPoint)accepted.RemoteEndPoint!));

            // Reading first ensures that the dial has reached the handshake.
            await accepted.ReceiveAsync(new byte[1]).WaitAsync(TestSwitch.Timeout);
        }

        await Assert.ThrowsAnyAsync<IOException>(() => dial);
        Assert.Equal([true, false], sources.Select(alice.Switch.ListenAddresses.Contains));
    }

    [Fact]
    public async Task Another_port_is_used_for_a_busy_pair_of_ports_a_dial_back_and_the_own_address()
    {
        var transport = new TcpTransport(_ => true, new HostResolver(Dns.GetHostAddressesAsync));
        await using var own = await transport.ListenAsync(AnyPort, default);
        await using var other = await new TcpTransport().ListenAsync(AnyPort, default);
        RawConnection[] connections =
        [
            await transport.DialAsync(other.Addresses[0], default),
            await transport.DialAsync(other.Addresses[0], fromListenPort: true, default),
            await transport.DialAsync(other.Addresses[0], fromListenPort: true, default),
            await transport.DialAsync(own.Addresses[0], fromListenPort: true, default),
        ];
        Assert.Equal([false, true, false, false], connections.Select(c => c.Endpoints!.Local.Port == transport.FindListenPort(AddressFamily.InterNetwork)));
        Array.ForEach(connections, c => c.Stream.Dispose());
    }

    [Fact]
    public async Task Shared_port_rejects_a_second_listener_but_allows_a_restart()
    {
        var (first, second) = (
            new TcpTransport(_ => true, new HostResolver(Dns.GetHostAddressesAsync)),
            new TcpTransport(_ => true, new HostResolver(Dns.GetHostAddressesAsync))
        );
        await using var remote = await new TcpTransport().ListenAsync(AnyPort, default);
        await using var listener = await first.ListenAsync(AnyPort, default);
        var address = listener.Addresses[0];
        await using var lingering = (await first.DialAsync(remote.Addresses[0], fromListenPort: true, default)).Stream;
        await Assert.ThrowsAsync<IOException>(() => second.ListenAsync(address, default));

        await listener.DisposeAsync();
        Assert.Null(first.FindListenPort(AddressFamily.InterNetwork));

        // A child process that another test is starting holds a copy of the closed socket until it calls exec.
        await Eventually.TrueAsync(async () =>
            await Record.ExceptionAsync(async () => await (await second.ListenAsync(address, default)).DisposeAsync()) is null
        );
    }

    private static bool LeftFromListenPort(TestSwitch from, TestSwitch to) =>
        from.Switch.ListenAddresses.Contains(Multiaddr.FromTcp(from.ConnectionTo(to.PeerId).Endpoints!.Local));
}
