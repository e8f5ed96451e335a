using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Benchmarks.Scale;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Loads a peer with many remote tools. Each provider connects, serves its capability record and disconnects.</summary>
internal static class RemoteToolSeeder
{
    private const int ToolsPerRecord = 100;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Offers the given number of tools, and waits until the peer has finished processing them.</summary>
    /// <exception cref="TimeoutException">The peer cannot discover the tools.</exception>
    public static async Task SeedAsync(ChildPeer peer, int count, CancellationToken cancellationToken)
    {
        // A peer rejects inbound connections that arrive faster than this rate.
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds(2.0 / SwitchLimits.InboundUpgradesPerSecond));
        foreach (var tools in ScaleLoad.CreateCapabilities(count).SelectMany(offered => offered.Capabilities).Select(ToToolDefinition).Chunk(ToolsPerRecord))
        {
            await pace.WaitForNextTickAsync(cancellationToken);
            await OfferAsync(peer, tools, cancellationToken);
        }

        await WaitUntilIdleAsync(peer, cancellationToken);
    }

    /// <summary>Waits until the peer uses almost no CPU time.</summary>
    /// <exception cref="TimeoutException">The peer stays busy.</exception>
    public static async Task WaitUntilIdleAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        using var process = Process.GetProcessById(peer.ProcessId);
        var clock = Stopwatch.StartNew();
        for (var before = TimeSpan.Zero; process.TotalProcessorTime - before >= PollInterval / 20; process.Refresh())
        {
            before = clock.Elapsed < Timeout ? process.TotalProcessorTime : throw new TimeoutException($"The peer was still busy after {Timeout}.");
            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    private static ToolDefinition ToToolDefinition(Capability capability) =>
        new(
            capability.Name,
            capability.Description,
            capability.Tags,
            """{"type":"object","required":["query"],"properties":{"query":{"type":"string"}}}""",
            Amount.MicroUsdc(100)
        );

    private static async Task OfferAsync(ChildPeer peer, ToolDefinition[] tools, CancellationToken cancellationToken)
    {
        using var keys = KeyPair.Generate();
        var wallet = Secp256k1Wallet.FromPrivateKey(RandomNumberGenerator.GetBytes(32));
        var author = new PeerIdentity(keys, wallet, IdentityBindings.Create(keys, wallet, DateTimeOffset.UtcNow));
        var tag = "seed-" + RandomNumberGenerator.GetHexString(8, lowercase: true);
        tools[0] = tools[0] with { Capabilities = [tag] };
        var content = CapabilityRecords.Abridge(CapabilityRecords.Build(author, new PeerOptions { DataDirectory = "" }, [], tools, [], 1));
        var record = CapabilityRecords.Seal(author, content, new HybridClock(TimeProvider.System).Next());

        // The search index retains only a small quota of strangers' tools.
        await TestCircles.TrustAsync(peer.Api, keys.PeerId.ToString());
        await using var network = new Libp2pSwitch(new SwitchOptions { KeyPair = keys });
        await using var rpc = new RpcService(network);
        rpc.Handle(RpcMethods.CapabilitiesGet, (_, _) => AsyncEnumerable.Repeat(record.Bytes, 1));
        await network.StartAsync(cancellationToken);
        await network.DialAsync(Multiaddr.Parse(peer.Listen), cancellationToken);

        // A search by tag waits for the record, and ranks only the tools with that tag.
        var (search, clock) = (new JsonObject { ["capabilities"] = new JsonArray(tag), ["limit"] = 1 }, Stopwatch.StartNew());
        while ((await peer.Api.CallAsync("tool.discover", search.DeepClone().AsObject(), cancellationToken))!.AsArray().Count == 0)
        {
            if (clock.Elapsed > Timeout)
            {
                throw new TimeoutException($"The capability record for {tools[0].Name} did not arrive within {Timeout}.");
            }
        }
    }
}
