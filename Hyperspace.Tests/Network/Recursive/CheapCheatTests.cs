using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Client.Api;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that strangers which are too cheap to have a rival cannot outrun their ratings.</summary>
public sealed class CheapCheatTests(ITestOutputHelper output) : MarketTest
{
    [Theory]
    [InlineData(2, 200, 0.1)]
    [InlineData(2, 200, 1.5)]
    [InlineData(1, 200, 0.1)]
    [InlineData(2, 400, 0.1)]
    [InlineData(6, 10, 0.1)]
    [InlineData(2, 200, 0.1, 8)]
    [InlineData(2, 200, 0.1, 25)]
    public async Task Cheats_give_at_most_half_of_the_answers(int cheats, int priceMicro, double ratingSeconds, double workSeconds = 0.5)
    {
        await StartAsync(1 + cheats);
        Session = (await Caller.CallAsync(new StateBegin(0.5m))).Id;
        await ServeAsync(1, (_, _) => WorkAsync(workSeconds));
        for (var peer = 2; peer <= 1 + cheats; peer++)
        {
            await ServeAsync(peer, (_, _) => Task.FromResult<JsonNode?>("wrong"), priceMicro / 1e6m);
        }

        var answers = await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 40).Select(RunAndRateAsync)));

        var wrong = answers.Count(answer => answer != "done");
        output.WriteLine($"{wrong} of 40 answers are wrong.");
        Assert.InRange(wrong, 0, 20);

        async Task<string> RunAndRateAsync(int item)
        {
            var tasks = await RunAllAsync([item]);
            await Task.Delay(ratingSeconds * Second, Network.Time);
            await RateAsync(tasks);
            return $"{tasks[0]["output"]}";
        }
    }

    [Fact]
    public async Task Expensive_stranger_earns_nothing_and_delays_only_the_first_round_of_an_unrated_worker()
    {
        await StartAsync(2);
        await ServeAsync(1);
        var expensive = await ServeAsync(2, price: 10 * Price);

        Assert.InRange(await TimeAsync(1 + 2 + 4), 3, 3.5 + QueueLimits.FirstRoundTimeout.TotalSeconds);
        Assert.InRange(await TimeAsync(8), 2, 2.5);
        Assert.Empty(expensive.Tasks);
    }
}
