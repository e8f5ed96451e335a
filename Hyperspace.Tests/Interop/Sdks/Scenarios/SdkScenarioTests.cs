using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Interop.Sdks.Scenarios;

/// <summary>The behavior that all SDKs share. Each scenario runs on every SDK and transport at once, against one peer process.</summary>
public sealed partial class SdkScenarioTests(SdkTestbed bed) : IClassFixture<SdkTestbed>, IAsyncLifetime
{
    private HyperspaceClient Owner => bed.Peer.Client;

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => Task.WhenAll(bed.Drivers.SelectMany(sdk => new[] { sdk.ReleaseAsync(), sdk.CloseAsync() }));

    [ThoroughFact]
    public Task Refusal_has_the_peers_code() =>
        EachAsync(async sdk =>
        {
            Assert.Equal("SESSION_NOT_FOUND", (await Assert.ThrowsAsync<HyperspaceException>(() => sdk.CallAsync(new StateGet("ses_none")))).Code);
            Assert.Equal("INVALID_PARAMS", (await Assert.ThrowsAsync<HyperspaceException>(() => sdk.ServeAsync(atOnce: 101))).Code);
        });

    [ThoroughFact]
    public Task Rejection_is_final_and_an_exception_is_reported() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync();
            var rejected = (await RunAsync(sdk, "reject"))[0];
            Assert.Equal((1, true), (rejected.Steps[0].Attempts, rejected.Error!.Contains("unwanted")));
            Assert.Matches(@"unexpected error\. \w+: broken", (await InvokeAsync(sdk, "throw"))[0].Error);
        });

    [ThoroughFact]
    [Nightly]
    public Task Serving_a_name_again_replaces_its_handler() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync(version: 1);
            await sdk.ServeAsync(version: 2);
            await Eventually.PollAsync(() => RunAsync(sdk, "echo", 4), tasks => tasks.All(task => task.GetOutput<ScriptOutput>().Version == 2));
        });

    [ThoroughFact]
    public Task Input_without_a_new_nullable_member_binds_and_a_rejected_one_is_named_and_logged() =>
        EachAsync(async sdk =>
        {
            var waiting = (await sdk.CallAsync(new RecursiveRun(new { Text = "old" }, sdk.Name, Wait: false)))[0].TaskId;
            await sdk.ServePagesAsync();
            Assert.Equal("old in any language", (await sdk.CallAsync(new RecursiveGet(waiting, Wait: true)))[0].GetOutput<string>());
            Assert.Equal("old in any language", (await Owner.CallToolAsync($"{bed.PeerId}/{sdk.Name}", new { Text = "old" })).Content);

            var incomplete = new { Language = "confidential" };
            Assert.Contains("text", (await Assert.ThrowsAsync<HyperspaceException>(() => Owner.CallToolAsync($"{bed.PeerId}/{sdk.Name}", incomplete))).Message);
            var rejected = (await sdk.CallAsync(new RecursiveRun(incomplete, sdk.Name)))[0];
            Assert.Equal((1, true), (rejected.Steps[0].Attempts, rejected.Error!.Contains("$.text is missing")));
            var warning = Assert.Single(await sdk.ReadLogAsync(), line => line.Contains("rejected the input"));
            Assert.Equal((true, false), (warning.Contains(sdk.Name), warning.Contains(incomplete.Language)));
        });

    [ThoroughFact]
    public Task Sessions_trace_is_recorded_as_the_steps_of_a_run() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync();
            var toolId = $"{bed.PeerId}/{sdk.Name}";
            var run = Assert.Single(await Owner.CallAsync(new RunsList(Id: await sdk.RecordCallAsync(toolId, new ScriptInput("echo", 7)))));
            var step = Assert.Single(run.Steps);
            Assert.Equal((toolId, 7), (step.Name, step.Input!.Value.GetProperty("value").GetInt32()));
        });

    [ThoroughFact]
    public Task Worker_with_one_slot_awaits_its_own_subtask() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync(atOnce: 1);
            AssertEchoed(await RunAsync(sdk, "nest", 2));
        });

    [ThoroughFact]
    public Task Handlers_receive_files_and_conversations_and_report_progress() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync();
            var shout = new ScriptInput("shout", File: await Owner.UploadAsync("hello"u8.ToArray()));
            Assert.Equal("HELLO"u8.ToArray(), await Owner.DownloadAsync((await Owner.RunTaskAsync(sdk.Name, shout)).GetOutput<ScriptOutput>().File!));
            Assert.Equal("loud.txt", (await Owner.CallToolAsync($"{bed.PeerId}/{sdk.Name}", shout)).GetOutput<ScriptOutput>().File!.Name);

            var turn = new RecursiveRun(ApiJson.From(new ScriptInput("wait")), sdk.Name, ConversationId: sdk.Name);
            var id = (await sdk.CallAsync(turn with { Wait = false }))[0].TaskId;
            await Owner.WatchTaskAsync(id).FirstAsync(task => task.Steps is [{ Progress: "halfway" }]);
            await sdk.ReleaseAsync();
            TaskResult[] turns = [await Owner.WatchTaskAsync(id).LastAsync(), .. await sdk.CallAsync(turn)];
            Assert.NotNull(Assert.Single(turns.Select(task => task.GetOutput<ScriptOutput>().Conversation).Distinct()));
        });

    [ThoroughFact]
    [Nightly]
    public Task Burst_of_any_method_succeeds() => BurstAsync(tasks: 100, notes: 150);

    [ThoroughFact]
    public async Task Spending_is_reported_net_of_refunds_and_hidden_from_tokens()
    {
        const decimal Price = 0.001m;
        bed.Package.SkipIfUnavailable();
        await using var seller = await Client.Testing.TestPeer.StartAsync(["--embedder", "none"], SdkTestbed.Program);
        var sellerInfo = await seller.Client.CallAsync(new NodeInfo());
        var since = TimeProvider.System.GetUtcNow();
        await EachAsync(sdk => seller.Client.ServeAsync(sdk.Name, (string page) => page == "torn" ? throw new IOException(page) : page, Price, "public"));
        await Owner.CallAsync(new NodeConnect(sellerInfo.Listen[0]));
        await EachAsync(async sdk =>
        {
            var session = (await sdk.CallAsync(new StateBegin(1m)))[0].Id;
            foreach (var (page, status) in new[] { ("whole", "completed"), ("torn", "failed") })
            {
                var task = new RecursiveRun(ApiJson.From(page), sdk.Name, SessionId: session, Audience: "public");
                Assert.Equal(status, (await sdk.CallAsync(task))[0].Status);
            }

            var report = new LedgerIncome(Since: since, Until: since.AddDays(1), Spending: true);
            var isToken = bed.Drivers.IndexOf(sdk) >= SdkTestbed.LocalDrivers;
            if (isToken)
            {
                Assert.Equal("OPERATION_DENIED", (await Assert.ThrowsAsync<HyperspaceException>(() => sdk.CallAsync(report))).Code);
            }

            foreach (var (by, name) in new[] { ("tool", $"task.{sdk.Name}"), ("session", session) })
            {
                var sums = isToken ? await Owner.CallAsync(report with { By = by }) : (await sdk.CallAsync(report with { By = by }))[0];
                Assert.Equal([("0.001", 1)], sums.Where(sum => sum.Name == name).Select(sum => (sum.Amount.Text, sum.Calls)));
            }
        });
        var total = Assert.Single(await Owner.CallAsync(new LedgerIncome("seller", Spending: true)), sum => sum.Name == sellerInfo.PeerId);
        Assert.Equal(bed.Drivers.Count, total.Calls);
    }

    // The shared peer is the stranger, because a circle would change the audiences of the other scenarios.
    [ThoroughFact]
    public async Task Corrected_tasks_lesson_reaches_a_members_worker_and_a_strangers_only_if_shared()
    {
        bed.Package.SkipIfUnavailable();
        await using var model = await LoopbackSite.StartAsync(new SupportModel().Map);
        string[] learning = ["--embedder", "none", "--holdout", "0", "--reflection-model", $"openai={model.Urls.Single()},model=support"];
        await using var caller = await Client.Testing.TestPeer.StartAsync(learning, SdkTestbed.Program);
        await using var member = await Client.Testing.TestPeer.StartAsync(["--embedder", "none"], SdkTestbed.Program);
        await caller.Client.CallAsync(new CircleCreate("team"));
        await member.Client.CallAsync(new CircleJoin((await caller.Client.CallAsync(new CircleInvite("team"))).Ticket));
        await caller.Client.CallAsync(new NodeConnect((await Owner.CallAsync(new NodeInfo())).Listen[0]));
        var memberId = (await member.Client.CallAsync(new NodeInfo())).PeerId;
        var (callers, members) = (bed.StartLocalDrivers(caller.DataDirectory), bed.StartLocalDrivers(member.DataDirectory));
        try
        {
            await Task.WhenAll(members.Concat(bed.Drivers.Take(SdkTestbed.LocalDrivers)).Select(sdk => sdk.ServeAsync(audience: "public")));
            await Task.WhenAll(callers.Select(CorrectAsync)).WaitAsync(HangGuard.Program);
        }
        finally
        {
            await Task.WhenAll(members.Select(sdk => sdk.CloseAsync()));
            callers.Concat(members).ToList().ForEach(sdk => sdk.Dispose());
        }

        async Task CorrectAsync(ISdkDriver sdk)
        {
            var first = await DelegateAsync(sdk, memberId);
            Assert.Empty(first.GetOutput<ScriptOutput>().Lessons!);
            Assert.Null((await sdk.CallAsync(new RecursiveRate(first.TaskId, 0, Correction: SupportModel.Correction, By: "reviewer")))[0].Hint);
            var page = await Eventually.PollAsync(() => caller.Client.CallAsync(new LessonsList(sdk.Name, Status: "active")), page => page.Total > 0);
            var lesson = Assert.Single(page.Lessons).Text;

            Assert.Contains(SupportModel.CorrectedAction, lesson);
            var atMember = Assert.Single((await DelegateAsync(sdk, memberId)).GetOutput<ScriptOutput>().Lessons!);
            Assert.EndsWith(lesson, atMember);
            Assert.Equal([$"(from the caller) {atMember}"], (await DelegateAsync(sdk, bed.PeerId, shareLessons: true)).GetOutput<ScriptOutput>().Lessons!);
            Assert.Empty((await DelegateAsync(sdk, bed.PeerId)).GetOutput<ScriptOutput>().Lessons!);
        }

        static async Task<TaskResult> DelegateAsync(ISdkDriver sdk, string peerId, bool shareLessons = false)
        {
            var input = ApiJson.From(new ScriptInput("lessons"));
            return (await sdk.CallAsync(new RecursiveRun(input, sdk.Name, Worker: $"{peerId}/task.{sdk.Name}", ShareLessons: shareLessons)))[0];
        }
    }

    // The six drivers' bursts keep two cores busy for three minutes, and '.ci/run all' shares those cores with other tests.
    [ThoroughFact]
    [Nightly]
    public Task Burst_beyond_every_limit_of_the_peer_succeeds() => BurstAsync(tasks: 5_000, notes: 6_000, timeout: 3 * HangGuard.Program);

    [ThoroughFact]
    public Task Handler_receives_its_task_again_with_the_answers_also_after_a_deployment() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync(version: 1);
            var id = (await sdk.CallAsync(new RecursiveRun(ApiJson.From(new ScriptInput("add", 7)), sdk.Name)))[0].TaskId;
            Assert.Equal(1, Assert.Single((await sdk.CallAsync(new RecursiveAnswer(id, ApiJson.From(1))))[0].Questions).Round);
            await sdk.CloseAsync();
            await sdk.ServeAsync(version: 2);
            Assert.Equal(new(37, 2), (await sdk.CallAsync(new RecursiveAnswer(id, ApiJson.From(2))))[0].GetOutput<ScriptOutput>());
        });

    [ThoroughFact]
    public Task Resumed_task_continues_with_its_answers() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync(version: 1);
            var id = (await sdk.CallAsync(new RecursiveRun(ApiJson.From(new ScriptInput("book", 7)), sdk.Name)))[0].TaskId;
            await sdk.CallAsync(new RecursiveAnswer(id, ApiJson.From(1)));
            Assert.Equal("failed", (await sdk.CallAsync(new RecursiveAnswer(id, ApiJson.From(2))))[0].Status);
            await sdk.CloseAsync();
            await sdk.ServeAsync(version: 2);
            Assert.Equal(new(37, 2), (await sdk.CallAsync(new RecursiveResume(id)))[0].GetOutput<ScriptOutput>());
            Assert.Equal(1, await sdk.CountStartedAsync());
        });

    [ThoroughFact]
    public Task Ending_a_session_logs_its_work_and_canceling_it_stops_its_tasks_and_calls() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync(atOnce: 1);
            var (session, input) = ((await sdk.CallAsync(new StateBegin(1m)))[0].Id, ApiJson.From(new ScriptInput("wait")));
            var call = new ToolInvoke($"{bed.PeerId}/{sdk.Name}", session, input);
            var tasks = await sdk.CallAsync(Enumerable.Repeat(new RecursiveRun(input, sdk.Name, SessionId: session, Wait: false), 12));
            var running = sdk.CallAsync(call);
            await Eventually.PollAsync(sdk.CountStartedAsync, count => count == 2);
            var waiting = sdk.CallAsync(call);
            await Eventually.PollAsync(() => Owner.CallAsync(new ToolList()), tools => tools.Single(tool => tool.Name == sdk.Name).Load?.Waiting == 1);

            var ended = (await sdk.CallAsync(new StateEnd(session)))[0];
            Assert.Equal((11, 1, 1), (ended.Tasks.Waiting, ended.Tasks.Running, ended.RunningCalls));
            Assert.Single(await sdk.ReadLogAsync(), line => line.Contains($"(tasks: 12, calls: 1). To stop it, run: hyperspace session cancel {session}"));
            var canceled = (await sdk.CallAsync(new StateCancel(session)))[0];
            Assert.Equal((12, 0, 0), (canceled.Tasks.Canceled, canceled.RunningTasks, canceled.RunningCalls));
            Assert.Equal("SESSION_ENDED", (await Assert.ThrowsAsync<HyperspaceException>(() => waiting)).Code);
            Assert.All(await sdk.CallAsync(tasks.Select(task => new RecursiveGet(task.TaskId))), task => Assert.Equal("canceled", task.Status));
            Assert.Equal((false, 2), ((await running)[0].Ok, await sdk.CountStartedAsync()));
        });

    [ThoroughFact]
    public Task Canceling_a_session_stops_the_subtasks_that_its_handler_pays_for() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync(atOnce: 2);
            var session = (await sdk.CallAsync(new StateBegin(1m)))[0].Id;
            var parent = (await sdk.CallAsync(new RecursiveRun(new ScriptInput("fan"), sdk.Name, SessionId: session, Wait: false)))[0];
            await Eventually.PollAsync(ListSubtasksAsync, subtasks => subtasks.Count == 10);
            await Eventually.PollAsync(sdk.CountStartedAsync, count => count == 3);

            await sdk.CallAsync(new StateCancel(session));

            await Eventually.PollAsync(ListSubtasksAsync, subtasks => subtasks.TrueForAll(subtask => subtask.Status == "canceled"));
            Assert.Equal(3, await sdk.CountStartedAsync());

            async Task<List<ListedTask>> ListSubtasksAsync() =>
                [.. (await Owner.CallAsync(new RecursiveList())).Where(task => task.TaskType == sdk.Name && task.StartedAt > parent.StartedAt)];
        });

    [ThoroughFact]
    [Nightly]
    public Task Burst_without_a_worker_is_counted_whole_and_logged_once() =>
        EachAsync(async sdk =>
        {
            var session = (await sdk.CallAsync(new StateBegin(1m)))[0].Id;
            var tasks = sdk.CallAsync(Enumerable.Repeat(new RecursiveRun("x", "typo", SessionId: session), 600));
            await Eventually.PollAsync(sdk.ReadLogAsync, log => log.Any(IsWarning));
            await Eventually.PollAsync(() => sdk.CallAsync(new StateGet(session, From: -1)), read => read[0].Tasks is { Total: 600, Waiting: 600 });
            await sdk.CallAsync(new StateCancel(session));
            Assert.Equal("SESSION_ENDED", (await Assert.ThrowsAsync<HyperspaceException>(() => tasks)).Code);
            Assert.Single(await sdk.ReadLogAsync(), IsWarning);

            static bool IsWarning(string line) => line.Contains("is blocked: no worker is known for task type 'typo'");
        });

    // The peer's clock is real. TaskExecutionDecisionTests waits for days.
    [ThoroughFact]
    [Nightly]
    public async Task Approval_waits_across_a_restart_of_the_peer()
    {
        var waiting = new ConcurrentDictionary<ISdkDriver, string>();
        await EachAsync(async sdk =>
        {
            var plan = new TaskPlan([new("review", Approval: "Publish?"), new("publish", sdk.Name, After: ["review"])]);
            waiting[sdk] = (await sdk.CallAsync(new RecursiveRun(ApiJson.From(new ScriptInput("echo")), Plan: plan)))[0].TaskId;
        });
        await bed.Peer.RestartAsync();
        await EachAsync(async sdk =>
        {
            await sdk.ServeAsync();
            Assert.True(Assert.Single((await sdk.CallAsync(new RecursiveGet(waiting[sdk])))[0].Questions).Approval);
            await Owner.CallAsync(new RecursiveAnswer(waiting[sdk], ApiJson.From(true), Wait: false));
            AssertEchoed(await sdk.CallAsync(new RecursiveGet(waiting[sdk], Wait: true)));
        });
    }

    [ThoroughFact]
    public Task Closing_lets_running_work_finish() =>
        EachAsync(async sdk =>
        {
            await sdk.ServeAsync();
            var (tasks, calls) = (RunAsync(sdk, "wait", 6), InvokeAsync(sdk, "wait", 6));
            await Eventually.PollAsync(sdk.CountStartedAsync, count => count == 12);
            var closing = sdk.CloseAsync();
            await sdk.CallAsync(new ToolList());
            Assert.False(closing.IsCompleted);
            await sdk.ReleaseAsync();
            AssertEchoed(await tasks);
            Assert.All(await calls, call => Assert.True(call.Ok, call.Error));
            await closing;
        });

    [ThoroughFact]
    public async Task Running_work_survives_a_lost_connection_and_runs_once()
    {
        await EachAsync(sdk => sdk.ServeAsync());
        var work = EachAsync(async sdk =>
        {
            var (tasks, calls) = (RunAsync(sdk, "wait", 3), InvokeAsync(sdk, "wait", 3));
            AssertEchoed(await tasks);
            Assert.All(await calls, call => Assert.True(call.Ok, call.Error));
            Assert.Equal(7, await sdk.CountStartedAsync());
        });
        await EachAsync(sdk => Eventually.PollAsync(sdk.CountStartedAsync, count => count == 6));
        bed.ResetConnections();
        await EachAsync(sdk => InvokeAsync(sdk, "echo"));
        await EachAsync(sdk => sdk.ReleaseAsync());
        await work;
    }

    [ThoroughFact]
    public async Task Delivery_that_arrives_after_its_result_was_acknowledged_runs_nothing()
    {
        await EachAsync(sdk => sdk.ServeAsync());
        var tasks = EachAsync(async sdk => AssertEchoed(await RunAsync(sdk, "wait")));
        await EachAsync(sdk => Eventually.PollAsync(sdk.CountStartedAsync, count => count == 1));
        using (var held = bed.HoldDeliveries())
        {
            bed.ResetConnections();
            await Eventually.TrueAsync(() => held.Count == SdkTestbed.LocalDrivers);
            await EachAsync(sdk => sdk.ReleaseAsync());
            await tasks;
        }

        await EachAsync(sdk => RunAsync(sdk, "echo"));
        await EachAsync(async sdk => Assert.Equal(2, await sdk.CountStartedAsync()));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Transfer_of_a_file_survives_lost_connections()
    {
        var text = Encoding.ASCII.GetBytes(RandomNumberGenerator.GetHexString(3_000_000, lowercase: true));
        var shout = new ScriptInput("shout", File: await Owner.UploadAsync(text));
        await EachAsync(sdk => sdk.ServeAsync());
        foreach (var sdk in bed.Drivers)
        {
            // The connections end once in the download, and once in the upload.
            using var cuts = bed.CutTransfers(afterBytes: 2_000_000);
            var task = await Owner.RunTaskAsync(sdk.Name, shout).WaitAsync(HangGuard.Program);
            Assert.Equal(Encoding.ASCII.GetString(text).ToUpperInvariant(), Encoding.ASCII.GetString(await Owner.DownloadAsync(task.Files[0])));
            Assert.Equal((sdk.Name, 1), (sdk.Name, await sdk.CountStartedAsync()));

            // After the first cut, Akka.Remote can reconnect from the peer to the client, and so bypass the relay.
            Assert.InRange(cuts.Count, sdk.Name == "csharp-akka" ? 1 : 2, 2);
        }
    }

    [ThoroughFact]
    public async Task Tasks_calls_and_notes_survive_a_restart_of_the_peer()
    {
        await EachAsync(sdk => sdk.ServeAsync());
        var tasks = EachAsync(async sdk => AssertEchoed(await RunAsync(sdk, "wait", 48)));
        await EachAsync(sdk => Eventually.PollAsync(sdk.CountStartedAsync, count => count == 8));
        await Owner.CallAsync(new NodeStop());
        var calls = EachAsync(async sdk => Assert.True((await InvokeAsync(sdk, "echo"))[0].Ok));
        await bed.Peer.StopAsync();
        var notes = EachAsync(sdk => sdk.CallAsync(new MemoryStore(ApiJson.From($"{sdk.Name} outlasted a restart"))));
        await EachAsync(sdk => sdk.ReleaseAsync());
        await bed.Peer.RestartAsync();
        await Task.WhenAll(tasks, calls, notes);
        await EachAsync(async sdk => Assert.Equal(49, await sdk.CountStartedAsync()));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Waiting_answer_and_resumption_survive_a_restart_of_the_peer()
    {
        bed.Package.SkipIfUnavailable();
        var running = new ConcurrentBag<ISdkDriver>();
        var waits = EachAsync(async sdk =>
        {
            var canceled = (await sdk.CallAsync(new RecursiveRun(ApiJson.From(new ScriptInput("wait", 1)), sdk.Name, Wait: false)))[0].TaskId;
            await sdk.CallAsync(new RecursiveCancel(canceled));
            await sdk.CallAsync(new RecursiveGet(canceled, Wait: true));
            await sdk.ServeAsync();
            var answer = new RecursiveAnswer((await RunAsync(sdk, "ask"))[0].TaskId, ApiJson.From(new ScriptInput("wait")));
            var (answered, resumed) = (sdk.CallAsync(answer), sdk.CallAsync(new RecursiveResume(canceled)));
            await Eventually.PollAsync(sdk.CountStartedAsync, count => count == 3);
            running.Add(sdk);
            AssertEchoed([.. await answered, .. await resumed]);
            Assert.Equal(3, await sdk.CountStartedAsync());
        });
        await Eventually.TrueAsync(() => running.Count == bed.Drivers.Count || waits.IsCompleted);
        await bed.Peer.RestartAsync();
        await EachAsync(sdk => sdk.ReleaseAsync());
        await waits;
    }

    [ThoroughFact]
    [Nightly]
    public async Task Service_starts_before_its_peer_but_a_script_fails_at_once()
    {
        bed.Package.SkipIfUnavailable();
        await bed.Peer.StopAsync();
        var fresh = bed.StartLocalDrivers(bed.Peer.DataDirectory);
        try
        {
            var failures = await Task.WhenAll(fresh.Select(sdk => Record.ExceptionAsync(() => sdk.CallAsync(new NodeInfo()))));
            var services = fresh.UnionBy(bed.Drivers, sdk => sdk.Name).ToList();
            await Task.WhenAll(Task.WhenAll(services.Select(sdk => sdk.ServeAsync())), bed.Peer.RestartAsync());
            await EachAsync(async sdk => AssertEchoed(await RunAsync(sdk, "echo")));
            Assert.All(failures, failure => Assert.Equal(HyperspaceException.NoPeer, Assert.IsType<HyperspaceException>(failure).Code));
        }
        finally
        {
            await Task.WhenAll(fresh.Select(sdk => sdk.CloseAsync()));
            fresh.ForEach(sdk => sdk.Dispose());
        }
    }

    [ThoroughFact]
    [Nightly]
    public async Task Test_peer_ignores_the_environment_and_leaves_nothing()
    {
        const string TypeScript = """
            import { startTestPeer } from '@hyperspace/sdk/testing'
            process.env.HYPERSPACE_DATABASE = 'invalid'
            const missing = await startTestPeer({ command: 'no-such-program' }).catch(error => error.code)
            const peer = await startTestPeer()
            await peer.client.recursive.serve('shout', ({ task }) => task.toUpperCase())
            const { output } = await peer.client.recursive.run({ task: 'hi', taskType: 'shout' })
            await peer.close()
            console.log(JSON.stringify(`${missing} ${output} ${(await import('node:fs')).existsSync(peer.data)}`))
            """;
        const string Python = """
            import os
            from hap_sdk.testing import TestPeer
            os.environ["HYPERSPACE_DATABASE"] = "invalid"
            with TestPeer() as peer:
                peer.client.recursive.serve("shout", lambda task: task.task.upper())
                output = peer.client.recursive.run("hi", "shout").output
            print(output, peer.data.exists())
            """;
        Assert.Equal("NO_PEER HI false", $"{await bed.Package.RunAsync(TypeScript, "")}");
        Assert.Equal(
            "HI False",
            TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(Repository.PathOf("sdk/python"), null, "python3", "-B", "-c", Python)).Trim()
        );
    }

    private static void AssertEchoed(TaskResult[] tasks) =>
        Assert.Equal(Enumerable.Range(0, tasks.Length), tasks.Select(task => task.GetOutput<ScriptOutput>().Value));

    private static Task<TaskResult[]> RunAsync(ISdkDriver sdk, string step, int count = 1) =>
        sdk.CallAsync(Enumerable.Range(0, count).Select(i => new RecursiveRun(ApiJson.From(new ScriptInput(step, i)), sdk.Name)));

    private async Task<ToolResult[]> InvokeAsync(ISdkDriver sdk, string step, int count = 1)
    {
        var session = (await sdk.CallAsync(new StateBegin(1m)))[0].Id;
        return await sdk.CallAsync(
            Enumerable.Range(0, count).Select(i => new ToolInvoke($"{bed.PeerId}/{sdk.Name}", session, ApiJson.From(new ScriptInput(step, i))))
        );
    }

    private Task BurstAsync(int tasks, int notes, TimeSpan? timeout = null)
    {
        return EachAsync(SendAsync, timeout);

        async Task SendAsync(ISdkDriver sdk)
        {
            await sdk.ServeAsync();
            AssertEchoed(await RunAsync(sdk, "echo", tasks));
            var stored = await sdk.CallAsync(Enumerable.Range(0, notes).Select(i => new MemoryStore(ApiJson.From($"Note {i} of {notes} by {sdk.Name}"))));
            Assert.Equal(notes, stored.DistinctBy(note => note.Id).Count());
        }
    }

    private async Task EachAsync(Func<ISdkDriver, Task> scenario, TimeSpan? timeout = null)
    {
        bed.Package.SkipIfUnavailable();
        var errors = await Task.WhenAll(bed.Drivers.Select(sdk => Record.ExceptionAsync(() => scenario(sdk).WaitAsync(timeout ?? HangGuard.Program))));
        var failures = bed.Drivers.Zip(errors).Where(pair => pair.Second is not null).Select(pair => $"{pair.First.Name}: {pair.Second.Message}").ToList();

        // The failures come last, because a long message is shown by its end.
        Assert.True(failures.Count == 0, string.Join('\n', [bed.Peer.Log, .. failures]));
    }
}
