using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>A buyer and some strangers' workers. By default, a step takes one second, and a worker has four slots.</summary>
public abstract class MarketTest : VirtualTimeTest
{
    private protected const decimal Price = 0.001m;

    private protected static TimeSpan Second => TimeSpan.FromSeconds(1);

    private protected string Session { get; set; } = "";

    private protected TestPeer Caller => Network.Peers[0];

    private protected static async Task<JsonNode?> RejectAsync(TaskAgent agent, JsonNode task)
    {
        await agent.CallAsync(
            "recursive.fail",
            new()
            {
                ["taskId"] = (string?)task["taskId"],
                ["error"] = "Bad input.",
                ["rejected"] = true,
            }
        );
        return null;
    }

    private protected async Task<double> GetReputationAsync(int peer) =>
        Math.Round((await Caller.CallAsync(new ReputationGet(Network.Peers[peer].Id))).Reputation, 2);

    private protected Task RateAsync(JsonNode[] tasks) =>
        Task.WhenAll(tasks.Select(task => Caller.CallAsync(new RecursiveRate($"{task["taskId"]}", $"{task["output"]}" == "done" ? 1 : 0))));

    private protected async Task StartAsync(int workers)
    {
        await Network.StartStrangersAsync(1 + workers);
        Session = (await Caller.CallAsync(new StateBegin(1))).Id;
    }

    // The first two workers deliver a free job, so that each may fill its slots in the next one.
    private protected async Task EarnWindowsAsync()
    {
        await using (await ServeAsync(1, price: 0))
        await using (await ServeAsync(2, price: 0))
        {
            await RunPlanAsync(16);
        }

        await Network.PassAsync(QueueLimits.HangTimeout);
    }

    private protected async Task<TaskAgent> ServeAsync(int peer, Func<TaskAgent, JsonNode, Task<JsonNode?>>? work = null, decimal price = Price, int slots = 4)
    {
        var agent = await TaskAgent.ServeAsync(Network.Peers[peer], "work", work ?? ((_, _) => WorkAsync(1)), (double)price, slots);
        await Caller.DiscoverAsync($"{Network.Peers[peer].Id}/task.work");
        return agent;
    }

    private protected async Task<JsonNode?> WorkAsync(double seconds)
    {
        await Task.Delay(seconds * Second, Network.Time);
        return "done";
    }

    private protected Task<JsonNode[]> RunAllAsync(int count, decimal? budget = null) => RunAllAsync(Enumerable.Range(0, count), budget);

    private protected Task<JsonNode[]> RunAllAsync(IEnumerable<int> items, decimal? budget = null) =>
        Task.WhenAll(
            items.Select(item =>
                Caller.CallAsync(
                    "recursive.run",
                    new
                    {
                        task = new { item },
                        taskType = "work",
                        audience = "public",
                        sessionId = Session,
                        budget,
                    }
                )
            )
        );

    private protected Task<JsonNode> RunPlanAsync(int count, bool waits = true, int tries = 3, bool isChain = false, int? timeoutMs = null)
    {
        var steps = Enumerable
            .Range(0, count)
            .Select(item => new
            {
                id = $"s{item}",
                taskType = "work",
                input = new { item },
                after = isChain && item > 0 ? [$"s{item - 1}"] : Array.Empty<string>(),
                tries,
            });
        return RunStepsAsync(steps, waits, timeoutMs);
    }

    private protected Task<JsonNode> RunStepsAsync(IEnumerable<object> steps, bool waits = true, int? timeoutMs = null) =>
        Caller.CallAsync(
            "recursive.run",
            new
            {
                task = "job",
                plan = new { steps },
                audience = "public",
                sessionId = Session,
                wait = waits,
                timeoutMs,
            }
        );

    private protected async Task AssertSpentAsync(decimal amount)
    {
        await Network.PassAsync(70 * Second);
        var budget = (await Caller.CallAsync("state.get", new { sessionId = Session }))["budget"]!;
        Assert.Equal((amount, 0, -amount), ((decimal)budget["spent"]!, (decimal)budget["reserved"]!, await Caller.GetBalanceAsync("peer:")));
    }

    private protected void Respond(int peer, string method, IMessage frame) =>
        Network.Peers[peer].Rpc.Replace(method, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(frame.ToByteArray(), 1));

    /// <summary>Runs tasks that must all succeed, and returns their time in seconds.</summary>
    private protected async Task<double> TimeAsync(int tasks)
    {
        var started = Network.Time.GetTimestamp();
        Assert.All(await RunAllAsync(tasks), task => Assert.Equal("done", $"{task["error"] ?? task["output"]}"));
        return Network.Time.GetElapsedTime(started).TotalSeconds;
    }
}
