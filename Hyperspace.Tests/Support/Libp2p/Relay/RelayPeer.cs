using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Libp2p.Relay;

/// <summary>Starts loopback peers that can use relays and that serve echo over limited connections too.</summary>
internal static class RelayPeer
{
    /// <summary>Starts a peer that can dial and listen through relays and is not directly reachable.</summary>
    public static Task<TestSwitch> StartAsync() => StartAsync(isRelayOnly: true);

    /// <summary>Starts a peer like <see cref="StartAsync()"/> whose connections continue across circuits.</summary>
    public static Task<TestSwitch> StartWithChainsAsync() => StartAsync(isRelayOnly: true, TestSwitch.Echo);

    /// <summary>Starts a peer that also runs a relay service.</summary>
    public static async Task<(TestSwitch Peer, RelayService Service)> StartRelayAsync(RelayServiceOptions? options = null, TimeProvider? time = null)
    {
        var peer = await StartAsync(isRelayOnly: false);
        return (peer, new RelayService(peer.Switch, peer.Keys, options ?? HighLimits, time));
    }

    /// <summary>Relay options with per-IP limits that are high enough for loopback, where all peers share one address.</summary>
    public static RelayServiceOptions HighLimits { get; } = new() { MaxReservationsPerIp = 128, RequestsPerMinutePerIp = 100_000 };

    /// <summary>Makes a reservation at a relay and returns the peer's circuit address.</summary>
    public static async Task<Multiaddr> ListenAtAsync(this TestSwitch peer, Multiaddr relay)
    {
        await peer.Switch.ListenAsync(Multiaddr.Parse($"{relay}/p2p-circuit"));
        return Through(relay, peer.PeerId);
    }

    /// <summary>Returns the circuit address of a peer behind a relay.</summary>
    public static Multiaddr Through(Multiaddr relay, PeerId peer) => Multiaddr.Parse($"{relay}/p2p-circuit/p2p/{peer}");

    /// <summary>Echoes data over any connection to the peer, including a limited connection.</summary>
    public static async Task<byte[]> EchoLimitedAsync(this TestSwitch from, PeerId to, byte[] data)
    {
        using var timeout = new CancellationTokenSource(TestSwitch.Timeout);
        await using var stream = await from.Switch.OpenStreamAsync(to, [TestSwitch.Echo], runOnLimited: true, timeout.Token);
        var received = stream.ReadToEndAsync(timeout.Token);
        await stream.WriteAsync(data, timeout.Token);
        await stream.CloseWriteAsync(timeout.Token);
        return await received;
    }

    /// <summary>Returns the connection to a peer, and asserts that there is exactly one.</summary>
    internal static PeerConnection ConnectionTo(this TestSwitch from, PeerId to) => Assert.Single(from.Switch.GetConnections(to));

    private static async Task<TestSwitch> StartAsync(bool isRelayOnly, string? neighborProtocol = null)
    {
        var peer = await TestSwitch.StartAsync(o => isRelayOnly ? o with { ListenAddresses = [], NeighborProtocol = neighborProtocol } : o);
        peer.Switch.UseRelays();
        peer.Switch.Handle(TestSwitch.Echo, TestSwitch.EchoAsync, 1000, runOnLimited: true);
        return peer;
    }
}
