using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests a streaming tool between two peer processes. Tokens are paid for in advance, and both sides must record the same cost.</summary>
public sealed class StreamedCallTests(StreamingPair streaming) : IClassFixture<StreamingPair>
{
    private readonly PaidPair _pair = streaming.Pair;

    [Fact]
    public async Task Stream_cost_is_rounded_once_and_matches_on_both_sides()
    {
        var (session, before) = (await _pair.BeginAsync(1m), await SpentAsync());
        foreach (
            var (tokens, ahead, perVoucher, cost) in ((int, int, int, decimal)[])[(1, 64, 32, 0.000002m), (501, 64, 32, 0.000752m), (300, 16, 1, 0.00045m)]
        )
        {
            var result = await streaming.StreamAsync(session, tokens, ahead, perVoucher, 0.1m);
            Assert.True(result["ok"]!.GetValue<bool>(), result.ToJsonString());
            Assert.Equal(string.Concat(Enumerable.Range(0, tokens).Select(i => $"t{i} ")), result["content"]!.GetValue<string>());
            Assert.Equal((tokens, cost), (result["tokens"]!.GetValue<int>(), result["cost"]!.GetValue<decimal>()));
        }

        const decimal total = 0.000002m + 0.000752m + 0.00045m;
        var budget = (await _pair.SessionAsync(session))["budget"]!;
        Assert.Equal((total, 0m), (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>()));
        var (accepted, _, inFlight) = await PaidPair.ChannelAsync(_pair.Payer, "payer");
        Assert.Equal((total, total, false), (await SpentAsync() - before, accepted - before, inFlight));
    }

    [Fact]
    public async Task Stream_ends_at_its_cost_limit_and_applies_backpressure_to_the_tool()
    {
        const int Endless = 1_000_000;
        var session = await _pair.BeginAsync(1m);
        var result = await streaming.StreamAsync(session, tokens: Endless, ahead: 20, perVoucher: 10, maxCost: 0.00015m, padding: 1000);
        Assert.False(result["ok"]!.GetValue<bool>());
        Assert.Contains("BUDGET_EXCEEDED", result["error"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal((100, 0.00015m), (result["tokens"]!.GetValue<int>(), result["cost"]!.GetValue<decimal>()));
        // The tool sends only enough to fill the socket buffers, not the full gigabyte.
        Assert.InRange(streaming.Tool.GetSentCount(Endless), 100, 100_000);
        Assert.Equal(0.00015m, (await _pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>());

        // The channel's remaining balance is available for the next payment.
        Assert.True((await streaming.StreamAsync(session, 10, 64, 32, 0.1m))["ok"]!.GetValue<bool>());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(50)]
    public async Task Failed_stream_is_charged_only_for_the_tokens_received(int cutAfter)
    {
        var (session, before) = (await _pair.BeginAsync(1m), await SpentAsync());
        var result = await streaming.StreamAsync(session, tokens: 100, ahead: 64, perVoucher: 32, maxCost: 0.1m, cutAfter: cutAfter);
        Assert.False(result["ok"]!.GetValue<bool>());

        // Tokens that were in transit from the tool when the stream broke are not received.
        var tokens = result["tokens"]!.GetValue<int>();
        Assert.InRange(tokens, 0, cutAfter);
        var cost = Math.Ceiling(tokens * 1.5m) / 1_000_000;
        Assert.Equal(cost, result["cost"]!.GetValue<decimal>());
        Assert.Equal(cost, (await _pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>());
        Assert.Equal(cost, await SpentAsync() - before);
    }

    [ThoroughFact]
    public async Task Stream_priced_above_its_quote_is_not_paid_even_after_a_restart()
    {
        var id = await streaming.OfferAsync("tell-repriced", perTokens: 2);
        await streaming.UntilFoundAsync("tell-repriced");
        await _pair.Payer.DisposeAsync();
        await _pair.StartPayerAsync();
        var session = await _pair.BeginAsync(1m);
        Assert.True((await streaming.StreamAsync(session, 10, 20, 10, 0.1m, ("toolId", id)))["ok"]!.GetValue<bool>());

        await streaming.OfferAsync("tell-repriced", perTokens: 1);
        var refused = await Assert.ThrowsAsync<CommandException>(() => streaming.StreamAsync(session, 10, 20, 10, 0.1m, ("toolId", id)));
        Assert.Equal("PRICE_CHANGED", refused.Code);
        Assert.Contains(
            "now costs 0.000003 USDC per token, but its last quoted or paid price was 0.000003 USDC per 2 tokens",
            refused.Message,
            StringComparison.Ordinal
        );
        refused = await Assert.ThrowsAsync<CommandException>(() => streaming.StreamAsync(session, 10, 20, 10, 0.1m, ("toolId", id), ("maxPrice", 0.000003m)));
        Assert.Equal("INVALID_PARAMS", refused.Code);
        Assert.Equal(0.000015m, (await _pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>());

        var repriced = await streaming.StreamAsync(session, 10, 20, 10, 0.1m, ("toolId", id), ("maxPrice", 0.000003m), ("perTokens", 1));
        Assert.Equal(0.00003m, repriced["cost"]!.GetValue<decimal>());
    }

    [ThoroughFact]
    public async Task Provider_killed_during_a_stream_is_paid_only_the_amount_in_its_journal()
    {
        var (session, before) = (await _pair.BeginAsync(1m), await SpentAsync());
        var stream = streaming.StreamAsync(session, tokens: 200_000, ahead: 20, perVoucher: 10, maxCost: 0.5m);
        await _pair.UntilAsync("tokens flow beyond the first vouchers", async () => await SpentAsync() - before > 0.0003m);
        _pair.Payee.Kill();
        await _pair.Payee.DisposeAsync();
        await _pair.StartPayeeAsync();
        try
        {
            Assert.False((await stream)["ok"]!.GetValue<bool>());
        }
        catch (CommandException)
        {
            // PAYMENT_PENDING: the status query to the payee timed out. The payer retries until the payee responds.
        }

        await _pair.UntilAsync("the session has recorded the cost of the stream", async () =>
            (await _pair.SessionAsync(session))["budget"]!["reserved"]!.GetValue<decimal>() == 0
        );
        Assert.Equal(await SpentAsync() - before, (await _pair.SessionAsync(session))["budget"]!["spent"]!.GetValue<decimal>());

        // Receipts were issued with the vouchers, so the provider can be rated for the incomplete stream.
        var rated = await _pair.Payer.Api.CallAsync("reputation.rate", new JsonObject { ["sessionId"] = session, ["value"] = -1 });
        Assert.Equal((_pair.Payee.PeerId, 1), (rated!["peers"]![0]!.GetValue<string>(), rated["gossiped"]!.GetValue<int>()));
    }

    /// <summary>Returns the amount that the payee has recorded as spent, across all tests so far.</summary>
    private async Task<decimal> SpentAsync() => (await PaidPair.ChannelAsync(_pair.Payee, "payee")).Spent;
}
