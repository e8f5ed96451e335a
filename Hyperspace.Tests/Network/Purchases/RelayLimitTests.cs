using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Client.Api;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Purchases;

/// <summary>Tests that purchases stay within the limits of relays, and that a limit costs the buyer nothing.</summary>
[ThoroughClass]
public sealed class RelayLimitTests : VirtualTimeTest
{
    private const int Left = 700_000;
    private Market _market = null!;

    private long RelayedBytes => _market.Relay!.RelayTraffic!.Accounts.Single(account => account.Label == "relay").Sent;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Results_beyond_the_cap_are_refunded_and_later_calls_are_refused_before_payment(bool isSellerCapped)
    {
        await StartAsync(resultBytes: 200_000);
        UseCap(isSellerCapped ? _market.Seller : _market.Buyer, TrafficLimits.RelayCapBytes - Left);
        var before = RelayedBytes;

        // There are more calls than the seller would refund.
        var buying = Enumerable.Range(0, ChannelLimits.RefundsPerWindow + 8).Select(_ => _market.BuyAsync(Product.Tool)).ToList();
        await Network.UntilAsync(() => _market.Started + buying.Count(order => order.IsCompleted) >= buying.Count);
        _market.Release();
        var orders = await Task.WhenAll(buying);
        var started = _market.Started;
        var refused = await Task.WhenAll(new[] { Product.Tool, Product.KeyedTool, Product.Stream, Product.Model }.Select(p => _market.BuyAsync(p)));

        Assert.Contains(orders, order => order.Error?.Contains(RelayCap.Remedy, StringComparison.Ordinal) == true);
        Assert.All(refused, order => Assert.Contains(RelayCap.Remedy, order.Error, StringComparison.Ordinal));
        Assert.Equal(started, _market.Started);
        await AssertOnlyResultsArePaidAsync([.. orders, .. refused]);
        Assert.InRange(RelayedBytes - before, 0, Left + (2 * SwitchLimits.MaxCircuitWindow));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Keyed_calls_that_the_cap_stops_are_refunded_without_a_repeat_or_an_allowance(bool isSellerCapped)
    {
        await StartAsync(resultBytes: 400_000);
        UseCap(isSellerCapped ? _market.Seller : _market.Buyer, TrafficLimits.RelayCapBytes - Left);
        for (var n = 0; n < ChannelLimits.RefundsPerWindow; n++)
        {
            await _market.Seller.Get<DailyQuotas>().Refunds.AdmitClaimAsync(_market.Buyer.Id, $"{n}", ChannelLimits.FullClaimMicro);
        }

        var buying = Task.WhenAll(Enumerable.Range(0, 3).Select(_ => _market.BuyAsync(Product.KeyedTool)));
        await Network.UntilAsync(() => _market.Started == 3);
        _market.Release();

        Assert.Single(await buying, order => order.Error is null);
        await AssertOnlyResultsArePaidAsync(await buying);
    }

    [Theory]
    [InlineData(false, "paid-tool")]
    [InlineData(true, "paid-tool")]
    [InlineData(false, "free-tool")]
    public async Task Cancellation_at_the_cap_stops_the_tool_and_is_refunded(bool isSellerCapped, string tool)
    {
        await StartAsync(resultBytes: 10);
        var session = await _market.Buyer.BeginAsync(_market.Seller);
        var call = session.InvokeAsync(key: "key", tool: tool).ErrorCodeAsync();
        await Network.UntilAsync(() => _market.Started == 1);
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        UseCap(isSellerCapped ? _market.Seller : _market.Buyer, TrafficLimits.RelayCapBytes);

        await _market.Buyer.CallAsync(new ToolCancel(session.Id, "key"));
        await call;
        await Network.PassAsync(TimeSpan.FromSeconds(5));

        Assert.Contains("The tool was stopped", Assert.Single(await _market.Seller.CallAsync(new ToolCalls())).Error, StringComparison.Ordinal);
        await session.UntilSpentAsync(0);
        _market.Release();
    }

    [Fact]
    public async Task Cap_puts_members_first_survives_a_restart_and_lets_membership_changes_pass()
    {
        await StartAsync(resultBytes: 10);
        _market.Release();
        var buyer = _market.Buyer;
        Assert.Null(await DiagnoseAsync(buyer));

        UseCap(buyer, TrafficLimits.StrangerRelayCapBytes);
        Assert.Contains("the rest is for members", await DiagnoseAsync(buyer), StringComparison.Ordinal);
        Assert.Null((await _market.BuyAsync(Product.Tool)).Error);

        UseCap(buyer, TrafficLimits.RelayCapBytes);
        await Network.PassAsync(TimeSpan.FromSeconds(15));
        await buyer.KillAsync();
        await buyer.StartAsync();
        await _market.ConnectAsync();
        Assert.Contains("has reached its cap", await DiagnoseAsync(buyer), StringComparison.Ordinal);

        await _market.Seller.CallAsync(new CircleRemove(TestNetwork.CircleName, buyer.Id));
        await Network.UntilAsync(() => buyer.Get<Libp2pSwitch>().IsStranger(_market.Seller.PeerId));
        Assert.Contains("5 MB a day for strangers", (await _market.BuyAsync(Product.Tool)).Error, StringComparison.Ordinal);

        buyer.Clock.Skew = TimeSpan.FromDays(1);
        Assert.True(buyer.Get<Libp2pSwitch>().Traffic.RelayCap.Admits(isStranger: true));
    }

    [Theory]
    [InlineData(Product.Tool, true)]
    [InlineData(Product.KeyedTool, true)]
    [InlineData(Product.Tool, false)]
    public async Task Result_above_a_volunteers_share_is_withheld_and_refunded_and_small_calls_pass(Product product, bool isPaid)
    {
        await StartAsync(resultBytes: 3_000_000, budget: 4_000_000);
        _market.Release();
        var before = RelayedBytes;

        List<Order> orders = [await _market.BuyAsync(product, isPaid)];
        _market.Result = "small";
        for (var call = 0; call < 5; call++)
        {
            orders.Add(await _market.BuyAsync(Product.Tool));
            Assert.Null(orders[^1].Error);
        }

        Assert.Matches("A message of 3 MB exceeds .* each address 500 kB a day", orders[0].Error);
        Assert.InRange(RelayedBytes - before, 0, 100_000);
        await AssertOnlyResultsArePaidAsync([.. orders]);
    }

    [Fact]
    public async Task Concurrent_results_and_a_large_request_stay_within_a_volunteers_share()
    {
        await StartAsync(resultBytes: 250_000, budget: 4_000_000);
        var buying = Task.WhenAll(Enumerable.Range(0, 3).Select(_ => _market.BuyAsync(Product.Tool)));
        await Network.UntilAsync(() => _market.Started == 3);
        _market.Release();

        Assert.Single(await buying, order => order.Error is null);
        await AssertOnlyResultsArePaidAsync(await buying);

        // A model's prompt is a large request.
        Assert.Contains("that the relay can still carry", (await _market.BuyAsync(Product.Model)).Error, StringComparison.Ordinal);
        Assert.Equal(3, _market.Started);
    }

    [Fact]
    public async Task Volunteer_sends_no_more_than_its_budget_and_the_lost_result_is_refunded_from_its_reserve()
    {
        const int Budget = 1_000_000 * RelayServiceLimits.BudgetShares;
        await StartAsync(resultBytes: 300_000, Budget);
        _market.Release();
        var delivered = await _market.BuyAsync(Product.Tool);

        // Other addresses spend the budget after the relay has stated this circuit's allowance.
        const int Spent = Budget - (2 * SwitchLimits.MaxCircuitWindow) - 100_000;
        _market.Relay!.RelayTraffic!.Relayed.Spend(Spent, Spent, Network.Time.GetUtcNow());
        var lost = await _market.BuyAsync(Product.Tool);

        Assert.Null(delivered.Error);
        Assert.Contains(RelayCap.Remedy, lost.Error, StringComparison.Ordinal);
        Assert.InRange(RelayedBytes, 300_000, Budget - Spent);
        Assert.Contains("budget for all addresses", (await _market.BuyAsync(Product.Tool)).Error, StringComparison.Ordinal);
        Assert.Equal(2, _market.Started);
        await AssertOnlyResultsArePaidAsync(delivered, lost);
    }

    private static async Task<string?> DiagnoseAsync(TestPeer peer) =>
        (await peer.CallAsync(new NodeDiagnose())).Findings.SingleOrDefault(finding => finding.Remedy == RelayCap.Remedy)?.Problem;

    private void UseCap(TestPeer peer, long total) => peer.Get<Libp2pSwitch>().Traffic.RelayCap.Spent.Spend(total, total, Network.Time.GetUtcNow());

    private async Task StartAsync(int resultBytes, long? budget = null)
    {
        _market = new Market(Network) { Result = new('r', resultBytes) };
        await _market.StartAsync(isRelayed: true, budget);
    }

    private async Task AssertOnlyResultsArePaidAsync(params Order[] orders)
    {
        foreach (var order in orders)
        {
            var due = order.Error is null ? Trading.Price : 0;
            await Network.PollAsync(order.Session.GetBudgetAsync, budget => budget == (due, 0), TimeSpan.FromMinutes(4), $"{order} costs {due}");
        }

        var total = orders.Count(order => order.Error is null) * Trading.Price;
        await Network.PollAsync(() => _market.Seller.GetBalanceAsync("peer:"), balance => balance == total);
        await Task.WhenAll(_market.Buyer.AuditAsync(), _market.Seller.AuditAsync());
    }
}
