using System.Text.Json;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>
/// Kills the buyer or the seller once, as with kill -9, at each step of an HTTP payment. After the restart, the call is retried with the same idempotency key.
/// The session, the seller's ledger and the chain must then show exactly one payment, without manual intervention.
/// </summary>
[Nightly]
public sealed class PaymentFaultTests() : RealTimeTest(usesTcp: true)
{
    private const decimal Price = Trading.Price;
    private const ulong PriceUnits = 1000;
    private const ulong BuyerFunds = 1_000_000;
    private readonly string _shop = $"127.0.0.1:{PaidPair.FreePort()}";
    private LocalChain _chain = null!;
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;

    public static TheoryData<string> Points =>
        [.. ChargeFaults.All.Where(point => point is not (ChargeFaults.Accepted or ChargeFaults.Ran or ChargeFaults.Refunded)), .. FetchFaults.All];

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await (_chain?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    [ThoroughTheory]
    [MemberData(nameof(Points))]
    public async Task Price_is_paid_exactly_once_after_a_crash_at_any_fault_point(string point)
    {
        var (victim, tool, session) = await StartAsync(point);
        await FetchAsync(session, point);
        await (point is ChargeFaults.Failed or ChargeFaults.Retried ? FailToSettleAsync(point) : RecoverAsync(victim));

        var last = await Network.PollAsync(() => FetchAsync(session, point), answer => answer.EndsWith(" paid", StringComparison.Ordinal));
        await session.UntilSpentAsync(Price);
        await AssertSettledOnceAsync();
        Assert.Equal(("200 paid", 1), (last, tool.Served));
    }

    /// <summary>
    /// The tool fails, and the seller crashes before it reports the refund. Retries receive that result and sign nothing, and a new key pays again.
    /// The first authorization stays reserved until it expires, because only the chain can prove to the buyer that the seller did not settle it.
    /// </summary>
    [ThoroughFact]
    public async Task Refund_survives_a_seller_crash_before_the_response_is_sent()
    {
        var (victim, tool, session) = await StartAsync(ChargeFaults.Refunded);
        tool.Break(true);
        Assert.StartsWith("PAYMENT_PENDING", await FetchAsync(session, "given-back"), StringComparison.Ordinal);
        tool.Break(false);

        await RecoverAsync(victim);
        Assert.Equal("409 refused", await FetchAsync(session, "given-back"));
        Assert.Equal("409 refused", await FetchAsync(session, "given-back"));
        Assert.Equal("200 paid", await FetchAsync(session, "new-key"));
        await AssertSettledOnceAsync();
        Assert.Equal((Price, Price), await session.GetBudgetAsync());
    }

    /// <summary>The restarted seller cannot determine whether the tool ran, so it refunds the call at both points. Only a new payment runs the tool.</summary>
    [ThoroughTheory]
    [InlineData(ChargeFaults.Accepted, 0)]
    [InlineData(ChargeFaults.Ran, 1)]
    public async Task Call_interrupted_by_a_seller_crash_is_refunded_and_not_run_again(string point, int runs)
    {
        var (victim, tool, session) = await StartAsync(point);
        Assert.StartsWith("PAYMENT_PENDING", await FetchAsync(session, point), StringComparison.Ordinal);

        await RecoverAsync(victim);
        Assert.Equal(("409 refused", runs), (await FetchAsync(session, point), tool.Served));
        Assert.Equal(("409 refused", runs), (await FetchAsync(session, point), tool.Served));
        Assert.Equal(("200 paid", runs + 1), (await FetchAsync(session, "new-key"), tool.Served));
        await AssertSettledOnceAsync();
        Assert.Equal((Price, Price), await session.GetBudgetAsync());
    }

    /// <summary>
    /// Makes settlement fail on chain by moving the buyer's tokens away, then funds the buyer again. The buyer's next request makes the seller settle the
    /// outstanding debt before it serves the buyer again.
    /// </summary>
    private async Task FailToSettleAsync(string point)
    {
        var wallet = _buyer.GetWallet();
        byte[] elsewhere = [.. new byte[19], 7];
        Assert.True((await _chain.SendAsync(wallet, _chain.Options.Token.Address, TokenCalls.Transfer(elsewhere, BuyerFunds))).Succeeded);
        var another = await _buyer.BeginAsync(_seller);
        if (point == ChargeFaults.Failed)
        {
            await RecoverAsync(_seller);
            await _chain.FundAsync(wallet.Address, BuyerFunds);
            Assert.Equal("402 refused", await FetchAsync(another, "after-" + point));
        }
        else
        {
            await Network.PollAsync(
                () => File.ReadAllTextAsync(_seller.Child!.LogFile),
                log => log.Contains("the amount is now owed", StringComparison.Ordinal)
            );
            await _chain.FundAsync(wallet.Address, BuyerFunds);
            await FetchAsync(another, "after-" + point);
            await RecoverAsync(_seller);
        }
    }

    /// <summary>Starts both peers. The peer that has the fault point runs in a child process, which will crash there.</summary>
    private async Task<(TestPeer Victim, CountingTool Tool, BuyerSession Session)> StartAsync(string point)
    {
        _chain = await LocalChain.StartAsync(808080);
        _buyer = Network.Add("buyer").SetChains(_chain.ChainsFile);
        _seller = Network.Add("seller").SetChains(_chain.ChainsFile).Set("--pay-listen", _shop);

        // Delay settlement if the fault point is in the settlement step. Otherwise the seller settles immediately.
        var (option, value) = point is ChargeFaults.Settled or ChargeFaults.Failed or ChargeFaults.Retried
            ? ("--pay-settle-after", "3")
            : ("--pay-settle-at", "0.001");
        _seller.Set(option, value);

        // The seller pays for the gas.
        await _chain.FundAsync(_seller.GetWallet().Address, 0);
        await _chain.FundAsync(_buyer.GetWallet().Address, BuyerFunds);
        var (victim, other) = ChargeFaults.All.Contains(point) ? (_seller, _buyer) : (_buyer, _seller);
        await Task.WhenAll(victim.StartProcessAsync(), other.StartAsync());
        victim.Child!.CrashAt(point);
        return (victim, await _seller.SellCountAsync(), await _buyer.BeginAsync(_seller));
    }

    private async Task RecoverAsync(TestPeer victim)
    {
        await victim.WaitForCrashAsync();
        _seller.Set("--pay-settle-at", "0.001");
        await victim.StartAsync();
    }

    /// <summary>Calls the seller's tool. Returns the HTTP status and payment status, or the error code and message.</summary>
    private async Task<string> FetchAsync(BuyerSession session, string key)
    {
        try
        {
            var (url, body) = ($"http://{_shop}/pay/count", JsonSerializer.SerializeToElement(new { number = 1 }));
            var answer = await _buyer.CallAsync(
                new MicropaymentsFetch(url, session.Id, Price, Method: "POST", Body: body, IdempotencyKey: key, TimeoutMs: 10_000)
            );
            return $"{answer.Status} {answer.Payment}";
        }
        catch (CommandException e)
        {
            return $"{e.Code}: {e.Message}";
        }
    }

    private async Task AssertSettledOnceAsync()
    {
        var (buyer, seller) = (_buyer.GetWallet().Address, _seller.GetWallet().Address);
        await Network.UntilAsync(async () =>
            await _chain.TokensOfAsync(seller) > 0 && await _seller.GetBalanceAsync("income") != 0 && await _seller.GetBalanceAsync("peer:") == 0
        );
        Assert.Equal((BuyerFunds - PriceUnits, PriceUnits), ((ulong)await _chain.TokensOfAsync(buyer), (ulong)await _chain.TokensOfAsync(seller)));
        Assert.Equal(-Price, await _seller.GetBalanceAsync("income"));
        await Task.WhenAll(_buyer.AuditAsync(), _seller.AuditAsync());
    }
}
