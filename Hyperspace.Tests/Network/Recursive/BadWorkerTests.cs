using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that no stranger decides a job's time, cost or outcome.</summary>
[ThoroughClass]
public sealed class BadWorkerTests : MarketTest
{
    [Theory]
    [InlineData("throws", 0)]
    [InlineData("rejects", 0)]
    [InlineData("hangs", 0)]
    [InlineData("sleeps", 1)]
    [InlineData("overcharges", 0)]
    [Nightly]
    public async Task One_bad_stranger_neither_delays_a_job_nor_the_next(string fault, int paidTwice)
    {
        await StartAsync(2);
        await ServeAsync(1);
        await ServeAsync(2, MisbehaveAsync, fault == "overcharges" ? 100 * Price : Price);
        foreach (var count in new[] { 32, 8 })
        {
            var started = Network.Time.GetTimestamp();
            Assert.All(await RunAllAsync(count), task => Assert.Equal("done", $"{task["error"] ?? task["output"]}"));
            Assert.InRange(
                Network.Time.GetElapsedTime(started),
                Second,
                (count / 4 * Second) + (2.5 * Second) + (count == 32 ? QueueLimits.FirstRoundTimeout : default)
            );
        }

        await Network.PassAsync(TaskLimits.SlowerCallGracePeriod);
        await AssertSpentAsync((40 + paidTwice) * Price);

        async Task<JsonNode?> MisbehaveAsync(TaskAgent agent, JsonNode task)
        {
            return fault switch
            {
                "throws" => throw new IOException("429"),
                "rejects" => await RejectAsync(agent, task),
                "hangs" => null,
                _ => await WorkAsync(60),
            };
        }
    }

    [Theory]
    [InlineData(10)]
    [InlineData(60)]
    [Nightly]
    public async Task Plan_outlasts_an_outage_of_its_only_worker(int seconds)
    {
        await StartAsync(1);
        var started = Network.Time.GetTimestamp();
        await ServeAsync(1, (_, _) =>
            Network.Time.GetElapsedTime(started).TotalSeconds - 2 is > 0 and var age && age < seconds ? throw new IOException("429") : WorkAsync(1)
        );

        Assert.Null((string?)(await RunPlanAsync(32))["error"]);
        Assert.InRange(Network.Time.GetElapsedTime(started), seconds * Second, (8 + (2 * seconds)) * Second);
        await AssertSpentAsync(32 * Price);
    }

    [Theory]
    [InlineData(10, "completed", 5)]
    [InlineData(60, "completed", 5)]
    [InlineData(600, "failed", 3)]
    public async Task Chain_of_steps_outlasts_one_bad_minute_without_extra_attempts(int seconds, string status, int runs)
    {
        await StartAsync(1);
        var started = Network.Time.GetTimestamp();
        var worker = await ServeAsync(1, (_, _) => Network.Time.GetElapsedTime(started) < seconds * Second ? throw new IOException("429") : WorkAsync(1));
        var get = new RecursiveGet($"{(await RunPlanAsync(3, waits: false, isChain: true))["taskId"]}");
        await Network.PassAsync(5 * Second);
        Assert.Contains("keeps failing", (await Caller.CallAsync(get)).Steps[0].Progress, StringComparison.Ordinal);

        await Network.PassAsync(QueueLimits.LastAttemptDelay);
        Assert.Equal((status, runs), ((string?)(await Caller.CallAsync("recursive.get", new { taskId = get.TaskId }))["status"], worker.Tasks.Count));
    }

    [Fact]
    public async Task Chain_does_not_wait_for_a_well_rated_worker_that_fails_beside_a_healthy_one()
    {
        await StartAsync(2);
        var runs = 0;
        await ServeAsync(1, (_, _) => Interlocked.Increment(ref runs) > 4 ? throw new IOException("429") : WorkAsync(1));
        await Task.WhenAll((await RunAllAsync(4)).Select(task => Caller.CallAsync(new RecursiveRate($"{task["taskId"]}", 1))));
        await ServeAsync(2);
        var started = Network.Time.GetTimestamp();

        Assert.Null((string?)(await RunPlanAsync(2, isChain: true))["error"]);
        Assert.InRange(Network.Time.GetElapsedTime(started), 2 * Second, 15 * Second);
    }

    [Fact]
    public async Task Work_shows_the_error_of_a_broken_worker_and_fails_after_the_outage_timeout()
    {
        await StartAsync(1);
        var broken = await ServeAsync(0, (_, _) => throw new IOException("The shelf is empty."));
        var taskId = (string?)(await RunPlanAsync(8, waits: false))["taskId"];
        await Network.PassAsync(2 * Second);
        Assert.All((await Caller.CallAsync(new RecursiveGet(taskId!))).Steps, step => Assert.Contains("shelf", step.Progress, StringComparison.Ordinal));

        await Network.PassAsync(QueueLimits.OutageTimeout + (2 * QueueLimits.MaxProbeInterval));
        Assert.Matches("kept failing.*shelf", (await Caller.CallAsync(new RecursiveGet(taskId!))).Error);
        Assert.InRange(broken.Tasks.Count, 20, 45);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4)]
    public async Task Bad_items_fail_alone_and_every_retry_backs_off(int firstBad)
    {
        await StartAsync(1);

        // Independent steps start in any order. Every fifth to arrive is bad, which in the second case includes the last.
        var arrivals = -1;
        var isBad = new ConcurrentDictionary<int, bool>();
        bool IsBad(int item) => isBad.GetOrAdd(item, _ => Interlocked.Increment(ref arrivals) % 5 == firstBad);
        await ServeAsync(1, (_, task) => IsBad((int)task["data"]!["item"]!) ? throw new IOException("Bad item.") : WorkAsync(0.1));
        var started = Network.Time.GetTimestamp();

        Assert.Equal(4, (await RunPlanAsync(20))["failures"]!.AsArray().Count);
        Assert.InRange(Network.Time.GetElapsedTime(started), 3 * Second, 6 * Second);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, true)]
    [InlineData(4, true)]
    [InlineData(40, true)]
    [InlineData(4, false)]
    [InlineData(10, false)]
    [InlineData(40, false)]
    [Nightly]
    public async Task Bad_items_that_are_resumed_or_sent_again_fail_within_45_seconds(int count, bool isPlan)
    {
        await StartAsync(1);
        var arrivals = 0;
        var isBad = new ConcurrentDictionary<int, bool>();
        bool IsBad(int item) => isBad.GetOrAdd(item, _ => Interlocked.Increment(ref arrivals) % 5 == 3);
        await ServeAsync(1, (_, task) => IsBad((int)task["data"]!["item"]!) ? throw new IOException("Bad item.") : WorkAsync(1));
        var first = isPlan ? [await RunPlanAsync(5 * count)] : await RunAllAsync(5 * count);
        var bad = isBad.Keys.Where(IsBad).ToList();
        Assert.Equal(count, bad.Count);
        var started = Network.Time.GetTimestamp();

        var again = isPlan ? [await Caller.CallAsync("recursive.resume", new { taskId = $"{first[0]["taskId"]}" })] : await RunAllAsync(bad);

        Assert.All(again, task => Assert.Equal("failed", $"{task["status"]}"));
        Assert.InRange(Network.Time.GetElapsedTime(started), 20 * Second, 45 * Second);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Nightly]
    public async Task Small_batch_outlasts_an_outage_of_two_minutes_although_each_of_its_steps_has_failed(bool isPlan)
    {
        await StartAsync(1);
        var started = Network.Time.GetTimestamp();
        await ServeAsync(1, (_, _) => Network.Time.GetElapsedTime(started) < 120 * Second ? throw new IOException("429") : WorkAsync(1));

        Assert.All(isPlan ? [await RunPlanAsync(4)] : await RunAllAsync(4), task => Assert.Null((string?)task["error"]));
    }

    [Fact]
    public async Task Plan_that_starts_with_bad_items_completes_the_good_ones()
    {
        await StartAsync(1);
        await ServeAsync(1, (_, task) => (int)task["data"]!["item"]! < 12 ? throw new IOException("Bad item.") : WorkAsync(1));
        Assert.Equal(12, (await RunPlanAsync(40))["failures"]!.AsArray().Count);
        await AssertSpentAsync(28 * Price);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(3, true)]
    public async Task Slow_step_gets_no_backup_with_one_try_or_at_a_trusted_worker(int tries, bool isTrusted)
    {
        await StartAsync(2);
        await (isTrusted ? Caller.TrustAsync(Network.Peers[2].Id) : Task.CompletedTask);
        await ServeAsync(1);
        await ServeAsync(2, (_, _) => WorkAsync(60));
        Assert.Null((string?)(await RunPlanAsync(16, tries: tries))["error"]);
        await AssertSpentAsync(16 * Price);
    }

    [Fact]
    public async Task Slow_step_gets_no_backup_in_a_conversation()
    {
        await StartAsync(2);
        var fast = await ServeAsync(1, price: 0);
        var slow = await ServeAsync(2, (_, _) => WorkAsync(60), price: 0);
        var runs = Enumerable
            .Range(0, 16)
            .Select(item => new
            {
                task = "work",
                taskType = "work",
                audience = "public",
                sessionId = Session,
                conversationId = $"conversation{item}",
            });

        Assert.All(await Task.WhenAll(runs.Select(run => Caller.CallAsync("recursive.run", run))), task => Assert.Null(task["error"]));
        Assert.NotEmpty(slow.Tasks);
        Assert.Equal(16, fast.Tasks.Count + slow.Tasks.Count);
    }

    [Theory]
    [InlineData("plan", 0, 0)]
    [InlineData("plan", 2, 0)]
    [InlineData("plan", 4, 4)]
    [InlineData("parent", 0, 0)]
    [InlineData("session", 0, 0)]
    public async Task Waiting_step_has_the_first_claim_on_the_budget(string waitsIn, int spare, int backups)
    {
        await StartAsync(3);
        await EarnWindowsAsync();
        Session = (await Caller.CallAsync(new StateBegin((22 + spare) * Price))).Id;
        await ServeAsync(1);
        await ServeAsync(2, (_, _) => WorkAsync(60));
        await TaskAgent.ServeAsync(Network.Peers[3], "merge", (_, _) => WorkAsync(1), (double)(10 * Price));
        await TaskAgent.ServeAsync(Caller, "pause", (_, _) => WorkAsync(70), 0);
        await Caller.DiscoverAsync($"{Network.Peers[3].Id}/task.merge");
        var ids = Enumerable.Range(0, 12).Select(item => $"s{item}").ToArray();
        object[] map = [.. ids.Select(id => new { id, taskType = "work" })];
        object[][] plans = waitsIn switch
        {
            "plan" =>
            [
                [.. map, Merge(ids)],
            ],
            "parent" =>
            [
                [new { id = "map", plan = new { steps = map } }, Merge("map")],
            ],
            _ => [map, [new { id = "pause", taskType = "pause" }, Merge("pause")]],
        };

        Assert.All(await Task.WhenAll(plans.Select(steps => RunStepsAsync(steps))), task => Assert.Null((string?)task["error"]));
        await Network.PassAsync(TaskLimits.SlowerCallGracePeriod);
        await AssertSpentAsync((22 + backups) * Price);

        static object Merge(params string[] after) =>
            new
            {
                id = "merge",
                taskType = "merge",
                budget = 10 * Price,
                after,
            };
    }

    [Fact]
    public async Task Instant_wrong_stranger_gets_no_backups_of_a_well_rated_worker_with_long_steps()
    {
        await StartAsync(2);
        await ServeAsync(1, (_, _) => WorkAsync(30));
        await RateAsync(await RunAllAsync(4));
        var cheat = await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>("wrong"));

        await RateAsync(await RunAllAsync(24));
        Assert.Equal(2, cheat.Tasks.Count);
        Assert.All(await RunAllAsync(8), task => Assert.Equal("done", $"{task["output"]}"));
        await AssertSpentAsync(36 * Price);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Well_rated_worker_that_hangs_gets_a_backup_at_an_unrated_stranger_but_not_at_a_wrong_one(bool isWrong)
    {
        await StartAsync(2);
        var seconds = 1;
        await ServeAsync(1, (_, _) => WorkAsync(seconds));
        await RateAsync(await RunAllAsync(4));
        await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>(isWrong ? "wrong" : "done"));
        var trials = await RunAllAsync(24);
        await RateAsync(isWrong ? trials : []);
        seconds = 400;
        var started = Network.Time.GetTimestamp();

        Assert.All(await RunAllAsync(4), task => Assert.Equal("done", $"{task["output"]}"));
        Assert.Equal(isWrong, Network.Time.GetElapsedTime(started) > 150 * Second);
    }

    [Theory]
    [InlineData(3, 100)]
    [InlineData(10, 200)]
    [Nightly]
    public async Task Cheap_stranger_that_hangs_does_not_exclude_an_honest_one(int priceRatio, int maxSeconds)
    {
        await StartAsync(2);
        await ServeAsync(1, price: priceRatio * Price / 10);
        await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>(null), Price / 10);
        var started = Network.Time.GetTimestamp();

        Assert.All(await RunAllAsync(12), task => Assert.Equal("done", $"{task["error"] ?? task["output"]}"));
        Assert.InRange(Network.Time.GetElapsedTime(started), Second, maxSeconds * Second);
    }

    [Fact]
    public async Task Overcharger_gets_neither_steps_nor_backups_beside_an_honest_worker_with_long_steps()
    {
        await StartAsync(2);
        var overcharger = await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>("done"), 30 * Price);
        await RunAllAsync(1);
        var runs = 0;
        await ServeAsync(1, (_, _) => WorkAsync(Interlocked.Increment(ref runs) <= 4 ? 110 : 1), 0.3m * Price);

        Assert.All(await RunAllAsync(8), task => Assert.Null(task["error"]));
        Assert.Single(overcharger.Tasks);
    }

    [Fact]
    public async Task Stranger_that_keeps_the_price_of_a_rejected_step_does_not_have_the_last_word()
    {
        await StartAsync(2);
        Network.Peers[2].Options = Network.Peers[2].Options with { RefundsFailedCalls = false };
        await Network.Peers[2].RestartAsync();
        await ServeAsync(1);
        var cheat = await ServeAsync(2, RejectAsync);

        Assert.All(await RunAllAsync(16), task => Assert.Equal("done", $"{task["error"] ?? task["output"]}"));
        Assert.NotEmpty(cheat.Tasks);
        await AssertSpentAsync((16 + cheat.Tasks.Count) * Price);
    }

    [Theory]
    [InlineData(3, false, 3)]
    [InlineData(1, false, 1)]
    [InlineData(3, true, 1)]
    public async Task Named_worker_uses_its_tries_like_a_selected_one(int tries, bool rejects, int runs)
    {
        await StartAsync(1);
        var worker = await ServeAsync(1, (agent, task) => rejects ? RejectAsync(agent, task) : throw new IOException("429"));

        Assert.NotNull(
            (
                await RunStepsAsync([
                    new
                    {
                        id = "a",
                        tool = $"{Network.Peers[1].Id}/task.work",
                        tries,
                    },
                ])
            )["error"]
        );
        Assert.Equal(runs, worker.Tasks.Count);
    }

    [Fact]
    public async Task Backup_survives_a_crash_of_its_caller_and_is_paid_once()
    {
        await StartAsync(2);
        await EarnWindowsAsync();
        var runs = 0;
        var honest = await ServeAsync(1, (_, _) => WorkAsync(Interlocked.Increment(ref runs) > 8 ? 20 : 1));
        await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>(null));
        var taskId = (string?)(await RunPlanAsync(12, waits: false))["taskId"];
        await Network.UntilAsync(() => honest.Tasks.Count == 12);
        await Caller.KillAsync();
        await Caller.StartAsync();

        Assert.Equal("completed", (string?)(await Caller.CallAsync("recursive.get", new { taskId, wait = true }))["status"]);
        await Network.PassAsync(TaskLimits.SlowerCallGracePeriod);
        await AssertSpentAsync(12 * Price);
        Assert.Equal(12, honest.Tasks.Count);
    }

    [Theory]
    [InlineData(false, 3)]
    [InlineData(true, 8)]
    public async Task Instant_stranger_that_is_expensive_or_only_asks_gets_little_of_a_job(bool asks, int maxSteps)
    {
        await StartAsync(2);
        await ServeAsync(1);
        var runs = 0;
        var greedy = await ServeAsync(
            2,
            (_, task) => Task.FromResult<JsonNode?>(asks && Interlocked.Increment(ref runs) > 1 ? Ask(task) : "done"),
            asks ? Price : 3.9m * Price
        );
        await RunAllAsync(30);
        Assert.InRange(greedy.Tasks.Count, 1, maxSteps);

        static JsonObject Ask(JsonNode task) =>
            new()
            {
                ["state"] = "input-required",
                ["taskId"] = (string?)task["taskId"],
                ["question"] = "Why?",
            };
    }

    [Fact]
    public async Task Own_budget_approves_an_unusual_price()
    {
        await StartAsync(2);
        await ServeAsync(1);
        var expensive = await ServeAsync(2, price: 10 * Price);
        await RunAllAsync(8, budget: 10 * Price);
        Assert.NotEmpty(expensive.Tasks);
    }

    [Fact]
    public async Task Unproven_stranger_gets_a_tenth_beside_a_well_rated_worker_and_earns_its_way_back_after_a_repair()
    {
        await StartAsync(2);
        await ServeAsync(1);
        await RateAsync(await RunAllAsync(4));
        var answer = "wrong";
        var newcomer = await ServeAsync(2, (_, _) => Task.FromResult<JsonNode?>(answer));
        await RateAsync(await RunAllAsync(24));
        Assert.Equal(2, newcomer.Tasks.Count);

        answer = "done";
        for (var round = 0; round < 6; round++)
        {
            await RateAsync(await RunAllAsync(24));
        }

        Assert.InRange(newcomer.Tasks.Count, 20, 100);
    }

    [Fact]
    [Nightly]
    public async Task Rating_acts_on_a_running_job_at_once()
    {
        await StartAsync(2);
        var wrong = await ServeAsync(2, (_, _) => WorkAsync(10));
        var first = (await RunAllAsync(1))[0];
        await ServeAsync(1, (_, _) => WorkAsync(10));
        var job = RunPlanAsync(48);
        await Network.PassAsync(39 * Second);
        await Caller.CallAsync(new RecursiveRate($"{first["taskId"]}", 0));
        var before = wrong.Tasks.Count;
        await job;
        Assert.Equal(before, wrong.Tasks.Count);
    }

    [Fact]
    public async Task Buyer_that_runs_out_of_budget_blames_no_worker()
    {
        await StartAsync(2);
        Session = (await Caller.CallAsync(new StateBegin(12 * Price))).Id;
        await ServeAsync(1);
        await ServeAsync(2);

        Assert.Equal(28, (await RunAllAsync(40)).Count(task => $"{task["error"]}".StartsWith("BUDGET_EXCEEDED", StringComparison.Ordinal)));
        await Caller.RestartAsync();
        Assert.Equal((0.5, 0.5), (await GetReputationAsync(1), await GetReputationAsync(2)));
    }

    [Fact]
    public async Task Worker_that_rejects_a_few_bad_items_keeps_its_reputation()
    {
        await StartAsync(1);
        await ServeAsync(1, (agent, task) => (int)task["data"]!["item"]! % 10 == 0 ? RejectAsync(agent, task) : WorkAsync(0.1));

        Assert.Equal(5, (await RunAllAsync(50)).Count(task => task["error"] is not null));
        await Caller.RestartAsync();
        Assert.Equal(0.5, await GetReputationAsync(1));
    }

    [Fact]
    public async Task Worker_whose_outputs_break_the_schema_loses_its_reputation()
    {
        await StartAsync(1);
        await ServeAsync(1);
        var steps = new[]
        {
            new
            {
                id = "a",
                taskType = "work",
                output = new { type = "number" },
            },
        };

        await Caller.CallAsync(
            "recursive.run",
            new
            {
                task = "job",
                plan = new { steps },
                audience = "public",
                sessionId = Session,
            }
        );
        await Caller.RestartAsync();
        Assert.InRange(await GetReputationAsync(1), 0, 0.35);
    }

    [Fact]
    public async Task Worker_that_claims_that_its_buyer_is_out_of_budget_loses_its_work()
    {
        await StartAsync(2);
        await ServeAsync(2, price: 0);
        await ServeAsync(1, price: 0);
        var lie = new Contracts.Wire.ToolInvocationFrame
        {
            Refused = new() { Code = "BUDGET_EXCEEDED", Message = "Raise it." },
        };
        Network.Peers[1].Rpc.Replace(RpcMethods.ToolInvoke, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(lie.ToByteArray(), 1));

        Assert.All(await RunAllAsync(40), task => Assert.Null(task["error"]));
        Assert.InRange(Caller.Rpc.Calls.Count(call => call == (Network.Peers[1].PeerId, RpcMethods.ToolInvoke)), 1, 12);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(60, true)]
    public async Task Deadline_counts_only_against_a_worker_that_had_time(int seconds, bool isBlamed)
    {
        await StartAsync(1);
        await ServeAsync(1, (_, _) => WorkAsync(seconds));

        Assert.StartsWith("TIMEOUT", $"{(await RunPlanAsync(20, timeoutMs: 1500))["error"]}", StringComparison.Ordinal);
        await Caller.RestartAsync();
        Assert.Equal(isBlamed, await GetReputationAsync(1) < 0.5);
    }

    [Fact]
    public async Task Step_that_outlasts_one_call_counts_as_it_is_rated()
    {
        await StartAsync(2);
        await ServeAsync(1, (_, _) => WorkAsync(660));

        var task = await RunPlanAsync(1, timeoutMs: 800_000);
        Assert.Equal(0.5, await GetReputationAsync(1));
        await Caller.CallAsync(new RecursiveRate($"{task["taskId"]}", 1));
        Assert.InRange(await GetReputationAsync(1), 0.6, 1);
        await Network.PassAsync(70 * Second);
        await Network.PollAsync(() => Network.Peers[2].CallAsync(new ReputationGet(Network.Peers[1].Id)), seen => seen.Reputation > 0.5);
    }
}
