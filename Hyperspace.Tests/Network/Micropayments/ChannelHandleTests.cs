using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Micropayments;

/// <summary>Tests that callers who open a channel to the same payee each own their budget and their close.</summary>
public sealed class ChannelHandleTests : VirtualTimeTest
{
    [Fact]
    public async Task Handle_keeps_its_own_budget_through_concurrent_payments_and_a_crash_and_closes_alone()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        var handles = await Task.WhenAll(buyer.OpenChannelAsync(seller, 0.01m), buyer.OpenChannelAsync(seller, 0.05m));
        var (small, large) = (handles[0], handles[1]);
        var errors = await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => buyer.PayAsync(small, 0.003m).ErrorCodeAsync()));
        Assert.Equal((3, 7), (errors.Count(code => code is null), errors.Count(code => code == ErrorCodes.PaymentOverDeposit)));

        await buyer.KillAsync();
        await buyer.StartAsync();
        await buyer.ConnectAsync(seller);
        Assert.Equal(ErrorCodes.PaymentOverDeposit, await buyer.PayAsync(small, 0.003m).ErrorCodeAsync());
        await buyer.CallAsync(new MicropaymentsChannelTopUp(small, 0.004m));
        await buyer.PayAsync(small, 0.003m);
        var closed = await buyer.CallAsync(new MicropaymentsChannelClose(small));
        Assert.Equal(("closed", 0.012m, 0.002m), (closed.Phase, closed.OnCredit, closed.Refunded));
        Assert.Null(closed.Settled);
        Assert.Equal(ErrorCodes.ChannelNotFound, await buyer.PayAsync(small, 0.001m).ErrorCodeAsync());

        await (await buyer.BeginAsync(seller)).BuyAsync();
        await buyer.PayAsync(large, 0.05m);
        Assert.Equal(0.062m + Trading.Price, (await seller.CallAsync(new MicropaymentsChannelGet(large))).Spent);
        await Task.WhenAll(buyer.AuditAsync(), seller.AuditAsync());
    }

    [Fact]
    public async Task Small_budget_of_a_handle_does_not_limit_the_streams_of_a_tool()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync(areStrangers: true);
        await seller.SellTokensAsync(buyer, Trading.Price, perTokens: 1);
        var handle = await buyer.OpenChannelAsync(seller, 20 * Trading.Price);
        var session = await buyer.BeginAsync(seller);
        await Task.WhenAll(session.StreamAsync(40), session.StreamAsync(41));
        await buyer.PayAsync(handle, 20 * Trading.Price);
        Assert.Equal(101 * Trading.Price, (await seller.SumChannelsAsync()).Spent);
    }

    [Fact]
    public async Task Repeated_open_returns_its_handle_and_unused_budgets_hold_no_credit_and_end_with_the_channel()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync(areStrangers: true);
        await (await buyer.BeginAsync(seller)).BuyAsync();
        var opens = Enumerable.Range(0, 40).Select(i => buyer.CallAsync(new MicropaymentsChannelOpen(seller.Id, 5m, IdempotencyKey: $"stream{i / 2}")));
        var handles = (await Task.WhenAll(opens)).Select(handle => handle.ChannelId!).Distinct().ToList();
        Assert.Equal(20, handles.Count);
        await Task.WhenAll(handles.Select(handle => buyer.PayAsync(handle, 0.001m)));

        await buyer.CallAsync(new MicropaymentsChannelClose(Assert.Single(await buyer.ListChannelsAsync()).ChannelId!));
        await buyer.OpenChannelAsync(seller, 1);
        Assert.Equal(ErrorCodes.ChannelNotFound, await buyer.PayAsync(handles[0], 0.001m).ErrorCodeAsync());
        Assert.Equal("closed", (await buyer.CallAsync(new MicropaymentsChannelGet(handles[0]))).Phase);
    }
}
