using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests a streaming tool between two peers. Tokens are paid for in advance, and both sides must record the same cost.</summary>
public sealed class StreamedCallTests : RealTimeTest
{
    private TestPeer _payer = null!;
    private TestPeer _payee = null!;
    private StreamingTool _tool = null!;
    private BuyerSession _session = null!;

    public override async Task InitializeAsync()
    {
        (_payer, _payee, _) = await Network.StartTradeAsync();
        (_tool, _session) = (await _payee.SellTokensAsync(_payer), await _payer.BeginAsync(_payee));
    }

    [Fact]
    public async Task Stream_cost_is_rounded_once_and_matches_on_both_sides()
    {
        foreach (
            var (tokens, ahead, perVoucher, cost) in ((int, int, int, decimal)[])[(1, 64, 32, 0.000002m), (501, 64, 32, 0.000752m), (300, 16, 1, 0.00045m)]
        )
        {
            var result = await _session.StreamAsync(tokens, ahead, perVoucher, 0.1m);
            Assert.True(result.Ok, result.Error);
            Assert.Equal(string.Concat(Enumerable.Range(0, tokens).Select(i => $"t{i} ")), result.Content);
            Assert.Equal((tokens, cost), (result.Tokens, result.Cost));
        }

        const decimal total = 0.000002m + 0.000752m + 0.00045m;
        Assert.Equal((total, 0m), await _session.GetBudgetAsync());
        var paid = await _payer.SumChannelsAsync();
        Assert.Equal((total, total, false), (await SpentAsync(), paid.Accepted, paid.InFlight));
    }

    [Fact]
    public async Task Stream_ends_at_its_cost_limit_and_applies_backpressure_to_the_tool()
    {
        const int Endless = 1_000_000;
        var result = await _session.StreamAsync(tokens: Endless, ahead: 20, perVoucher: 10, maxCost: 0.00015m, padding: 1000);
        Assert.False(result.Ok);
        Assert.Contains("BUDGET_EXCEEDED", result.Error, StringComparison.Ordinal);
        Assert.Equal((100, 0.00015m), (result.Tokens, result.Cost));
        // The tool sends only enough to fill the socket buffers, not the full gigabyte.
        Assert.InRange(_tool.GetSentCount(Endless), 100, 100_000);
        Assert.Equal(0.00015m, (await _session.GetBudgetAsync()).Spent);

        // The channel's remaining balance is available for the next payment.
        Assert.True((await _session.StreamAsync(10, 64, 32, 0.1m)).Ok);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(50)]
    public async Task Failed_stream_is_charged_only_for_the_tokens_received(int cutAfter)
    {
        var result = await _session.StreamAsync(tokens: 100, ahead: 64, perVoucher: 32, maxCost: 0.1m, cutAfter: cutAfter);
        Assert.False(result.Ok);

        // Tokens that were in transit from the tool when the stream broke are not received.
        var tokens = result.Tokens;
        Assert.InRange(tokens, 0, cutAfter);
        var cost = Math.Ceiling(tokens * 1.5m) / 1_000_000;
        Assert.Equal(cost, result.Cost);
        Assert.Equal(cost, (await _session.GetBudgetAsync()).Spent);
        Assert.Equal(cost, await SpentAsync());
    }

    [ThoroughFact]
    public async Task Stream_priced_above_its_quote_is_not_paid_even_after_a_restart()
    {
        await _payer.RestartAsync();
        Assert.True((await _session.StreamAsync(10, 20, 10, 0.1m)).Ok);

        await _payee.OfferAsync(_tool.Url, "tell", Trading.TwoTokenPrice, perTokens: 1);
        var refused = await Assert.ThrowsAsync<CommandException>(() => _session.StreamAsync(10, 20, 10, 0.1m));
        Assert.Equal("PRICE_CHANGED", refused.Code);
        Assert.Contains(
            "now costs 0.000003 USDC per token, but its last quoted or paid price was 0.000003 USDC per 2 tokens",
            refused.Message,
            StringComparison.Ordinal
        );
        refused = await Assert.ThrowsAsync<CommandException>(() => _session.StreamAsync(10, 20, 10, 0.1m, maxPrice: 0.000003m));
        Assert.Equal("INVALID_PARAMS", refused.Code);
        Assert.Equal(0.000015m, (await _session.GetBudgetAsync()).Spent);

        var repriced = await _session.StreamAsync(10, 20, 10, 0.1m, maxPrice: 0.000003m, perTokens: 1);
        Assert.Equal(0.00003m, repriced.Cost);
    }

    [ThoroughFact]
    public async Task Provider_killed_during_a_stream_is_paid_only_the_amount_in_its_journal()
    {
        var stream = _session.StreamAsync(tokens: 200_000, ahead: 20, perVoucher: 10, maxCost: 0.5m);
        await Network.UntilAsync(async () => await SpentAsync() > 0.0003m);
        await _payee.KillAsync();
        await _payee.StartAsync();
        Assert.NotNull(await stream.ErrorCodeAsync());

        await Network.UntilAsync(async () => (await _session.GetBudgetAsync()).Reserved == 0);
        Assert.Equal(await SpentAsync(), (await _session.GetBudgetAsync()).Spent);

        // Receipts were issued with the vouchers, so the provider can be rated for the incomplete stream.
        var rated = await _payer.CallAsync(new ReputationRate(-1, SessionId: _session.Id));
        Assert.Equal((_payee.Id, 1), (rated.Peers[0], rated.Gossiped));
    }

    private async Task<decimal> SpentAsync() => (await _payee.SumChannelsAsync()).Spent;
}
