using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests long work of a healthy program while its peer or its caller's peer restarts.</summary>
public sealed class GracefulStopTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;
    private static readonly TimeSpan CallDuration = TimeSpan.FromSeconds(55);

    private TestPeer Buyer => Network.Peers[0];
    private TestPeer Seller => Network.Peers[1];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(2);
    }

    [ThoroughTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Sold_call_finishes_and_the_next_one_waits_for_the_restart(int slots)
    {
        await using var program = await OfferAsync(slots);

        // The check for tools without a program, a minute after the start, falls into the stop.
        await Network.PassAsync(CallDuration / 2);
        var running = InvokeAsync(Buyer);
        await Network.UntilAsync(() => !program.Tasks.IsEmpty);

        // With one slot, the next call is already waiting when the stop begins.
        var next = slots == 1 ? InvokeAsync(Buyer) : null;
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await Seller.CallAsync(new NodeStop());
        next ??= InvokeAsync(Buyer);
        await RestartWhenDrainedAsync(Seller);
        Assert.Contains("/slow", (await Seller.CallAsync("tool.list")).ToJsonString());
        await using var reconnected = await OfferAsync(slots);

        Assert.All(await Network.RunAsync(Task.WhenAll(running, next)), result => Assert.Equal((null, Price), result));
    }

    [ThoroughFact]
    public async Task Handler_of_a_sold_call_can_still_call_a_tool()
    {
        await using var helper = await TaskAgent.OfferAsync(Buyer, "help", (_, _) => Task.FromResult<JsonNode?>("done"), Price, 1);
        await using var program = await TaskAgent.OfferAsync(Seller, "slow", UseHelperAsync, Price, 1);
        var running = InvokeAsync(Buyer);
        await Network.UntilAsync(() => !program.Tasks.IsEmpty);
        await Seller.CallAsync(new NodeStop());

        await Network.UntilAsync(() => running.IsCompleted, CallDuration);
        Assert.Equal((null, Price), await running);
        Assert.Single(helper.Tasks);

        async Task<JsonNode?> UseHelperAsync(TaskAgent agent, JsonNode call)
        {
            await Task.Delay(CallDuration / 2, Network.Time);
            return (await InvokeAsync(Seller, $"{Buyer.Id}/help")).Error ?? "done";
        }
    }

    [ThoroughFact]
    public async Task Bought_call_finishes_and_the_next_one_is_refused_only_afterward()
    {
        await using var program = await OfferAsync(slots: 2);
        var running = InvokeAsync(Buyer);
        await Network.UntilAsync(() => !program.Tasks.IsEmpty);
        await Buyer.CallAsync(new NodeStop());
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        var next = InvokeAsync(Buyer);
        await Network.PassAsync(CallDuration / 2);

        Assert.False(next.IsCompleted);
        Assert.Equal((null, Price), await Network.RunAsync(running));
        await Assert.ThrowsAsync<CommandException>(() => Network.RunAsync(next));
        Assert.Single(program.Tasks);
    }

    [ThoroughTheory]
    [InlineData(0, false)]
    [InlineData(0, true)]
    [InlineData(1, true)]
    public async Task Task_resumes_under_its_id_without_using_an_attempt(int caller, bool namesWorker)
    {
        await using var first = await TaskAgent.ServeAsync(Seller, "long", (_, _) => Task.FromResult<JsonNode?>(null), (double)Price);
        var run = new RecursiveRun(ApiJson.From("hello"), "long", Budget: Price, Wait: false, Worker: namesWorker ? $"{Seller.Id}/task.long" : null);
        var started = await Network.Peers[caller].CallAsync(run);
        await Network.UntilAsync(() => !first.Tasks.IsEmpty);
        await Seller.CallAsync(new NodeStop());
        await RestartWhenDrainedAsync(Seller);
        await using var second = await TaskAgent.ServeAsync(Seller, "long", (_, _) => Task.FromResult<JsonNode?>("done"), (double)Price);

        var task = await Network.Peers[caller].CallAsync(new RecursiveGet(started.TaskId, Wait: true));
        Assert.Equal((null, caller == 0 ? Price : 0, 1), (task.Error, task.Spent, task.Steps[0].Attempts));
        Assert.Equal((string?)first.Tasks.Single()["taskId"], (string?)second.Tasks.Single()["taskId"]);
    }

    [ThoroughFact]
    public async Task Client_that_waits_for_a_task_does_not_delay_the_stop()
    {
        await using var agent = await TaskAgent.ServeAsync(Seller, "long", (_, _) => Task.FromResult<JsonNode?>(null));
        var waiting = Record.ExceptionAsync(() => Buyer.Api.CallAsync(new RecursiveRun(ApiJson.From("hello"), "long")));
        await Network.UntilAsync(() => !agent.Tasks.IsEmpty);
        await Buyer.CallAsync(new NodeStop());

        await Network.UntilAsync(() => waiting.IsCompleted, TimeSpan.FromSeconds(1));
        Assert.NotNull(await waiting);
    }

    private async Task RestartWhenDrainedAsync(TestPeer peer)
    {
        var stopping = peer.Get<IHostApplicationLifetime>().ApplicationStopping;
        await Network.UntilAsync(() => stopping.IsCancellationRequested, 2 * CallDuration);
        await peer.RestartAsync();
    }

    private Task<TaskAgent> OfferAsync(int slots) =>
        TaskAgent.OfferAsync(
            Seller,
            "slow",
            async (_, _) =>
            {
                await Task.Delay(CallDuration, Network.Time);
                return "done";
            },
            Price,
            slots
        );

    private async Task<(string? Error, decimal Cost)> InvokeAsync(TestPeer caller, string? tool = null)
    {
        var session = await caller.Api.CallAsync(new StateBegin(1));
        var result = await caller.Api.CallAsync(
            new ToolInvoke(ToolId: tool ?? $"{Seller.Id}/slow", Params: ApiJson.From(new { }), SessionId: session.Id, MaxPrice: Price)
        );
        return (result.Error, result.Cost);
    }
}
