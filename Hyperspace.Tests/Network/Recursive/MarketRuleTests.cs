using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>The jobs that need one of selection's finer rules. A rule whose removal fails no job should be deleted.</summary>
[ThoroughClass]
public sealed class MarketRuleTests : MarketTest
{
    [Fact]
    [Nightly]
    public async Task One_cheap_slow_worker_does_not_exclude_two_others()
    {
        await StartAsync(3);
        await ServeAsync(1);
        await ServeAsync(2);
        await ServeAsync(3, (_, _) => WorkAsync(3), Price / 5, slots: 1);
        Assert.InRange(await TimeAsync(24), 5, 20);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Nightly]
    public async Task Cheap_newcomer_does_not_exclude_a_well_rated_or_trusted_worker(bool isTrusted)
    {
        await StartAsync(2);
        await ServeAsync(1);
        await (isTrusted ? Caller.TrustAsync(Network.Peers[1].Id) : RateAsync(await RunAllAsync(4)));
        await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>("wrong"), Price / 5);
        await TimeAsync(1);
    }

    [Fact]
    public async Task Trusted_worker_that_keeps_failing_no_longer_sets_the_price()
    {
        await StartAsync(2);
        await Caller.TrustAsync(Network.Peers[2].Id);
        await ServeAsync(1);
        await ServeAsync(2, (_, _) => throw new IOException("429"), Price / 5);
        Assert.InRange(await TimeAsync(8), 2, 10);
    }

    [Fact]
    public async Task Instant_cheat_is_rated_before_its_second_step()
    {
        await StartAsync(2);
        await ServeAsync(1);
        var cheat = await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>("wrong"));
        await Task.WhenAll(Enumerable.Range(0, 16).Select(async _ => await RateAsync(await RunAllAsync(1))));
        Assert.Single(cheat.Tasks);
    }

    [Fact]
    [Nightly]
    public async Task Worker_that_holds_every_third_step_runs_out_of_room()
    {
        await StartAsync(2);
        await ServeAsync(1);
        var runs = 0;
        await ServeAsync(2, (_, _) => WorkAsync(Interlocked.Increment(ref runs) % 3 == 0 ? 500 : 1), slots: 100);
        await TimeAsync(100);
        Assert.InRange(runs, 3, 40);
    }

    [Fact]
    public async Task Worker_that_was_busy_with_another_buyer_joins_the_job()
    {
        await StartAsync(2);
        var runs = 0;
        await ServeAsync(2, (_, _) => WorkAsync(Interlocked.Increment(ref runs) == 1 ? 7 : 1), slots: 1);
        await Network.Peers[2].CallAsync(new RecursiveRun(Client.ApiJson.From("own"), "work", Budget: 1m, Wait: false));
        await Network.UntilAsync(() => runs == 1);
        await ServeAsync(1, slots: 1);
        Assert.InRange(await TimeAsync(13), 9, 11.5);
    }

    [Fact]
    [Nightly]
    public async Task Worker_that_stays_busy_gives_way_to_one_with_a_bad_rating()
    {
        await StartAsync(2);
        await ServeAsync(1);
        await Caller.CallAsync(new RecursiveRate($"{(await RunAllAsync(1))[0]["taskId"]}", 0));
        await ServeAsync(2);
        Respond(2, RpcMethods.ToolInvoke, new ToolInvocationFrame { Refused = new() { Code = ErrorCodes.RateLimited } });
        Assert.InRange(await TimeAsync(4), 120, 180);
    }

    [Theory]
    [InlineData("The worker's peer restarted during the step. Nothing was paid.")]
    [InlineData("The call failed, or its result was lost. The payment was refunded.")]
    public async Task Stranger_that_claims_a_restart_does_not_keep_the_step(string claim)
    {
        await StartAsync(2);
        await ServeAsync(1);
        await ServeAsync(2, price: 0);
        Respond(2, RpcMethods.ToolInvoke, new ToolInvocationFrame { Outcome = new() { Error = $"{ErrorCodes.ToolFailed}: {claim}" } });
        Respond(2, RpcMethods.ToolSlot, new SlotStatus { State = SlotState.Busy });
        Assert.InRange(await TimeAsync(1), 1, 3);
    }

    [Fact]
    public async Task Newcomer_that_held_a_task_until_its_deadline_does_not_get_the_next()
    {
        await StartAsync(2);
        await ServeAsync(1);
        await ServeAsync(2, (_, _) => WorkAsync(500), 0.9m * Price);
        await RunPlanAsync(1, timeoutMs: 10_000);
        await Network.PassAsync(60 * Second);
        Assert.InRange(await TimeAsync(1), 1, 2);
    }

    [Fact]
    [Nightly]
    public async Task Retry_goes_to_a_worker_that_has_delivered()
    {
        await StartAsync(3);
        await ServeAsync(1);
        await RunAllAsync(1);
        await ServeAsync(2, (_, _) => throw new IOException("429"), 0.8m * Price);
        await ServeAsync(3, (_, _) => WorkAsync(500), 0.9m * Price);
        Assert.InRange(await TimeAsync(1), 2, 3);
    }
}
