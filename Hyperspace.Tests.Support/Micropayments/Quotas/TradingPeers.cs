using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Tools.Invocation;

namespace Hyperspace.Tests.Micropayments.Quotas;

/// <summary>A buyer and a seller that are strangers to each other. Calls to <c>count</c> and tokens of <c>tell</c> cost 0.001 USDC each.</summary>
internal sealed class TradingPeers : IAsyncDisposable
{
    private StreamingTool _tokens = null!;
    private string _session = "";
    private int _calls;

    public required PeerProcessFixture Buyer { get; init; }

    public required PaidPeerFixture Seller { get; init; }

    public static async Task<TradingPeers> StartAsync(Func<PeerOptions, PeerOptions>? buyer = null, Func<PeerOptions, PeerOptions>? seller = null)
    {
        var peers = new TradingPeers
        {
            Buyer = new() { Configure = buyer },
            Seller = new() { Peer = new() { Configure = seller } },
            _tokens = await StreamingTool.StartAsync(),
        };
        await Task.WhenAll(peers.Buyer.InitializeAsync(), peers.Seller.InitializeAsync());
        await peers.Seller.RegisterAsync("free", 0);
        await peers.Seller.RegisterAsync("tell", 0.001m, perTokens: 1, url: peers._tokens.Url);
        await peers.Seller.RegisterAsync("chat", 0, perTokens: 1, url: peers._tokens.Url);
        await peers.Buyer.CallAsync("node.connect", new() { ["multiaddr"] = peers.Seller.Peer.Address.ToString() });
        peers._session = (await ResultAsync(peers.Buyer, "state.begin", new() { ["budget"] = new JsonObject { ["max"] = 100 } }))["id"]!.GetValue<string>();
        return peers;
    }

    public static async Task<JsonNode> ResultAsync(PeerProcessFixture peer, string method, JsonObject? parameters = null)
    {
        var reply = await peer.CallAsync(method, parameters);
        return reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());
    }

    /// <summary>Returns a field of <c>ledger.today</c>.</summary>
    public static async Task<decimal> TodayAsync(PeerProcessFixture peer, string field) =>
        (await ResultAsync(peer, "ledger.today"))[field]!.GetValue<decimal>();

    /// <summary>Opens a channel and returns its ID.</summary>
    public async Task<string> OpenAsync(decimal budget) =>
        (await ResultAsync(Buyer, "micropayments.channel.open", new() { ["payee"] = Seller.Peer.PeerId, ["budget"] = budget }))[
            "channelId"
        ]!.GetValue<string>();

    /// <summary>Pays without a session. Returns the error code, or null on success.</summary>
    public async Task<string?> PayAsync(string channel, decimal amount) =>
        GetErrorCode(await Buyer.CallAsync("micropayments.channel.pay", new() { ["channelId"] = channel, ["amount"] = amount }));

    /// <summary>Calls a tool. Returns the error code, or null on success.</summary>
    public async Task<string?> InvokeAsync(string tool = "count", string? fail = null) =>
        GetErrorCode(await Buyer.CallAsync("tool.invoke", CreateCall(tool, new() { ["fail"] = fail, ["number"] = Interlocked.Increment(ref _calls) })));

    /// <summary>Streams tokens. Returns the error code, or null on success.</summary>
    public async Task<string?> StreamAsync(int tokens, string tool = "tell")
    {
        var call = CreateCall(tool, new() { ["tokens"] = tokens });
        (call["maxCost"], call["perTokens"], call["tokensAhead"], call["tokensPerVoucher"]) = (10, 1, 4, 1);
        return GetErrorCode(await Buyer.CallAsync("tool.stream", call));
    }

    /// <summary>Returns the spent and reserved amounts of the buyer's session.</summary>
    public async Task<(decimal Spent, decimal Reserved)> BudgetAsync()
    {
        var budget = (await ResultAsync(Buyer, "state.get", new() { ["sessionId"] = _session }))["budget"]!;
        return (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>());
    }

    /// <summary>Returns the total that the seller has charged over all channels.</summary>
    public async Task<decimal> ChargedAsync() =>
        (await ResultAsync(Seller.Peer, "micropayments.channel.list")).AsArray().Sum(channel => channel!["spent"]!.GetValue<decimal>());

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Buyer.DisposeAsync(), Seller.DisposeAsync());
        await _tokens.DisposeAsync();
    }

    private static string? GetErrorCode(JsonNode reply) =>
        reply["error"]?["data"]!["code"]!.GetValue<string>() ?? reply["result"]!["error"]?.GetValue<string>().Split(' ', ':')[0];

    /// <summary>Returns the parameters of a call in the buyer's session.</summary>
    public JsonObject CreateCall(string tool, JsonObject parameters) =>
        new()
        {
            ["toolId"] = $"{Seller.Peer.PeerId}/{tool}",
            ["params"] = parameters,
            ["sessionId"] = _session,
            ["maxPrice"] = 1,
        };
}
