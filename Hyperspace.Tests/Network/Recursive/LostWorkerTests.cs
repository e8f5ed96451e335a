using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Cuts a worker off while it runs a step. Its connections stay open but silent.</summary>
[ThoroughClass]
public sealed class LostWorkerTests : VirtualTimeTest
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Lost_worker_is_replaced_and_refunds_the_step_when_it_returns(bool isCircle)
    {
        var peers = await (isCircle ? Network.StartCircleAsync(3) : Network.StartStrangersAsync(3));
        var (caller, first, second) = (peers[0], peers[1], peers[2]);
        await using var lost = await TaskAgent.ServeAsync(first, "sum", (_, _) => Task.FromResult<JsonNode?>(null), price: 0.01);
        var session = (await caller.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))!["id"]!.GetValue<string>();
        var run = new JsonObject
        {
            ["task"] = "x",
            ["taskType"] = "sum",
            ["sessionId"] = session,
            ["wait"] = false,
            ["audience"] = isCircle ? TestNetwork.CircleName : "public",
        };
        var id = (await caller.CallAsync("recursive.run", run))!["taskId"]!.GetValue<string>();
        await Network.UntilAsync(() => !lost.Tasks.IsEmpty);
        await using var idle = await TaskAgent.ServeAsync(second, "sum", (_, _) => Task.FromResult<JsonNode?>("second"), price: 0.01);

        Network.Partition(first);
        await Network.PollAsync(
            async () => (await caller.CallAsync("recursive.get", new JsonObject { ["taskId"] = id }))!,
            task => task["output"]?.GetValue<string>() == "second"
        );
        Network.Heal();

        await Network.PollAsync(
            async () => (await caller.CallAsync("state.get", new JsonObject { ["sessionId"] = session }))!["budget"]!,
            budget => budget["reserved"]!.GetValue<decimal>() == 0 && budget["spent"]!.GetValue<decimal>() == 0.01m
        );
        Assert.Equal(0.01m, (await caller.CallAsync("recursive.get", new JsonObject { ["taskId"] = id }))!["spent"]!.GetValue<decimal>());
        Assert.Equal(0m, (await first.CallAsync("micropayments.channel.list"))![0]!["spent"]!.GetValue<decimal>());
        await Network.UntilAsync(() => !lost.Cancelled.IsEmpty);

        // Otherwise free identities could make the agent work without limit.
        Assert.Equal(isCircle ? 0m : 0.01m, (await first.CallAsync("ledger.today"))!["strangerCreditUsed"]!.GetValue<decimal>());
    }

    [Fact]
    public async Task Lost_worker_is_not_replaced_by_an_agent_of_its_own_peer()
    {
        var peers = await Network.StartCircleAsync(2);
        var (caller, host) = (peers[0], peers[1]);
        await using var lost = await TaskAgent.ServeAsync(host, "sum", (_, _) => Task.FromResult<JsonNode?>(null));
        var task = await caller.CallAsync(new RecursiveRun(ApiJson.From("x"), "sum", Wait: false));
        await Network.UntilAsync(() => !lost.Tasks.IsEmpty);
        var schema = ApiJson.From(new { type = "object", properties = new { message = new { type = "string" } } });
        var colleague = await host.CallAsync(new ToolRegister("colleague", "Adds.", schema, new("http", "http://127.0.0.1:9"), ["agent", "task.sum"]));
        await Network.PollAsync(() => caller.CallAsync(new ToolDiscover("colleague")), found => found.List!.Any(tool => tool.Id == colleague.ToolId));

        Network.Partition(host);
        await Network.PassAsync(TimeSpan.FromSeconds(15));
        Network.Heal();
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        task = await caller.CallAsync(new RecursiveGet(task.TaskId));
        Assert.Equal((null, 1), (task.Error, task.Steps[0].Attempts));
    }

    [Fact]
    public async Task Lost_worker_keeps_its_step_if_a_sibling_task_has_spent_the_price_of_a_replacement()
    {
        var peers = await Network.StartCircleAsync(3);
        var (caller, first, second) = (peers[0], peers[1], peers[2]);
        await using var lost = await TaskAgent.ServeAsync(first, "sum", (_, _) => Task.FromResult<JsonNode?>(null), price: 0.01);
        var session = await caller.CallAsync(new StateBegin(0.02m));
        var run = new RecursiveRun(JsonSerializer.SerializeToElement("x"), "sum", SessionId: session.Id);
        var task = await caller.CallAsync(run with { Wait = false });
        await Network.UntilAsync(() => !lost.Tasks.IsEmpty);
        await using var idle = await TaskAgent.ServeAsync(second, "sum", (_, _) => Task.FromResult<JsonNode?>("second"), price: 0.01);
        Assert.Equal(0.01m, (await caller.CallAsync(run)).Spent);

        Network.Partition(first);
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        task = await caller.CallAsync(new RecursiveGet(task.TaskId));
        Assert.Equal((null, 1), (task.Error, task.Steps[0].Attempts));
    }
}
