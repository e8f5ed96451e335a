using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests the first payment between two full peers. A deposit of 5 shows that the voucher's opening was accepted.</summary>
[ThoroughClass]
public sealed class FirstVoucherTests : VirtualTimeTest
{
    [Theory]
    [AmountData(10, 5)]
    [AmountData(0.5, 0.5)]
    public async Task Concurrent_first_calls_share_one_channel_within_the_granted_credit(decimal limit, decimal deposit)
    {
        var (payer, payee, tool) = await Network.StartTradeAsync(areStrangers: true);
        await payee.CallAsync(new LedgerLimit(payer.Id, limit));
        var session = await payer.BeginAsync(payee);
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => session.BuyAsync()));

        var channel = Assert.Single(await payer.ListChannelsAsync());
        Assert.Equal((8, deposit, 0.008m), (tool.Served, channel.Deposit, channel.Accepted));
        await payer.AuditAsync();
    }
}
