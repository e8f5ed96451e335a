using System.Globalization;
using System.Text.Json;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;
using PaymentTerms = Hyperspace.Contracts.Wire.PaymentTerms;

namespace Hyperspace.Tests.Loop;

/// <summary>The sums over a peer's channels, in USDC. Only a payee records <paramref name="Spent"/>.</summary>
internal sealed record ChannelSums(decimal Accepted, decimal Spent, decimal Refunds, bool InFlight);

/// <summary>Sells and buys tools in a <see cref="TestNetwork"/>.</summary>
internal static class Trading
{
    /// <summary>The default price of a call, in USDC.</summary>
    public const decimal Price = 0.001m;

    /// <summary>The price of two streamed tokens. Half of it is not a whole micro-unit, so costs are rounded.</summary>
    public const decimal TwoTokenPrice = 0.000003m;

    /// <summary>Starts a payee that sells <c>count</c>, and a payer that is connected to it.</summary>
    /// <param name="network">The network.</param>
    /// <param name="process">The peer that runs in a child process: <c>payer</c>, <c>payee</c>, or null for neither.</param>
    /// <param name="areStrangers">Whether the peers are strangers. By default, they trust each other and the payer has discovered the tool.</param>
    /// <param name="payer">Changes the payer's options.</param>
    /// <param name="payee">Changes the payee's options.</param>
    public static async Task<(TestPeer Payer, TestPeer Payee, CountingTool Tool)> StartTradeAsync(
        this TestNetwork network,
        string? process = null,
        bool areStrangers = false,
        Func<PeerOptions, PeerOptions>? payer = null,
        Func<PeerOptions, PeerOptions>? payee = null
    )
    {
        var (buyer, seller) = (network.Add("payer", payer), network.Add("payee", payee));
        await StartAsync(seller);
        var tool = await seller.SellCountAsync();
        await StartAsync(buyer.Set("--bootstrap", seller.Address));
        await buyer.ConnectAsync(seller);
        if (!areStrangers)
        {
            await Task.WhenAll(buyer.TrustAsync(seller.Id), seller.TrustAsync(buyer.Id));
            await buyer.DiscoverAsync($"{seller.Id}/count");
        }

        return (buyer, seller, tool);

        Task StartAsync(TestPeer peer) => peer.Set("--local-tools", "none").Name == process ? peer.StartProcessAsync() : peer.StartAsync();
    }

    /// <summary>Offers a new <see cref="CountingTool"/> as <c>count</c>.</summary>
    public static async Task<CountingTool> SellCountAsync(this TestPeer seller)
    {
        var tool = await CountingTool.StartAsync(seller.Network);
        await seller.OfferAsync(tool.Url, "count", Price);
        return tool;
    }

    /// <summary>Offers a new <see cref="StreamingTool"/>, and waits until a buyer has its quote.</summary>
    public static async Task<StreamingTool> SellTokensAsync(
        this TestPeer seller,
        TestPeer buyer,
        decimal price = TwoTokenPrice,
        int perTokens = 2,
        string name = "tell"
    )
    {
        var tool = await StreamingTool.StartAsync(seller.Network);
        await buyer.DiscoverAsync(await seller.OfferAsync(tool.Url, name, price, perTokens));
        return tool;
    }

    /// <summary>Offers an HTTP tool to the public, or changes its price. Returns the tool id.</summary>
    public static async Task<string> OfferAsync(this TestPeer seller, Uri url, string name, decimal price, int perTokens = 0)
    {
        var (schema, provider) = (JsonSerializer.SerializeToElement(new { type = "object" }), new ToolProvider("http", url.ToString()));
        var offer = new ToolRegister(name, "Counts how often it served.", schema, provider, ["count"], price, PerTokens: perTokens, Audience: "public");
        return (await seller.CallAsync(offer)).ToolId;
    }

    /// <summary>Repeats discovery until the results include a tool, at the given price if one is specified.</summary>
    public static Task DiscoverAsync(this TestPeer buyer, string toolId, decimal? price = null) =>
        buyer.Network.PollAsync(
            () => buyer.CallAsync("tool.discover", new { query = toolId.Split('/')[1] }),
            found => found.AsArray().Any(tool => (string?)tool!["id"] == toolId && (price is null || (decimal)tool["price"]! == price))
        );

    /// <summary>Connects after a restart. The first attempt can share a dial that began while the other peer was down.</summary>
    public static Task ReconnectAsync(this TestPeer peer, TestPeer other) =>
        peer.Network.PollAsync(() => peer.ConnectAsync(other).ErrorCodeAsync(), code => code is null);

    public static async Task<BuyerSession> BeginAsync(this TestPeer buyer, TestPeer seller, decimal budget = 1) =>
        new(buyer, seller, (await buyer.CallAsync(new StateBegin(budget))).Id);

    /// <summary>Opens a channel and returns its id.</summary>
    public static async Task<string> OpenChannelAsync(this TestPeer payer, TestPeer payee, decimal budget, int? chain = null) =>
        (await payer.CallAsync(new MicropaymentsChannelOpen(payee.Id, budget, Chain: chain))).ChannelId!;

    /// <summary>Pays without a session.</summary>
    public static Task PayAsync(this TestPeer payer, string channel, decimal amount) => payer.CallAsync(new MicropaymentsChannelPay(channel, amount));

    public static Task<IReadOnlyList<Channel>> ListChannelsAsync(this TestPeer peer) => peer.CallAsync(new MicropaymentsChannelList());

    public static async Task<ChannelSums> SumChannelsAsync(this TestPeer peer)
    {
        var all = await peer.ListChannelsAsync();
        return new(all.Sum(c => c.Accepted), all.Sum(c => c.Spent ?? 0), all.Sum(c => c.CallRefunds), all.Any(c => c.InFlight == true));
    }

    /// <summary>Returns the total balance of the ledger accounts with a prefix.</summary>
    public static async Task<decimal> GetBalanceAsync(this TestPeer peer, string prefix) =>
        (await peer.CallAsync(new LedgerBalances(prefix))).Balances.Sum(a => decimal.Parse(a.Balance.Text, CultureInfo.InvariantCulture));

    /// <summary>Asserts that the ledger passes its audit.</summary>
    public static async Task<Audit> AuditAsync(this TestPeer peer)
    {
        var audit = await peer.CallAsync(new LedgerAudit());
        Assert.True(audit.Ok, $"{peer}: {JsonSerializer.Serialize(audit)}");
        return audit;
    }

    /// <summary>Returns a peer's wallet. The peer need not be running.</summary>
    public static IWallet GetWallet(this TestPeer peer) => IdentityStore.LoadOrCreate(peer.DataDirectory, peer.Clock).Wallet;

    /// <summary>Sets the content of a peer's chains file for its next start.</summary>
    public static TestPeer SetChains(this TestPeer peer, string json)
    {
        var path = Path.Combine(peer.DataDirectory, ChainsFile.Name);
        File.WriteAllText(path, json);
        return peer.Set("--chains", path);
    }

    public static PaymentTerms GetTerms(this TestPeer payee) => AcceptedPaymentTerms.GetTerms(payee.Get<PeerIdentity>(), payee.Get<PeerOptions>());

    /// <summary>Returns the error code of an API call or of the tool that it ran, or null on success.</summary>
    public static async Task<string?> ErrorCodeAsync(this Task call)
    {
        try
        {
            await call;
            var error = call switch
            {
                Task<ToolResult> tool => (await tool).Error,
                Task<StreamResult> stream => (await stream).Error,
                _ => null,
            };
            return error?.Split(' ', ':')[0];
        }
        catch (CommandException e)
        {
            return e.Code ?? e.Message;
        }
    }
}
