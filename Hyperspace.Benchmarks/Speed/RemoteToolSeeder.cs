using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Scale;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Loads a peer with many remote tools by gossiping signed capability records from a neighbor.</summary>
internal static class RemoteToolSeeder
{
    private const int ToolsPerRecord = 100;
    private const int BatchSize = 20;

    /// <summary>Publishes the given number of tools, and waits until the peer has finished processing them.</summary>
    /// <exception cref="InvalidOperationException">The peer cannot discover the tools.</exception>
    public static async Task SeedAsync(ChildPeer peer, int count, CancellationToken cancellationToken)
    {
        await using var neighbours = await GossipingPeers.ConnectAsync(peer.Listen, 1, cancellationToken);
        await CapabilityFigures.WaitUntilAsync(() => neighbours[0].GetSubscribers(Topics.Capabilities).Count > 0, cancellationToken);
        var tools = ScaleLoad.CreateCapabilities(count).SelectMany(offered => offered.Capabilities).Select(ToToolDefinition).ToList();
        var records = tools.Chunk(ToolsPerRecord).Select(CreateRecord).ToList();

        // The search index retains only a small quota of strangers' tools.
        foreach (var record in records)
        {
            await TestCircles.TrustAsync(peer.Api, record.Author.ToString());
        }

        await CapabilityFigures.PublishAsync(neighbours[0], records.Select(record => record.Bytes), cancellationToken, BatchSize);
        await CapabilityFigures.WaitUntilIdleAsync(peer, cancellationToken);
        await VerifyAsync(peer, tools, cancellationToken);
    }

    private static ToolDefinition ToToolDefinition(Capability capability) =>
        new(
            capability.Name,
            capability.Description,
            capability.Tags,
            """{"type":"object","required":["query"],"properties":{"query":{"type":"string"}}}""",
            Amount.MicroUsdc(100)
        );

    private static SignedEnvelope CreateRecord(IReadOnlyList<ToolDefinition> tools)
    {
        var author = CapabilityFigures.CreateAuthor();
        using var keys = author.Keys;
        var record = CapabilityRecords.Build(author, new PeerOptions { DataDirectory = "" }, [], tools, [], 1);
        return CapabilityRecords.Seal(author, record, new HybridClock(TimeProvider.System).Next());
    }

    private static async Task VerifyAsync(ChildPeer peer, IReadOnlyList<ToolDefinition> tools, CancellationToken cancellationToken)
    {
        // Check one tool from every tenth record, and the last tool.
        foreach (var tool in tools.Where((_, i) => i % (10 * ToolsPerRecord) == 0).Append(tools[^1]))
        {
            var query = new JsonObject { ["query"] = tool.Name, ["timeoutMs"] = 100 };
            var found = await peer.Api.CallAsync("tool.discover", query, cancellationToken);
            if (!found!.AsArray().Any(t => t!["name"]!.GetValue<string>() == tool.Name))
            {
                throw new InvalidOperationException($"The capability record for {tool.Name} did not arrive.");
            }
        }
    }
}
