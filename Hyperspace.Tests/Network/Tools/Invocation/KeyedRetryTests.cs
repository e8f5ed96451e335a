using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests that the retry of a call with an idempotency key gets the result of exactly one run.</summary>
[ThoroughClass]
public sealed class KeyedRetryTests : VirtualTimeTest
{
    [Fact]
    public async Task Call_that_times_out_at_any_step_is_served_and_charged_once_on_retry()
    {
        var (payer, payee, tool) = await Network.StartTradeAsync();
        Network.GetLink(payer, payee).Delay = TimeSpan.FromSeconds(1);
        var session = await payer.BeginAsync(payee);
        int[] timeouts = [500, 1500, 2500, 3500, 4500, 5500];
        foreach (var timeout in timeouts)
        {
            // The payer does not know a new tool's price yet.
            var call = new ToolInvoke(await payee.OfferAsync(tool.Url, $"t{timeout}", Trading.Price), session.Id, MaxPrice: 1, IdempotencyKey: $"{timeout}");
            await payer.CallAsync(call with { TimeoutMs = timeout }).ErrorCodeAsync();
            Assert.Null(await payer.CallAsync(call).ErrorCodeAsync());
        }

        Assert.Equal((timeouts.Length, timeouts.Length * Trading.Price), (tool.Served, (await payee.SumChannelsAsync()).Spent));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Unpaid_call_to_a_tool_that_now_has_a_price_is_bought_only_if_it_never_ran(bool hasRun)
    {
        var (payer, payee, tool) = await Network.StartTradeAsync();
        var id = await payee.OfferAsync(tool.Url, "free", 0);
        await payer.DiscoverAsync(id);
        var call = new ToolInvoke(id, (await payer.BeginAsync(payee)).Id, MaxPrice: 1, IdempotencyKey: "k");
        await payer.CallAsync(call with { IdempotencyKey = null });
        Network.GetLink(payer, payee).Delay = TimeSpan.FromSeconds(1);

        await (hasRun ? Task.CompletedTask : payee.OfferAsync(tool.Url, "free", Trading.Price));
        Assert.Equal("TIMEOUT", await payer.CallAsync(call with { TimeoutMs = 1500 }).ErrorCodeAsync());
        await payee.OfferAsync(tool.Url, "free", Trading.Price);

        Assert.Equal("served 2", (await payer.CallAsync(call)).Content);
        Assert.Equal(hasRun ? 0 : Trading.Price, (await payee.SumChannelsAsync()).Spent);
    }
}
