using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests a peer's local tools, which are available to its own agents from startup and hidden from other peers until they are registered.</summary>
public sealed class LocalToolsTests(LocalToolsTests.Pair pair) : IClassFixture<LocalToolsTests.Pair>
{
    private TestPeer Owner => pair.Owner;

    private TestPeer Other => pair.Other;

    [Theory]
    [InlineData("""{"query":"web-research","minReputation":0.8}""", "web-research")]
    [InlineData("""{"query":"code-review"}""", "code-review")]
    [InlineData("""{"query":"read a web page","minReputation":1}""", "web-fetch")]
    [InlineData("""{"query":"search my documents"}""", "docs-search")]
    public async Task Fresh_peer_discovers_the_local_tools_used_in_the_announcement(string discover, string name)
    {
        var first = (await CallAsync(Owner, "tool.discover", discover))[0]!;
        Assert.Equal(
            (name, $"{Owner.Id}/{name}", "registry", 0m),
            (first["name"]!.GetValue<string>(), first["id"]!.GetValue<string>(), first["tier"]!.GetValue<string>(), first["price"]!.GetValue<decimal>())
        );
    }

    [ThoroughFact]
    public async Task First_announcement_sample_runs_on_a_fresh_peer_and_its_outcome_is_counted()
    {
        var tools = await CallAsync(Owner, "tool.discover", """{"query":"web-research","minReputation":0.8}""");
        var result = await InvokeAsync(Owner, tools[0]!["id"]!.GetValue<string>(), """{"query":"AI market trends 2026"}""");
        Assert.Equal(1, result["score"]!.GetValue<double>());
        Assert.Contains("grew by a third", result["content"]!.GetValue<string>(), StringComparison.Ordinal);

        var hit = (await CallAsync(Owner, "matrix.search", """{"query":"research the web"}"""))[0]!;
        Assert.Equal("web-research", hit["name"]!.GetValue<string>());
        var vote = new JsonObject { ["result"] = hit.DeepClone(), ["vote"] = 1 };
        Assert.True((await Owner.Api.CallAsync("matrix.feedback", vote))!["outcomes"]!.GetValue<int>() > 0);
    }

    [Fact]
    public async Task Docs_search_finds_documents_in_the_tool_folder()
    {
        var found = await InvokeAsync(Owner, $"{Owner.Id}/docs-search", """{"query":"zebra stripes"}""");
        Assert.Equal("notes.md", found["structured"]!["passages"]![0]!["file"]!.GetValue<string>());
    }

    [Fact]
    public async Task Call_reads_the_callers_folder_and_the_recorded_trajectory_omits_the_data()
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-project-");
        await File.WriteAllTextAsync(Path.Combine(folder.FullName, "sales.md"), "Rome sold 17.");
        var session = (await CallAsync(Owner, "state.begin", """{"budget":{"max":1}}"""))["id"]!.GetValue<string>();
        var call = new JsonObject
        {
            ["toolId"] = $"{Owner.Id}/docs-read",
            ["sessionId"] = session,
            ["params"] = new JsonObject { ["file"] = "sales.md" },
            ["folder"] = folder.FullName,
        };
        Assert.Contains(
            "Rome",
            (await Owner.Api.CallAsync("tool.invoke", call.DeepClone().AsObject()))!["content"]!.GetValue<string>(),
            StringComparison.Ordinal
        );
        call["params"]!["file"] = "missing.md";
        Assert.StartsWith(
            "INVALID_PARAMS: Document 'missing.md' was not found",
            (await Owner.Api.CallAsync("tool.invoke", call.DeepClone().AsObject()))!["error"]!.GetValue<string>(),
            StringComparison.Ordinal
        );
        folder.Delete(recursive: true);
        call["folder"] = "sales";
        Assert.Equal("INVALID_PARAMS", await RefusalAsync(() => Owner.Api.CallAsync("tool.invoke", call)));

        // The session's trace is private to this peer, but a run recorded from the trace is public.
        var trace = (await CallAsync(Owner, "state.get", $$"""{"sessionId":"{{session}}"}"""))["trace"]!;
        Assert.Contains("Rome", trace.ToJsonString(), StringComparison.Ordinal);
        var run = new JsonObject
        {
            ["taskType"] = "sales",
            ["steps"] = trace.DeepClone(),
            ["reward"] = 1,
        };
        await Owner.Api.CallAsync("selfImproving.recordTrajectory", run);
        var recorded = (await CallAsync(Owner, "runs.list", """{"taskType":"sales"}"""))[0]!["steps"]![0]!;
        Assert.Equal(("docs-read", true), (recorded["name"]!.GetValue<string>(), recorded["ok"]!.GetValue<bool>()));
        Assert.DoesNotContain("Rome", recorded.ToJsonString(), StringComparison.Ordinal);
        Assert.DoesNotContain("sales.md", recorded.ToJsonString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Discovery_without_matches_explains_the_empty_result()
    {
        var found = await CallAsync(Owner, "tool.discover", """{"query":"translate to Klingon","explain":true}""");
        Assert.Empty(found["tools"]!.AsArray());
        Assert.Contains("none matches the query", found["reason"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Other_peers_cannot_discover_or_call_local_tools_until_they_are_registered()
    {
        // Once the other peer finds the marker, every discovery path is working: the capability record, the DHT and gossip.
        await RegisterAsync("marker", "fetch-page");
        var offered = await FoundByOtherAsync("marker");
        Assert.Equal(["marker"], offered);
        Assert.Equal(["marker"], Names(await CallAsync(Owner, "tool.list", "{}")));
        foreach (var query in (string[])["web-research", "code-review", "docs-read", "web-fetch", "docs-search"])
        {
            Assert.DoesNotContain(query, Names(await CallAsync(Other, "tool.discover", $$"""{"query":"{{query}}"}""")));
            Assert.DoesNotContain(query, Names(await CallAsync(Other, "matrix.search", $$"""{"query":"{{query}}"}""")));
        }

        var id = $"{Owner.Id}/docs-read";
        Assert.Equal("TOOL_NOT_FOUND", await RefusalAsync(() => InvokeAsync(Other, id, """{"file":"x.md"}""")));
        Assert.Equal("TOOL_NOT_FOUND", await RefusalAsync(() => StreamAsync(Other, id)));

        // Register one tool explicitly, with its own folder. The folders of the peer's own agents stay inaccessible.
        await RegisterAsync("reader", "docs-read", pair.Open);
        Assert.Equal(["marker", "reader"], await FoundByOtherAsync("reader"));
        Assert.Equal("TOOL_NOT_FOUND", await RefusalAsync(() => InvokeAsync(Other, id, """{"file":"x.md"}""")));
        id = $"{Owner.Id}/reader";
        var answer = await InvokeAsync(Other, id, """{"file":"open.md"}""");
        Assert.Equal("Open to all.", answer["content"]!.GetValue<string>());
        var closed = await InvokeAsync(Other, id, $$"""{"file":"{{Path.Combine(pair.Closed, "closed.md")}}"}""");
        Assert.False(closed["ok"]!.GetValue<bool>());
        Assert.True((await InvokeAsync(Owner, id, """{"file":"open.md"}"""))["ok"]!.GetValue<bool>());
    }

    private static async Task<JsonNode> CallAsync(TestPeer peer, string method, string parameters) =>
        (await peer.Api.CallAsync(method, JsonNode.Parse(parameters)!.AsObject()))!;

    private static async Task<JsonNode> InvokeAsync(TestPeer peer, string tool, string parameters)
    {
        var session = await CallAsync(peer, "state.begin", """{"budget":{"max":1}}""");
        var call = new JsonObject
        {
            ["toolId"] = tool,
            ["sessionId"] = session["id"]!.DeepClone(),
            ["params"] = JsonNode.Parse(parameters),
        };
        return (await peer.Api.CallAsync("tool.invoke", call))!;
    }

    private static async Task<JsonNode> StreamAsync(TestPeer peer, string tool)
    {
        var session = await CallAsync(peer, "state.begin", """{"budget":{"max":1}}""");
        var call = new JsonObject
        {
            ["toolId"] = tool,
            ["sessionId"] = session["id"]!.DeepClone(),
            ["maxCost"] = 0.1,
        };
        return (await peer.Api.CallAsync("tool.stream", call))!;
    }

    private static async Task<string?> RefusalAsync(Func<Task> call) => (await Assert.ThrowsAsync<CommandException>(call)).Code;

    private static List<string> Names(JsonNode tools) => [.. tools.AsArray().Select(tool => tool!["name"]!.GetValue<string>())];

    private Task<List<string>> FoundByOtherAsync(string name) =>
        Other.Network.PollAsync(async () => Names(await CallAsync(Other, "tool.discover", "{}")), found => found.Contains(name));

    private Task RegisterAsync(string name, string tool, string? folder = null) =>
        Owner.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = name,
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject
                {
                    ["type"] = "builtin",
                    ["tool"] = tool,
                    ["folder"] = folder,
                },
                ["audience"] = "public",
            }
        );

    /// <summary>A fixture with a peer that has local tools, a second peer, and a stub SearXNG search server.</summary>
    public sealed class Pair : RealTimeTest
    {
        private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-local-");
        private WebApplication _site = null!;

        internal TestPeer Owner { get; private set; } = null!;

        internal TestPeer Other { get; private set; } = null!;

        internal string Open => Path.Combine(_directory.FullName, "open");

        internal string Closed => Path.Combine(_directory.FullName, "closed");

        public override async Task InitializeAsync()
        {
            await File.WriteAllTextAsync(Path.Combine(Directory.CreateDirectory(Open).FullName, "open.md"), "Open to all.");
            await File.WriteAllTextAsync(Path.Combine(Directory.CreateDirectory(Closed).FullName, "closed.md"), "Only for the owner.");
            await File.WriteAllTextAsync(Path.Combine(Closed, "notes.md"), "# Animals\n\nA zebra has stripes.\n");
            _site = await LoopbackSite.StartAsync(site =>
            {
                site.MapGet("/search", (string q, string format, HttpRequest request) => Results.Json(
                        new
                        {
                            results = new[]
                            {
                                new
                                {
                                    url = $"http://{request.Host}/trends",
                                    title = $"{format}: {q}",
                                    content = "",
                                },
                            },
                        }
                    ));
                site.MapGet("/trends", () =>
                    Results.Text(
                        "<main><p>In 2026 the market for AI agents grew by a third, and its trends are smaller models and shared tools.</p></main>",
                        "text/html"
                    )
                );
            });
            Owner = Network.Add("owner").Set("--search-url", $"{_site.Urls.First()}/search").Set("--tool-folder", Closed);
            await Owner.StartAsync();
            Other = Network.Add("other").Set("--local-tools", "none").Set("--bootstrap", Owner.Address);
            await Other.StartAsync();
        }

        public override async Task DisposeAsync()
        {
            await base.DisposeAsync();
            await _site.DisposeAsync();
            _directory.Delete(recursive: true);
        }
    }
}
