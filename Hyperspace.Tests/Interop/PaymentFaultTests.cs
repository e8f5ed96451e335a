using System.Diagnostics;
using System.Globalization;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Host.Cli.Demo;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// Buyer or seller dies at each step of a payment over HTTP as by kill -9, once. After it is started again the same call is made
/// with the same idempotency key, and with nobody's help the session, the seller's ledger and the chain agree on one price.
/// </summary>
public class PaymentFaultTests(PaymentFaultTests.Pair fixture, ITestOutputHelper output) : IClassFixture<PaymentFaultTests.Pair>
{
    private const int PriceUnits = 1000;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    public static TheoryData<string> Points => [.. ChargeFaults.All.Where(point => point != ChargeFaults.GivenBack), .. FetchFaults.All];

    [ThoroughTheory]
    [MemberData(nameof(Points))]
    public async Task One_price_is_paid_once_whoever_dies_at(string point)
    {
        var pair = await fixture.Value;
        await pair.ReviveAsync();
        var isSeller = ChargeFaults.All.Contains(point);
        var (tokens, books, runs) = (await pair.TokensAsync(), await pair.BooksAsync(), pair.Tool.Served);

        // A payment is settled when it was served long ago where the fault is in settling it, and at once otherwise.
        if (point is ChargeFaults.Settled or ChargeFaults.Failed or ChargeFaults.Retried)
        {
            await RestartAsync(pair, isSeller, ShopPair.Later);
        }

        (isSeller ? pair.Seller : pair.Buyer).DieAt(point);
        var session = await pair.BeginAsync();
        var clock = Stopwatch.StartNew();
        using var timeout = new CancellationTokenSource(Timeout);
        var died = (isSeller ? pair.Seller : pair.Buyer).ExitedAsync(timeout.Token);
        var first = await pair.FetchAsync(session, point);
        if (point is ChargeFaults.Failed or ChargeFaults.Retried)
        {
            await FailToSettleAsync(pair, point, died);
        }
        else
        {
            // 128 + SIGKILL: it died there, and of nothing else.
            Assert.Equal(137, await died);
            await RestartAsync(pair, isSeller, ShopPair.AtOnce);
        }

        var last = "";
        await pair.UntilAsync("the same call is answered", async () =>
            (last = await pair.FetchAsync(session, point)).EndsWith(" paid", StringComparison.Ordinal)
        );
        await pair.UntilAsync("the price is settled on chain and in the seller's ledger, and nothing is set aside", async () =>
            await pair.TokensAsync() != tokens
            && await pair.BooksAsync() is (var earned, 0)
            && earned != books.Earned
            && await pair.BudgetAsync(session) is (_, 0)
        );
        output.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{point}: first '{first}', then '{last}'; the tool ran {pair.Tool.Served - runs} times; {clock.Elapsed.TotalSeconds:0.0} s"
            )
        );

        Assert.Equal(Expected(point), (last, pair.Tool.Served - runs));
        Assert.Equal((ShopPair.Price, 0m), await pair.BudgetAsync(session));
        Assert.Equal((tokens.Buyer - PriceUnits, tokens.Seller + PriceUnits), await pair.TokensAsync());
        Assert.Equal((books.Earned + ShopPair.Price, 0m), await pair.BooksAsync());
        foreach (var peer in (ChildPeer[])[pair.Buyer, pair.Seller])
        {
            var audit = (await peer.Api.CallAsync("ledger.audit"))!;
            Assert.True(audit["ok"]!.GetValue<bool>(), $"{peer.Name}: {audit.ToJsonString()}");
        }
    }

    /// <summary>
    /// The tool fails, and the seller dies before it has said that this costs nothing. The same call then is told so, pays anew and is served;
    /// what was signed first stays set aside until it has ended, as only the buyer's own chain could tell that the seller keeps its word.
    /// </summary>
    [ThoroughFact]
    public async Task What_was_given_back_stays_so_though_the_seller_dies_before_it_says_it()
    {
        var pair = await fixture.Value;
        await pair.ReviveAsync();
        var (tokens, books, session) = (await pair.TokensAsync(), await pair.BooksAsync(), await pair.BeginAsync());
        pair.Seller.DieAt(ChargeFaults.GivenBack);
        using var timeout = new CancellationTokenSource(Timeout);
        var died = pair.Seller.ExitedAsync(timeout.Token);
        pair.Tool.Break(true);
        Assert.StartsWith("PAYMENT_PENDING", await pair.FetchAsync(session, "given-back"), StringComparison.Ordinal);
        Assert.Equal(137, await died);
        pair.Tool.Break(false);

        await RestartAsync(pair, isSeller: true, ShopPair.AtOnce);
        Assert.Equal("402 refused", await pair.FetchAsync(session, "given-back"));
        Assert.Equal("200 paid", await pair.FetchAsync(session, "given-back"));
        await pair.UntilAsync("the price is settled once", async () =>
            await pair.TokensAsync() != tokens && await pair.BooksAsync() is (var earned, 0) && earned != books.Earned
        );
        Assert.Equal((tokens.Buyer - PriceUnits, tokens.Seller + PriceUnits), await pair.TokensAsync());
        Assert.Equal((books.Earned + ShopPair.Price, 0m), await pair.BooksAsync());
        Assert.Equal((ShopPair.Price, ShopPair.Price), await pair.BudgetAsync(session));
        foreach (var peer in (ChildPeer[])[pair.Buyer, pair.Seller])
        {
            var audit = (await peer.Api.CallAsync("ledger.audit"))!;
            Assert.True(audit["ok"]!.GetValue<bool>(), $"{peer.Name}: {audit.ToJsonString()}");
        }
    }

    /// <summary>
    /// What the call is answered in the end, and how often the tool has run for its one price. A seller that is killed while a tool
    /// runs cannot know how far it came: it runs it again, as the payer is better off with two runs than with none. What was
    /// journalled as served never runs again: its result was journalled with it.
    /// </summary>
    private static (string Answer, int Runs) Expected(string point) =>
        point switch
        {
            ChargeFaults.Ran => ("200 paid", 2),
            _ => ("200 paid", 1),
        };

    /// <summary>
    /// The buyer spends elsewhere what it signed for, so that the chain refuses the payment; funded again, it is served again once
    /// it has asked for something, which has the seller settle what is owed first.
    /// </summary>
    private static async Task FailToSettleAsync(ShopPair pair, string point, Task<int> died)
    {
        var taken = await pair.TakeTokensAsync();
        var another = await pair.BeginAsync();
        if (point == ChargeFaults.Failed)
        {
            Assert.Equal(137, await died);
            await RestartAsync(pair, isSeller: true, ShopPair.AtOnce);
            await pair.GiveTokensAsync(taken);
            Assert.Equal("402 refused", await pair.FetchAsync(another, "after-" + point));
        }
        else
        {
            await pair.UntilAsync("the seller is told by the chain", async () =>
                (await File.ReadAllTextAsync(pair.Seller.LogFile)).Contains("so it is owed", StringComparison.Ordinal)
            );
            await pair.GiveTokensAsync(taken);
            await pair.FetchAsync(another, "after-" + point);
            Assert.Equal(137, await died);
            await RestartAsync(pair, isSeller: true, ShopPair.AtOnce);
        }
    }

    private static async Task RestartAsync(ShopPair pair, bool isSeller, IReadOnlyList<string> settling)
    {
        if (isSeller)
        {
            await pair.Seller.DisposeAsync();
            await pair.StartSellerAsync(settling);
        }
        else
        {
            await pair.Buyer.DisposeAsync();
            await pair.StartBuyerAsync();
        }
    }

    /// <summary>The pair lives on: who survives a test is in the next one. Started by the first test, which is skipped where there can be no chain.</summary>
    public sealed class Pair : IAsyncLifetime
    {
        private readonly Lazy<Task<ShopPair>> _value = new(ShopPair.StartAsync);

        internal Task<ShopPair> Value => _value.Value;

        public Task InitializeAsync() => Task.CompletedTask;

        public async Task DisposeAsync()
        {
            if (_value is { IsValueCreated: true, Value.IsCompletedSuccessfully: true })
            {
                await (await Value).DisposeAsync();
            }
        }
    }
}
