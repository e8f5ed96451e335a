using System.Text.Json.Nodes;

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
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        if (point is not null)
        {
            pair.Payer.CrashAt(point);
        }

        using var gate = point is null ? pair.Tool.Close() : null;
        var call = pair.InvokeAsync(session, 1, key: "once");
        if (gate is not null)
        {
            await gate.Reached;
            pair.Payer.Kill();
        }

        // If the payment is persisted asynchronously, the first response may still arrive.
        using var timeout = new CancellationTokenSource(HangGuard.Timeout);
        Assert.Equal(137, await pair.Payer.WaitForExitAsync(timeout.Token));
        await Task.WhenAny(call);
        await RestartPayerAsync(pair);
        gate?.Open();

        JsonNode? answer = null;
        await pair.UntilAsync("the retried call returns a response", async () => (answer = await pair.InvokeAsync(session, 1, key: "once")) is not null);
        Assert.Equal((true, "served 1"), (answer!["ok"]!.GetValue<bool>(), answer["content"]!.GetValue<string>()));
        Assert.Equal(PaidPair.Price, answer["cost"]!.GetValue<decimal>());
        Assert.Equal(1, pair.Tool.Served);
        Assert.Equal(PaidPair.Price, (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent);

        // The trace step left by the crash is corrected. An unpaid step for the first attempt may precede it.
        var view = await pair.SessionAsync(session);
        Assert.Equal((PaidPair.Price, 0m), (view["budget"]!["spent"]!.GetValue<decimal>(), view["budget"]!["reserved"]!.GetValue<decimal>()));
        var step = Assert.Single(view["trace"]!.AsArray(), s => s!["cost"]!.GetValue<decimal>() > 0)!;
        Assert.Equal((true, "served 1"), (step["ok"]!.GetValue<bool>(), step["output"]!.GetValue<string>()));
    }

    [ThoroughFact]
    public async Task Retry_after_both_peers_restart_returns_the_cached_result_or_a_refund_and_never_pays_twice()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        var known = (await pair.InvokeAsync(session, 1, key: "known"))!["content"]!.GetValue<string>();
        using var gate = pair.Tool.Close();
        var call = pair.InvokeAsync(session, 2, key: "lost");
        await gate.Reached;
        pair.Payer.Kill();
        await Assert.ThrowsAnyAsync<Exception>(() => call);
        pair.Payee.Kill();
        await pair.Payee.DisposeAsync();
        gate.Open();
        await pair.StartPayeeAsync();
        await RestartPayerAsync(pair);

        Assert.Equal(known, (await pair.InvokeAsync(session, 1, key: "known"))!["content"]!.GetValue<string>());
        JsonNode? lost = null;
        await pair.UntilAsync("the interrupted call returns a response", async () => (lost = await pair.InvokeAsync(session, 2, key: "lost")) is not null);
        Assert.Equal((false, PaidPair.Price), (lost!["ok"]!.GetValue<bool>(), lost["refunded"]!.GetValue<decimal>()));
        Assert.InRange(pair.Tool.Served, 1, 2);

        // The provider lost the run when it restarted, so it refunds the call.
        await pair.UntilAsync("only the call that was served is paid", async () =>
            (await pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>() == PaidPair.Price
        );
    }

    [ThoroughFact]
    public async Task Call_that_fails_after_a_buyer_crash_is_refunded_without_reading_the_session()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        using var gate = pair.Tool.Close();
        var call = pair.InvokeAsync(session, 1, fail: "status");
        await gate.Reached;
        pair.Payer.Kill();
        await Assert.ThrowsAnyAsync<Exception>(() => call);
        await RestartPayerAsync(pair);
        gate.Open();

        await pair.UntilAsync("the provider has refunded the call", async () => await PaidPair.RefundsAsync(pair.Payee, "payee") == PaidPair.Price);
        await pair.UntilAsync("the buyer has recorded the refund", async () => await PaidPair.RefundsAsync(pair.Payer, "payer") == PaidPair.Price);
    }

    private static async Task RestartPayerAsync(PaidPair pair)
    {
        await pair.Payer.DisposeAsync();
        await pair.StartPayerAsync();
        await pair.UntilAsync("the peers are connected", async () =>
        {
            await pair.Payer.Api.CallAsync("node.connect", new JsonObject { ["multiaddr"] = pair.Payee.Listen });
            return true;
        });
    }
}
