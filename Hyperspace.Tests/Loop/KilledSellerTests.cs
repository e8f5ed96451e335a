using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Loop;

/// <summary>
/// Kills the seller's process before it responds to a paid call. After a restart, the buyer retries with the same request and voucher. One payment must yield
/// exactly one outcome.
/// </summary>
public class KilledSellerTests
{
    [Fact]
    public async Task Undelivered_result_is_returned_after_the_seller_is_killed_and_restarted()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        await pair.KillPayeeBeforeResponseAsync(session, 1, "once");
        await RestartAsync(pair);

        var answer = await pair.RepeatAsync(session, 1, "once");
        Assert.Equal((true, "served 1"), (answer["ok"]!.GetValue<bool>(), answer["content"]!.GetValue<string>()));
        Assert.Equal(PaidPair.Price, answer["cost"]!.GetValue<decimal>());
        Assert.Equal(1, pair.Tool.Served);
        await pair.UntilAsync("both sides have recorded exactly one payment", async () =>
            await BudgetAsync(pair, session) == (PaidPair.Price, 0m) && (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent == PaidPair.Price
        );
    }

    [ThoroughFact]
    public async Task Paid_result_is_returned_after_the_tool_becomes_free()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        await pair.KillPayeeBeforeResponseAsync(session, 1, "once");
        await RestartAsync(pair);
        await pair.Payee.Api.CallAsync("tool.price", new JsonObject { ["name"] = "count", ["price"] = 0 });

        var answer = await pair.RepeatAsync(session, 1, "once");
        Assert.Equal("served 1", answer["content"]?.GetValue<string>());
        Assert.Equal(1, pair.Tool.Served);
    }

    /// <summary>The tool's progress is unknown, so the tool is not run again and the call is refunded.</summary>
    [Fact]
    public async Task Call_interrupted_by_a_seller_crash_is_refunded_and_the_retry_reports_the_refund()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        using var gate = pair.Tool.Close();
        var first = pair.InvokeAsync(session, 1, key: "once");
        await gate.Reached;
        pair.Payee.Kill();
        await PaidPair.WaitForFailureAsync(first);
        await RestartAsync(pair);

        var answer = await pair.RepeatAsync(session, 1, "once");
        Assert.False(answer["ok"]!.GetValue<bool>());
        Assert.Contains("was refunded", answer["error"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal((0m, PaidPair.Price), (answer["cost"]!.GetValue<decimal>(), answer["refunded"]!.GetValue<decimal>()));
        await pair.UntilAsync("the payment is refunded on both sides", async () =>
            await BudgetAsync(pair, session) == (0m, 0m)
            && await PaidPair.RefundsAsync(pair.Payee, "payee", and: "spent") == PaidPair.Price
            && await PaidPair.RefundsAsync(pair.Payee, "payee") == PaidPair.Price
        );
    }

    private static async Task<(decimal Spent, decimal Reserved)> BudgetAsync(PaidPair pair, string session)
    {
        var budget = (await pair.SessionAsync(session))["budget"]!;
        return (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>());
    }

    private static async Task RestartAsync(PaidPair pair)
    {
        await pair.Payee.DisposeAsync();
        await pair.StartPayeeAsync();
        await pair.UntilAsync("the peers are connected", async () =>
        {
            await pair.Payer.Api.CallAsync("node.connect", new JsonObject { ["multiaddr"] = pair.Payee.Listen });
            return true;
        });
    }
}
