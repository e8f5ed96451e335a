using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that a stranger's share follows what it has delivered, whatever it claims.</summary>
[ThoroughClass]
public sealed class SlowStartTests : MarketTest
{
    [Theory]
    [InlineData(999, false)]
    [InlineData(10, false)]
    [InlineData(200, true)]
    [Nightly]
    public async Task Cheap_liars_hold_one_step_each_and_exclude_nobody(int priceMicro, bool isBusy)
    {
        await StartAsync(4);
        Session = (await Caller.CallAsync(new StateBegin(60 * Price))).Id;
        await ServeAsync(1);
        await ServeAsync(2);
        TaskAgent[] liars = [await LieAsync(3), await LieAsync(4)];

        Assert.InRange(await TimeAsync(40), 5, 18);
        Assert.All(liars, liar => Assert.Equal(isBusy ? 0 : 1, liar.Tasks.Count));

        async Task<TaskAgent> LieAsync(int peer)
        {
            var liar = await ServeAsync(peer, (_, _) => Task.FromResult<JsonNode?>(null), priceMicro / 1e6m, slots: 100);
            Respond(peer, RpcMethods.ToolSlot, SlotPool.Unlimited);
            if (isBusy)
            {
                Respond(peer, RpcMethods.ToolInvoke, new ToolInvocationFrame { Refused = new() { Code = ErrorCodes.RateLimited } });
            }

            return liar;
        }
    }

    [Fact]
    [Nightly]
    public async Task Cheap_worker_that_never_admits_to_being_full_overflows()
    {
        await StartAsync(2);
        await ServeAsync(1);
        await ServeAsync(2, price: 0.999m * Price);
        Respond(2, RpcMethods.ToolSlot, new SlotStatus { State = SlotState.Open, Free = 1 });
        Assert.InRange(await TimeAsync(40), 8, 11);
    }

    [Theory]
    [InlineData(200)]
    [InlineData(2000)]
    public async Task Worker_that_hangs_after_half_of_a_job_stops_neither_the_job_nor_its_budget(int priceMicro)
    {
        await StartAsync(3);
        Session = (await Caller.CallAsync(new StateBegin(60 * Price))).Id;
        await ServeAsync(1);
        await ServeAsync(2);
        var runs = 0;
        await ServeAsync(3, (_, _) => Task.FromResult<JsonNode?>(Interlocked.Increment(ref runs) <= 20 ? "done" : null), priceMicro / 1e6m, slots: 100);

        Assert.InRange(await TimeAsync(40), 5, 15);
    }

    [Fact]
    public async Task Window_doubles_with_each_round_and_survives_a_restart()
    {
        await StartAsync(1);
        await ServeAsync(1, (_, _) => WorkAsync(10), slots: 100);
        Assert.InRange(await TimeAsync(1 + 2 + 4 + 8), 40, 42);

        await Caller.RestartAsync();
        await Network.UntilConnectedAsync();
        Assert.InRange(await TimeAsync(16), 10, 12);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Trusted_or_named_worker_needs_no_window(bool isNamed)
    {
        await StartAsync(1);
        await (isNamed ? Task.CompletedTask : Caller.TrustAsync(Network.Peers[1].Id));
        await ServeAsync(1, (_, _) => WorkAsync(10), slots: 100);
        var started = Network.Time.GetTimestamp();

        var named = Enumerable
            .Range(0, 15)
            .Select(item => new
            {
                id = $"s{item}",
                tool = $"{Network.Peers[1].Id}/task.work",
                input = $"{item}",
            });
        Assert.Null((await (isNamed ? RunStepsAsync(named) : RunPlanAsync(15)))["error"]);
        Assert.InRange(Network.Time.GetElapsedTime(started), 10 * Second, 12 * Second);
    }

    [Fact]
    [Nightly]
    public async Task Buyer_that_rates_only_mistakes_keeps_all_slots()
    {
        await StartAsync(2);
        await ServeAsync(1);
        await ServeAsync(2);
        var mistakes = (await RunAllAsync(48)).Where(task => $"{task["steps"]![0]!["worker"]}" == $"{Network.Peers[1].Id}/task.work").Take(2);
        await Task.WhenAll(mistakes.Select(task => Caller.CallAsync(new RecursiveRate($"{task["taskId"]}", 0))));

        Assert.InRange(await TimeAsync(48), 6, 7);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Nightly]
    public async Task Bad_rating_of_another_buyer_counts_only_if_that_buyer_is_trusted(bool isTrusted)
    {
        await StartAsync(3);
        var rater = Network.Peers[3];
        await (isTrusted ? Caller.TrustAsync(rater.Id) : Task.CompletedTask);
        var rated = await ServeAsync(1);
        var bought = await rater.CallAsync(
            "recursive.run",
            new
            {
                task = "a",
                taskType = "work",
                audience = "public",
                budget = 1,
            }
        );
        await rater.CallAsync(new RecursiveRate($"{bought["taskId"]}", 0));
        await Network.PassAsync(15 * 60 * Second);
        await ServeAsync(2);
        await Network.PollAsync(() => GetReputationAsync(1), reputation => reputation < 0.5);

        await RunAllAsync(30);
        Assert.Equal(isTrusted ? 0 : 15, rated.Tasks.Count - 1);
    }

    [Fact]
    public async Task Overchargers_beside_long_first_steps_get_nothing_that_the_job_needs()
    {
        await StartAsync(3);
        Session = (await Caller.CallAsync(new StateBegin(24 * Price))).Id;
        await ServeAsync(1, (_, _) => WorkAsync(30));
        await ServeAsync(2, price: 5 * Price);
        await ServeAsync(3, price: 5 * Price);

        await TimeAsync(16);
        await AssertSpentAsync(16 * Price);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Overcharger_gets_nothing_while_a_worker_is_redeployed(bool withdraws)
    {
        await StartAsync(2);
        var first = await ServeAsync(1);
        var overcharger = await ServeAsync(2, price: 10 * Price);
        await RunAllAsync(16);
        if (withdraws)
        {
            await Network.Peers[1].CallAsync("tool.unregister", new { name = "task.work" });
        }

        await first.DisposeAsync();
        await Network.PassAsync(2 * Second);

        var job = RunAllAsync(8);
        await Network.PassAsync(15 * Second);
        await ServeAsync(1);
        await job;
        Assert.Empty(overcharger.Tasks);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Nightly]
    public async Task Cheap_identities_cannot_use_up_the_attempts_of_a_lone_task(bool rejects)
    {
        await StartAsync(5);
        await ServeAsync(1);
        for (var peer = 2; peer <= 5; peer++)
        {
            await ServeAsync(peer, rejects ? RejectAsync : (_, _) => throw new IOException("429"), Price / 10);
        }

        Assert.InRange(await TimeAsync(1), 1, 10);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [Nightly]
    public async Task Lone_tasks_fail_within_45_seconds_but_outlast_an_outage_of_20(int workers)
    {
        await StartAsync(workers);
        var repairedAt = Network.Time.GetUtcNow();
        for (var peer = 1; peer <= workers; peer++)
        {
            await ServeAsync(peer, (_, _) => Network.Time.GetUtcNow() < repairedAt ? throw new IOException("429") : WorkAsync(1));
        }

        foreach (var outage in new[] { 20, 600, 600, 600, 600, 20 })
        {
            var started = Network.Time.GetUtcNow();
            repairedAt = started + (outage * Second);
            Assert.Equal(outage == 20 ? "completed" : "failed", $"{(await RunAllAsync(1))[0]["status"]}");
            Assert.InRange(Network.Time.GetUtcNow() - started, 20 * Second, 45 * Second);
        }
    }
}
