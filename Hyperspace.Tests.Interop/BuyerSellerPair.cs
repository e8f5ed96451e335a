using System.Numerics;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Identity;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// A peer that sells a tool over HTTP and a peer that buys it. They run as separate processes on one local chain, and their data directories survive restarts.
/// </summary>
internal sealed class BuyerSellerPair : IAsyncDisposable
{
    public const decimal Price = 0.001m;

    /// <summary>The arguments that make the seller settle each payment immediately.</summary>
    public static readonly IReadOnlyList<string> SettleImmediately = ["--pay-settle-at", "0.001"];

    /// <summary>The arguments that make the seller settle each payment a few seconds after the call was served.</summary>
    public static readonly IReadOnlyList<string> SettleAfterDelay = ["--pay-settle-after", "3"];

    private const ulong ChainId = 808080;
    private const ulong BuyerFunds = 1_000_000;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-shop-");
    private readonly string _shop = $"127.0.0.1:{PaidPair.FreePort()}";
    private readonly LocalChain _chain;

    private BuyerSellerPair(LocalChain chain, CountingTool tool) => (_chain, Tool) = (chain, tool);

    public CountingTool Tool { get; }

    public ChildPeer Seller { get; private set; } = null!;

    public ChildPeer Buyer { get; private set; } = null!;

    private string SellerData => Path.Combine(_directory.FullName, "seller");

    private string BuyerData => Path.Combine(_directory.FullName, "buyer");

    /// <summary>Starts both peers. Skips the test if no local chain is available.</summary>
    public static async Task<BuyerSellerPair> StartAsync()
    {
        var pair = new BuyerSellerPair(await LocalChain.StartAsync(ChainId), await CountingTool.StartAsync());
        foreach (var data in (string[])[pair.SellerData, pair.BuyerData])
        {
            Directory.CreateDirectory(data);
            await File.WriteAllTextAsync(Path.Combine(data, "chains.json"), pair._chain.ChainsFile);
        }

        // The seller pays for the gas.
        await pair._chain.FundAsync(WalletOf(pair.SellerData).Address, 0);
        await pair._chain.FundAsync(WalletOf(pair.BuyerData).Address, BuyerFunds);
        await pair.StartSellerAsync(SettleImmediately);
        await pair.StartBuyerAsync();
        await pair.Seller.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "count",
                ["description"] = "Counts how often it served.",
                ["capabilities"] = new JsonArray("count"),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["price"] = Price,
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = pair.Tool.Url.ToString() },
                ["audience"] = "public",
            }
        );
        return pair;
    }

    public async Task StartSellerAsync(IReadOnlyList<string> settling) =>
        Seller = await ChildPeer.StartAsync(
            new ChildPeerOptions("seller", SellerData, Arguments: ["--pay-listen", _shop, .. settling], IsFaultInjectionEnabled: true),
            CancellationToken.None
        );

    public async Task StartBuyerAsync() =>
        Buyer = await ChildPeer.StartAsync(new ChildPeerOptions("buyer", BuyerData, IsFaultInjectionEnabled: true), CancellationToken.None);

    /// <summary>Restarts any peer that is not running, for example after a failed test.</summary>
    public async Task EnsureRunningAsync()
    {
        if (!Seller.IsRunning)
        {
            await Seller.DisposeAsync();
            await StartSellerAsync(SettleImmediately);
        }

        if (!Buyer.IsRunning)
        {
            await Buyer.DisposeAsync();
            await StartBuyerAsync();
        }
    }

    public async Task<string> BeginAsync() =>
        (await Buyer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))!["id"]!.GetValue<string>();

    /// <summary>Calls the seller's tool from the buyer. Returns the HTTP status and payment status, or the error code and message.</summary>
    public async Task<string> FetchAsync(string sessionId, string key)
    {
        try
        {
            var answer = await Buyer.Api.CallAsync(
                "micropayments.fetch",
                new JsonObject
                {
                    ["url"] = $"http://{_shop}/pay/count",
                    ["method"] = "POST",
                    ["body"] = new JsonObject { ["number"] = 1 },
                    ["sessionId"] = sessionId,
                    ["maxPrice"] = Price,
                    ["idempotencyKey"] = key,
                    ["timeoutMs"] = 10_000,
                }
            );
            return $"{answer!["status"]} {answer["payment"]}";
        }
        catch (CommandException e)
        {
            return $"{e.Code}: {e.Message}";
        }
    }

    /// <summary>Returns the amounts that a session has spent and reserved.</summary>
    public async Task<(decimal Spent, decimal Reserved)> BudgetAsync(string sessionId)
    {
        var budget = (await Buyer.Api.CallAsync("state.get", new JsonObject { ["sessionId"] = sessionId }))!["budget"]!;
        return (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>());
    }

    /// <summary>Returns the on-chain token balances of the buyer and the seller.</summary>
    public async Task<(BigInteger Buyer, BigInteger Seller)> TokensAsync() =>
        (await _chain.TokensOfAsync(WalletOf(BuyerData).Address), await _chain.TokensOfAsync(WalletOf(SellerData).Address));

    /// <summary>Returns the seller's income and the unsettled amount that payers owe, according to the seller's ledger.</summary>
    public async Task<(decimal Earned, decimal Owed)> GetSellerLedgerAsync()
    {
        var accounts = (await Seller.Api.CallAsync("ledger.balances"))!["balances"]!.AsArray();
        decimal Sum(string prefix) =>
            accounts.Where(a => a!["account"]!.GetValue<string>().StartsWith(prefix, StringComparison.Ordinal)).Sum(a => a!["balance"]!.GetValue<decimal>());
        return (-Sum("income"), Sum("peer:"));
    }

    /// <summary>Transfers all of the buyer's tokens away, so that none of its authorizations can be settled.</summary>
    public async Task<ulong> DrainBuyerAsync()
    {
        var (wallet, held) = (WalletOf(BuyerData), (await TokensAsync()).Buyer);
        Assert.True(
            (
                await _chain.SendAsync(
                    wallet,
                    _chain.Options.Token.Address,
                    TokenCalls.Transfer(
                        new byte[19]
                            .Append((byte)7)
                            .ToArray(),
                        held
                    )
                )
            ).Succeeded
        );
        return (ulong)held;
    }

    public Task FundBuyerAsync(ulong units) => _chain.FundAsync(WalletOf(BuyerData).Address, units);

    public Task UntilAsync(string what, Func<Task<bool>> holds) => ChildPeers.UntilAsync(what, holds, (nameof(Buyer), Buyer), (nameof(Seller), Seller));

    public async ValueTask DisposeAsync()
    {
        await Buyer.DisposeAsync();
        await Seller.DisposeAsync();
        await Tool.DisposeAsync();
        await _chain.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private static IWallet WalletOf(string data) => IdentityStore.LoadOrCreate(data, TimeProvider.System).Wallet;
}
