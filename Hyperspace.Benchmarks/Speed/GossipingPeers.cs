using System.Diagnostics;
using Hyperspace.Contracts;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>A group of in-process peers that connect to one peer and gossip with it.</summary>
internal sealed class GossipingPeers : IAsyncDisposable
{
    private readonly List<(Libp2pSwitch Network, GossipSubService Gossip, KeyPair Keys)> _peers = [];

    /// <summary>The number of peers that are still connected. A peer closes connections beyond its limit once they are 20 s old.</summary>
    public int ConnectedCount => _peers.Count(peer => peer.Network.ConnectedPeers.Count > 0);

    public static async Task<GossipingPeers> ConnectAsync(string address, Func<string, Task> trustAsync, int count, CancellationToken cancellationToken)
    {
        var neighbours = new GossipingPeers();
        var clock = Stopwatch.StartNew();
        for (var i = 0; i < count; i++)
        {
            // A peer rejects inbound connections that arrive faster than this rate.
            var delay = TimeSpan.FromSeconds((double)i / SwitchLimits.InboundUpgradesPerSecond) - clock.Elapsed;
            if (delay > TimeSpan.Zero)
            {
                await Task.Delay(delay, cancellationToken);
            }

            var keys = KeyPair.Generate();
            var network = new Libp2pSwitch(new SwitchOptions { KeyPair = keys });
            var gossip = new GossipSubService(network, keys);
            neighbours._peers.Add((network, gossip, keys));
            gossip.Subscribe(Topics.Trajectories(Topics.UntypedTaskType), _ => { });

            // A peer keeps only a few connections with strangers.
            await trustAsync(keys.PeerId.ToString());
            await network.StartAsync(cancellationToken);
            await network.DialAsync(Multiaddr.Parse(address), cancellationToken);
        }

        return neighbours;
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(
            _peers.Select(async peer =>
            {
                await peer.Gossip.DisposeAsync();
                await peer.Network.DisposeAsync();
                peer.Keys.Dispose();
            })
        );
}
