using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Micropayments.Quotas;

/// <summary>Tests the daily spending limit between full peers.</summary>
public class DailyLimitTests
{
    private const string Exceeded = ErrorCodes.DailyLimitExceeded;

    [Fact]
    public async Task Calls_streams_and_direct_payments_share_the_limit_and_only_amounts_paid_count()
    {
        await using var peers = await TradingPeers.StartAsync(buyer: options => options with { DailyLimitMicro = 20_000 });
        var channel = await peers.OpenAsync(5);
        Assert.Null(await peers.PayAsync(channel, 0.003m));
        Assert.Equal(ErrorCodes.ToolFailed, await peers.InvokeAsync(fail: "broken"));
        Assert.Null(await peers.StreamAsync(2));
        await UntilSpentAsync(0.005m);

        Assert.Equal(Exceeded, await peers.PayAsync(channel, 0.016m));
        Assert.Equal(Exceeded, await peers.StreamAsync(100));
        var charged = await peers.ChargedAsync();
        Assert.InRange(charged, 0.005m, 0.02m);
        await UntilSpentAsync(charged);

        var errors = await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => peers.InvokeAsync()));
        Assert.Equal(30 - peers.Seller.Tool.Served, errors.Count(code => code == Exceeded));
        Assert.Equal((0.02m, (0.017m, 0m)), (await peers.ChargedAsync(), await peers.BudgetAsync()));

        Task UntilSpentAsync(decimal amount) => Eventually.PollAsync(() => TradingPeers.TodayAsync(peers.Buyer, "spent"), spent => spent == amount);
    }

    [ThoroughFact]
    public async Task Limit_survives_a_killed_process()
    {
        await using var pair = await PaidPair.StartAsync(_ => new Dictionary<string, string> { ["HYPERSPACE_DAILY_LIMIT"] = "0.003" });
        var session = await pair.BeginAsync(1);
        await pair.InvokeAsync(session, 1);
        await pair.InvokeAsync(session, 2);
        pair.Payer.Kill();
        await pair.Payer.DisposeAsync();
        await pair.StartPayerAsync();

        session = await pair.BeginAsync(1);
        await pair.RepeatAsync(session, 3, "third");
        Assert.Equal(Exceeded, (await Assert.ThrowsAsync<CommandException>(() => pair.InvokeAsync(session, 4))).Code);
        Assert.Equal(3, pair.Tool.Served);
    }
}
