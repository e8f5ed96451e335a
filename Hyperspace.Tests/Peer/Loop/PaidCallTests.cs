using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests the budget and the channel of paid calls.</summary>
[ThoroughClass]
public class PaidCallTests
{
    [Fact]
    public async Task Thousand_concurrent_calls_never_spend_or_reserve_more_than_the_budget()
    {
        await using var network = TestNetwork.OnRealTime();
        var (payer, payee, tool) = await network.StartTradeAsync();
        var session = await payer.BeginAsync(payee, 100 * Trading.Price);
        var calls = Task.Run(() => Task.WhenAll(Enumerable.Range(0, 1000).Select(_ => session.InvokeAsync().ErrorCodeAsync())));
        while (!calls.IsCompleted)
        {
            var budget = (await session.GetAsync()).Budget;
            Assert.InRange(budget.Spent + budget.Reserved, 0, budget.Max);
            Assert.Equal(budget.Max, budget.Spent + budget.Reserved + budget.Remaining);
        }

        Assert.Equal(new Dictionary<string, int> { ["ok"] = 100, ["BUDGET_EXCEEDED"] = 900 }, (await calls).CountBy(error => error ?? "ok").ToDictionary());
        Assert.Equal(100, tool.Served);
        Assert.Equal((100 * Trading.Price, 0m), await session.GetBudgetAsync());
        Assert.Equal(100 * Trading.Price, (await payee.SumChannelsAsync()).Spent);
    }
}
