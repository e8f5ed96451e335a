using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Inference;

/// <summary>Sells and requests models, and compares the books of both sides.</summary>
internal static class TestModels
{
    /// <summary>The default price: 1 micro-USDC per input token, and 3 per output token.</summary>
    public static readonly ModelPrice Price = new(1_000_000, 1_000_000, 3_000_000);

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
    public static Task<object> AskModelsAsync(this TestPeer peer, object command) => peer.AskAsync<ActorKeys.Models, object>(command);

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
    public static async Task<(HttpClient Http, string Key)> CreateModelClientAsync(this TestPeer buyer, ulong limitMicro = 1_000_000)
    {
        var (_, secret) = await buyer
            .Get<ScopedTokens>()
            .CreateAsync(Guid.NewGuid().ToString("N"), TokenScope.Models, TimeSpan.FromDays(1), Amount.MicroUsdc(limitMicro));
        var http = new HttpClient { BaseAddress = new Uri(buyer.Process.Api, "/v1/") };
        http.DefaultRequestHeaders.Authorization = new("Bearer", secret);
        return (http, secret);
    }

    /// <summary>Sells all models of a backend, and waits until the buyer lists them.</summary>
    /// <param name="seller">The seller.</param>
    /// <param name="buyer">The buyer, which may be the seller.</param>
    /// <param name="backend">The backend's URL.</param>
    /// <param name="price">The price, or null for <see cref="Price"/>.</param>
    /// <param name="audience">The audience, or null for the default.</param>
    /// <param name="concurrency">The number of concurrent requests, or null for the default.</param>
    public static async Task<IReadOnlyList<SoldModel>> SellModelsAsync(
        this TestPeer seller,
        TestPeer buyer,
        Uri backend,
        ModelPrice? price = null,
        Audience? audience = null,
        int? concurrency = null
    )
    {
        var reply = await seller.AskModelsAsync(
            new ModelCommands.Sell(backend, [], price ?? Price, new(audience ?? Audience.Public)) { Concurrency = concurrency }
        );
        Assert.False(reply is Refusal, reply.ToString());
        var sold = ((SoldModels)reply).Models;
        await Eventually.PollAsync(
            () => buyer.Get<IInference>().ListAsync(ProjectScope.Unrestricted, CancellationToken.None),
            listed => sold.All(m => listed.Any(l => l.Seller == seller.Id && l.Model == m.Offer.Name && (l.Price == m.Offer.Price || seller == buyer)))
        );
        return sold;
    }
}
