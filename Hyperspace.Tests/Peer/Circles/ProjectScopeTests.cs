using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>A user works for two clients. Each has a circle and a repository named "backend".</summary>
[ThoroughClass]
public sealed partial class ProjectScopeTests : RealTimeTest
{
    private const string Topic = "The quillfeather upload fails with error QF413";

    // These methods change the peer's circles and offers, or publish on purpose. DisclosureTests covers them.
    private static readonly string[] Excluded =
    [
        "circle.",
        "trust.",
        "node.stop",
        "node.connect",
        "gossip.",
        "wallet.",
        "token.",
        "learning.follow",
        "tool.unregister",
    ];

    private readonly GitFolders _git = new();
    private readonly HttpClient _http = new();
    private TestPeer _user = null!;
    private TestPeer _ann = null!;
    private TestPeer _bob = null!;
    private CountingTool _backend = null!;

    private string ProjectA => _git["one/backend"];

    private string ProjectB => _git["two/backend"];

    public override async Task InitializeAsync()
    {
        _backend = await CountingTool.StartAsync();
        (_user, _ann, _bob) = (await Network.StartAsync("user"), await Network.StartAsync("ann"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([_ann, _user], "a");
        await Network.CreateCircleAsync([_bob, _user], "b");
        await _user.CallAsPersonAsync(new CircleSetDefault("a", _git.Create("one/backend", "git@example.com:one/backend.git")));
        await _user.CallAsPersonAsync(new CircleSetDefault("b", _git.Create("two/backend", "git@example.com:two/backend.git")));
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _backend.DisposeAsync();
        _http.Dispose();
        _git.Dispose();
    }

    [ThoroughTheory]
    [InlineData("a")]
    [InlineData("private")]
    public async Task Nothing_planted_in_one_project_reaches_the_other_project_or_its_circle(string audience)
    {
        await _user.CallAsPersonAsync(new CircleSetDefault(audience, ProjectA));
        await _user.CallAsync("circle.setDefault", new { name = "b" });
        var planter = new MarkerPlanter(_user) { Folder = _git.AddWorktree("one/backend", "fix") };
        var ids = await PlantAsync(planter);
        await CallEverythingAsync(
            _user,
            planter,
            ToJson(
                new
                {
                    sessionId = ids["sessionId"],
                    toolId = ids["toolId"],
                    taskType = "general",
                }
            ),
            "memory.forget",
            "state.end"
        );

        // The circle's records arrive in order, so anything that was sent to it has arrived once this lesson has.
        await CallAsync(ProjectB, "lessons.add", new { text = "The last lesson." });
        await Eventually.TrueAsync(async () => (await _bob.CallAsync("lessons.list")).ToJsonString().Contains("The last lesson"));
        var leaks = (await ReadEverythingAsync(_user, ProjectB, ids))
            .Concat(await ReadEverythingAsync(_bob, null, ids))
            .Concat(_bob.Wiretap.Read().Select(stream => (Name: stream.Protocol, Text: stream.Content)))
            .SelectMany(response => Marker().Matches(response.Text).Select(match => $"{response.Name} showed {planter.Inputs[match.Value]}"));
        Assert.Equal("", string.Join('\n', leaks.Distinct()));

        // The same reads find the markers in their own project, also after the other project has tried to delete them.
        var shown = await ReadEverythingAsync(_user, ProjectA, ids, "memory.forget", "lessons.delete", "runs.erase");
        HashSet<string> expected =
        [
            "hook",
            "recall",
            "find_tools",
            "learning.recall",
            "learning.context",
            "lessons.list",
            "lessons.get",
            "memory.export",
            "memory.get",
            "state.list",
            "state.get",
            "tool.discover",
            "matrix.search",
            "runs.list",
            "recursive.get",
        ];
        Assert.Empty(expected.Except(shown.Where(response => Marker().IsMatch(response.Text)).Select(response => response.Name)));
    }

    [Fact]
    public async Task Other_circle_is_used_only_if_the_user_names_it()
    {
        await _ann.CallAsync("lessons.add", new { text = Topic });
        var (theirs, open) = (await OfferAsync("theirs", "a"), await OfferAsync("open", "public"));
        await Eventually.TrueAsync(async () => (await HookAsync(_user, ProjectA)).Contains("QF413"));
        await Eventually.TrueAsync(async () => (await CallAsync(ProjectA, "tool.discover", new { query = "theirs" })).ToJsonString().Contains(theirs));
        Assert.Equal("", await HookAsync(_user, ProjectB));
        Assert.Contains("QF413", (await SendAsync(ProjectB, "lessons.list", new { }, circle: "a")).ToJsonString());

        var sessionId = (await CallAsync(ProjectB, "state.begin", new { budget = new { max = 1 } }))["id"];
        Assert.Contains("another circle", (await SendAsync(ProjectB, "tool.invoke", new { toolId = theirs, sessionId }))["error"]!.ToJsonString());

        // Public tools stay usable, under the rules for strangers.
        var secret = new
        {
            toolId = open,
            sessionId,
            @params = new { key = "ghp_" + "a1B2c3D4e5F6g7H8i9J0k1L2m3N4o5P6q7R8" },
        };
        Assert.Contains("stranger", (await SendAsync(ProjectB, "tool.invoke", secret))["error"]!.ToJsonString());
        await Eventually.TrueAsync(async () => (await CallAsync(ProjectB, "tool.discover", new { query = "open" })).ToJsonString().Contains(open));
        Assert.True((bool)(await CallAsync(ProjectB, "tool.invoke", new { toolId = open, sessionId }))["ok"]!);

        async Task<string> OfferAsync(string name, string audience) =>
            (await _ann.CallAsync("tool.register", CreateTool(name, "Counts.", audience)))["toolId"]!.ToString();
    }

    [Fact]
    public async Task Unbound_project_is_private_says_how_to_bind_it_and_keeps_its_lessons_once_bound()
    {
        await _user.CallAsync("circle.create", new { name = "c" });
        await _user.CallAsync("circle.leave", new { name = "a" });
        var folder = _git.Create("three");
        foreach (
            var response in await Task.WhenAll(new[] { folder, null }.Select(from => SendAsync(from, "lessons.add", new { text = $"{Topic} {from?.Length}" })))
        )
        {
            Assert.Equal(("private", RequestScope.UnboundNotice), ((string?)response["result"]!["audience"], (string?)response["notice"]));
        }

        Assert.Contains("circle use", await HookAsync(_user, folder));
        await _user.CallAsPersonAsync(new CircleSetDefault("c", folder));
        await _user.RestartAsync();
        Assert.Contains("QF413", await HookAsync(_user, folder));
        Assert.Equal("", await HookAsync(_user, ProjectB));
    }

    [Fact]
    public async Task Lesson_that_both_circles_know_shows_and_changes_only_the_copy_of_the_project()
    {
        await _ann.CallAsync("lessons.add", new { text = Topic, folder = ProjectA });
        await Eventually.TrueAsync(async () => (await HookAsync(_user, ProjectA)).Contains("QF413"));
        var lesson = await CallAsync(ProjectB, "lessons.add", new { text = Topic });
        Assert.Equal(("b", "user", "two/backend"), ((string?)lesson["audience"], (string?)lesson["authorName"], (string?)lesson["project"]));

        await CallAsync(ProjectB, "lessons.add", new { text = $"{Topic}. Corrected.", replaces = lesson["id"] });
        var hook = await HookAsync(_user, ProjectA);
        Assert.Equal((true, false), (hook.Contains("QF413"), hook.Contains("Corrected")));
    }

    [Fact]
    public async Task Token_that_is_bound_to_a_circle_uses_it_and_no_other()
    {
        var token = (await _user.CallAsPersonAsync(new TokenCreate("ci", Audience: "b"))).Secret;
        Assert.Equal("b", (string?)(await SendAsync(null, "lessons.add", new { text = Topic }, token: token))["result"]!["audience"]);
        (string? Folder, string? Audience, string Circle)[] attempts =
        [
            (ProjectA, null, ""),
            (null, "a", ""),
            (null, "public", ""),
            (null, null, "a"),
            (null, null, "all"),
        ];
        foreach (var (folder, audience, circle) in attempts)
        {
            Assert.NotNull((await SendAsync(folder, "lessons.add", new { text = Topic, audience }, circle, token))["error"]);
        }
    }

    [Fact]
    public async Task Token_cannot_widen_its_scope_or_see_the_business_of_another_circle()
    {
        async Task<string> CreateAsync(string? folder, string scope, string? audience) =>
            (await new TestCaller(_user, "person", folder ?? "").CallAsync(new TokenCreate(scope + audience, scope, Audience: audience))).Secret;

        await _user.CallAsync("micropayments.channel.open", new { payee = _ann.Id, budget = 0.1 });
        var bound = await CreateAsync(null, "agent", "b");
        Assert.Empty((await SendAsync(null, "micropayments.channel.list", new { }, token: bound))["result"]!.AsArray());
        Assert.Single((await SendAsync(null, "node.info", new { }, token: bound))["result"]!["circles"]!.AsArray());

        await _user.CallAsync("circle.setDefault", new { name = "private", folder = ProjectA });
        await _user.CallAsync("circle.setDefault", new { name = "private", folder = ProjectB });
        await CallAsync(
            ProjectA,
            "matrix.register",
            new
            {
                type = "agent",
                name = "upload",
                description = Topic,
            }
        );
        var search = new { query = "quillfeather upload" };
        await Eventually.TrueAsync(async () => (await CallAsync(ProjectA, "matrix.search", search)).ToJsonString().Contains("QF413"));
        (string? Folder, string Circle, string Token)[] attempts =
        [
            (ProjectA, "", await CreateAsync(ProjectB, "agent", "private")),
            (ProjectA, "all", await CreateAsync(null, "search", null)),
            (null, "all", await CreateAsync(null, "agent", null)),
        ];
        foreach (var (folder, circle, token) in attempts)
        {
            Assert.DoesNotContain("QF413", (await SendAsync(folder, "matrix.search", search, circle, token)).ToJsonString());
        }
    }

    [Fact]
    public async Task File_tool_does_not_read_another_project_in_which_the_peer_was_started()
    {
        await File.WriteAllTextAsync(Path.Combine(ProjectA, "plan.md"), Topic);
        var peer = await Network.StartAsync("reader", options => options with { LocalTools = new() { Folders = [ProjectA] } });
        var sessionId = (await peer.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"];
        var read = new
        {
            toolId = $"{peer.Id}/docs-read",
            sessionId,
            @params = new { file = "plan.md" },
        };
        Assert.Contains("QF413", (await peer.CallAsync("tool.invoke", read)).ToJsonString());

        await peer.CallAsync("circle.setDefault", new { name = "private", folder = ProjectA });
        Assert.Contains("another circle or project", (await Assert.ThrowsAnyAsync<Exception>(() => peer.CallAsync("tool.invoke", read))).Message);
    }

    [Fact]
    public async Task Projects_do_not_move_to_the_next_circle()
    {
        await _user.CallAsync("circle.leave", new { name = "a" });
        await _user.CallAsync("circle.leave", new { name = "b" });
        await _user.CallAsync("circle.create", new { name = "c" });
        Assert.Equal("private", (string?)(await CallAsync(_git.Create("three"), "lessons.add", new { text = Topic }))["audience"]);
    }

    [Fact]
    public async Task Note_from_before_a_project_became_private_stays_out_of_the_circles_projects()
    {
        var peer = await Network.StartAsync("solo");
        await peer.CallAsync("lessons.add", new { text = Topic, folder = ProjectA });
        await peer.CallAsync("circle.create", new { name = "team" });
        Assert.Contains("QF413", await HookAsync(peer, ProjectB));
        await peer.CallAsync("circle.setDefault", new { name = "private", folder = ProjectA });
        Assert.Equal((true, ""), ((await HookAsync(peer, ProjectA)).Contains("QF413"), await HookAsync(peer, ProjectB)));
    }

    [Fact]
    public async Task Exported_note_returns_to_its_circle_and_a_projects_token_deletes_only_that_projects_notes()
    {
        await CallAsync(ProjectA, "memory.store", new { content = "Exported." });
        var owner = (await SendAsync(null, "memory.export", new { }, circle: "all"))["result"]!["notes"]![0]!["owner"];
        await CallAsync(ProjectB, "memory.store", new { content = "Imported.", owner });
        await CallAsync(ProjectB, "memory.store", new { content = "Published.", audience = "public" });

        var token = (await new TestCaller(_user, "person", ProjectB).CallAsync(new TokenCreate("agent"))).Secret;
        await SendAsync(null, "memory.store", new { content = "Own." }, token: token);
        Assert.Equal(1, (int)(await SendAsync(null, "memory.forget", new { all = true }, token: token))["result"]!["forgotten"]!);
        Assert.Equal(3, (await CallAsync(ProjectA, "memory.list", new { })).AsArray().Count);
    }

    [Fact]
    public async Task Public_sharing_does_not_override_a_private_choice()
    {
        var peer = await Network.StartAsync("open", options => options with { Share = ShareMode.Public });
        await peer.CallAsync("circle.setDefault", new { name = "private", folder = ProjectA });
        Assert.Equal("private", (string?)(await peer.CallAsync("lessons.add", new { text = Topic, folder = ProjectA }))["audience"]);
        await peer.CallAsync("circle.setDefault", new { name = "private" });
        Assert.Equal("private", (string?)(await peer.CallAsync("lessons.add", new { text = "Another lesson." }))["audience"]);
    }

    private static JsonObject ToJson(object value) => JsonSerializer.SerializeToNode(value)!.AsObject();

    private static async Task<string> HookAsync(TestPeer peer, string? folder)
    {
        var input = new HookInput("claude", JsonSerializer.SerializeToElement(new { session_id = Guid.NewGuid(), cwd = folder }));
        return await peer.Get<HookResponder>()
            .RespondAsync(
                input,
                new HookEvent.PromptSubmitted(Topic),
                Hyperspace.Actors.Runtime.Configuration.HookMode.Deny,
                caller: null,
                CancellationToken.None
            );
    }

    private static async Task CallEverythingAsync(TestPeer peer, MarkerPlanter caller, JsonObject known, params string[] skipped)
    {
        known["timeoutMs"] = 500;
        await caller.CallMcpToolsAsync(
            tool =>
                tool switch
                {
                    "recall" => ToJson(new { query = Topic }),
                    "find_tools" => ToJson(new { task = Topic }),
                    "call_tool" => ToJson(new { tool = known["toolId"] }),
                    "delegate" => ToJson(new { agent = known["toolId"], task_id = "" }),
                    "remember" => ToJson(new { replaces = "", forget = "" }),
                    _ => [],
                },
            alsoWithoutFixed: false
        );

        // Concurrently, because several methods wait for a tool or a worker that does not exist.
        await Task.WhenAll(peer.Process.Methods.Where(method => !Excluded.Concat(skipped).Any(method.Name.StartsWith)).Select(CallMethodAsync));

        async Task CallMethodAsync(ApiMethod method)
        {
            var values = method
                .Request.Members.Select(member =>
                    (
                        member.Name,
                        Value: member.Name == "id" ? known[method.Name.Split('.')[0]]
                        : member.Name == "sessionId" && !member.IsRequired ? null
                        : known[member.Name]
                    )
                )
                .Where(pair => pair.Value is not null);
            await caller.CallAsync(method, () => new JsonObject(values.Select(pair => KeyValuePair.Create(pair.Name, pair.Value?.DeepClone()))), method.Name);
        }
    }

    // The reader even knows the IDs of the other project's records.
    private static async Task<List<(string Name, string Text)>> ReadEverythingAsync(TestPeer peer, string? folder, JsonObject ids, params string[] skipped)
    {
        var (reader, known) = (new MarkerPlanter(peer) { Folder = folder, MarkerPrefix = "zqread" }, ids.DeepClone().AsObject());
        (known["query"], known["input"], known["taskType"], known["folder"]) = (Topic, Topic, "general", folder);
        var hook = await HookAsync(peer, folder);
        await CallEverythingAsync(peer, reader, known, ["lessons.rate", .. skipped]);
        await reader.CallAsync(
            peer.Process.Methods.Single(method => method.Name == "playbook.status"),
            () => ToJson(new { taskTypes = new { }, days = 30 }),
            ""
        );
        foreach (var filter in (object[])[new { }, new { id = ids["trajectoryId"] }])
        {
            await reader.CallAsync(peer.Process.Methods.Single(method => method.Name == "runs.list"), () => ToJson(filter), "");
        }

        return [("hook", hook), .. reader.Responses];
    }

    // Plants the records that a search for the topic finds, and returns their IDs by parameter name or method prefix.
    private async Task<JsonObject> PlantAsync(MarkerPlanter planter)
    {
        async Task<string> AddAsync(string method, Func<string, object> create, string id) =>
            (await CallAsync(planter.Folder, method, create($"{Topic} {planter.Plant(method)}")))[id]!.ToString();

        var toolId = await AddAsync("tool.register", text => CreateTool("own", text, null), "toolId");
        await AddAsync(
            "lessons.add",
            text => new
            {
                text,
                audience = "private",
                taskType = planter.Plant("lessons.add taskType"),
            },
            "id"
        );
        await AddAsync("memory.store", content => new { content, shared = true }, "id");
        var steps = new[] { new { name = toolId } };
        return new JsonObject
        {
            ["toolId"] = toolId,
            ["lessons"] = await AddAsync("lessons.add", text => new { text }, "id"),
            ["memory"] = await AddAsync("memory.store", content => new { content }, "id"),
            ["sessionId"] = await AddAsync("state.begin", agentId => new { agentId, budget = new { max = 1 } }, "id"),
            ["trajectoryId"] = await AddAsync(
                "selfImproving.recordTrajectory",
                input => new
                {
                    taskType = "general",
                    input,
                    steps,
                    reward = 1,
                },
                "trajectoryId"
            ),
            ["taskId"] = await AddAsync(
                "recursive.run",
                task => new
                {
                    task,
                    plan = new
                    {
                        steps = new[]
                        {
                            new
                            {
                                id = "one",
                                tool = toolId,
                                input = new { task },
                            },
                        },
                    },
                },
                "taskId"
            ),
        };
    }

    private object CreateTool(string name, string description, string? audience) =>
        new
        {
            name,
            description,
            audience,
            inputSchema = new { type = "object" },
            provider = new { type = "http", url = _backend.Url },
        };

    private async Task<JsonNode> CallAsync(string? folder, string method, object parameters) =>
        await SendAsync(folder, method, parameters) is var response && response["result"] is { } result
            ? result
            : throw new InvalidOperationException($"{method}: {response}");

    private async Task<JsonNode> SendAsync(string? folder, string method, object parameters, string circle = "", string? token = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(_user.Process.Api, "rpc"))
        {
            Content = JsonContent.Create(
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method,
                    @params = parameters,
                }
            ),
            Headers =
            {
                { "Authorization", $"Bearer {token ?? _user.Api.Address.Token}" },
                { HyperspaceClientOptions.ProjectHeader, Uri.EscapeDataString(folder ?? "") },
                { RequestScope.CircleHeader, circle },
            },
        };
        using var response = await _http.SendAsync(request);
        return (await response.Content.ReadFromJsonAsync<JsonNode>())!;
    }

    [GeneratedRegex(MarkerPlanter.Prefix + "[a-z]{4}")]
    private static partial Regex Marker();
}
