using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Network;

/// <summary>Starts peers that are all connected to each other. They offer no built-in tools, and repair their notes' replicas twice a second.</summary>
internal static class Topologies
{
    /// <summary>Starts a stranger that dials the peers that are running now. It dials them again after a restart.</summary>
    public static async Task<TestPeer> StartNeighborAsync(
        this TestNetwork network,
        string name,
        Func<PeerOptions, PeerOptions>? configure = null,
        Action<IServiceCollection>? configureServices = null
    )
    {
        var peer = network.Add(name, configure, configureServices);
        peer.Options = peer.Options with
        {
            Bootstrap = [.. network.Peers.Where(other => other.IsRunning).Select(other => Multiaddr.Parse(other.Address))],
            LocalTools = null,
            Memory = peer.Options.Memory with { RepairInterval = TimeSpan.FromMilliseconds(500) },
        };
        await peer.StartAsync();
        await network.UntilConnectedAsync();
        return peer;
    }

    /// <summary>Starts strangers named <c>peer0</c>, <c>peer1</c> and so on. <paramref name="configure"/> receives that number.</summary>
    public static async Task<IReadOnlyList<TestPeer>> StartStrangersAsync(
        this TestNetwork network,
        int count,
        Func<int, PeerOptions, PeerOptions>? configure = null,
        Action<IServiceCollection>? configureServices = null
    )
    {
        var peers = new List<TestPeer>();
        foreach (var i in Enumerable.Range(network.Peers.Count, count))
        {
            peers.Add(await network.StartNeighborAsync($"peer{i}", options => configure?.Invoke(i, options) ?? options, configureServices));
        }

        return peers;
    }

    /// <summary>Starts peers like <see cref="StartStrangersAsync"/>, and makes them a circle whose admin is the first peer.</summary>
    public static async Task<IReadOnlyList<TestPeer>> StartCircleAsync(
        this TestNetwork network,
        int count,
        Func<int, PeerOptions, PeerOptions>? configure = null,
        Action<IServiceCollection>? configureServices = null
    )
    {
        var peers = await network.StartStrangersAsync(count, configure, configureServices);
        await network.CreateCircleAsync(peers);
        return peers;
    }

    /// <summary>Waits until all running peers are neighbors and have put each other on their rings.</summary>
    public static async Task UntilConnectedAsync(this TestNetwork network)
    {
        var running = network.Peers.Where(peer => peer.IsRunning).ToList();
        var ringSize = Math.Min(MemoryLimits.RingSize, running.Count(peer => peer.Options.Profile == PeerProfile.Full));
        foreach (var peer in running)
        {
            await network.UntilAsync(() => running.All(other => other == peer || peer.Get<ISwitch>().ConnectedPeers.Contains(other.PeerId)));
            await network.PollAsync(() => ReadRingAsync(peer), ring => ring.Size >= ringSize);
        }
    }

    // The description explains a timeout.
    private static async Task<(int Size, string Description)> ReadRingAsync(TestPeer peer)
    {
        var size = (int)(await peer.CallAsync("memory.status"))["holders"]!;
        var network = peer.Get<ISwitch>();
        var neighbors = network.ConnectedPeers.Select(other =>
            $"{network.Find(other)?.Protocols.Count} protocols and reputation {peer.Get<ITrust>().GetReputation(other.ToString()):F2}"
        );
        return (size, $"the neighbors of {peer} have {string.Join(", ", neighbors)}");
    }
}
