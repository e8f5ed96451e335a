using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>
/// Kills the seller's process before it responds to a paid call. After a restart, the buyer retries with the same request and voucher. One payment must yield
/// exactly one outcome.
/// </summary>
[ThoroughClass]
public class KilledSellerTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Undelivered_result_is_returned_after_the_seller_is_killed_and_restarted(bool hasBecomeFree)
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var (payer, payee, tool) = await network.StartTradeAsync(process: "payee");
        var session = await payer.BeginAsync(payee);
        using var gate = tool.Close();

        // A process's first payment may take longer than a short deadline to reach the tool. The idempotency key ensures that retries pay only once.
        for (var timeoutMs = 1_000; !gate.IsReached; timeoutMs *= 2)
        {
            Assert.True(timeoutMs < HangGuard.Milliseconds, "The call did not reach the tool.");
            Assert.NotNull(await session.InvokeAsync(1, "once", timeoutMs: timeoutMs).ErrorCodeAsync());
        }

        payee.Child!.CrashAt("payee.delivered");
        gate.Open();
        await payee.WaitForCrashAsync();
        await payee.StartAsync();
        await payer.ReconnectAsync(payee);
        if (hasBecomeFree)
        {
            await payee.CallAsync(new ToolPrice("count", 0));
        }

        var answer = await session.RepeatAsync(1, "once");
        Assert.Equal((true, "served 1", Trading.Price, 1), (answer.Ok, answer.Content, answer.Cost, tool.Served));
        await session.UntilSpentAsync(Trading.Price);
        await network.PollAsync(payee.SumChannelsAsync, sums => sums.Spent == Trading.Price);
    }
}
