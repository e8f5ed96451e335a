using System.Text.Json.Nodes;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>A full, honest peer that sells two tools over loopback: <c>count</c> for 0.001 and <c>dear</c> for 1.</summary>
public sealed class PaidPeerFixture : IAsyncLifetime
{
    public PeerProcessFixture Peer { get; init; } = new();

    public PeerId PeerId { get; private set; } = null!;

    public PaymentTerms Terms { get; private set; } = null!;

    internal CountingTool Tool { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        Tool = await CountingTool.StartAsync();
        await Peer.InitializeAsync();
        PeerId = PeerId.Parse(Peer.PeerId);
        await RegisterAsync("count", 0.001m);
        await RegisterAsync("dear", 1m);
        await using var stranger = await HostilePeer.StartAsync();
        await stranger.DialAsync(Peer.Address.ToString());
        Terms = Assert
            .Single(
                await stranger.InvokeAsync(
                    PeerId,
                    new ToolInvocation
                    {
                        RequestId = "price",
                        Tool = "count",
                        Params = "{}",
                    }
                )
            )
            .PaymentRequired.Terms;
    }

    public async Task DisposeAsync()
    {
        await Peer.DisposeAsync();
        await Tool.DisposeAsync();
    }

    /// <summary>Returns the accepted and spent totals of all of a payer's channels in micro-units, as recorded in the peer's journal.</summary>
    internal async Task<(ulong Accepted, ulong Spent)> GetChannelTotalsAsync(HostilePeer payer)
    {
        var channels = (await Peer.CallAsync("micropayments.channel.list"))["result"]!
            .AsArray()
            .Where(c => c!["peerId"]!.GetValue<string>() == payer.Identity.PeerId.ToString())
            .ToList();
        return (Sum("accepted"), Sum("spent"));

        ulong Sum(string field) => (ulong)(channels.Sum(c => c![field]!.GetValue<decimal>()) * 1_000_000);
    }

    /// <summary>Registers the tool under a name, or changes its price, and returns the tool id.</summary>
    internal async Task<string> RegisterAsync(string name, decimal price, int perTokens = 0, string currency = "USDC", Uri? url = null)
    {
        var registered = await Peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = "Counts how often it served.",
                ["capabilities"] = new JsonArray("count"),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["price"] = price,
                ["currency"] = currency,
                ["perTokens"] = perTokens,
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = (url ?? Tool.Url).ToString() },
                ["audience"] = "public",
            }
        );
        return registered["result"]!["toolId"]!.GetValue<string>();
    }
}
