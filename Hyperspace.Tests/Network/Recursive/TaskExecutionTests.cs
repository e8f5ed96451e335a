using System.Text.Json.Nodes;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests tasks that are started through the local API and executed by agents on other peers.</summary>
public sealed class TaskExecutionTests : VirtualTimeTest
{
    private TestPeer Caller => Network.Peers[0];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(2);
    }

    [Fact]
    public async Task Task_is_executed_by_a_remote_agent_and_paid_from_the_session()
    {
        await using var agent = await ServeAsync(1, "shout", (_, task) => TextResult(task["task"]!.GetValue<string>().ToUpperInvariant()), price: 0.01);
        var session = await BeginAsync(1);
        var task = await RunAsync(
            new
            {
                task = "hello",
                taskType = "shout",
                sessionId = session,
                budget = 0.5,
            }
        );

        Assert.Equal("completed", task["status"]!.GetValue<string>());
        Assert.Equal("HELLO", task["output"]!.GetValue<string>());
        Assert.Equal(0.01m, task["spent"]!.GetValue<decimal>());
        var after = (await Caller.CallAsync("state.get", new { sessionId = session }))!;
        Assert.Equal((0.01m, 0m), (after["budget"]!["spent"]!.GetValue<decimal>(), after["budget"]!["reserved"]!.GetValue<decimal>()));
        Assert.Equal(["task"], after["trace"]!.AsArray().Select(step => step!["kind"]!.GetValue<string>()));
    }

    [Fact]
    public async Task Step_output_is_passed_to_the_next_step()
    {
        await using var finder = await ServeAsync(1, "find", (_, _) => Task.FromResult<JsonNode?>(new JsonObject { ["numbers"] = new JsonArray(1, 2, 3) }));
        await using var adder = await ServeAsync(0, "add", (_, task) =>
            Task.FromResult<JsonNode?>(task["data"]!["of"]!.AsArray().Sum(n => n!.GetValue<int>()))
        );
        var plan = new
        {
            steps = new object[]
            {
                new { id = "a", taskType = "find" },
                new
                {
                    id = "b",
                    taskType = "add",
                    input = JsonNode.Parse("""{"of":{"$from":"a.output.numbers"}}"""),
                },
            },
        };
        var task = await RunAsync(new { task = "sum up", plan });

        Assert.Null(task["error"]?.GetValue<string>());
        Assert.Equal(6, task["output"]!.GetValue<int>());
        Assert.Equal(["completed", "completed"], task["steps"]!.AsArray().Select(step => step!["status"]!.GetValue<string>()));
    }

    [Fact]
    public async Task Nested_plan_step_exposes_the_id_of_its_subtask()
    {
        await using var agent = await ServeAsync(1, "shout", (_, _) => TextResult("DONE"));
        var inner = new { steps = new[] { new { id = "inner", taskType = "shout" } } };
        var task = await RunAsync(new { task = "hello", plan = new { steps = new[] { new { id = "outer", plan = inner } } } });
        var taskId = task["steps"]![0]!["taskId"]!.GetValue<string>();
        var part = (await Caller.CallAsync("recursive.get", new { taskId }))!;
        Assert.Equal(("inner", "completed"), (part["steps"]![0]!["id"]!.GetValue<string>(), part["status"]!.GetValue<string>()));
        Assert.Null(part["steps"]![0]!["taskId"]);
    }

    [Fact]
    public async Task Trace_that_was_not_sampled_reaches_a_remote_handler()
    {
        const string Trace = "00-4bf92f3577b34da6a3ce929d0e0e4736";
        await using var agent = await ServeAsync(1, "shout", (_, _) => TextResult("DONE"));
        await RunAsync(
            new
            {
                task = "hello",
                taskType = "shout",
                _meta = new { traceparent = $"{Trace}-00f067aa0ba902b7-00" },
            }
        );
        Assert.Matches($"^{Trace}-.{{16}}-00$", (string?)agent.Tasks.Single()["traceparent"]);
    }

    private static Task<JsonNode?> TextResult(string text) => Task.FromResult<JsonNode?>(text);

    private Task<TaskAgent> ServeAsync(int peer, string taskType, Func<TaskAgent, JsonNode, Task<JsonNode?>> work, double price = 0) =>
        TaskAgent.ServeAsync(Network.Peers[peer], taskType, work, price);

    private async Task<string> BeginAsync(double max) => (await Caller.CallAsync("state.begin", new { budget = new { max } }))!["id"]!.GetValue<string>();

    private async Task<JsonNode> RunAsync(object request) => (await Caller.CallAsync("recursive.run", request))!;
}
