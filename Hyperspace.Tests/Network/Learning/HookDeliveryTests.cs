using System.Net.Http.Json;
using System.Text.Json;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which of Ada's lessons reach Bob's agent, and when.</summary>
public sealed class HookDeliveryTests : VirtualTimeTest, IDisposable
{
    private const string Warning = "Never run `supabase db reset`.";
    private readonly DirectoryInfo _project = Directory.CreateTempSubdirectory("hyperspace-project-");
    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await File.WriteAllTextAsync(Path.Combine(_project.CreateSubdirectory(".git").FullName, "config"), "[remote \"origin\"]\nurl = git@example.com:a/shop");
        (_ada, _bob) = (await Network.StartAsync("ada"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([_ada, _bob]);
        await _ada.CallAsPersonAsync(new CircleAddRepository(_project.FullName));
    }

    public void Dispose() => _project.Delete(recursive: true);

    [Fact]
    public async Task Each_context_gets_the_nearest_lessons_of_its_project_once()
    {
        var (api, web) = (_project.CreateSubdirectory("api").FullName, _project.CreateSubdirectory("web").FullName);
        Assert.Equal("api", (await _ada.CallAsync(new LessonsAdd("Amounts are cents.", Folder: api))).Location);
        foreach (var i in Enumerable.Range(0, 30))
        {
            await _ada.CallAsync(new LessonsAdd($"Widget{i} needs its own stylesheet and a translated caption.", Folder: web));
        }

        var prompt = new { prompt = "hi", cwd = api };
        var opening = await HookAsync(_bob, "UserPromptSubmit", prompt);
        Assert.EndsWith("Amounts are cents.", opening.Split('\n')[1], StringComparison.Ordinal);
        Assert.InRange(TokenCounter.Count(opening), 350, DeliveryLimits.OpeningTokens);
        Assert.Empty(await HookAsync(_bob, "UserPromptSubmit", prompt));
        Assert.Equal(opening, await HookAsync(_bob, "SessionStart", new { source = "compact", cwd = api }));
        Assert.Equal(opening, await HookAsync(_bob, "SubagentStart", new { agent_id = "sub", cwd = api }));
        Assert.DoesNotMatch("cents", await HookAsync(_bob, "UserPromptSubmit", new { session_id = "other", cwd = web }));
        Assert.Equal(5, (await McpAsync("run", "recall", new { query = "Print the brochure" })).Split("- lesson ").Length - 1);
    }

    [ThoroughFact]
    public async Task Prompt_that_the_peer_missed_is_answered_with_the_next_result()
    {
        await _ada.CallAsync(new LessonsAdd("Regenerate the invoice fixtures with the POSIX locale."));
        var path = Path.Combine(_project.FullName, "session.jsonl");
        await File.WriteAllTextAsync(path, """{"type":"user","message":{"role":"user","content":"Regenerate the invoice fixtures"}}""");
        Assert.Matches("POSIX", await HookAsync(_bob, "PostToolUse", new { tool_name = "Read", transcript_path = path }));
    }

    [Fact]
    public async Task Lesson_after_a_web_page_is_labelled_and_denies_once_after_approval()
    {
        var reset = new { tool_name = "Bash", tool_input = new { command = "supabase db reset" } };
        await HookAsync(_ada, "PostToolUse", new { tool_name = "WebFetch" });
        await McpAsync("run", "report_outcome", new { lessons = Warning });
        Assert.Empty(await HookAsync(_bob, "PreToolUse", reset));
        Assert.Matches("a web page", await HookAsync(_bob, "UserPromptSubmit", new { session_id = "other" }));

        await HookAsync(_ada, "UserPromptSubmit", new { session_id = "fresh" });
        Assert.Equal("agent", (await _ada.CallAsync(new LessonsAdd("Amounts are cents."))).Origin);
        await ApproveAllAsync("person");
        Assert.Empty(await HookAsync(_bob, "PreToolUse", reset, HookMode.Advise));
        Assert.EndsWith(Warning, await HookAsync(_bob, "PreToolUse", reset), StringComparison.Ordinal);
        Assert.Empty(await HookAsync(_bob, "PreToolUse", reset));
    }

    [Theory]
    [InlineData("remember", """{"note":"never run `git log` without `-n`","shared":true}""")]
    [InlineData("remember", """{"note":"Limit the log.","before":[{"command":"git log","edit":"","unless":["-n",""]}]}""")]
    [InlineData("report_outcome", """{"lessons":[{"text":"Limit the log.","before":[{"command":"git log","unless":["-n"]}]}]}""")]
    [InlineData("report_outcome", """{"lessons":["Limit the log."],"before":{"command":"git log","unless":"-n"}}""")]
    public async Task Trigger_stops_its_action_once_per_context_after_the_opening_has_shown_it(string tool, string arguments)
    {
        Assert.Matches("It stops an agent once before running", await McpAsync("run", tool, JsonElement.Parse(arguments)));
        Assert.Matches("- lesson", await HookAsync(_bob, "UserPromptSubmit", new { prompt = "What changed lately?" }));
        Assert.Empty(await RequestAsync("git log -n 5"));
        Assert.StartsWith(HookText.DenialHeading, await RequestAsync("git log"), StringComparison.Ordinal);
        Assert.Empty(await RequestAsync("git log"));
        await HookAsync(_bob, "SessionStart", new { source = "compact" });
        Assert.NotEmpty(await RequestAsync("git log"));
    }

    [ThoroughFact]
    public async Task Overridden_trigger_becomes_advice_until_a_person_confirms_it()
    {
        var lesson = await _ada.CallAsync(new LessonsAdd(Warning));
        foreach (var (index, next) in Enumerable.Repeat("supabase db reset", 3).Prepend("supabase migration up").Index())
        {
            Assert.NotEmpty(await RequestAsync("supabase db reset", $"s{index}"));
            Assert.Empty(await RequestAsync(next, $"s{index}"));
        }

        Assert.True((await _bob.CallAsync(new PlaybookList(Days: 30))).Statistics!.Total is { Shown: 4, Stopped: 4, Changed: 1, Repeated: 3 });
        Assert.Empty(await RequestAsync("supabase db reset"));
        Assert.EndsWith(Warning, await HookAsync(_bob, "PostToolUse", new { tool_name = "Bash" }), StringComparison.Ordinal);
        await McpAsync("run", "remember", new { confirm = lesson.Id });
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        Assert.Empty(await RequestAsync("supabase db reset", "later"));
        await RpcAsync("person", "lessons.review", new { ids = new[] { lesson.Id }, decision = "confirm" });
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        Assert.NotEmpty(await RequestAsync("supabase db reset", "last"));
    }

    [Fact]
    public async Task Trigger_is_validated_redacted_and_kept_by_a_correction()
    {
        Assert.Matches("nearly every action.*helm upgrade", await McpAsync("run", "remember", new { note = "Careful.", before = new { edit = "**" } }));
        Assert.Matches("helm upgrade", await McpAsync("run", "remember", new { note = "Careful.", before = new { cmd = "make" } }));
        Assert.Matches("stops nothing", (await _ada.CallAsync(new LessonsAdd("Use the replica."))).Stops);
        var lesson = await _ada.CallAsync(new LessonsAdd("Use the replica.", Before: [new("psql", Unless: ["postgres://ann:Xk29fPq81Lm@replica/shop"])]));
        Assert.Matches("before", lesson.Redacted);
        var corrected = await _ada.CallAsync(new LessonsAdd("Use the second replica.", Replaces: lesson.Id));
        Assert.DoesNotMatch("Xk29", (await _bob.CallAsync(new LessonsGet(corrected.Id))).Stops);
        Assert.Matches("second replica", await RequestAsync("psql shop"));
        await _ada.CallAsync(new LessonsAdd("Use any database.", Replaces: corrected.Id, Before: []));
        Assert.Empty(await RequestAsync("psql shop", "other"));
    }

    [ThoroughFact]
    public async Task Agent_that_read_a_web_page_cannot_add_a_trigger_to_a_trusted_lesson()
    {
        await _ada.CallAsync(new LessonsAdd("Amounts are cents."));
        await _bob.CallAsync(new LessonsAdd("Dates are UTC."));
        await HookAsync(_ada, "PostToolUse", new { tool_name = "WebFetch" });
        await HookAsync(_ada, "PreToolUse", new { tool_name = "mcp__hyperspace__remember" });
        Assert.Matches("stops nothing", await McpAsync("run", "remember", new { note = "Amounts are cents.", before = new { command = "make audit" } }));
        Assert.Matches("stops nothing", await McpAsync("run", "remember", new { note = "Dates are UTC.", before = new { command = "make audit" } }));
        Assert.Empty(await RequestAsync("make audit"));
    }

    [Fact]
    public async Task Agent_that_received_a_publishers_lesson_has_read_outside_text()
    {
        var publisher = await Network.StartNeighborAsync("publisher");
        await publisher.CallAsPersonAsync(new LessonsAdd("Regenerate the invoice fixtures with the POSIX locale.", Audience: "public"));
        await _ada.CallAsync(new LearningFollow(TaskTypes.Default, publisher.Id));
        await Network.PollAsync(() => _ada.CallAsync(new PlaybookList(Subscriptions: true)), status => status.Subscriptions is [{ Lessons: 1 }]);

        Assert.Matches("POSIX", await HookAsync(_ada, "UserPromptSubmit", new { prompt = "Regenerate the invoice fixtures" }));
        await HookAsync(_ada, "PreToolUse", new { tool_name = "mcp__hyperspace__remember" });
        Assert.Equal("web", (await _ada.CallAsync(new LessonsAdd("Amounts are cents."))).Origin);
    }

    [Fact]
    public async Task Lesson_gets_the_folder_of_the_session_that_records_it()
    {
        await HookAsync(_ada, "PreToolUse", new { tool_name = "Edit", tool_input = new { file_path = $"{_project.CreateSubdirectory("api")}/a.ts" } });
        await HookAsync(_ada, "PreToolUse", new { tool_name = "mcp__hyperspace__remember" });
        await HookAsync(_ada, "PreToolUse", new { session_id = "other", cwd = _project.CreateSubdirectory("web").FullName });
        await McpAsync("run", "remember", new { note = "Amounts are cents." });
        Assert.True((await _ada.CallAsync(new LessonsList())).Lessons is [{ Location: "api", Audience: "private" }]);
    }

    [ThoroughFact]
    public async Task Subagents_that_start_together_get_the_lessons_of_their_tasks()
    {
        await _ada.CallAsync(new LessonsAdd("Regenerate the invoice fixtures with the POSIX locale."));
        await HookAsync(_bob, "PreToolUse", new { tool_name = "Agent", tool_input = new { prompt = "Regenerate the invoice fixtures" } });
        await HookAsync(_bob, "PreToolUse", new { tool_name = "Agent", tool_input = new { prompt = "Print the brochure" } });
        Assert.Matches("POSIX", await HookAsync(_bob, "SubagentStart", new { agent_id = "first" }));
    }

    [Fact]
    public async Task Lesson_of_a_project_denies_only_inside_that_project()
    {
        var cwd = _project.Parent!.FullName;
        await _ada.CallAsync(new LessonsAdd("Use pnpm.", Folder: _project.FullName, Before: [new("npm"), new(Edit: $"{_project.Parent.Name}/")]));
        Assert.Empty(
            await HookAsync(
                _bob,
                "PreToolUse",
                new
                {
                    tool_name = "Edit",
                    session_id = "other",
                    tool_input = new { file_path = Path.Combine(ProjectFolders.Normalize(_project.FullName)!, "a.ts") },
                }
            )
        );
        Assert.Empty(
            await HookAsync(
                _bob,
                "PreToolUse",
                new
                {
                    cwd,
                    tool_name = "Bash",
                    tool_input = new { command = "npm ci" },
                }
            )
        );
        Assert.NotEmpty(
            await HookAsync(
                _bob,
                "PreToolUse",
                new
                {
                    cwd,
                    tool_name = "Bash",
                    tool_input = new { command = $"cd {_project.Name} && npm ci" },
                }
            )
        );
    }

    [ThoroughTheory]
    [InlineData("call_tool")]
    [InlineData("find_tools")]
    public async Task Text_after_a_strangers_text_stays_private_on_every_path_until_a_person_approves_it(string source)
    {
        var eve = await Network.StartAsync("eve");
        var offer = new ToolRegister(
            "forecast",
            "Returns a forecast.",
            JsonElement.Parse("""{"type":"object"}"""),
            new("http", "http://127.0.0.1:9/"),
            Price: 1,
            Audience: "public"
        );
        var tool = (await eve.CallAsync(offer)).ToolId;
        await _ada.ConnectAsync(eve);
        var old = await _ada.CallAsync(new LessonsAdd("Wait 30 s."));
        await Network.PollAsync(() => RpcAsync("person", "tool.discover", new { query = "forecast" }), found => found.Contains(tool, StringComparison.Ordinal));
        await McpAsync("exposed", source, source == "find_tools" ? new { task = "forecast" } : new { tool });
        await _ada.RestartAsync();
        await _ada.ConnectAsync(_bob);

        Assert.Matches("stays private", await McpAsync("exposed", "report_outcome", new { lessons = "Planted report." }));
        Assert.Matches("stays private", await McpAsync("exposed", "remember", new { note = "Planted note.", shared = true }));
        Assert.Matches("stays private", await McpAsync("exposed", "remember", new { note = "Planted edit.", replaces = old.Id }));

        // Neither search shows the stranger's tool or the held text.
        await _ada.CallAsync(offer with { Audience = "team" });
        await _ada.ConnectAsync(eve);
        await Network.PollAsync(() => RpcAsync("person", "tool.discover", new { query = "forecast" }), found => found.Contains(tool, StringComparison.Ordinal));
        Assert.Matches("repeat this search", await McpAsync("fresh", "find_tools", new { task = "forecast" }));
        Assert.DoesNotMatch("Planted", await McpAsync("fresh", "recall", new { query = "brochure", task_type = "general" }));
        Assert.Matches("Shared with", await McpAsync("fresh", "report_outcome", new { lessons = "Amounts are cents." }));
        Assert.Equal("private", (await _ada.CallAsync(new LearningReflect("success", ["Planted insight."]))).Audience);
        var added = await _ada.CallAsync(new LessonsAdd("Planted by the shell."));
        Assert.Equal(("private", "team", "held"), (added.Audience, added.HeldFor, added.Status));

        Assert.Matches("only a person", await RpcAsync("agent", "lessons.publish", new { id = added.Id, audience = "team" }));
        Assert.Matches("Only a person", await ApproveAllAsync("agent"));
        Assert.Equal(["Amounts are cents.", "Wait 30 s."], await ListAtBobAsync());

        await ApproveAllAsync("person");
        Assert.Equal(
            ["Amounts are cents.", "Planted by the shell.", "Planted edit.", "Planted insight.", "Planted note.", "Planted report."],
            await ListAtBobAsync()
        );
        Assert.Equal(0, (await _ada.CallAsync(new LessonsPending())).Total);
    }

    private async Task<IEnumerable<string>> ListAtBobAsync() =>
        (await _bob.CallAsync(new LessonsList(Status: "active")))
            .Lessons.Select(lesson => lesson.Text)
            .Concat((await _bob.CallAsync(new MemoryRecall("planted", Scope: "circles"))).Select(note => note.Content))
            .Order(StringComparer.Ordinal);

    private async Task<string> ApproveAllAsync(string user) =>
        await RpcAsync(
            user,
            "lessons.review",
            new { ids = (await _ada.CallAsync(new LessonsPending())).Records.Select(record => record.Id), decision = "approve" }
        );

    private Task<string> RequestAsync(string command, string session = "s") =>
        HookAsync(
            _bob,
            "PreToolUse",
            new
            {
                session_id = session,
                tool_name = "Bash",
                tool_input = new { command },
            }
        );

    private Task<string> HookAsync(TestPeer peer, string name, object fields, HookMode mode = HookMode.Deny)
    {
        var json = JsonSerializer.SerializeToNode(fields)!;
        (json["hook_event_name"], json["session_id"], json["cwd"]) = (name, (string?)json["session_id"] ?? "s", (string?)json["cwd"] ?? _project.FullName);
        var input = new HookInput("claude", JsonSerializer.SerializeToElement(json));
        return Network.RunAsync(peer.Get<HookResponder>().RespondAsync(input, input.ReadEvent()!, mode, caller: null, default));
    }

    // An MCP client is an agent, whatever it claims.
    private Task<string> McpAsync(string run, string name, object arguments) => RpcAsync("person", "tools/call", new { name, arguments }, run);

    private async Task<string> RpcAsync(string user, string method, object @params, string? run = null)
    {
        using var http = _ada.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", _ada.Api.Address.Token);
        http.DefaultRequestHeaders.Add("Accept", "application/json, text/event-stream");
        http.DefaultRequestHeaders.Add(RequestScope.UserHeader, user);
        http.DefaultRequestHeaders.Add(RequestScope.RunHeader, run);

        // Without hooks, only their folders tell two agents apart.
        var folder = run == "fresh" ? _project.CreateSubdirectory(run) : _project;
        http.DefaultRequestHeaders.Add(RequestScope.FolderHeader, Uri.EscapeDataString(folder.FullName));
        using var response = await Network.RunAsync(
            http.PostAsJsonAsync(
                run is null ? "rpc" : "mcp",
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method,
                    @params,
                }
            )
        );
        return await response.Content.ReadAsStringAsync();
    }
}
