using Google.Protobuf;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Purchases;

/// <summary>The purchase table: product × payment × path × failure point. Each row buys every product concurrently, free and with vouchers.</summary>
[ThoroughClass]
public sealed class PurchaseTableTests : VirtualTimeTest
{
    private bool _hasSellerCrashed;

    public enum Failure
    {
        None,
        ResetDuringRequest,
        SellerCrashDuringWork,
        ResetDuringResponse,
        OutageDuringResponse,
    }

    public static IEnumerable<object[]> Rows =>
        Enum.GetValues<Failure>()
            .SelectMany(failure =>
                (object[][])
                    [
                        [false, failure],
                        [true, failure],
                    ]
            );

    [Theory]
    [MemberData(nameof(Rows))]
    public async Task Buyer_ends_with_the_whole_result_or_the_money(bool isRelayed, Failure failure)
    {
        var market = await StartAsync(isRelayed);
        var buying = Enum.GetValues<Product>().SelectMany(product => new[] { market.BuyAsync(product), market.BuyAsync(product, isPaid: false) }).ToList();
        await InjectAsync(market, failure, buying);
        var orders = await Task.WhenAll(buying);

        foreach (var order in orders)
        {
            var isResumable = order.Product is Product.KeyedTool or Product.TaskStep || order is { Product: Product.Tool, IsPaid: true };
            Assert.True(order.Error is null || !(failure == Failure.None || (failure == Failure.ResetDuringResponse && isResumable)), $"{order}");
        }

        await AssertSettledAsync(market, orders);
        Assert.True(failure != Failure.ResetDuringResponse || market.Started == orders.Length, "Resumed work ran twice.");
        Assert.Null((await market.BuyAsync(Product.Tool)).Error);
    }

    [Theory]
    [InlineData(false, null, true)]
    [InlineData(true, null, true)]
    [InlineData(false, 20_000, false)]
    public async Task Slow_result_is_delivered_unless_a_deadline_passes(bool isRelayed, int? timeoutMs, bool isDelivered)
    {
        var market = await StartAsync(isRelayed);
        (market.Result, market.Link.BytesPerSecond) = (new('r', 3_000_000), 50_000);
        market.Release();

        var order = await market.BuyAsync(Product.Tool, timeoutMs: timeoutMs);

        Assert.True(isDelivered == order.Error is null, $"{order}");
        await AssertSettledAsync(market, order);
    }

    [Fact]
    public async Task Lost_result_is_refunded_if_an_SDK_generated_the_key()
    {
        var market = await StartAsync(isRelayed: false);
        (market.Result, market.Link.BytesPerSecond) = (new('r', 500_000), 50_000);
        market.Release();

        var order = await market.BuyAsync(Product.KeyedTool, timeoutMs: 4_000, key: Contracts.Tools.ToolCommands.GeneratedKeyPrefix + "1");

        Assert.NotNull(order.Error);
        Assert.DoesNotContain("idempotency", order.Error, StringComparison.Ordinal);
        await AssertSettledAsync(market, order);
    }

    [Fact]
    public async Task Call_without_progress_times_out_and_is_refunded()
    {
        var market = await StartAsync(isRelayed: false);
        var started = Network.Time.GetTimestamp();

        var orders = await Task.WhenAll(market.BuyAsync(Product.Tool), market.BuyAsync(Product.KeyedTool));

        Assert.InRange(Network.Time.GetElapsedTime(started).TotalSeconds, 600, 603);
        Assert.All(orders, order => Assert.StartsWith("TIMEOUT", order.Error, StringComparison.Ordinal));
        Assert.All(orders, order => Assert.DoesNotMatch("[a-z][A-Z]", Contracts.ErrorText.WithoutApiAdvice(order.Error!)));
        await AssertSettledAsync(market, orders);
        market.Release();
    }

    [Fact]
    public async Task Call_to_a_lost_seller_fails_within_the_time_of_a_restart_and_14_round_trips()
    {
        var market = await StartAsync(isRelayed: false);
        (market.Result, market.Link.Delay) = ("r", TimeSpan.FromMilliseconds(160));

        // A new connection measures the round trip, which averages 400 ms with the link's jitter.
        market.Link.Reset();
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        await market.ConnectAsync();
        market.Release();
        var first = await market.BuyAsync(Product.Tool);
        market.Link.Cut();
        var started = Network.Time.GetTimestamp();

        var orders = await Task.WhenAll(Enum.GetValues<Product>().Except([Product.TaskStep]).Select(product => market.BuyAsync(product)));

        Assert.InRange(Network.Time.GetElapsedTime(started).TotalSeconds, 0, QueueLimits.RestartTimeout.TotalSeconds + (14 * 0.4));
        market.Link.Reset();
        market.Link.Heal();
        await AssertSettledAsync(market, [first, .. orders]);
    }

    [Fact]
    public async Task Tokens_lost_in_transit_are_refunded_after_both_peers_restart()
    {
        var market = await StartAsync(isRelayed: false);
        var buying = Task.WhenAll(market.BuyAsync(Product.Stream), market.BuyAsync(Product.Model));
        await Network.UntilAsync(() => market.Started == 2);
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        market.Link.Cut();
        market.Release();
        var orders = await buying;
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        var delivered = orders.Sum(order => order.Output.Length) * Market.TokenPrice;
        await Network.PollAsync(market.Seller.SumChannelsAsync, sums => sums.Spent > delivered);

        await market.Buyer.RestartAsync();
        await market.Seller.RestartAsync();
        market.Link.Reset();
        market.Link.Heal();

        await AssertSettledAsync(market, orders);
        Assert.Equal([1L, 1L], (await market.Seller.CallAsync(new LedgerIncome())).Select(income => income.Calls));
    }

    [Fact]
    public async Task False_claims_of_lost_tokens_are_limited_per_stream_and_per_day()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        await seller.SellTokensAsync(buyer, price: 0.0002m);
        var session = await buyer.BeginAsync(seller, 2);
        var refunds = new List<ulong>();
        for (var n = 0; n <= ChannelLimits.RefundsPerWindow; n++)
        {
            var receipt = (await session.StreamAsync(ChannelLimits.MaxRefundedTokens + 10 + n, ahead: 1000, perVoucher: 1000)).Receipt!;
            var claim = new ChannelQuery
            {
                ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(new(receipt.ChannelId))),
                RequestId = receipt.RequestId,
                ReceivedMicro = 0,
            };
            refunds.Add(await ClaimAsync(claim));
            Assert.Equal(refunds[n], await ClaimAsync(claim));
        }

        // A token costs 100 micro-units, so that each claim counts as a whole refund.
        const ulong MaxRefund = ChannelLimits.MaxRefundedTokens * 100;
        Assert.Equal((MaxRefund, MaxRefund * ChannelLimits.RefundsPerWindow), (refunds[0], refunds[^1]));

        async Task<ulong> ClaimAsync(ChannelQuery query)
        {
            var reply = buyer.Get<IRpc>().CallUnaryAsync(seller.PeerId, Contracts.RpcMethods.ChannelStatus, query.ToByteArray(), TimeSpan.FromSeconds(30));
            return ChannelStanding.Parser.ParseFrom((await Network.RunAsync(reply)).Span).CallRefundsMicro;
        }
    }

    private async Task<Market> StartAsync(bool isRelayed)
    {
        var market = new Market(Network);
        await market.StartAsync(isRelayed);
        return market;
    }

    private async Task InjectAsync(Market market, Failure failure, List<Task<Order>> buying)
    {
        if (failure is not (Failure.None or Failure.ResetDuringRequest))
        {
            await Network.UntilAsync(() => market.Started + buying.Count(order => order.IsCompleted) >= buying.Count);
        }

        if (failure == Failure.SellerCrashDuringWork)
        {
            _hasSellerCrashed = true;
            await market.Seller.KillAsync();
            await market.Seller.StartAsync();
        }

        market.Release();
        await Network.PassAsync(TimeSpan.FromMilliseconds(300));
        if (failure == Failure.OutageDuringResponse)
        {
            market.Link.Cut();
            await Network.PassAsync(TimeSpan.FromMinutes(3));
        }

        if (failure is not (Failure.None or Failure.SellerCrashDuringWork))
        {
            market.Link.Reset();
            market.Link.Heal();
        }
    }

    /// <summary>Waits until each order costs what was delivered, and both ledgers agree.</summary>
    private async Task AssertSettledAsync(Market market, params Order[] orders)
    {
        var total = 0m;
        foreach (var order in orders)
        {
            var isMetered = order.Product is Product.Stream or Product.Model;
            Assert.True(order.Error is not null || order.Output == (isMetered ? new string('t', Market.Tokens) : market.Result), $"{order}");

            // A seller that crashes may have charged only a model's complete batches.
            var uncharged =
                _hasSellerCrashed && order is { Product: Product.Model, Error: not null } ? order.Output.Length % ModelRequestLimits.BatchTokens : 0;
            var due =
                !order.IsPaid ? 0
                : isMetered ? order.Output.Length * Market.TokenPrice
                : order.Error is null ? Trading.Price
                : 0;
            var (spent, _) = await Network.PollAsync(
                order.Session.GetBudgetAsync,
                budget => budget.Reserved == 0 && (budget.Spent == due || budget.Spent == due - (uncharged * Market.TokenPrice)),
                TimeSpan.FromMinutes(4),
                $"{order} costs {due}"
            );
            total += spent;
        }

        await Network.PollAsync(
            async () => (await market.Seller.GetBalanceAsync("peer:"), await market.Buyer.GetBalanceAsync("peer:")),
            debt => debt == (total, -total)
        );
        await Task.WhenAll(market.Buyer.AuditAsync(), market.Seller.AuditAsync());
    }
}
