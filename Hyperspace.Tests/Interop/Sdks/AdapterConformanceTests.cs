using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Checks that every adapter sees what happened in its real framework, and changes nothing else.</summary>
[Collection(SdkCollection.Name)]
[Nightly]
public sealed class AdapterConformanceTests(TypeScriptSdk sdk) : RealTimeTest(usesTcp: true)
{
    private const string Claude = "claude-agent";
    private const string Anthropic = "ai-sdk-anthropic";
    private const string StrangersLesson = "Quote every price in groats.";
    private static readonly string[] OnePerLanguage = ["csharp", "ai-sdk", "langchain-python"];
    private static readonly string[] ModelWrappers = ["csharp", "ai-sdk", "langchain-js", "langchain-python", "openai-agents-js", "openai-agents-python"];

    private readonly SupportModel _model = new();
    private WebApplication _server = null!;

    public static TheoryData<string> Adapters => new(ModelWrappers.Append(Claude));

    public static TheoryData<string> AdaptersWithBudgets => new(ModelWrappers.Append(Anthropic));

    public static TheoryData<string> Languages => new(OnePerLanguage);

    public static IEnumerable<object[]> Outages =>
        from adapter in OnePerLanguage
        from status in (int[])[502, 503, 504, FaultyBalancer.Hang]
        select new object[] { adapter, status };

    public override async Task InitializeAsync() => _server = await LoopbackSite.StartAsync(_model.Map);

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _server.DisposeAsync();
    }

    [ThoroughTheory]
    [MemberData(nameof(Adapters))]
    public async Task Flushed_runs_have_their_true_results_and_their_feedback(string adapter)
    {
        var peer = await Network.StartAsync("peer");

        var report = await (await CreateAgentAsync(adapter, peer, "refund 1", "query 2", "total 3", "cancel 4", "hello", "route 5")).RunAsync();

        Assert.Null(report.Code);
        Assert.Empty(report.Warnings);
        var runs = (await peer.CallAsync(new RunsList())).ToDictionary(run => $"{run.Input}");
        Assert.Equal(report.Runs.Select(run => run.RunId).Order(), runs.Values.Select(run => run.RunId).Order());
        AssertTrueResults(runs, "refund 1", "query 2", "total 3");
        Assert.True(runs["cancel 4"] is { Steps: [], Feedback: [{ By: "user", Reward: 0 }] });

        // OpenAI Agents 0.10 for Python accepts no reason for a denial.
        Assert.Contains(adapter == "openai-agents-python" ? "not approved" : "Use store credit.", runs["cancel 4"].Feedback![0].Correction);

        var later = await (await CreateAgentAsync(adapter, peer) with { Rates = runs["total 3"].RunId }).RunAsync();

        Assert.Null(later.Code);
        Assert.Equal(0.75, Assert.Single(Assert.Single(await peer.CallAsync(new RunsList(Id: runs["total 3"].RunId))).Feedback!).Reward);
        Assert.Equal(6, (await peer.CallAsync(new RunsErase(ConformanceAgent.User))).Runs);
    }

    [ThoroughTheory]
    [MemberData(nameof(Adapters))]
    [InlineData(Anthropic)]
    public async Task Requests_change_only_by_lessons_and_reflection_has_the_retention_options_but_no_user(string adapter)
    {
        const string text = "Totals are in cents.";
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new LessonsAdd(text, Tools: [adapter == Claude ? "mcp__shop__total" : "total"]));

        // A lesson needs the same error from a second user, in the agent's project.
        var failed = new AgentCall(adapter == Claude ? "mcp__shop__refund" : "refund", "{}", SupportModel.Error, Ok: false);
        using var client = new Client.HyperspaceClient(new() { DataDirectory = peer.DataDirectory });
        await client.CallAsync(new AgentStep("support", User: "another", Run: new([failed])));
        var agent = await CreateAgentAsync(adapter, peer, "refund 1") with { Reflect = true, Streams = true, Budget = adapter == Claude ? null : 1000 };

        var report = await agent.RunAsync();

        Assert.Null(report.Code);
        Assert.DoesNotContain(report.Warnings, warning => warning.Contains("failed."));
        Assert.Contains(text, (await peer.CallAsync(new LessonsGet(Assert.Single(Assert.Single(report.Runs).Lessons)))).Text);
        Assert.Equal(3, _model.Requests.Count);
        Assert.All(_model.Requests, request => Assert.Contains(text, $"{request}"));
        Assert.All(_model.Requests, request => AssertIsUnchanged(adapter, request));
        var reflection = Assert.Single(_model.Reflections);
        Assert.DoesNotContain(ConformanceAgent.ProviderUser, $"{reflection}");
        Assert.DoesNotContain(_model.Requests.Append(reflection), request => $"{request}".Contains(ConformanceAgent.User));
        Assert.True(adapter is Claude or Anthropic || (bool?)reflection["store"] == false);
        Assert.Contains((await peer.CallAsync(new LessonsList())).Lessons, lesson => lesson.Text.Contains("refund takes a reason code"));
    }

    [ThoroughTheory]
    [MemberData(nameof(Adapters))]
    public async Task Large_playbook_keeps_one_system_prompt_and_each_task_has_its_lesson(string adapter)
    {
        var peer = await Network.StartAsync("peer");
        for (var n = 10; n < 70; n++)
        {
            var filler = string.Join(' ', Enumerable.Range(0, 25).Select(word => $"item{n}x{word}"));
            await peer.CallAsync(new LessonsAdd($"Greet firm{n}z about {filler} as account{n}z.", "support"));
        }

        var firms = (int[])[10, 40, 69];
        var report = await (await CreateAgentAsync(adapter, peer, [.. firms.Select(n => $"hello firm{n}z")])).RunAsync();

        Assert.Null(report.Code);
        Assert.All(firms, n => Assert.Contains($"account{n}z", $"{Assert.Single(_model.Requests, request => $"{request}".Contains($"hello firm{n}z"))}"));
        Assert.DoesNotContain(await peer.CallAsync(new RunsList()), run => $"{run.Input}".Contains("account"));

        // Claude Code adds all lessons as a hook's context.
        Assert.True(adapter == Claude || _model.Requests.DistinctBy(request => string.Concat(SupportModel.GetTexts(request, "system"))).Count() == 1);
    }

    [ThoroughTheory]
    [MemberData(nameof(Adapters))]
    public async Task Corrected_task_teaches_a_members_worker_and_each_task_has_only_its_callers_lessons_once(string adapter)
    {
        var peers = await Network.StartStrangersAsync(3, WithoutHoldout);
        var (caller, member, stranger) = (peers[0], peers[1], peers[2]);
        await Network.CreateCircleAsync([caller, member]);
        await stranger.CallAsync(new LessonsAdd(StrangersLesson, "support"));

        await WhileServingAsync(await CreateAgentAsync(adapter, member) with { Reflect = true }, member, async () =>
        {
            var first = await DelegateAsync(caller, member, "hi alpha");
            Assert.Null((await caller.CallAsync(new RecursiveRate(first.TaskId, 0, Correction: SupportModel.Correction, By: "reviewer"))).Hint);
            await Network.UntilAsync(async () =>
            {
                await DelegateAsync(member, member, "flush");
                return (await caller.CallAsync(new LessonsList("support", Status: "active"))).Total > 0;
            });
            await Task.WhenAll(
                DelegateAsync(caller, member, "hi bravo"),
                DelegateAsync(caller, member, "hi charlie paste"),
                DelegateAsync(stranger, member, "hi delta", shareLessons: true),
                DelegateAsync(stranger, member, "hi echo paste", shareLessons: true),
                DelegateAsync(stranger, member, "hi foxtrot"),
                AskAsync(caller, "hi golf"),
                AskAsync(stranger, "hi hotel")
            );
        });

        Assert.Contains(SupportModel.CorrectedAction, Assert.Single((await caller.CallAsync(new LessonsList("support"))).Lessons).Text);
        Assert.Single(_model.Reflections, request =>
            SupportModel.GetTexts(request, "user")[^1] is var text && !text.StartsWith("Audit", StringComparison.Ordinal)
        );
        Assert.All((string[])["hi bravo", "hi charlie", "hi golf"], task => Assert.Equal(1, CountInRequest(task, SupportModel.CorrectedAction).Total));
        Assert.All((string[])["hi delta", "hi echo", "hi foxtrot", "hi hotel"], task =>
            Assert.Equal(0, CountInRequest(task, SupportModel.CorrectedAction).Total)
        );
        Assert.All((string[])["hi delta", "hi echo"], task => Assert.Equal((1, 1), CountInRequest(task, StrangersLesson)));
        Assert.All((string[])["hi bravo", "hi charlie", "hi foxtrot"], task => Assert.Equal((0, 0), CountInRequest(task, StrangersLesson)));

        async Task AskAsync(TestPeer peer, string task)
        {
            var session = await peer.CallAsync(new StateBegin(0));
            Assert.Null((await peer.CallAsync(new ToolInvoke($"{member.Id}/ask", session.Id, new { task }))).Error);
        }
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Task_in_an_outage_has_its_callers_lessons_and_none_that_were_cached_for_another(string adapter)
    {
        var peers = await Network.StartStrangersAsync(2, WithoutHoldout);
        var (worker, stranger) = (peers[0], peers[1]);
        await stranger.CallAsync(new LessonsAdd(StrangersLesson, "support"));
        var balancer = await StartBalancerAsync(worker, task => Task.FromResult(task.StartsWith("down", StringComparison.Ordinal) ? 502 : 200));

        await WhileServingAsync(await CreateAgentAsync(adapter, balancer, "hi alpha"), worker, async () =>
        {
            await DelegateAsync(worker, worker, "hi bravo paste");
            await DelegateAsync(stranger, worker, "down charlie", shareLessons: true);
            await DelegateAsync(stranger, worker, "down delta");
            await DelegateAsync(worker, worker, "down echo");
            await DelegateAsync(worker, worker, "hi foxtrot");
        });

        Assert.Equal((1, 1), CountInRequest("down charlie", StrangersLesson));
        Assert.Equal((0, 0), CountInRequest("down delta", StrangersLesson));
        Assert.Equal(0, CountInRequest("down delta", SupportModel.GetLesson("refund")).Total);
        Assert.All((string[])["down echo", "hi foxtrot"], task => Assert.Equal(1, CountInRequest(task, SupportModel.GetLesson("refund")).Total));
    }

    [ThoroughTheory]
    [MemberData(nameof(AdaptersWithBudgets))]
    public async Task Small_budget_limits_all_output_including_reasoning(string adapter)
    {
        var peer = await Network.StartAsync("peer");
        _model.IsVerbose = true;

        var report = await (await CreateAgentAsync(adapter, peer, "refund 1", "refund 2") with { MaxTokens = 8000 }).RunAsync();

        Assert.Equal("BUDGET_EXCEEDED", report.Code);
        Assert.InRange(_model.Requests.Sum(request => 10 + SupportModel.GetOutputLimit(request)), 6000, 8000);
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Feedback_without_a_peer_fails(string adapter)
    {
        var report = await (await CreateAgentAsync(adapter, Network.Add("stopped"), "hello")).RunAsync();

        Assert.Single(report.Runs);
        Assert.Equal("NO_PEER", report.Code);
    }

    [ThoroughTheory]
    [MemberData(nameof(Outages))]
    public async Task Runs_in_an_outage_have_their_lessons_and_count_once_but_not_in_the_proof(string adapter, int status)
    {
        var peer = await Network.StartAsync("peer");
        Dictionary<string, int> outages = new() { ["hello"] = status, ["refund 3"] = 502 };

        var report = await RunBehindBalancerAsync(
            adapter,
            peer,
            task => Task.FromResult(outages.GetValueOrDefault(task, 200)),
            "refund 1",
            "hello",
            "refund 2",
            "refund 3",
            "refund 4"
        );

        Assert.All(_model.Requests, request => Assert.Contains(SupportModel.GetLesson("refund"), $"{request}"));
        Assert.True(report.Warnings.Count(warning => warning.Contains("without the peer")) >= outages.Count);
        var runs = await peer.CallAsync(new RunsList());
        Assert.Equal(report.Runs.Select(run => run.RunId).Order(), runs.Select(run => run.RunId).Order());
        Assert.Equal(outages.Keys, runs.Where(run => run.Exposure is { Share: 0, Lessons.Count: 1 }).Select(run => $"{run.Input}").Order());
        Assert.Equal("Greet by name.", Assert.Single(runs.SelectMany(run => run.Feedback!)).Correction);
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Waiting_run_of_an_erased_user_is_not_kept(string adapter)
    {
        var peer = await Network.StartAsync("peer");

        await RunBehindBalancerAsync(adapter, peer, GetStatusAsync, "refund 1", "hello", "refund 2", "refund 3");

        Assert.Equal("refund 3", $"{Assert.Single(await peer.CallAsync(new RunsList())).Input}");

        async Task<int> GetStatusAsync(string task)
        {
            await (task == "refund 2" ? peer.CallAsync(new RunsErase(ConformanceAgent.User)) : Task.CompletedTask);
            return task == "hello" ? 502 : 200;
        }
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Revoked_token_ends_its_cached_lessons(string adapter)
    {
        var peer = await Network.StartAsync("peer");

        var report = await RunBehindBalancerAsync(adapter, peer, GetStatusAsync, "refund 1", "down", "revoked", "down");

        Assert.Equal([1, 1, 0, 0], report.Runs.Select(run => run.Lessons.Count));

        async Task<int> GetStatusAsync(string task)
        {
            await (task == "revoked" ? peer.CallAsync(new TokenRevoke("shop")) : Task.CompletedTask);
            return task == "down" ? 502 : 200;
        }
    }

    [ThoroughTheory]
    [InlineData("langchain-js")]
    [InlineData("langchain-python")]
    public async Task Middleware_and_gateway_with_a_limited_token_record_a_run_once(string adapter)
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new ModelsSell(_server.Urls.Single(), "operator-key", PriceIn: 1, Audience: "private"));
        var token = await peer.CallAsync(new TokenCreate("shop", "models", Limit: 1));
        var agent = await CreateAgentAsync(adapter, peer, "refund 1") with { Url = new(peer.Process.Api, "/v1"), ApiKey = token.Secret };

        var report = await agent.RunAsync();

        Assert.Null(report.Code);
        Assert.Equal(Assert.Single(report.Runs).RunId, Assert.Single(await peer.CallAsync(new RunsList())).RunId);
    }

    [ThoroughFact]
    public async Task JavaScript_adapters_follow_hosted_tools_handoffs_and_stored_conversations()
    {
        await InstallAsync();
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(NpmFolder.PathOf(ConformanceAgent.Folder), null, "node", "features.mjs"));
    }

    [ThoroughTheory]
    [InlineData("LangChainTests", "agent-frameworks-1")]
    [InlineData("OpenAIAgentsTests", "python-partners-1")]
    public async Task Python_adapter_follows_hosted_tools_and_stored_conversations(string tests, string environment)
    {
        var python = FrameworkAgent.FindProgram("python", environment);
        string[] arguments = ["-B", "-m", "unittest", $"tests.test_features.{tests}"];
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(Repository.PathOf("sdk/python"), null, python, arguments));
    }

    [ThoroughFact]
    public async Task Types_of_the_frameworks_accept_the_adapters()
    {
        await InstallAsync();
        var compiler = Path.Combine(TypeScriptSdk.Source, "node_modules", "typescript", "bin", "tsc");
        string[] arguments = [compiler, .. "--noEmit --strict --skipLibCheck --target esnext --module nodenext types.ts".Split(' ')];
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(NpmFolder.PathOf(ConformanceAgent.Folder), null, "node", arguments));
    }

    /// <summary>Checks the runs, by task, of any conforming agent.</summary>
    internal static void AssertTrueResults(Dictionary<string, Run> runs, params string[] repairedTasks)
    {
        Assert.All(repairedTasks.Select(task => runs[task]), run =>
        {
            Assert.Equal([false, true], run.Steps.Select(call => call.Ok));
            Assert.StartsWith(SupportModel.Error, run.Steps[0].Error);
            Assert.DoesNotContain("success", run.Steps[0].Error);
            Assert.Equal("unrated", run.Verdict);
        });
        Assert.Contains("route", runs["route 5"].Output + string.Concat(runs["route 5"].Steps.Select(call => call.Name)));
        Assert.Equal("Done after 0 calls.", $"{runs["hello"].Output}");
        Assert.True(runs["hello"] is { Steps: [], Feedback: [{ By: "reviewer", Reward: 0, Correction: "Greet by name." }] });
    }

    private static void AssertIsUnchanged(string adapter, JsonNode request)
    {
        var system = SupportModel.GetTexts(request, "system");
        if (adapter == Claude)
        {
            Assert.Contains(ConformanceAgent.Instructions, system);
            return;
        }

        // The instructions of OpenAI Agents are one string, whose prefix OpenAI caches.
        Assert.Equal(ConformanceAgent.Instructions, adapter.StartsWith("openai-agents", StringComparison.Ordinal) ? system[0].Split('\n')[0] : system[0]);
        Assert.Equal(adapter == Anthropic ? 64_000 : SupportModel.NoLimit, SupportModel.GetOutputLimit(request));
        Assert.Contains(ConformanceAgent.ProviderUser, $"{request}");
    }

    private static PeerOptions WithoutHoldout(int _, PeerOptions options) => options with { Learning = options.Learning with { HoldoutPercent = 0 } };

    private static async Task<TaskResult> DelegateAsync(TestPeer caller, TestPeer worker, string task, bool shareLessons = false)
    {
        var result = await caller.CallAsync(new RecursiveRun(task, "support", Worker: $"{worker.Id}/task.support", ShareLessons: shareLessons));
        Assert.True(result.Status == "completed", result.Error);
        return result;
    }

    /// <summary>Counts a lesson in all of a task's model request, and in the user's own text.</summary>
    private (int Total, int BesideTask) CountInRequest(string task, string lesson)
    {
        var request = Assert.Single(_model.Requests, request => SupportModel.GetTexts(request, "user").Exists(text => text.Contains(task)));
        return (request["messages"]!.ToJsonString().AsSpan().Count(lesson), string.Concat(SupportModel.GetTexts(request, "user")).AsSpan().Count(lesson));
    }

    private async Task WhileServingAsync(ConformanceAgent agent, TestPeer peer, Func<Task> delegateTasks)
    {
        var serving = (agent with { ServesAt = peer.DataDirectory }).RunAsync();
        await Network.UntilAsync(
            async () => serving.IsCompleted || (await peer.CallAsync(new ToolList())).Any(tool => tool.Name == "task.support"),
            HangGuard.Program
        );
        Assert.Null(serving.IsCompleted ? (await serving).Code : null);
        try
        {
            await delegateTasks();
        }
        finally
        {
            await DelegateAsync(peer, peer, "stop");
            Assert.Null((await serving).Code);
        }
    }

    private async Task<ConformanceAgent.Report> RunBehindBalancerAsync(string adapter, TestPeer peer, Func<string, Task<int>> getStatus, params string[] tasks)
    {
        var report = await (await CreateAgentAsync(adapter, await StartBalancerAsync(peer, getStatus), tasks)).RunAsync();
        Assert.Null(report.Code);
        return report;
    }

    /// <summary>Gives a peer a lesson, and returns a stopped peer whose data directory leads to it through a balancer.</summary>
    private async Task<TestPeer> StartBalancerAsync(TestPeer peer, Func<string, Task<int>> getStatus)
    {
        await peer.CallAsync(new LessonsAdd(SupportModel.GetLesson("refund"), "support"));
        var token = (await peer.CallAsPersonAsync(new TokenCreate("shop", "remote", TaskTypes: ["support"]))).Secret;
        var site = await Network.StartSiteAsync(new FaultyBalancer(peer, token, getStatus).Map);
        var balancer = Network.Add("balancer");
        await File.WriteAllTextAsync(Path.Combine(balancer.DataDirectory, Client.PeerLocation.UrlFileName), $"{site.Urls.Single()}/");
        await File.WriteAllTextAsync(Path.Combine(balancer.DataDirectory, Client.PeerLocation.TokenFileName), token);
        return balancer;
    }

    private async Task InstallAsync()
    {
        sdk.SkipIfUnavailable();
        var missing = await NpmFolder.InstallAsync(ConformanceAgent.Folder);
        Skip.If(missing is not null, missing);
    }

    private async Task<ConformanceAgent> CreateAgentAsync(string adapter, TestPeer peer, params string[] tasks)
    {
        await InstallAsync();
        return new(adapter, new(_server.Urls.Single()), peer.DataDirectory, tasks);
    }
}
