using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests a worker with two processes, of which one throws immediately.</summary>
[ThoroughClass]
public sealed class BrokenProcessTests(ITestOutputHelper output) : VirtualTimeTest
{
    private bool _isRepaired;

    [Theory]
    [InlineData(60, 8, 8, 1, false)]
    [InlineData(60, 8, 8, 1, true)]
    [InlineData(60, 100, 100, 1, false)]
    [InlineData(60, 100, 2, 1, true)]
    [InlineData(1, 8, 8, 1, false)]
    [InlineData(3, 1, 1, 30, false)]
    [Nightly]
    public async Task Batches_finish_beside_a_broken_process(int count, int brokenSlots, int healthySlots, int seconds, bool areStrangers)
    {
        var (buyer, seller, _) = await Network.StartTradeAsync(areStrangers: areStrangers);
        await using var broken = await TaskAgent.ServeAsync(seller, "sum", FailAsync, 0.0001, brokenSlots);
        await using var healthy = await TaskAgent.ServeAsync(seller, "sum", (_, _) => WorkAsync(seconds), 0.0001, healthySlots);
        await buyer.DiscoverAsync($"{seller.Id}/task.sum");

        for (var batch = 0; batch < 2; batch++)
        {
            var started = Network.Time.GetTimestamp();
            Assert.All(await RunAsync(buyer, count), task => Assert.Null(task.Error));
            output.WriteLine($"{Network.Time.GetElapsedTime(started).TotalSeconds:F1} s, {broken.Tasks.Count} failures so far");
        }

        Assert.NotEmpty(broken.Tasks);
    }

    [Fact]
    public async Task Retry_prefers_the_process_that_has_succeeded_to_untried_ones()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        await using var healthy = await TaskAgent.ServeAsync(seller, "sum", (_, _) => WorkAsync(60), 0, 2);
        await RunAsync(buyer, 1);
        await using var first = await TaskAgent.ServeAsync(seller, "sum", FailAsync);
        await using var second = await TaskAgent.ServeAsync(seller, "sum", FailAsync);
        await using var third = await TaskAgent.ServeAsync(seller, "sum", FailAsync);

        Assert.All(await RunAsync(buyer, 2), task => Assert.Null(task.Error));
    }

    [Fact]
    public async Task Repaired_process_returns_although_the_other_stays_busy()
    {
        var (buyer, seller, _) = await Network.StartTradeAsync();
        await using var busy = await TaskAgent.ServeAsync(seller, "sum", (_, _) => Task.FromResult<JsonNode?>(null));
        await using var broken = await TaskAgent.ServeAsync(seller, "sum", FailAsync);
        await buyer.CallAsync(new RecursiveRun(ApiJson.From("long"), "sum", Wait: false));
        await Network.UntilAsync(() => !busy.Tasks.IsEmpty);
        var task = await buyer.CallAsync(new RecursiveRun(ApiJson.From("short"), "sum", Wait: false));
        await Network.PassAsync(TimeSpan.FromMinutes(4));
        Assert.Equal(2, broken.Tasks.Count);

        _isRepaired = true;
        await Network.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Equal("completed", (await buyer.CallAsync(new RecursiveGet(task.TaskId))).Status);
    }

    private async Task<TaskResult[]> RunAsync(TestPeer buyer, int count)
    {
        var session = await buyer.CallAsync(new StateBegin(1m));
        var runs = Enumerable.Range(0, count).Select(i => new RecursiveRun(ApiJson.From($"item {i}"), "sum", SessionId: session.Id, Audience: "public"));
        return await Network.RunAsync(Task.WhenAll(runs.Select(run => buyer.Api.CallAsync(run))));
    }

    private Task<JsonNode?> FailAsync(TaskAgent agent, JsonNode task) => _isRepaired ? WorkAsync(1) : throw new IOException("The key is missing.");

    private async Task<JsonNode?> WorkAsync(int seconds)
    {
        await Task.Delay(TimeSpan.FromSeconds(seconds), Network.Time);
        return "done";
    }
}
