using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Benchmarks.Inference;

/// <summary>A seller and a buyer in one circle, each in its own process.</summary>
internal sealed class InferencePeers(HttpClient http, ChildPeer seller, ChildPeer buyer) : IAsyncDisposable
{
    // Whole USDC per million tokens are whole micro-USDC per token, so no charge is rounded.
    private const int PriceIn = 1;
    private const int PriceOut = 3;
    private const int Million = 1_000_000;

    private readonly List<InferenceRoute> _modelRoutes = [];

    private (string, string) Authorization => ("Authorization", $"Bearer {buyer.Token.Trim()}");

    /// <summary>Starts both peers. Their data directories begin with <paramref name="prefix"/>. If this fails, they stop when this process exits.</summary>
    public static async Task<InferencePeers> StartAsync(HttpClient http, string prefix, CancellationToken cancellationToken)
    {
        var seller = await ChildPeer.StartAsync(new("seller", $"{prefix}-seller"), cancellationToken);
        var buyer = await ChildPeer.StartAsync(new("buyer", $"{prefix}-buyer"), cancellationToken);
        await TestCircles.CreateAsync([seller.Api, buyer.Api]);
        return new InferencePeers(http, seller, buyer);
    }

    /// <summary>Sells a backend's model, and returns the route through the buyer's <c>/v1/chat/completions</c>.</summary>
    public async Task<InferenceRoute> SellModelAsync(Uri backend, string model, CancellationToken cancellationToken)
    {
        var offer = new JsonObject
        {
            ["backend"] = backend.ToString(),
            ["priceIn"] = PriceIn,
            ["priceOut"] = PriceOut,
            ["concurrency"] = 16,
            ["audience"] = "public",
        };
        await seller.Api.CallAsync("models.sell", offer, cancellationToken);
        await Eventually.PollAsync(
            () => buyer.Api.CallAsync("models.list", cancellationToken: cancellationToken),
            catalog => catalog!["available"]!.AsArray().Any(available => (string?)available!["name"] == model)
        );
        _modelRoutes.Add(
            new("Hyperspace", http, new Uri(buyer.ApiUrl, InferenceRoute.ChatPath), model, [seller.ProcessId, buyer.ProcessId]) { Headers = [Authorization] }
        );
        return _modelRoutes[^1];
    }

    /// <summary>Sells a backend as an HTTP tool with a price per token, and returns the route through the buyer's <c>tool.stream</c>.</summary>
    public async Task<InferenceRoute> SellToolAsync(Uri backend, string model, CancellationToken cancellationToken)
    {
        var provider = new JsonObject { ["type"] = "http", ["url"] = new Uri(backend, InferenceRoute.ChatPath).ToString() };
        var tool = new JsonObject
        {
            ["name"] = "chat",
            ["description"] = "Chats.",
            ["price"] = PriceOut,
            ["perTokens"] = Million,
            ["inputSchema"] = new JsonObject { ["type"] = "object" },
            ["provider"] = provider,
            ["audience"] = "public",
        };
        await seller.Api.CallAsync("tool.register", tool, cancellationToken);
        var session = (string)
            (await buyer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 5 } }, cancellationToken))!["id"]!;
        return new("tool.stream", http, new Uri(buyer.ApiUrl, "rpc"), model, [seller.ProcessId, buyer.ProcessId])
        {
            Headers = [Authorization, ("Accept", "application/x-ndjson")],
            Wrap = CreateToolCall,
        };

        JsonObject CreateToolCall(JsonObject chat)
        {
            var call = new JsonObject
            {
                ["toolId"] = $"{seller.PeerId}/chat",
                ["sessionId"] = session,
                ["maxCost"] = 0.01m,
                ["maxPrice"] = PriceOut,
                ["perTokens"] = Million,
                ["params"] = chat,
            };
            return new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["id"] = 1,
                ["method"] = "tool.stream",
                ["params"] = call,
            };
        }
    }

    /// <summary>Waits until the buyer's expenses and the seller's income both equal the models' usage times their price, and returns the expenses.</summary>
    /// <exception cref="TimeoutException">A ledger has a different amount.</exception>
    public async Task<Figure> CheckPaymentAsync()
    {
        decimal due = _modelRoutes.Sum(route => (route.Usage.Input * PriceIn) + (route.Usage.Output * PriceOut));
        var (paid, _) = await Eventually.PollAsync(
            async () => (Paid: await GetMicroUsdcAsync(buyer, "expense"), Earned: await GetMicroUsdcAsync(seller, "income")),
            books => books.Paid == due && books.Earned == due,
            timeoutSeconds: 10,
            what: $"the buyer's expenses and the seller's income to equal {due} micro-USDC"
        );
        return new Figure("paid by the buyer", (double)paid, "µUSDC", (double)due, "usage × price");
    }

    public async ValueTask DisposeAsync()
    {
        await buyer.DisposeAsync();
        await seller.DisposeAsync();
    }

    private static async Task<decimal> GetMicroUsdcAsync(ChildPeer peer, string prefix)
    {
        var accounts = (await peer.Api.CallAsync("ledger.balances"))!["balances"]!.AsArray();
        return Math.Abs(accounts.Where(a => ((string)a!["account"]!).StartsWith(prefix, StringComparison.Ordinal)).Sum(a => (decimal)a!["balance"]!)) * Million;
    }
}
