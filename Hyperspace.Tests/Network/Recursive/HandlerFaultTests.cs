using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests who learns what about a handler's exception.</summary>
[ThoroughClass]
public sealed class HandlerFaultTests : VirtualTimeTest
{
    private const string Key = "sk-proj-4fT9xQ2mL8vB7nK1cR5dW3yZ6hJ0aS";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Operator_reads_the_stack_a_trusted_caller_the_message_and_a_stranger_neither(bool isStranger)
    {
        var (buyer, seller, _) = await Network.StartTradeAsync(areStrangers: isStranger);
        await using var worker = await TaskAgent.ServeAsync(seller, "sum", FailAsync, 0.001);
        await buyer.DiscoverAsync($"{seller.Id}/task.sum");
        var plan = new TaskPlan([new("add", "sum", Tries: 1)]);

        var task = await buyer.CallAsync(new RecursiveRun(JsonSerializer.SerializeToElement("2+2"), Plan: plan, Budget: new(1), Audience: "public"));

        // Akka writes its log asynchronously.
        var log = await Network.PollAsync(() => Task.FromResult($"{Network.History}"), text => text.Contains("The handler of", StringComparison.Ordinal));
        Assert.Equal(("failed", 0, !isStranger), (task.Status, task.Spent, task.Error!.Contains("KeyError: total", StringComparison.Ordinal)));
        Assert.DoesNotContain("sum.py", task.Error, StringComparison.Ordinal);
        Assert.Matches($@"{task.TaskId}, step add.*KeyError: total.*\s+sum.py", log);
        Assert.DoesNotContain(Key, task.Error + log, StringComparison.Ordinal);
    }

    private static async Task<JsonNode?> FailAsync(TaskAgent agent, JsonNode task)
    {
        var failure = new RecursiveFail((string)task["taskId"]!, "The worker failed.", Exception: new("KeyError", $"total {Key}", "sum.py, line 3"));
        await agent.CallAsync("recursive.fail", JsonSerializer.SerializeToNode(failure, ApiJson.Options)!.AsObject());
        return null;
    }
}
