using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests two peers whose connection drops in the middle of a stream, without the payee noticing immediately.</summary>
public class BrokenStreamTests
{
    private const int Tokens = 200;
    private const int ReceivedTokens = 10;
    private const decimal ReceivedCost = 0.000015m;

    [ThoroughFact]
    public async Task Broken_stream_is_not_charged_further_and_the_next_call_is_paid_immediately()
    {
        await using var network = TestNetwork.OnRealTime();
        var (payer, payee, _) = await network.StartTradeAsync();
        var (tool, session) = (await payee.SellTokensAsync(payer), await payer.BeginAsync(payee));
        using var gate = tool.Close();

        // Exceeds the socket buffers. Otherwise, completion would be indistinguishable from cancellation.
        var stream = session.StreamAsync(1_000_000, ahead: 64, perVoucher: 32, padding: 1000, holdAt: ReceivedTokens);
        await network.PollAsync(payee.SumChannelsAsync, sums => sums.Spent == ReceivedCost);
        network.GetLink(payer, payee).ResetDialers();
        try
        {
            Assert.False((await stream).Ok);
        }
        catch (CommandException e) when (e.Code == "PAYMENT_PENDING")
        {
            // The status query to the payee timed out. The payer retries until the payee responds.
        }

        await session.UntilSpentAsync(ReceivedCost);
        gate.Open();
        await tool.Canceled.WaitAsync(HangGuard.Timeout);
        Assert.Equal(ReceivedCost, (await payee.SumChannelsAsync()).Spent);

        await session.BuyAsync();
        var streamed = await session.StreamAsync(Tokens, ahead: 64, perVoucher: 32);
        Assert.True(streamed.Ok, streamed.Error);

        const decimal total = ReceivedCost + Trading.Price + (Tokens * 0.0000015m);
        Assert.Equal(total, (await session.GetBudgetAsync()).Spent);
        Assert.Equal((total, total), ((await payer.SumChannelsAsync()).Accepted, (await payee.SumChannelsAsync()).Spent));
        await network.UntilAsync(async () =>
            (await payer.GetBalanceAsync("peer:" + payee.Id), await payee.GetBalanceAsync("peer:" + payer.Id)) == (-total, total)
        );
    }
}
