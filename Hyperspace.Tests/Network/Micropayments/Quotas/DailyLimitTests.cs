using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Micropayments.Quotas;

/// <summary>Tests the daily spending limit between full peers.</summary>
[ThoroughClass]
public class DailyLimitTests : VirtualTimeTest
{
    private const string Exceeded = ErrorCodes.DailyLimitExceeded;

    [Fact]
    public async Task Calls_streams_and_direct_payments_share_the_limit_and_only_amounts_paid_count()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync(areStrangers: true, payer: options => options with { DailyLimitMicro = 20_000 });
        await seller.SellTokensAsync(buyer, Trading.Price, perTokens: 1);
        var session = await buyer.BeginAsync(seller);
        var channel = await buyer.OpenChannelAsync(seller, 5);
        await buyer.PayAsync(channel, 0.003m);
        Assert.Equal(ErrorCodes.ToolFailed, await session.InvokeAsync(fail: "broken").ErrorCodeAsync());
        Assert.Null(await session.StreamAsync(2).ErrorCodeAsync());
        await UntilSpentAsync(0.005m);

        Assert.Equal(Exceeded, await buyer.PayAsync(channel, 0.016m).ErrorCodeAsync());
        Assert.Equal(Exceeded, await session.StreamAsync(100).ErrorCodeAsync());
        var charged = (await seller.SumChannelsAsync()).Spent;
        Assert.InRange(charged, 0.005m, 0.02m);
        await UntilSpentAsync(charged);

        var errors = await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => session.InvokeAsync().ErrorCodeAsync()));
        Assert.Equal(30 - tool.Served, errors.Count(code => code == Exceeded));
        Assert.Equal((0.02m, (0.017m, 0m)), ((await seller.SumChannelsAsync()).Spent, await session.GetBudgetAsync()));

        Task UntilSpentAsync(decimal amount) => Network.PollAsync(() => buyer.CallAsync(new LedgerToday()), today => today.Spent == amount);
    }

    [Fact]
    public async Task Limit_survives_a_crash()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync(payer: options => options with { DailyLimitMicro = 3_000 });
        await (await buyer.BeginAsync(seller)).BuyAsync(2);
        await buyer.KillAsync();
        await buyer.StartAsync();

        var session = await buyer.BeginAsync(seller);
        await session.RepeatAsync(3, "third");
        Assert.Equal(Exceeded, (await Assert.ThrowsAsync<CommandException>(() => session.InvokeAsync(4))).Code);
        Assert.Equal(3, tool.Served);
    }
}
