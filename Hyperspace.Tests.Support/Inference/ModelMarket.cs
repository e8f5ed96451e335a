using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tokens;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Inference;

/// <summary>A seller and a buyer of models: two peers with default settings in one circle.</summary>
internal sealed class ModelMarket : IAsyncDisposable
{
    /// <summary>The default price: 1 micro-USDC per input token, and 3 per output token.</summary>
    public static readonly ModelPrice Price = new(1_000_000, 1_000_000, 3_000_000);

    private readonly List<CirclePeer> _peers = [];

    private ModelMarket() { }

    public CirclePeer Seller => _peers[0];

    public CirclePeer Buyer => _peers[1];

    /// <summary>The buyer's service.</summary>
    public IInference Inference => Buyer.Get<IInference>();

    /// <summary>Starts both peers.</summary>
    /// <param name="configureBuyer">Changes the buyer's options.</param>
    public static async Task<ModelMarket> StartAsync(Func<PeerOptions, PeerOptions>? configureBuyer = null)
    {
        var market = new ModelMarket();
        await market.AddPeerAsync("seller");
        await market.AddPeerAsync("buyer", configureBuyer);
        await TestCircles.CreateAsync([market.Seller.Api, market.Buyer.Api]);
        return market;
    }

    /// <summary>Creates a chat request with one user message.</summary>
    public static ChatRequest Chat(string model, string text = "Hello", int? maxTokens = null)
    {
        var messages = new JsonArray(new JsonObject { ["role"] = "user", ["content"] = text });
        Assert.True(
            ChatRequest.TryCreate(
                new JsonObject
                {
                    ["model"] = model,
                    ["messages"] = messages,
                    ["max_tokens"] = maxTokens,
                },
                out var request,
                out _
            )
        );
        return request;
    }

    /// <summary>Sends a command to a peer's models actor, and returns the reply.</summary>
    public static Task<object> AskAsync(CirclePeer peer, object command) =>
        peer.Get<ActorRegistry>().Get<ActorKeys.Models>().Ask<object>(command, HangGuard.Timeout);

    /// <summary>Returns a peer's income and expenses in micro-USDC, after checking that its ledger passes the audit.</summary>
    public static async Task<(ulong Earned, ulong Spent)> GetBooksAsync(ApiClient peer)
    {
        var audit = (await peer.CallAsync("ledger.audit"))!;
        Assert.True(audit["ok"]!.GetValue<bool>(), audit.ToJsonString());
        var accounts = (await peer.CallAsync("ledger.balances"))!["balances"]!.AsArray();
        return (Sum("income"), Sum("expense") + Sum("session:"));

        ulong Sum(string prefix) =>
            (ulong)
                Math.Abs(
                    accounts.Where(a => a!["account"]!.ToString().StartsWith(prefix, StringComparison.Ordinal)).Sum(a => a!["balance"]!.GetValue<decimal>())
                        * 1_000_000
                );
    }

    /// <summary>Waits until the seller has earned and the buyer has spent the same amount, and that amount satisfies a condition. Returns it.</summary>
    public static async Task<ulong> WaitForBooksAsync(ApiClient seller, ApiClient buyer, Func<ulong, bool> isExpected) =>
        (
            await Eventually.PollAsync(
                async () => ((await GetBooksAsync(seller)).Earned, (await GetBooksAsync(buyer)).Spent),
                books => books.Earned == books.Spent && isExpected(books.Spent)
            )
        ).Spent;

    /// <summary>Creates a scoped token on the buyer, and returns an HTTP client for the buyer's model API that sends it.</summary>
    public async Task<(HttpClient Http, string Key)> CreateClientAsync(ulong limitMicro = 1_000_000)
    {
        var (_, secret) = await Buyer
            .Get<ScopedTokens>()
            .CreateAsync(Guid.NewGuid().ToString("N"), TokenScope.Models, TimeSpan.FromDays(1), Amount.MicroUsdc(limitMicro));
        var http = new HttpClient { BaseAddress = new Uri(Buyer.Process.Api, "/v1/") };
        http.DefaultRequestHeaders.Authorization = new("Bearer", secret);
        return (http, secret);
    }

    /// <summary>Starts another peer, which is disposed with the market. It is a stranger to all others, and is not connected.</summary>
    public async Task<CirclePeer> AddPeerAsync(string name, Func<PeerOptions, PeerOptions>? configure = null)
    {
        var peer = new CirclePeer(name, configure);
        _peers.Add(peer);
        await peer.StartAsync();
        return peer;
    }

    /// <summary>Sells all models of a backend, and waits until the buyer lists them.</summary>
    /// <param name="backend">The backend's URL.</param>
    /// <param name="price">The price, or null for <see cref="Price"/>.</param>
    /// <param name="seller">The seller, or null for <see cref="Seller"/>.</param>
    /// <param name="audience">The audience, or null for the default.</param>
    /// <param name="concurrency">The number of concurrent requests, or null for the default.</param>
    public async Task<IReadOnlyList<SoldModel>> SellAsync(
        Uri backend,
        ModelPrice? price = null,
        CirclePeer? seller = null,
        Audience? audience = null,
        int? concurrency = null
    )
    {
        seller ??= Seller;
        var reply = await AskAsync(seller, new ModelCommands.Sell(backend, [], price ?? Price, new(audience ?? Audience.Public)) { Concurrency = concurrency });
        Assert.False(reply is Refusal, reply.ToString());
        var sold = ((SoldModels)reply).Models;
        await Eventually.PollAsync(
            () => Inference.ListAsync(ProjectScope.Unrestricted, CancellationToken.None),
            listed => sold.All(m => listed.Any(l => l.Seller == seller.Id && l.Model == m.Offer.Name && (l.Price == m.Offer.Price || seller == Buyer)))
        );
        return sold;
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_peers.Select(peer => peer.DisposeAsync().AsTask()));
}
