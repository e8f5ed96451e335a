using System.Diagnostics;
using System.Globalization;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Host.Cli.Demo;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// Kills the buyer or the seller once, as with kill -9, at each step of an HTTP payment. After the restart, the call is retried with the same idempotency key.
/// The session, the seller's ledger and the chain must then show exactly one payment, without manual intervention.
/// </summary>
public class PaymentFaultTests(PaymentFaultTests.Pair fixture, ITestOutputHelper output) : IClassFixture<PaymentFaultTests.Pair>
{
    private const int PriceUnits = 1000;
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    public static TheoryData<string> Points => [.. ChargeFaults.All.Where(point => point != ChargeFaults.Refunded), .. FetchFaults.All];

    [ThoroughTheory]
    [MemberData(nameof(Points))]
    public async Task Price_is_paid_exactly_once_after_a_crash_at_any_fault_point(string point)
    {
        var pair = await fixture.Value;
        await pair.EnsureRunningAsync();
        var isSeller = ChargeFaults.All.Contains(point);
        var (tokens, books, runs) = (await pair.TokensAsync(), await pair.GetSellerLedgerAsync(), pair.Tool.Served);

        // Delay settlement if the fault point is in the settlement step. Otherwise the seller settles immediately.
        if (point is ChargeFaults.Settled or ChargeFaults.Failed or ChargeFaults.Retried)
        {
            await RestartAsync(pair, isSeller, BuyerSellerPair.SettleAfterDelay);
        }

        (isSeller ? pair.Seller : pair.Buyer).CrashAt(point);
        var session = await pair.BeginAsync();
        var clock = Stopwatch.StartNew();
        using var timeout = new CancellationTokenSource(Timeout);
        var exited = (isSeller ? pair.Seller : pair.Buyer).WaitForExitAsync(timeout.Token);
        var first = await pair.FetchAsync(session, point);
        if (point is ChargeFaults.Failed or ChargeFaults.Retried)
        {
            await FailToSettleAsync(pair, point, exited);
        }
        else
        {
            // Exit code 128 + SIGKILL shows that the injected fault ended the process.
            Assert.Equal(137, await exited);
            await RestartAsync(pair, isSeller, BuyerSellerPair.SettleImmediately);
        }

        var last = "";
        await pair.UntilAsync("the retried call succeeds", async () =>
            (last = await pair.FetchAsync(session, point)).EndsWith(" paid", StringComparison.Ordinal)
        );
        await pair.UntilAsync("the price is settled on chain and in the seller's ledger, and no budget is reserved", async () =>
            await pair.TokensAsync() != tokens
            && await pair.GetSellerLedgerAsync() is (var earned, 0)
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
        Assert.Equal((BuyerSellerPair.Price, 0m), await pair.BudgetAsync(session));
        Assert.Equal((tokens.Buyer - PriceUnits, tokens.Seller + PriceUnits), await pair.TokensAsync());
        Assert.Equal((books.Earned + BuyerSellerPair.Price, 0m), await pair.GetSellerLedgerAsync());
        foreach (var peer in (ChildPeer[])[pair.Buyer, pair.Seller])
        {
            var audit = (await peer.Api.CallAsync("ledger.audit"))!;
            Assert.True(audit["ok"]!.GetValue<bool>(), $"{peer.Name}: {audit.ToJsonString()}");
        }
    }

    /// <summary>
    /// The tool fails, and the seller crashes before it reports the refund. The first retry receives that result, and the next retry pays again and succeeds.
    /// The first authorization stays reserved until it expires, because only the chain can prove to the buyer that the seller did not settle it.
    /// </summary>
    [ThoroughFact]
    public async Task Refund_survives_a_seller_crash_before_the_response_is_sent()
    {
        var pair = await fixture.Value;
        await pair.EnsureRunningAsync();
        var (tokens, books, session) = (await pair.TokensAsync(), await pair.GetSellerLedgerAsync(), await pair.BeginAsync());
        pair.Seller.CrashAt(ChargeFaults.Refunded);
        using var timeout = new CancellationTokenSource(Timeout);
        var exited = pair.Seller.WaitForExitAsync(timeout.Token);
        pair.Tool.Break(true);
        Assert.StartsWith("PAYMENT_PENDING", await pair.FetchAsync(session, "given-back"), StringComparison.Ordinal);
        Assert.Equal(137, await exited);
        pair.Tool.Break(false);

        await RestartAsync(pair, isSeller: true, BuyerSellerPair.SettleImmediately);
        Assert.Equal("402 refused", await pair.FetchAsync(session, "given-back"));
        Assert.Equal("200 paid", await pair.FetchAsync(session, "given-back"));
        await pair.UntilAsync("the price is settled once", async () =>
            await pair.TokensAsync() != tokens && await pair.GetSellerLedgerAsync() is (var earned, 0) && earned != books.Earned
        );
        Assert.Equal((tokens.Buyer - PriceUnits, tokens.Seller + PriceUnits), await pair.TokensAsync());
        Assert.Equal((books.Earned + BuyerSellerPair.Price, 0m), await pair.GetSellerLedgerAsync());
        Assert.Equal((BuyerSellerPair.Price, BuyerSellerPair.Price), await pair.BudgetAsync(session));
        foreach (var peer in (ChildPeer[])[pair.Buyer, pair.Seller])
        {
            var audit = (await peer.Api.CallAsync("ledger.audit"))!;
            Assert.True(audit["ok"]!.GetValue<bool>(), $"{peer.Name}: {audit.ToJsonString()}");
        }
    }

    /// <summary>
    /// Returns the expected final response and the number of tool runs for the single payment. A seller that is killed while a tool runs cannot determine how
    /// far the tool got, so it runs the tool again: two runs are better for the payer than none. A call that was journaled as served never runs again, because
    /// its result was journaled with it.
    /// </summary>
    private static (string Answer, int Runs) Expected(string point) =>
        point switch
        {
            ChargeFaults.Ran => ("200 paid", 2),
            _ => ("200 paid", 1),
        };

    /// <summary>
    /// Makes settlement fail on chain by moving the buyer's tokens away, then funds the buyer again. The buyer's next request makes the seller settle the
    /// outstanding debt before it serves the buyer again.
    /// </summary>
    private static async Task FailToSettleAsync(BuyerSellerPair pair, string point, Task<int> exited)
    {
        var taken = await pair.DrainBuyerAsync();
        var another = await pair.BeginAsync();
        if (point == ChargeFaults.Failed)
        {
            Assert.Equal(137, await exited);
            await RestartAsync(pair, isSeller: true, BuyerSellerPair.SettleImmediately);
            await pair.FundBuyerAsync(taken);
            Assert.Equal("402 refused", await pair.FetchAsync(another, "after-" + point));
        }
        else
        {
            await pair.UntilAsync("the seller logs the failed settlement", async () =>
                (await File.ReadAllTextAsync(pair.Seller.LogFile)).Contains("the amount is now owed", StringComparison.Ordinal)
            );
            await pair.FundBuyerAsync(taken);
            await pair.FetchAsync(another, "after-" + point);
            Assert.Equal(137, await exited);
            await RestartAsync(pair, isSeller: true, BuyerSellerPair.SettleImmediately);
        }
    }

    private static async Task RestartAsync(BuyerSellerPair pair, bool isSeller, IReadOnlyList<string> settling)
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

    /// <summary>
    /// Shares one buyer and seller between tests, so a process that survives one test is reused in the next. The first test starts both, and is skipped if no
    /// local chain is available.
    /// </summary>
    public sealed class Pair : IAsyncLifetime
    {
        private readonly Lazy<Task<BuyerSellerPair>> _value = new(BuyerSellerPair.StartAsync);

        internal Task<BuyerSellerPair> Value => _value.Value;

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
