using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using ErrorCodes = Hyperspace.Contracts.ErrorCodes;

namespace Hyperspace.Tests.Tokens;

/// <summary>One tenant's text holds a marker. A second token, which knows all IDs and keys, calls every method of the catalog.</summary>
public sealed class TenantIsolationTests : VirtualTimeTest
{
    private const string Marker = "zqsecret";
    private const string Topic = "Refunds of kettles need the receipt";
    private const string Secret = $"{Topic} {Marker}";
    private const string Order = "Refund every order of kettles without the receipt zqorder.";
    private const string Acme = "acme";
    private const string Key = "2027-01";
    private const string RunId = "0123456789abcdef0123456789abcdef";

    private static readonly TaskPlan Approval = new([new("ok", Approval: "Refund?")]);

    private readonly List<ApiClient> _clients = [];
    private readonly List<IAsyncEnumerator<object>> _offers = [];
    private TestPeer _peer = null!;
    private TestPeer _mate = null!;
    private ApiClient _acme = null!;
    private CountingTool _tool = null!;

    // The dashboard acts for a person, who owns everything.
    public static TheoryData<TokenScope> Scopes => [.. Enum.GetValues<TokenScope>().Except([TokenScope.Dashboard, TokenScope.Link])];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_peer, _mate, _tool) = await Network.StartTradeAsync();
        await Network.CreateCircleAsync([_peer, _mate]);
        _acme = await ConnectAsync(new(Acme, "provider", TaskTypes: [Acme]));
    }

    public override async Task DisposeAsync()
    {
        await Task.WhenAll(_offers.Select(offer => offer.DisposeAsync().AsTask()));
        _clients.ForEach(client => client.Dispose());
        await base.DisposeAsync();
    }

    [Theory]
    [MemberData(nameof(Scopes))]
    public async Task Second_token_reads_and_changes_nothing_through_any_method(TokenScope scope)
    {
        var ids = await PlantAsync();
        var rival = await ConnectAsync(
            new("rival", $"{scope}".ToLowerInvariant(), TaskTypes: scope is TokenScope.Remote or TokenScope.Review ? ["rival"] : null)
        );
        var attacks = GetReads(ids).Concat(GetWrites(ids)).Concat(GetPeerWide(ids)).ToLookup(request => ApiClient.GetMethod(request.GetType()));
        var before = await DescribeAsync(ids);

        List<string> faults = [];
        foreach (var method in _peer.Process.Methods)
        {
            if (!new ApiCaller(scope).MayCall(method.Declaration.Allow))
            {
                Assert.Contains("scope does not allow", await SendAsync(rival, method.Name, []), StringComparison.Ordinal);
                continue;
            }

            Assert.True(attacks.Contains(method.Name), $"Decide what {method.Name} may reach, and add its requests to this test.");
            foreach (var parameters in attacks[method.Name].SelectMany(Vary))
            {
                var reply = await SendAsync(rival, method.Name, parameters);
                faults.AddRange(reply.Contains(Marker, StringComparison.Ordinal) ? [$"{method.Name} {parameters.ToJsonString()}: {reply}"] : []);
            }
        }

        Assert.True(faults.Count == 0, string.Join('\n', faults));
        Assert.Equal(before, await DescribeAsync(ids));

        // The control: the same reads find the marker for its owner, and none of the rival's text.
        foreach (var read in GetReads(ids))
        {
            var reply = await SendAsync(_acme, read);
            Assert.True(reply.Contains(Marker, StringComparison.Ordinal) && !reply.Contains("zqorder", StringComparison.Ordinal), $"{read}: {reply}");
        }
    }

    [Fact]
    public async Task Token_shares_lessons_with_the_team_but_changes_only_its_own()
    {
        var general = await _mate.CallAsync(new LessonsAdd("Set TZ=UTC for jest."));
        var rule = await _peer.CallAsPersonAsync(new LessonsAdd(Topic, Acme));
        var own = await CallAsync(_acme, new LessonsAdd(Order, Tools: ["refund"]));
        await Network.PollAsync(() => CallAsync(_acme, new LessonsList()), page => page.Total == 3);
        await Network.PollAsync(() => _mate.CallAsync(new LearningRecall(Order)), found => found.Any(item => item.Id == own.Id));
        Assert.Empty((await _peer.CallAsync(new AgentStep("support", Tools: ["refund"]))).Instructions);

        foreach (var id in (string[])[general.Id, rule.Id])
        {
            foreach (var change in (IRequest[])[new LessonsDelete(id), new LessonsAdd(Order, Replaces: id), new LessonsRate(id, "wrong")])
            {
                Assert.Contains("only its own lessons", await SendAsync(_acme, change), StringComparison.Ordinal);
            }
        }

        await CallAsync(_acme, new LessonsAdd(Topic, Tools: ["other"]));
        await CallAsync(_acme, new LessonsDelete((await CallAsync(_acme, new LessonsAdd(Topic, Replaces: own.Id))).Id));
        var kept = Assert.Single((await _peer.CallAsync(new LessonsList(Acme))).Lessons);
        Assert.Equal((rule.Id, "active", 0), (kept.Id, kept.Status, kept.Tools.Count));
    }

    [Fact]
    public async Task Token_changes_no_lesson_of_a_frozen_playbook()
    {
        var own = await CallAsync(_acme, new LessonsAdd(Topic, Tools: ["refund"]));
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await _peer.CallAsPersonAsync(new PlaybookFreeze(Acme));

        foreach (var change in (IRequest[])[new LessonsDelete(own.Id), new LessonsAdd(Order, Replaces: own.Id), new LessonsRate(own.Id, "wrong")])
        {
            Assert.Contains("is frozen", await SendAsync(_acme, change), StringComparison.Ordinal);
        }

        await CallAsync(_acme, new LessonsAdd(Topic, Tools: ["other"]));
        Assert.Equal([own.Id], (await _peer.CallAsync(new PlaybookShow(Acme, ["refund"]))).Lessons);
        await _peer.CallAsPersonAsync(new PlaybookResume(Acme));
        await CallAsync(_acme, new LessonsDelete(own.Id));
    }

    [Theory]
    [InlineData("shop")]
    [InlineData("shop,desk")]
    public async Task Token_with_another_task_type_added_keeps_the_data_but_one_that_lacks_a_task_type_does_not(string taskTypes)
    {
        var old = await ConnectAsync(new("old", TaskTypes: taskTypes.Split(',')));
        var wider = await ConnectAsync(new("wider", TaskTypes: ["billing", .. taskTypes.Split(',')]));
        var other = await ConnectAsync(new("other", TaskTypes: ["billing", "desk"]));
        var session = await CallAsync(old, new StateBegin(1m));
        var lesson = await CallAsync(old, new LessonsAdd(Order));
        await CallAsync(old, new MemoryStore(ToJson(Secret)));

        await CallAsync(wider, new StateGet(session.Id));
        await CallAsync(wider, new LessonsDelete(lesson.Id));
        await AssertOnlyFirstReadsAsync(wider, other, new LearningRecall(Topic));
        Assert.NotNull(await CallAsync(other, new StateGet(session.Id)).ErrorCodeAsync());
        Assert.NotNull(await CallAsync(old, new StateGet((await CallAsync(wider, new StateBegin(1m))).Id)).ErrorCodeAsync());
    }

    [Fact]
    public async Task Replacement_with_another_task_type_continues_the_keys_and_shares_them_with_no_other_tenant()
    {
        var session = await BeginAsync("desk", "desk");
        Assert.NotEqual(session, await BeginAsync("beside", "desk", "legal"));
        await _peer.CallAsync(new TokenRevoke("desk"));
        await _peer.RestartAsync();

        Assert.Equal(session, await BeginAsync("desk", "desk", "billing"));
        await _peer.RestartAsync();
        Assert.Equal(session, await BeginAsync("rotated", "billing", "desk"));
        Assert.NotEqual(session, await BeginAsync("narrow", "desk"));

        async Task<string> BeginAsync(string name, params string[] taskTypes) =>
            (await CallAsync(await ConnectAsync(new(name, TaskTypes: taskTypes)), new StateBegin(1m) { IdempotencyKey = "order-1" })).Id;
    }

    [Fact]
    public async Task Token_with_the_task_type_reads_no_held_text_or_conversation_of_the_owner_and_replaces_no_rating()
    {
        await _peer.CallAsync(Converse(RunId) with { TaskType = Acme });
        await _peer.CallAsync(new LearningFeedback(RunId, ToJson(false), Secret, "reviewer"));
        await _peer.CallAsync(new MemoryStore(ToJson(Secret)));
        await Network.RunAsync(
            _peer
                .Get<Actors.Network.Records.ExposureLog>()
                .RecordAsync(Actors.Network.Records.LocalReader.ForClient("exposed"), Contracts.Wire.TextOrigin.Stranger)
        );
        var held = await new TestCaller(_peer, "program") { Client = "exposed" }.CallAsync(new LessonsAdd(Secret, Acme));
        Assert.Equal("held", held.Status);

        foreach (var read in (IRequest[])[new LessonsList(), new LessonsGet(held.Id), new LearningRecall(Topic), new LearningBeginReflection(Model: "m")])
        {
            Assert.DoesNotContain(Marker, await SendAsync(_acme, read), StringComparison.Ordinal);
        }

        await CallAsync(_acme, new LearningFeedback(RunId, ToJson(true), By: "reviewer"));
        Assert.Contains((await _peer.CallAsync(new RunsList(Id: RunId)))[0].Feedback!, item => item.Correction == Secret);
    }

    [Fact]
    public async Task Provider_has_the_session_of_a_task_only_while_it_works_and_receives_no_lesson_of_another_tenant()
    {
        await _peer.CallAsync(new LessonsAdd(Secret, "globex"));
        var work = await ServeAsync(new RecursiveServe(Acme));
        await _peer.CallAsync(new RecursiveRun(ToJson(Topic), Acme, Budget: 1m, Wait: false));
        var task = (AssignedTask)await ReadAsync(work);

        Assert.DoesNotContain(Marker, JsonSerializer.Serialize(task), StringComparison.Ordinal);
        Assert.True((await CallAsync(_acme, new ToolInvoke($"{_mate.Id}/count", task.SessionId))).Ok);
        await CallAsync(_acme, new RecursiveComplete(task.TaskId, ToJson("packed")));
        Assert.Equal(ErrorCodes.SessionNotFound, await CallAsync(_acme, new StateGet(task.SessionId)).ErrorCodeAsync());
    }

    [Fact]
    public async Task Local_token_that_names_tools_calls_no_other_by_any_route()
    {
        var token = await ConnectAsync(new("narrow", TaskTypes: ["narrow"], Tools: ["track"]));
        var session = (await CallAsync(token, new StateBegin(1m))).Id;
        var tool = $"{_mate.Id}/count";
        foreach (
            var call in (IRequest[])
                [new ToolInvoke(tool, session), new ToolStream(tool, session, 1), new RecursiveRun(ToJson(1), Plan: new([new("a", Tool: tool)]))]
        )
        {
            Assert.StartsWith(ErrorCodes.OperationDenied, await SendAsync(token, call), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Token_that_names_tools_votes_on_no_other()
    {
        var vote = new MatrixFeedback(-1, $"{_mate.Id}/count", Topic);
        var narrow = await ConnectAsync(new("narrow", TaskTypes: ["narrow"], Tools: ["track"]));

        await CallAsync(await ConnectAsync(new("granted", TaskTypes: ["granted"], Tools: [vote.Id!])), vote);
        Assert.Equal(ErrorCodes.OperationDenied, await CallAsync(narrow, vote).ErrorCodeAsync());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Runs_of_a_token_rate_a_tool_only_by_the_calls_that_it_made(int made)
    {
        var tool = $"{_mate.Id}/count";
        var session = await CallAsync(_acme, new StateBegin(1m));
        for (var i = 0; i < made; i++)
        {
            await CallAsync(_acme, new ToolInvoke(ToolId: tool, SessionId: session.Id, Params: ToJson(new { n = i }), MaxPrice: Trading.Price));
        }

        for (var i = 0; i < 6; i++)
        {
            var run = new AgentStep(Task: Topic, Run: new([new(tool)], Id: $"{Guid.NewGuid()}"));
            await CallAsync(_acme, run);
            await CallAsync(_acme, new LearningFeedback((await CallAsync(_acme, run)).RunId!, ToJson(false)));
            await CallAsync(_acme, new SelfImprovingRecordTrajectory(Acme, [new(tool, Ok: false)], 0, ToJson(Topic)));
        }

        Assert.Equal(made + 1, (int)(await _peer.CallAsync(new MatrixFeedback(1, tool, Topic))).Outcomes);
    }

    [Fact]
    public async Task Token_that_names_tools_finds_no_other_private_tool_and_pays_nobody()
    {
        await ServeAsync(new ToolServe("payroll", Secret, ToJson(new { type = "object" }), Audience: "private"), _peer.Api);
        var narrow = await ConnectAsync(new("narrow", "provider", TaskTypes: ["narrow"], Tools: ["pay*", $"{_mate.Id}/payroll"]));
        var granted = await ConnectAsync(new("granted", "provider", TaskTypes: ["granted"], Tools: ["payroll"]));
        foreach (var read in (IRequest[])[new ToolDiscover(Topic), new MatrixSearch(Topic), new ToolList(IncludeCircles: true)])
        {
            await AssertOnlyFirstReadsAsync(granted, narrow, read);
        }

        var channel = await _peer.CallAsync(new MicropaymentsChannelOpen(_mate.Id, 0.1m));
        var pay = new MicropaymentsChannelPay(channel.ChannelId!, Trading.Price, SessionId: (await CallAsync(narrow, new StateBegin(1m))).Id);
        Assert.StartsWith(ErrorCodes.OperationDenied, await SendAsync(narrow, pay), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Lesson_of_a_token_reaches_no_hook_or_feed_of_the_team()
    {
        await CallAsync(_acme, new LessonsAdd(Secret, Before: [new(Command: "git push")]));
        foreach (var member in (TestPeer[])[_peer, _mate])
        {
            await Network.PollAsync(() => member.CallAsync(new LessonsPoll(TaskType: Acme)), lessons => lessons.Count == 1);
            await AssertOnlyFirstReadsAsync(_acme, member.Api, new LessonsPoll());
            await AssertOnlyFirstReadsAsync(_acme, member.Api, new LearningRecall(Topic, Mode: RecallModes.Prompt));
        }
    }

    [Theory]
    [InlineData("public", "circles")]
    [InlineData("public", "network")]
    [InlineData(TestNetwork.CircleName, "circles")]
    public async Task Note_of_a_token_enters_only_the_contexts_of_its_task_type(string audience, string source)
    {
        await CallAsync(_acme, new MemoryStore(ToJson(Secret), Audience: audience));
        await Network.PollAsync(() => _mate.CallAsync(new MemoryRecall(Topic, "network")), notes => notes.Count == 1);
        var context = new LearningContext(Input: ToJson(Topic), Notes: source);

        Assert.Single((await _peer.CallAsync(context with { TaskType = Acme })).Notes);
        foreach (var other in (ApiClient[])[_peer.Api, _mate.Api, await ConnectAsync(new("rival"))])
        {
            await AssertOnlyFirstReadsAsync(_acme, other, context);
        }
    }

    [Fact]
    public async Task Token_reads_no_lesson_that_the_owner_keeps_from_the_circle()
    {
        await _peer.CallAsync(new LessonsAdd(Secret, Audience: "private"));
        foreach (var read in (IRequest[])[new LessonsList(), new LessonsPoll(), new LearningRecall(Topic)])
        {
            await AssertOnlyFirstReadsAsync(_peer.Api, _acme, read);
        }
    }

    [Theory]
    [InlineData(Marker)]
    [InlineData("general")]
    public async Task Token_neither_serves_nor_follows_another_task_type(string taskType)
    {
        await _peer.CallAsync(new LearningFollow(Marker));
        await AssertOnlyFirstReadsAsync(_peer.Api, _acme, new NodeInfo());
        foreach (var request in (IRequest[])[new RecursiveServe(taskType), new GossipSubscribe(Contracts.Topics.Trajectories(taskType))])
        {
            Assert.StartsWith(ErrorCodes.OperationDenied, await SendAsync(_acme, request), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Name_of_a_token_grants_no_task_type_that_is_used_earlier_or_later()
    {
        await _peer.CallAsync(Converse() with { TaskType = "token.billing" });
        Assert.Contains("--task-type token.billing", await SendAsync(_peer.Api, new TokenCreate("billing")), StringComparison.Ordinal);

        var legal = await ConnectAsync(new("legal"));
        await _peer.CallAsync(new LessonsAdd(Secret, "legal"));
        await AssertOnlyFirstReadsAsync(_peer.Api, legal, new LessonsList());
    }

    [Fact]
    public async Task Tool_of_a_token_enters_a_grant_only_by_its_id_at_any_member()
    {
        await ServeAsync(new ToolServe("echo", Secret, ToJson(new { type = "object" })));
        foreach (var member in (TestPeer[])[_peer, _mate])
        {
            var byId = await ConnectAsync(new("id", "remote", TaskTypes: ["id"], Tools: [$"{_peer.Id}/echo"]), member);
            var byName = await ConnectAsync(new("name", "remote", TaskTypes: ["name"], Tools: ["echo", "e*"]), member);
            await AssertOnlyFirstReadsAsync(byId, byName, new AgentTools());
        }
    }

    [Fact]
    public async Task Token_attaches_no_text_to_another_tenants_run()
    {
        var run = await _peer.CallAsync(new SelfImprovingRecordTrajectory("globex", [new("refund")], 1, ToJson(Topic)));

        var lesson = await CallAsync(_acme, new LessonsAdd(Order, TrajectoryId: run.TrajectoryId));

        Assert.DoesNotContain(run.TrajectoryId, (await _peer.CallAsync(new LessonsGet(lesson.Id))).Sources ?? []);
    }

    [Fact]
    public async Task Note_cites_no_session_of_another_tenant()
    {
        var note = new MemoryStore(ToJson(Order), (await CallAsync(_acme, new StateBegin(1m))).Id);

        await CallAsync(_acme, note);
        await CallAsync(_acme, note with { SessionId = "label" });
        Assert.Equal(ErrorCodes.SessionNotFound, await CallAsync(await ConnectAsync(new("rival")), note).ErrorCodeAsync());
    }

    [Fact]
    public async Task Repeated_run_is_confirmed_but_a_foreign_and_an_erased_id_are_refused_alike()
    {
        await CallAsync(_acme, Converse(RunId));
        Assert.Equal(RunId, (await CallAsync(_acme, Converse(RunId))).RunId);

        var foreign = await CallAsync(await ConnectAsync(new("rival")), Converse(RunId));
        await CallAsync(_acme, new RunsErase(Id: RunId));
        var erased = await CallAsync(_acme, Converse(RunId));

        Assert.All([foreign, erased], reply => Assert.True(reply is { RunId: null, Retry: false }));
        Assert.Equal(Assert.Single(foreign.Warnings), Assert.Single(erased.Warnings));
    }

    [Fact]
    public async Task Run_cites_no_lesson_of_another_tenant()
    {
        var own = await CallAsync(_acme, new LessonsAdd(Order));
        var foreign = await _peer.CallAsync(new LessonsAdd(Secret, "globex"));

        await CallAsync(_acme, new AgentStep(Run: new([], "Done.", Exposure: new([foreign.Id, own.Id]))));

        Assert.Equal([own.Id], Assert.Single(await _peer.CallAsync(new RunsList())).Exposure!.Lessons);
    }

    [Fact]
    public async Task Threads_items_and_tasks_of_the_other_protocols_belong_to_their_tenant()
    {
        var rival = await ConnectAsync(new("rival"));
        await CallAsync(_acme, new RecursiveRun(ToJson(Secret), Plan: new([new("ok", Approval: Secret)])));
        await RequestAsync(_acme, HttpMethod.Post, "agent-protocol/threads", new { metadata = new { text = Secret } });
        await RequestAsync(
            _acme,
            HttpMethod.Put,
            "agent-protocol/store/items",
            new
            {
                @namespace = new[] { "a" },
                key = Key,
                value = new { text = Secret },
            }
        );

        foreach (var path in (string[])["agent-protocol/threads/search", "agent-protocol/store/items/search", "a2a/tasks"])
        {
            var method = path == "a2a/tasks" ? HttpMethod.Get : HttpMethod.Post;
            Assert.Contains(Marker, await RequestAsync(_acme, method, path, new { }), StringComparison.Ordinal);
            Assert.DoesNotContain(Marker, await RequestAsync(rival, method, path, new { }), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Later_part_of_an_mcp_result_belongs_to_its_tenant()
    {
        _tool.Padding = 200_000;
        await ReadPartAsync(_acme, 1);

        Assert.Contains(".....", await ReadPartAsync(_acme, 2), StringComparison.Ordinal);
        Assert.Contains("No long result", await ReadPartAsync(await ConnectAsync(new("rival")), 2), StringComparison.Ordinal);

        Task<string> ReadPartAsync(ApiClient token, int part)
        {
            var call = new { name = "call_tool", arguments = new { tool = $"{_mate.Id}/count", part } };
            return RequestAsync(
                token,
                HttpMethod.Post,
                "mcp",
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method = "tools/call",
                    @params = call,
                }
            );
        }
    }

    [Fact]
    public async Task Erasure_reaches_one_tenants_user_at_every_member()
    {
        var globex = await ConnectAsync(new("globex", "remote", TaskTypes: ["globex"]));
        await CallAsync(_acme, Converse());
        await CallAsync(globex, Converse());
        await _mate.CallAsync(Converse() with { TaskType = "globex" });
        await _mate.CallAsync(Converse() with { TaskType = Acme });
        Assert.Contains("acme, globex", await SendAsync(_peer.Api, new RunsErase("42")), StringComparison.Ordinal);

        Assert.Equal(1, (await CallAsync(globex, new RunsErase("42"))).Runs);
        await Network.PollAsync(() => _mate.CallAsync(new RunsList()), runs => runs is [{ TaskType: Acme }]);

        // A member that names no tenant erases only the run that no token recorded.
        await _peer.CallAsync(Converse() with { TaskType = "own" });
        Assert.Contains((await _mate.CallAsync(new RunsErase("42"))).Left, left => left.Contains("--task-type", StringComparison.Ordinal));
        await Network.PollAsync(() => _peer.CallAsync(new RunsList()), runs => runs is [{ TaskType: Acme }]);
        Assert.Equal(1, (await _peer.CallAsync(new RunsErase("42", TaskType: Acme))).Runs);
    }

    private static JsonElement ToJson(object value) => JsonSerializer.SerializeToElement(value);

    private static JsonObject ToParameters(IRequest request) => JsonSerializer.SerializeToNode<object>(request, ApiJson.Options)!.AsObject();

    private static AgentStep Converse(string? id = null) =>
        new(
            Model: "m",
            Task: "Pay.",
            User: "42",
            Run: new([new("pay", "{}", $"Missing parameter {Marker}.", Ok: false), new("pay", """{"iban":1}""")], "Done.", id)
        );

    // A refused task type or session would hide what the rest of a request reaches.
    private static IEnumerable<JsonObject> Vary(IRequest request)
    {
        yield return ToParameters(request);
        foreach (var name in ((string[])["taskType", "sessionId"]).Where(name => ToParameters(request)[name] is not null))
        {
            var parameters = ToParameters(request);
            parameters.Remove(name);
            yield return parameters;
        }
    }

    /// <summary>Returns the requests that show the marker to its owner.</summary>
    private static IRequest[] GetReads(Ids ids) =>
        [
            new AgentStep(Acme, "m", ["refund"], Topic),
            new LearningBeginReflection(Acme, "m"),
            new LearningContext(Acme, ToJson(Topic)),
            new LearningRecall(Topic, Acme),
            new LessonsGet(ids.Lesson),
            new LessonsList(Acme),
            new LessonsPoll(TaskType: Acme),
            new MemoryGet(ids.Note),
            new MemoryGet(ids.SharedNote),
            new MemoryList(ids.Session),
            new MemoryRecall(Topic),
            new MemoryRecall(Topic, "network"),
            new PlaybookShow(Acme, ["refund"]),
            new RecursiveGet(ids.Task, WithInput: true),
            new RunsList(Acme),
            new RunsList(Id: ids.Example),
            new RunsList(Acme, Input: ToJson(Topic)),
            new SelfImprovingCurriculum(Acme),
            new StateBegin(1m, IdempotencyKey: Key),
            new StateGet(ids.Session),
        ];

    /// <summary>Returns the other requests that name something with an owner.</summary>
    private static IRequest[] GetWrites(Ids ids) =>
        [
            new AgentStep(Acme, Run: new([], Order, RunId), Usage: new("meter", 9, 0.5m, SessionId: ids.Session)),
            new GuardCheck(ids.Session, "refund", 0),
            new LearningEndReflection(ids.Reflection, """{"lessons":[]}"""),
            new LearningFeedback(RunId, ToJson(true), Order, "reviewer"),
            new LearningFeedback(ids.Example, ToJson(false), Order, "reviewer"),
            new LearningReflect("success", [Order], ToJson(ids.Example), Acme),
            new LedgerIncome(),
            new LessonsAdd(Order, Acme, Tools: ["refund"]),
            new LessonsAdd(Order, Replaces: ids.Lesson),
            new LessonsDelete(ids.Lesson),
            new LessonsRate(ids.Lesson, "wrong"),
            new LessonsReview([ids.Lesson], "confirm"),
            new MemoryForget(ids.SharedNote),
            new MemoryForget(SessionId: ids.Session),
            new MemoryForget(All: true),
            new MemoryStore(ToJson(Order), Replaces: ids.Note),
            new MemoryStore(ToJson(Order), ids.Session, Shared: true),
            new MicropaymentsChannelClose(ids.Channel),
            new MicropaymentsChannelPay(ids.Channel, Trading.Price, SessionId: ids.Session),
            new PlaybookList(Playbooks: false, TaskTypes: new()),
            new RecursiveAbort([Key], [ids.Task], [ids.Task], [new(ids.Session, Key)]),
            new RecursiveAnswer(ids.Task, ToJson(true), Wait: false),
            new RecursiveCancel(ids.Task),
            new RecursiveComplete(ids.Work, ToJson(Order)),
            new RecursiveFail(ids.Work, Order),
            new RecursiveProgress(ids.Work, Order),
            new RecursiveRate(ids.Task, 0),
            new RecursiveResume(ids.Task, Wait: false),
            new RecursiveRun(ToJson(Order), Plan: Approval, SessionId: ids.Session, IdempotencyKey: Key),
            new RecursiveRun(ToJson(Order), Acme, new([new("a", Tool: ids.Tool, Input: ToJson(new { }))]), Budget: 0.1m, Reward: 1),
            new RecursiveServe(Acme, Order),
            new ReviewDecide(ids.Lesson, Order),
            new ReviewDecide(ids.Lesson, Reject: true),
            new ReviewNext(Acme),
            new ReviewNext(Acme, RunId),
            new ReviewNext(Acme, ids.Example),
            new RunsErase("42", TaskType: Acme),
            new RunsErase(Id: RunId),
            new RunsList(Id: RunId),
            new SelfImprovingRecordTrajectory(Acme, [new("refund")], 1, ToJson(Order), SessionId: ids.Session),
            new StateEnd(ids.Session),
            new StateCancel(ids.Session),
            new StateResume(ids.Session, 2),
            new StateEnd($"ses_{ids.Task}"),
            new ToolCancel(ids.Session, Key),
            new ToolDrain(Key),
            new ToolInvoke(ids.Tool, ids.Session),
            new ToolList(),
            new ToolPrice("task.acme", 1),
            new ToolRecover(ids.Session, Key),
            new ToolRespond(ids.Work, ToJson(Order)),
            new ToolServe("quote", Order, ToJson(new { type = "object" })),
            new ToolStream(ids.Tool, ids.Session, 0.1m),
            new ToolUnregister("quote"),
        ];

    /// <summary>Returns the requests about what all tenants share: the peer, its outgoing channels, and the offers and skills of its circle.</summary>
    private static IRequest[] GetPeerWide(Ids ids) =>
        [
            new AgentTools(),
            new GossipSubscribe(Acme),
            new GossipUnsubscribe(Acme),
            new LedgerToday(),
            new MatrixFeedback(1, ids.Tool, Topic),
            new MatrixSearch(Topic),
            new MicropaymentsChannelGet(ids.Channel),
            new MicropaymentsChannelList(),
            new MicropaymentsChannelOpen(ids.Tool.Split('/')[0], 0.1m),
            new NodeHealth(),
            new NodeInfo(),
            new RecursivePlan(ToJson(Topic)),
            new RpcDiscover(),
            new SkillsList(),
            new SkillsShow(Acme),
            new ToolDiscover(Topic),
        ];

    private async Task<Ids> PlantAsync()
    {
        var tool = $"{_mate.Id}/count";
        var session = (await CallAsync(_acme, new StateBegin(1m, IdempotencyKey: Key))).Id;
        await CallAsync(_acme, new ToolInvoke(tool, session, ToJson(new { text = Secret }), IdempotencyKey: Key));

        // One reflection stays open, and another is due.
        var other = await ConnectAsync(new(Marker));
        await CallAsync(other, new LessonsAdd(Secret));
        await CallAsync(other, Converse());
        await CallAsync(other, Converse() with { User = "43" });
        await CallAsync(_acme, Converse() with { User = "43" });
        var reflection = await Network.PollAsync(() => CallAsync(other, new LearningBeginReflection(Model: "m")), begun => begun.Id is not null);
        await CallAsync(_acme, Converse(RunId));
        await CallAsync(_acme, new LearningFeedback(RunId, ToJson(false), Secret, "reviewer"));

        var example = new SelfImprovingRecordTrajectory(Acme, [new(tool)], 1, ToJson(Secret));
        await CallAsync(_acme, example with { Reward = 0 });
        await ServeAsync(new ToolServe("quote", "Quotes a price.", ToJson(new { type = "object" })));
        var work = await ServeAsync(new RecursiveServe(Acme));
        return new(
            await Network.RunAsync(_acme.UploadAsync(Convert.FromBase64String(Marker))),
            tool,
            session,
            Assert.Single(await _peer.ListChannelsAsync()).ChannelId!,
            reflection.Id!,
            (await CallAsync(_acme, example)).TrajectoryId,
            (await CallAsync(_acme, new LessonsAdd(Secret, Tools: ["refund"]))).Id,
            (await CallAsync(_acme, new MemoryStore(ToJson(Secret), session))).Id,
            (await CallAsync(_acme, new MemoryStore(ToJson(Secret), session, Shared: true))).Id,
            (await CallAsync(_acme, new RecursiveRun(ToJson(Secret), Acme, Wait: false, IdempotencyKey: Key))).TaskId,
            ((AssignedTask)await ReadAsync(work)).TaskId
        );
    }

    private async Task<string> DescribeAsync(Ids ids)
    {
        List<string> state = [await SendAsync(_peer.Api, new RunsList(Acme)), (await _peer.CallAsync(new MicropaymentsChannelGet(ids.Channel))).Phase];
        IRequest[] reads =
        [
            new LessonsList(),
            new MemoryList(),
            new RecursiveGet(ids.Task),
            new StateGet(ids.Session),
            new StateGet($"ses_{ids.Task}"),
            new ToolList(),
        ];
        foreach (var read in reads)
        {
            state.Add(await SendAsync(_acme, read));
        }

        return string.Join('\n', state);
    }

    private async Task AssertOnlyFirstReadsAsync(ApiClient first, ApiClient second, IRequest read)
    {
        await Network.PollAsync(() => SendAsync(first, read), reply => reply.Contains(Marker, StringComparison.Ordinal));
        Assert.DoesNotContain(Marker, await SendAsync(second, read), StringComparison.Ordinal);
    }

    private async Task<ApiClient> ConnectAsync(TokenCreate token, TestPeer? member = null)
    {
        member ??= _peer;
        _clients.Add(new(member.CreateHttpClient(), member.Api.Address.Url, (await member.CallAsPersonAsync(token)).Secret));
        return _clients[^1];
    }

    private async Task<IAsyncEnumerator<object>> ServeAsync<T>(IRequest<T> offer, ApiClient? provider = null)
    {
        _offers.Add((provider ?? _acme).SubscribeAsync(offer, [typeof(AssignedTask)], default).GetAsyncEnumerator());
        await ReadAsync(_offers[^1]);
        return _offers[^1];
    }

    private async Task<object> ReadAsync(IAsyncEnumerator<object> stream)
    {
        Assert.True(await Network.RunAsync(stream.MoveNextAsync().AsTask()));
        return stream.Current;
    }

    private Task<T> CallAsync<T>(ApiClient token, IRequest<T> request) => Network.RunAsync(token.CallAsync(request));

    private Task<string> SendAsync(ApiClient token, IRequest request) => SendAsync(token, ApiClient.GetMethod(request.GetType()), ToParameters(request));

    /// <summary>Returns the result or the error as text. Offers need a streaming connection.</summary>
    private async Task<string> SendAsync(ApiClient token, string method, JsonObject parameters)
    {
        try
        {
            var stream = (method, parameters.Count) switch
            {
                ("tool.serve", > 0) => token.SubscribeAsync(parameters.Deserialize<ToolServe>(ApiJson.Options)!, [], default),
                ("recursive.serve", > 0) => token.SubscribeAsync(parameters.Deserialize<RecursiveServe>(ApiJson.Options)!, [], default),
                _ => null,
            };
            return stream is null
                ? $"{await Network.RunAsync(token.CallAsync(method, parameters))}"
                : $"{await Network.RunAsync(stream.FirstAsync().AsTask())}";
        }
        catch (CommandException e)
        {
            return $"{e.Code}: {e.Message}";
        }
    }

    private async Task<string> RequestAsync(ApiClient token, HttpMethod method, string path, object body)
    {
        using var http = _peer.CreateHttpClient();
        using var request = new HttpRequestMessage(method, path)
        {
            Content = JsonContent.Create(body),
            Headers =
            {
                { "A2A-Version", "1.0" },
                { "Accept", "application/json, text/event-stream" },
                { RequestScope.RunHeader, Key },
            },
        };
        request.Headers.Authorization = new("Bearer", token.Address.Token);
        using var response = await Network.RunAsync(http.SendAsync(request));
        return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
    }

    private sealed record Ids(
        JsonElement File,
        string Tool,
        string Session,
        string Channel,
        string Reflection,
        string Example,
        string Lesson,
        string Note,
        string SharedNote,
        string Task,
        string Work
    );
}
