using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that work for a busy or absent worker waits, unpaid, for a slot. Every step takes one second of virtual time.</summary>
public sealed class WaitingTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private readonly List<TaskAgent> _agents = [];
    private int _sent;
    private int _running;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Thorough.Of(4, 2))];

    private TestPeer Caller => Network.Peers[0];

    public override async Task DisposeAsync()
    {
        await Task.WhenAll(_agents.Select(agent => agent.DisposeAsync().AsTask()));
        await base.DisposeAsync();
    }

    [Fact]
    public async Task Batch_fills_the_slots_of_strangers_and_of_one_that_joins()
    {
        await Network.StartStrangersAsync(3);
        await ServeAsync(1, slots: 2);
        var started = Network.Time.GetTimestamp();
        var batch = RunAllAsync(Caller, 22);
        await Network.PassAsync(2 * Second);
        await ServeAsync(2, slots: 4);

        Assert.All(await batch, task => Assert.Equal((null, 1), ((string?)task["error"], (int)task["steps"]![0]!["attempts"]!)));
        Assert.InRange(Network.Time.GetElapsedTime(started), 5 * Second, 7 * Second);
        await Network.UntilAsync(async () => await GetAgreedDebtAsync(Caller) == 22 * Price);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Short_jobs_of_another_caller_and_another_session_do_not_wait_for_a_long_one()
    {
        await Network.StartCircleAsync(3);
        await ServeAsync(1, slots: 4);
        var batch = RunAllAsync(Caller, 48);
        foreach (var caller in new[] { Network.Peers[2], Caller })
        {
            await Network.PassAsync(Second);
            var started = Network.Time.GetTimestamp();
            await RunAllAsync(caller, 4, (await caller.CallAsync(new StateBegin(1))).Id);
            Assert.InRange(Network.Time.GetElapsedTime(started), Second, 4 * Second);
        }

        Assert.All(await batch, task => Assert.Null((string?)task["error"]));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Worker_rated_zero_gets_no_overflow()
    {
        await Network.StartCircleAsync(3);
        var careless = await ServeAsync(1, slots: 1);
        await Caller.CallAsync(new RecursiveRate((string)(await RunAsync(Caller))["taskId"]!, 0));
        await ServeAsync(2, slots: 1);

        await RunAllAsync(Caller, 16);
        Assert.InRange(careless.Tasks.Count, 1, 2);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Long_unrated_batch_keeps_the_ratings_that_limit_a_worse_worker_to_trials()
    {
        await Network.StartStrangersAsync(3);
        var careless = await ServeAsync(1, slots: 4);
        await ServeAsync(2, slots: 4);
        foreach (var task in await RunAllAsync(Caller, 24))
        {
            var isCareless = $"{task["steps"]![0]!["worker"]}" == $"{Network.Peers[1].Id}/task.work";
            await Caller.CallAsync(new RecursiveRate((string)task["taskId"]!, isCareless ? 0.4 : 1));
        }

        var before = careless.Tasks.Count;
        await RunAllAsync(Caller, 70);
        await RunAllAsync(Caller, 16);
        Assert.InRange(careless.Tasks.Count - before, 1, 2);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Worker_with_one_slot_delegates_to_its_own_type(int host)
    {
        await Network.StartCircleAsync(2);
        _agents.Add(await TaskAgent.ServeAsync(Network.Peers[host], "work", CountLeavesAsync));

        Assert.All(await RunAllAsync(Caller, 3), task => Assert.Equal("4", $"{task["error"] ?? task["output"]}"));

        static async Task<JsonNode?> CountLeavesAsync(TaskAgent agent, JsonNode task)
        {
            var path = (string)task["task"]!;
            var halves = "ab".Select(half => new JsonObject
            {
                ["task"] = path + half,
                ["taskType"] = "work",
                ["sessionId"] = (string?)task["sessionId"],
            });
            return path.Length == 3 ? 1 : (await Task.WhenAll(halves.Select(run => agent.CallAsync("recursive.run", run)))).Sum(half => (int)half!["output"]!);
        }
    }

    [Fact]
    public async Task Task_of_an_unknown_type_says_so_while_it_waits_and_fails_at_the_standstill_timeout()
    {
        await Network.StartAsync("caller");
        var taskId = (string)(await RunAsync(Caller, waits: false))["taskId"]!;
        await Network.PassAsync(Second);
        Assert.Equal("no worker is known for task type 'work'", (string?)(await GetAsync(Caller, taskId))["steps"]![0]!["progress"]);

        await Network.PassAsync(QueueLimits.StandstillTimeout);
        Assert.StartsWith("NOT_FOUND: No worker was found", (string?)(await GetAsync(Caller, taskId))["error"], StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Calls_wait_for_a_restart_but_no_longer_and_leave_no_failed_step()
    {
        await Network.StartStrangersAsync(2);
        await ServeAsync(1, slots: 2);
        var seller = Network.Peers[1];
        var session = (await Caller.CallAsync(new StateBegin(1))).Id;
        await InvokeAsync(Caller, session);

        await seller.StopAsync();
        var calls = Task.WhenAll(Enumerable.Range(0, 6).Select(_ => InvokeAsync(Caller, session)));
        await Network.PassAsync(5 * Second);
        await seller.StartAsync();
        await Network.PassAsync(5 * Second);
        await ServeAsync(1, slots: 2);
        Assert.All(await calls, result => Assert.Null(result.Error));
        Assert.Equal(Enumerable.Repeat(true, 7), (await Caller.CallAsync(new StateGet(session))).Trace.Select(step => step.Ok));
        Assert.Equal(0.5, (await Caller.CallAsync(new ReputationGet(seller.Id))).Reputation);

        await seller.StopAsync();
        var started = Network.Time.GetTimestamp();
        Assert.Equal("PEER_UNREACHABLE", await InvokeAsync(Caller, session).ErrorCodeAsync());
        Assert.InRange(Network.Time.GetElapsedTime(started), QueueLimits.RestartTimeout, QueueLimits.RestartTimeout + (5 * Second));
    }

    [ThoroughTheory]
    [MemberData(nameof(Seeds))]
    public async Task Random_arrivals_cancellations_and_crashes_leave_no_slot_idle_and_keep_budgets_and_ledgers(int seed)
    {
        const decimal Budget = 12 * Price;
        const int FirstJob = 24;
        var random = new Random(seed);
        await (seed % 2 == 0 ? Network.StartCircleAsync(3) : Network.StartStrangersAsync(3));
        int[] slots = [0, random.Next(1, 3), random.Next(1, 4)];
        await ServeAsync(1, slots[1]);
        await ServeAsync(2, slots[2]);

        // Strangers must first earn their windows, and the caller must store them.
        await RunAllAsync(Caller, FirstJob);
        await Network.PassAsync(6 * Second);
        List<string> sessions = [];
        List<string> tasks = [];
        for (var round = 0; round < 4; round++)
        {
            sessions.Add((await Caller.CallAsync(new StateBegin(Budget))).Id);
            for (var i = random.Next(8, 18); i > 0; i--)
            {
                tasks.Add((string)(await RunAsync(Caller, sessions[^1], waits: false))["taskId"]!);
            }

            await ObserveAsync(random.Next(8, 20));
            await Caller.CallAsync(new RecursiveCancel(tasks[^random.Next(1, 8)]));
            var victim = random.Next(4);
            if (victim < 3)
            {
                await Network.Peers[victim].KillAsync();
                await Network.PassAsync(Second);
                await Network.Peers[victim].StartAsync();
                await Network.UntilConnectedAsync();
                await (victim == 0 ? Task.WhenAll(tasks.Select(id => GetAsync(Caller, id))) : (Task)ServeAsync(victim, slots[victim]));
            }

            await ObserveAsync(random.Next(8, 20));
        }

        foreach (var id in tasks)
        {
            var task = await Caller.CallAsync("recursive.get", new { taskId = id, wait = true });
            Assert.Matches("^(BUDGET_EXCEEDED.*)?$", $"{task["error"]}");
        }

        await Network.UntilAsync(async () =>
            await GetAgreedDebtAsync(Caller) - (FirstJob * Price) == (await Task.WhenAll(sessions.Select(GetCommittedAsync))).Sum()
        );
        Assert.InRange((await GetAgreedDebtAsync(Caller))!.Value, Price, _agents.Sum(agent => agent.Tasks.Count) * Price);

        // A provider that has just returned is found within a second.
        async Task ObserveAsync(int ticks)
        {
            for (var idle = 0; ticks > 0 || idle > 0; ticks--)
            {
                await Network.PassAsync(Second / 10);
                var views = _running < slots.Sum() ? await Task.WhenAll(tasks.TakeLast(17).Select(id => GetAsync(Caller, id))) : [];
                var isWaiting = views.Any(task => $"{task["status"]} {task["steps"]![0]!["status"]} {task["steps"]![0]!["attempts"]}" == "working waiting 0");
                idle = isWaiting ? idle + 1 : 0;
                Assert.True(
                    idle <= 10,
                    $"A slot idles while a step waits.\n{string.Join('\n', views.Select(task => task["steps"]!.ToJsonString()))}\n{Network.History}"
                );
                Assert.InRange(await GetCommittedAsync(sessions[^1]), 0, Budget);
            }
        }

        async Task<decimal> GetCommittedAsync(string sessionId)
        {
            var budget = (await Caller.CallAsync("state.get", new { sessionId }))["budget"]!;
            return (decimal)budget["spent"]! + (decimal)budget["reserved"]!;
        }
    }

    private static Task<JsonNode> GetAsync(TestPeer caller, string taskId) => caller.CallAsync("recursive.get", new { taskId });

    private static async Task<decimal> GetPositionAsync(TestPeer peer, TestPeer other) =>
        (await peer.CallAsync(new LedgerCredit(other.Id))).Sum(credit => decimal.Parse(credit.Position.Text, CultureInfo.InvariantCulture));

    /// <summary>Returns a caller's total debt, or null if a worker's ledger disagrees.</summary>
    private async Task<decimal?> GetAgreedDebtAsync(TestPeer caller)
    {
        decimal? total = 0;
        foreach (var worker in Network.Peers.Where(peer => peer != caller))
        {
            var claimed = await GetPositionAsync(worker, caller);
            total += claimed == -await GetPositionAsync(caller, worker) ? claimed : null;
        }

        return total;
    }

    private Task<ToolResult> InvokeAsync(TestPeer caller, string session) =>
        caller.CallAsync(
            new ToolInvoke($"{Network.Peers[1].Id}/task.work", session, JsonSerializer.SerializeToElement(new { message = $"{_sent++}" }), MaxPrice: Price)
        );

    private Task<JsonNode[]> RunAllAsync(TestPeer caller, int count, string? sessionId = null) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(_ => RunAsync(caller, sessionId)));

    private Task<JsonNode> RunAsync(TestPeer caller, string? sessionId = null, bool waits = true) =>
        caller.CallAsync(
            "recursive.run",
            new
            {
                task = $"{_sent++}",
                taskType = "work",
                audience = "public",
                sessionId,
                budget = sessionId is null ? 1 : (int?)null,
                wait = waits,
            }
        );

    private async Task<TaskAgent> ServeAsync(int peer, int slots)
    {
        _agents.Add(await TaskAgent.ServeAsync(Network.Peers[peer], "work", WorkAsync, (double)Price, slots));
        await Caller.DiscoverAsync($"{Network.Peers[peer].Id}/task.work");
        return _agents[^1];
    }

    private async Task<JsonNode?> WorkAsync(TaskAgent agent, JsonNode task)
    {
        Interlocked.Increment(ref _running);
        await Task.Delay(Second, Network.Time);
        Interlocked.Decrement(ref _running);
        return "done";
    }
}
