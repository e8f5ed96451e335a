using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests two full peers that extend each other a credit of 0.01 and sell each other a tool for 0.004.</summary>
[ThoroughClass]
public sealed class CreditTests : IAsyncLifetime
{
    private const decimal Limit = 0.01m;
    private const decimal Price = 0.004m;
    private readonly PeerProcessFixture _a = new() { MaxCreditMicro = 10_000 };
    private readonly PeerProcessFixture _b = new() { MaxCreditMicro = 10_000 };
    private CountingTool _tool = null!;

    public async Task InitializeAsync()
    {
        _tool = await CountingTool.StartAsync();
        foreach (var peer in (PeerProcessFixture[])[_a, _b])
        {
            await peer.InitializeAsync();
            await CallAsync(
                peer,
                "tool.register",
                new JsonObject
                {
                    ["name"] = "count",
                    ["description"] = "Counts how often it served.",
                    ["capabilities"] = new JsonArray("count"),
                    ["inputSchema"] = new JsonObject { ["type"] = "object" },
                    ["price"] = Price,
                    ["provider"] = new JsonObject { ["type"] = "http", ["url"] = _tool.Url.ToString() },
                    ["audience"] = "public",
                }
            );
        }

        await CallAsync(_a, "trust.set", new JsonObject { ["peerId"] = _b.PeerId });
        await CallAsync(_b, "trust.set", new JsonObject { ["peerId"] = _a.PeerId });
        await CallAsync(_a, "node.connect", new JsonObject { ["multiaddr"] = _b.Address.ToString() });
    }

    public async Task DisposeAsync()
    {
        await _a.DisposeAsync();
        await _b.DisposeAsync();
        await _tool.DisposeAsync();
    }

    [Fact]
    public async Task Peers_can_keep_paying_each_other_while_the_net_debt_is_within_the_credit_limit()
    {
        for (var round = 0; round < 4; round++)
        {
            foreach (var (buyer, seller) in new[] { (_a, _b), (_b, _a) })
            {
                Assert.Null(await BuyAsync(buyer, seller));
                Assert.Null(await BuyAsync(buyer, seller));
            }
        }

        // The debts cancel out, so both peers have their full credit again and can use all of it.
        Assert.Equal((0m, Limit), await CreditAsync(_b, _a));
        Assert.Null(await BuyAsync(_a, _b));
        Assert.Null(await BuyAsync(_a, _b));
        Assert.Equal((2 * Price, Limit - (2 * Price)), await CreditAsync(_b, _a));
        Assert.StartsWith("PAYMENT_OVER_DEPOSIT: ", await BuyAsync(_a, _b), StringComparison.Ordinal);
    }

    [Fact]
    public async Task External_payment_or_a_higher_peer_limit_restores_credit()
    {
        Assert.Null(await BuyAsync(_a, _b));
        Assert.Null(await BuyAsync(_a, _b));
        Assert.StartsWith("PAYMENT_OVER_DEPOSIT: ", await BuyAsync(_a, _b), StringComparison.Ordinal);
        for (var i = 0; i < 2; i++)
        {
            await CallAsync(
                _b,
                "ledger.received",
                new JsonObject
                {
                    ["peer"] = _a.PeerId,
                    ["amount"] = 2 * Price,
                    ["reference"] = "transfer 1",
                }
            );
        }

        await CallAsync(_a, "ledger.paid", new JsonObject { ["peer"] = _b.PeerId, ["amount"] = 2 * Price });
        Assert.Equal((0m, Limit), await CreditAsync(_b, _a));
        Assert.Null(await BuyAsync(_a, _b));
        Assert.Null(await BuyAsync(_a, _b));

        await CallAsync(_b, "ledger.limit", new JsonObject { ["peer"] = _a.PeerId, ["limit"] = 3 * Price });
        Assert.Null(await BuyAsync(_a, _b));
        Assert.StartsWith("PAYMENT_OVER_DEPOSIT: ", await BuyAsync(_a, _b), StringComparison.Ordinal);
        Assert.Equal((3 * Price, 0m), await CreditAsync(_b, _a));

        // Both ledgers agree, and the audit passes.
        Assert.Equal(3 * Price, await GetDebtAsync(_b, _a));
        Assert.Equal(-3 * Price, await GetDebtAsync(_a, _b));
        Assert.True((await CallAsync(_b, "ledger.audit", []))["ok"]!.GetValue<bool>());
    }

    /// <summary>Returns the amount that the other peer owes, according to a peer's ledger.</summary>
    private static async Task<decimal> GetDebtAsync(PeerProcessFixture peer, PeerProcessFixture other) =>
        Assert.Single((await CallAsync(peer, "ledger.balances", new JsonObject { ["prefix"] = "peer:" + other.PeerId }))["balances"]!.AsArray())![
            "balance"
        ]!.GetValue<decimal>();

    /// <summary>Returns a buyer's used and remaining credit, according to the seller's ledger.</summary>
    private static async Task<(decimal Used, decimal Left)> CreditAsync(PeerProcessFixture seller, PeerProcessFixture buyer)
    {
        var credit = (await CallAsync(seller, "ledger.credit", new JsonObject { ["peer"] = buyer.PeerId }))[0]!;
        return (credit["used"]!.GetValue<decimal>(), credit["left"]!.GetValue<decimal>());
    }

    /// <summary>Buys one call and returns the error, or null if the call succeeded.</summary>
    private static async Task<string?> BuyAsync(PeerProcessFixture buyer, PeerProcessFixture seller)
    {
        var session = (await CallAsync(buyer, "state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["id"]!.GetValue<string>();
        var reply = await buyer.CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = $"{seller.PeerId}/count",
                ["params"] = new JsonObject(),
                ["sessionId"] = session,
                ["maxPrice"] = Price,
            }
        );
        return reply["error"] is { } error ? $"{error["data"]!["code"]}: {error["message"]}" : reply["result"]!["error"]?.GetValue<string>();
    }

    private static async Task<JsonNode> CallAsync(PeerProcessFixture peer, string method, JsonObject parameters)
    {
        var reply = await peer.CallAsync(method, parameters);
        return reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());
    }
}
