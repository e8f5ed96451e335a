using System.Collections.Concurrent;
using System.Text;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Transport;

/// <summary>Tests which connected peers count as neighbors, and which peers are served in the <c>circles</c> network mode.</summary>
public sealed class NeighborTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Node_without_hyperspace_protocols_is_connected_but_is_not_a_neighbor()
    {
        await using var peer = await CirclePeer.StartAsync("peer");
        await using var other = await CirclePeer.StartAsync("other");
        using var keys = KeyPair.Generate();
        await using var outsider = new Libp2pSwitch(new SwitchOptions { KeyPair = keys });
        await outsider.StartAsync();
        var seen = new Recorder();
        using var observation = peer.Get<ISwitch>().Observe(seen);

        await outsider.DialAsync(Multiaddr.Parse(peer.Process.Listen[0]));
        await Eventually.TrueAsync(() => peer.Get<Libp2pSwitch>().Find(outsider.LocalPeer) is { Protocols.Count: > 0 });
        await other.ConnectAsync(peer);
        await Eventually.TrueAsync(() => !seen.Identified.IsEmpty);

        Assert.Equal([other.Id], seen.Identified.Select(id => id.ToString()));
        Assert.Equal([other.Id], (await peer.CallAsync("node.peers")).AsArray().Select(p => p!["peerId"]!.GetValue<string>()));
        Assert.Contains(outsider.LocalPeer, peer.Get<Libp2pSwitch>().ConnectedPeers);
    }

    [Fact]
    public async Task Circles_mode_serves_a_peer_only_after_it_joins_a_circle()
    {
        await using var host = new CirclePeer("host") { Network = NetworkMode.Circles };
        await host.StartAsync();
        await using var guest = await CirclePeer.StartAsync("guest");
        await host.CallAsync("circle.create", new { name = TestCircles.Name });
        await guest.ConnectAsync(host);
        await Eventually.TrueAsync(() => host.Get<Libp2pSwitch>().Find(PeerId.Parse(guest.Id)) is { Protocols.Count: > 0 });
        Task<ReadOnlyMemory<byte>> GetCapabilitiesAsync() =>
            guest.Get<IRpc>().CallUnaryAsync(PeerId.Parse(host.Id), RpcMethods.CapabilitiesGet, default, Deadline);

        Assert.Equal(RpcStatus.PermissionDenied, (await Assert.ThrowsAsync<RpcException>(GetCapabilitiesAsync)).Status);
        Assert.Empty(host.Get<ISwitch>().ConnectedPeers);
        Assert.DoesNotContain(guest.Wiretap.Read(), stream => stream.Protocol != RpcService.ProtocolId && stream.Content.Length > 0);

        await TestCircles.JoinAsync(host.Api, guest.Api);

        await GetCapabilitiesAsync();
        Assert.Equal([PeerId.Parse(guest.Id)], host.Get<ISwitch>().ConnectedPeers);
        await AssertGossipAsync(host, guest);
        await AssertGossipAsync(guest, host);
    }

    private static async Task AssertGossipAsync(CirclePeer from, CirclePeer to)
    {
        var (topic, marker) = ($"test/{to.Id}", $"from-{from.Id}");
        using var subscription = to.Get<IPubSub>().Subscribe(topic, _ => { });
        await Eventually.TrueAsync(async () =>
        {
            await from.Get<IPubSub>().PublishAsync(topic, Encoding.ASCII.GetBytes(marker));
            return to.Wiretap.HasReceived(marker);
        });
    }

    private sealed class Recorder : ISwitchObserver
    {
        public ConcurrentQueue<PeerId> Identified { get; } = new();

        public void PeerIdentified(PeerRecord peer) => Identified.Enqueue(peer.Peer);

        public void PeerDisconnected(PeerId peer) { }
    }
}
