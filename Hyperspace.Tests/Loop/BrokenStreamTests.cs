using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests two peer processes whose connection drops in the middle of a stream, without the payee noticing immediately.</summary>
public class BrokenStreamTests
{
    private const int Tokens = 200;
    private const int ReceivedTokens = 10;
    private const decimal ReceivedCost = 0.000015m;
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    [ThoroughFact]
    public async Task Broken_stream_is_not_charged_further_and_the_next_call_is_paid_immediately()
    {
        var streaming = new StreamingPair { HasProxy = true };
        await streaming.InitializeAsync();
        try
        {
            var (pair, session) = (streaming.Pair, await streaming.Pair.BeginAsync(1m));
            await BreakAsync(streaming, session);
            Assert.Equal(ReceivedCost, (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent);

            var called = await pair.InvokeAsync(session, 1);
            Assert.True(called!["ok"]!.GetValue<bool>(), called.ToJsonString());
            var streamed = await streaming.StreamAsync(session, Tokens, ahead: 64, perVoucher: 32, maxCost: 0.1m);
            Assert.True(streamed["ok"]!.GetValue<bool>(), streamed.ToJsonString());

            const decimal total = ReceivedCost + PaidPair.Price + (Tokens * 0.0000015m);
            Assert.Equal(total, (await pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>());
            Assert.Equal(
                (total, total),
                ((await PaidPair.ChannelAsync(pair.Payer, "payer")).Accepted, (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent)
            );
            await pair.UntilAsync("both ledgers agree", async () =>
                (await OwedAsync(pair.Payer, pair.Payee), await OwedAsync(pair.Payee, pair.Payer)) == (-total, total)
            );
        }
        finally
        {
            await streaming.DisposeAsync();
        }
    }

    /// <summary>
    /// Drops the connection during a stream. Returns once the payer has the stream's final cost and the payee has canceled the stream, although the tool had
    /// more tokens to send.
    /// </summary>
    private static async Task BreakAsync(StreamingPair streaming, string session)
    {
        var pair = streaming.Pair;
        using var gate = streaming.Tool.Close();
        var parameters = new JsonObject
        {
            // Exceeds the socket buffers. Otherwise, completion would be indistinguishable from cancellation.
            ["tokens"] = 1_000_000,
            ["padding"] = 1000,
            ["holdAt"] = ReceivedTokens,
        };
        var stream = streaming.StreamAsync(session, Tokens, ahead: 64, perVoucher: 32, maxCost: 0.1m, ("params", parameters));
        await pair.UntilAsync("the first tokens are paid", async () => (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent == ReceivedCost);
        pair.Proxy!.Cut();
        try
        {
            Assert.False((await stream)["ok"]!.GetValue<bool>());
        }
        catch (CommandException e) when (e.Code == "PAYMENT_PENDING")
        {
            // The status query to the payee timed out. The payer retries until the payee responds.
        }

        await pair.UntilAsync("the session has recorded the cost of the stream", async () =>
            (await pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>() == ReceivedCost
        );
        gate.Open();
        await streaming.Tool.Canceled.WaitAsync(Timeout);
    }

    private static async Task<decimal> OwedAsync(ChildPeer peer, ChildPeer other) =>
        Assert.Single((await peer.Api.CallAsync("ledger.balances", new JsonObject { ["prefix"] = "peer:" + other.PeerId }))!["balances"]!.AsArray())![
            "balance"
        ]!.GetValue<decimal>();
}
