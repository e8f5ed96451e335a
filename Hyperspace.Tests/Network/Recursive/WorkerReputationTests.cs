using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests what a buyer's ratings of some answers tell a stranger.</summary>
[ThoroughClass]
public sealed class WorkerReputationTests : VirtualTimeTest
{
    [Theory]
    [InlineData(0.0, -1)]
    [InlineData(null, 0)]
    [InlineData(1.0, 1)]
    [Nightly]
    public async Task Only_rated_answers_move_a_workers_reputation_at_both_buyers(double? reward, int direction)
    {
        var (first, seller, _) = await Network.StartTradeAsync(areStrangers: true);
        await using var worker = await TaskAgent.ServeAsync(seller, "sum", (_, _) => Task.FromResult<JsonNode?>(5), 0.001);
        await first.DiscoverAsync($"{seller.Id}/task.sum");
        for (var i = 1; i <= 20; i++)
        {
            var task = await RunAsync(first);
            if (i % 5 == 0 && reward is { } score)
            {
                await first.CallAsync(new RecursiveRate(task.TaskId, score));
            }
        }

        var second = await Network.StartAsync("second");
        await second.CallAsync(new NodeConnect(seller.Address));
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await second.DiscoverAsync($"{seller.Id}/task.sum");
        await RunAsync(second);

        Assert.Equal(0.5 + (direction / 3.0), (await first.CallAsync(new ReputationGet(seller.Id))).Reputation, tolerance: 0.01);
        Assert.Equal(direction, Math.Sign(Math.Round((await second.CallAsync(new ReputationGet(seller.Id))).Reputation - 0.5, 2)));

        async Task<TaskResult> RunAsync(TestPeer buyer)
        {
            var plan = new TaskPlan([new("sum", Tool: $"{seller.Id}/task.sum")]);
            var task = await buyer.CallAsync(new RecursiveRun(JsonSerializer.SerializeToElement("2+2"), Plan: plan, Budget: new(1), Audience: "public"));
            Assert.Null(task.Error);
            return task;
        }
    }
}
