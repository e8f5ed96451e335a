using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests that a paid call whose response was lost in a crash is not paid again when it is retried with its idempotency key.</summary>
public class RepeatedPaymentTests
{
    /// <summary>The points at which the buyer is killed. Null kills the buyer while the tool runs.</summary>
    public static TheoryData<string?> Points => [.. Thorough.Of<string?[]>([null, "payer.voucher-issued", "payer.reporting", "payer.resolved"], [null])];

    [ThoroughTheory]
    [MemberData(nameof(Points))]
    public async Task Retry_after_a_buyer_crash_returns_the_result_with_one_payment_and_one_run(string? point)
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var (payer, payee, tool) = await network.StartTradeAsync(process: "payer");
        var session = await payer.BeginAsync(payee);
        if (point is not null)
        {
            payer.Child!.CrashAt(point);
        }

        using var gate = point is null ? tool.Close() : null;
        var call = session.InvokeAsync(1, "once");
        if (gate is not null)
        {
            await gate.Reached;
            payer.Child!.Kill();
        }

        // If the payment is persisted asynchronously, the first response may still arrive.
        await payer.WaitForCrashAsync();
        await Task.WhenAny(call);
        await payer.StartAsync();
        await payer.ReconnectAsync(payee);
        gate?.Open();

        var answer = await session.RepeatAsync(1, "once");
        Assert.Equal((true, "served 1", Trading.Price, 1), (answer.Ok, answer.Content, answer.Cost, tool.Served));
        Assert.Equal(Trading.Price, (await payee.SumChannelsAsync()).Spent);

        // The trace step left by the crash is corrected. An unpaid step for the first attempt may precede it.
        Assert.Equal((Trading.Price, 0m), await session.GetBudgetAsync());
        var step = Assert.Single((await session.GetAsync()).Trace, s => s.Cost > 0);
        Assert.Equal((true, "served 1"), (step.Ok, step.Output?.GetString()));
    }
}
