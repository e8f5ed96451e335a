using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Host;

/// <summary>Tests the learning, matrix and reputation methods over HTTP, as an agent calls them.</summary>
public sealed class LearningApiTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    private const string UnknownPeerId = "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5";
    private const string UnknownRunId = "0000000000000000000000000000000000000000000000000000000000000000";

    [Theory]
    [InlineData("reputation.get", """{}""", "INVALID_PARAMS", "peerId")]
    [InlineData("reputation.get", """{"peerId":"me"}""", "INVALID_PARAMS", "node.peers")]
    [InlineData("reputation.explain", """{"peerId":7}""", "INVALID_PARAMS", "peerId")]
    [InlineData("reputation.rate", """{"value":1}""", "INVALID_PARAMS", "exactly one")]
    [InlineData("reputation.rate", """{"peerId":"PEER","requestId":"r","value":1}""", "INVALID_PARAMS", "exactly one")]
    [InlineData("reputation.rate", """{"peerId":"PEER"}""", "INVALID_PARAMS", "value")]
    [InlineData("reputation.rate", """{"peerId":"PEER","value":1.1}""", "INVALID_PARAMS", "from -1 to 1")]
    [InlineData("reputation.rate", """{"peerId":"me","value":1}""", "INVALID_PARAMS", "node.peers")]
    [InlineData("reputation.rate", """{"requestId":"req_nobody","value":1}""", "INVALID_PARAMS", "by its peerId")]
    [InlineData("runs.erase", """{"id":"RUN"}""", "NOT_FOUND", "only its own peer")]
    [InlineData("runs.erase", """{"id":"RUN","user":"ann"}""", "INVALID_PARAMS", "either")]
    [InlineData("runs.list", """{"id":"no id"}""", "INVALID_PARAMS", "32 to 64")]
    [InlineData("runs.list", """{"input":"a","verdict":"failed"}""", "INVALID_PARAMS", "omit")]
    [InlineData("selfImproving.curriculum", """{"taskType":"api","limit":0}""", "INVALID_PARAMS", "limit")]
    [InlineData("selfImproving.recordTrajectory", """{"preview":true,"taskType":"api","steps":[],"reward":1}""", "INVALID_PARAMS", "at least one step")]
    [InlineData("selfImproving.recordTrajectory", """{"preview":true,"taskType":"api","steps":[{"name":"t"}],"reward":2}""", "INVALID_PARAMS", "reward")]
    [InlineData("selfImproving.recordTrajectory", """{"preview":true,"taskType":"api","steps":[{"ok":true}],"reward":1}""", "INVALID_PARAMS", "name")]
    [InlineData(
        "selfImproving.recordTrajectory",
        """{"taskType":"api","steps":[{"name":"t"}],"reward":1,"repairs":"RUN"}""",
        "INVALID_PARAMS",
        "without 'repairs'"
    )]
    [InlineData(
        "selfImproving.recordTrajectory",
        """{"taskType":"api","steps":[{"name":"t"}],"reward":1,"contextId":"ctx_nobody"}""",
        "INVALID_PARAMS",
        "learning.context"
    )]
    [InlineData("runs.list", """{"taskType":"api","limit":1001}""", "INVALID_PARAMS", "limit")]
    [InlineData("learning.context", """{"taskType":"api","tokenBudget":0}""", "INVALID_PARAMS", "tokenBudget")]
    [InlineData("learning.context", """{"taskType":"api","limit":"many"}""", "INVALID_PARAMS", "limit")]
    [InlineData("lessons.list", """{"taskType":7}""", "INVALID_PARAMS", "taskType")]
    [InlineData("lessons.get", """{"id":"abc"}""", "INVALID_PARAMS", "at least 6 hex digits")]
    [InlineData("lessons.get", """{"id":"not an id"}""", "INVALID_PARAMS", "at least 6 hex digits")]
    [InlineData("lessons.get", """{"id":"00000000"}""", "NOT_FOUND", "lessons.list")]
    [InlineData("learning.reflect", """{"execution":"x","outcome":"success","insights":[]}""", "INVALID_PARAMS", "insights")]
    [InlineData("learning.reflect", """{"execution":"x","outcome":"success"}""", "INVALID_PARAMS", "insights")]
    [InlineData("matrix.search", """{}""", "INVALID_PARAMS", "query")]
    [InlineData("matrix.search", """{"query":"  "}""", "INVALID_PARAMS", "query")]
    [InlineData("matrix.search", """{"query":"x","types":["model"]}""", "INVALID_PARAMS", "types")]
    [InlineData("matrix.search", """{"query":"x","limit":101}""", "INVALID_PARAMS", "limit")]
    [InlineData("matrix.feedback", """{"id":"PEER/x","query":"what"}""", "INVALID_PARAMS", "vote")]
    [InlineData("matrix.feedback", """{"id":"PEER/x","query":"what","vote":0}""", "INVALID_PARAMS", "vote")]
    [InlineData("matrix.feedback", """{"id":"PEER/x","query":"what","vote":5}""", "INVALID_PARAMS", "vote")]
    [InlineData("matrix.feedback", """{"id":"no capability","query":"what","vote":1}""", "INVALID_PARAMS", "matrix.search")]
    [InlineData("matrix.feedback", """{"id":"PEER/x","query":"?!","vote":1}""", "INVALID_PARAMS", "at least one searchable word")]
    [InlineData("matrix.feedback", """{"id":"PEER/x","vote":1}""", "INVALID_PARAMS", "query")]
    [InlineData("matrix.feedback", """{"result":{"query":"what"},"vote":1}""", "INVALID_PARAMS", "result.id")]
    [InlineData("matrix.register", """{"type":"tool","name":"x","description":"d"}""", "INVALID_PARAMS", "tool.register")]
    [InlineData("matrix.register", """{"type":"agent","name":"a/b","description":"d"}""", "INVALID_PARAMS", "name")]
    [InlineData("matrix.register", """{"type":"agent","name":"x"}""", "INVALID_PARAMS", "description")]
    [InlineData(
        "matrix.register",
        """{"type":"agent","name":"x","description":"d","tags":["Not Lower"]}""",
        "INVALID_PARAMS",
        "Invalid capability 'not lower'"
    )]
    [InlineData("matrix.unregister", """{"type":"agent","name":"never-described"}""", "NOT_FOUND", "never-described")]
    [InlineData("matrix.unregister", """{"name":"x"}""", "INVALID_PARAMS", "type")]
    public async Task Invalid_input_is_rejected_with_an_actionable_message(string method, string parameters, string code, string expectedText)
    {
        var error = (
            await peer.CallAsync(
                method,
                JsonNode
                    .Parse(parameters.Replace("PEER", UnknownPeerId, StringComparison.Ordinal).Replace("RUN", UnknownRunId, StringComparison.Ordinal))!
                    .AsObject()
            )
        )["error"];
        Assert.Equal(code, error?["data"]?["code"]?.GetValue<string>());
        Assert.Contains(expectedText, error!["message"]!.GetValue<string>(), StringComparison.OrdinalIgnoreCase);
    }

    [Fact]
    public async Task Unknown_peer_has_a_neutral_reputation_and_a_peer_cannot_rate_itself()
    {
        var stranger = await ResultAsync("reputation.explain", ("peerId", UnknownPeerId));
        Assert.Equal((UnknownPeerId, 0.5), (stranger["peerId"]!.GetValue<string>(), stranger["reputation"]!.GetValue<double>()));
        var reason = Assert.Single(stranger["reasons"]!.AsArray())!;
        Assert.Equal("quarantine", reason["kind"]!.GetValue<string>());
        Assert.StartsWith("No other peer can confirm the peer yet", reason["text"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal(1, (await ResultAsync("reputation.get", ("peerId", peer.PeerId)))["weight"]!.GetValue<double>());
        var self = (await peer.CallAsync("reputation.rate", new JsonObject { ["peerId"] = peer.PeerId, ["value"] = 1 }))["error"]!;
        Assert.Contains("cannot rate itself", self["message"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Lessons_are_listed_under_their_normalized_tag_as_soon_as_they_are_recorded()
    {
        foreach (var (tag, text) in new[] { ("CI Fix", "Pin the compiler."), ("ci/fix", "Clear the cache of the runner."), ("构建", "Use one thread.") })
        {
            await ResultAsync("learning.reflect", ("taskType", tag), ("outcome", "success"), ("insights", new JsonArray(text)));
        }

        var all = (await ResultAsync("lessons.list", ("taskType", "ci-fix")))["lessons"]!.AsArray();
        Assert.Equal(["Clear the cache of the runner.", "Pin the compiler."], all.Select(lesson => (string)lesson!["text"]!).Order(StringComparer.Ordinal));
        var page = await ResultAsync("lessons.list", ("taskType", "CI FIX"), ("offset", 1), ("status", "active"));
        Assert.Equal((2, all[1]!.ToJsonString()), ((int)page["total"]!, Assert.Single(page["lessons"]!.AsArray())!.ToJsonString()));
        var details = await ResultAsync("lessons.get", ("id", ((string)all[0]!["id"]!)[..8]));

        // A list omits the sources.
        details["sources"] = null;
        Assert.Equal(all[0]!.ToJsonString(), details.ToJsonString());
        Assert.Equal(1, (int)(await ResultAsync("lessons.list", ("taskType", "构建")))["total"]!);
        Assert.Equal(0, (int)(await ResultAsync("lessons.list", ("taskType", "ci-fix"), ("reason", "replaced")))["total"]!);
        Assert.Equal(0, (int)(await ResultAsync("lessons.list", ("taskType", "ci-fix"), ("project", "another")))["total"]!);
    }

    [Fact]
    public async Task Run_without_a_task_type_is_recorded_as_general()
    {
        var run = Run("", "an untagged run", 1);
        run.Remove("taskType");
        var id = (string)(await ResultAsync("selfImproving.recordTrajectory", run))["trajectoryId"]!;
        Assert.Equal("general", (string)(await ResultAsync("runs.list", ("id", id)))[0]!["taskType"]!);
    }

    [Fact]
    public async Task Preview_shows_the_redacted_run_and_the_list_returns_it_whole()
    {
        var text = new string('x', 16_000);
        var run = Run("large", "use password=hunter2", 1, ("output", text));
        var preview = (await ResultAsync("selfImproving.recordTrajectory", Run("large", "use password=hunter2", 1, ("output", text), ("preview", true))))[
            "preview"
        ]!;
        Assert.Equal(
            ("input", "secret", 1),
            (
                preview["replacements"]![0]!["field"]!.GetValue<string>(),
                preview["replacements"]![0]!["kind"]!.GetValue<string>(),
                preview["replacements"]![0]!["count"]!.GetValue<int>()
            )
        );
        Assert.True(preview["bytes"]!.GetValue<int>() > text.Length);
        Assert.Null(preview["run"]!["runId"]);
        Assert.Empty((await ResultAsync("runs.list", ("taskType", "large"))).AsArray());

        var id = (await ResultAsync("selfImproving.recordTrajectory", run))["trajectoryId"]!.GetValue<string>();
        var whole = (await ResultAsync("runs.list", ("id", id)))[0]!;
        Assert.Equal((text, "use password=[redacted:secret]"), (whole["output"]!.GetValue<string>(), whole["input"]!.GetValue<string>()));
        Assert.Equal(preview["run"]!["steps"]!.ToJsonString(), whole["steps"]!.ToJsonString());
    }

    [Fact]
    public async Task Context_is_credited_only_once_by_its_run()
    {
        await ResultAsync(
            "learning.reflect",
            ("taskType", "credit"),
            ("execution", "x"),
            ("outcome", "success"),
            ("insights", new JsonArray("Ask for one word."))
        );
        await ResultAsync("selfImproving.recordTrajectory", Run("credit", "yamux window", 1));
        var context = await ResultAsync("learning.context", ("taskType", "credit"), ("input", "yamux window"));
        Assert.Single(context["bullets"]!.AsArray(), b => b!["text"]!.GetValue<string>() == "Ask for one word.");
        Assert.Equal("yamux window", Assert.Single(context["exemplars"]!.AsArray())!["input"]!.GetValue<string>());
        var small = await ResultAsync("learning.context", ("taskType", "credit"), ("input", "yamux window"), ("tokenBudget", 8));
        Assert.InRange(small["tokens"]!.GetValue<int>(), 1, 8);

        var run = Run("credit", "yamux window", 1, ("contextId", context["contextId"]!.DeepClone()));
        await ResultAsync("selfImproving.recordTrajectory", run);

        // The context is closed after the run is acknowledged.
        var again = (await Eventually.PollAsync(() => peer.CallAsync("selfImproving.recordTrajectory", run), reply => reply["error"] is not null))["error"]!;
        Assert.Contains("already used for another run", again["message"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Repair_of_a_failed_run_is_marked_and_ranked_after_unaided_successes()
    {
        var failed = (await ResultAsync("selfImproving.recordTrajectory", Run("repairs", "yamux window", 0)))["trajectoryId"]!.GetValue<string>();
        Assert.Empty((await ResultAsync("selfImproving.curriculum", ("taskType", "repairs"))).AsArray());
        var done = (await ResultAsync("selfImproving.recordTrajectory", Run("repairs", "yamux window", 1)))["trajectoryId"]!.GetValue<string>();

        // An input with mixed results is worth practicing. The goal names the failed run.
        var goal = await FrontierAsync();
        Assert.Equal(
            ("yamux window", 0.5, 2, failed),
            (goal["input"]!.GetValue<string>(), goal["successRate"]!.GetValue<double>(), goal["attempts"]!.GetValue<int>(), goal["failed"]!.GetValue<string>())
        );

        // A repair without a verified success has no effect. It is stored and marked, but is not used as an exemplar.
        var half = (await ResultAsync("selfImproving.recordTrajectory", Run("repairs", "yamux window", 0.5, ("repairs", failed))))[
            "trajectoryId"
        ]!.GetValue<string>();
        Assert.Equal(failed, (await ResultAsync("runs.list", ("id", half)))[0]!["repairs"]!.GetValue<string>());
        Assert.Equal([done], await ExemplarsAsync());
        Assert.Equal(failed, (await FrontierAsync())["failed"]!.GetValue<string>());

        // With a high score, the repair becomes an exemplar, ranked after the unaided success. The goal's success rate is unchanged.
        var repair = (await ResultAsync("selfImproving.recordTrajectory", Run("repairs", "yamux window", 0.9, ("repairs", failed))))[
            "trajectoryId"
        ]!.GetValue<string>();
        Assert.Equal([done, repair], await ExemplarsAsync());
        goal = await FrontierAsync();
        Assert.Equal((0.5, 2, true), (goal["successRate"]!.GetValue<double>(), goal["attempts"]!.GetValue<int>(), goal["failed"] is null));

        // The failed run is still stored and is not marked as a repair.
        Assert.Null((await ResultAsync("runs.list", ("id", failed)))[0]!["repairs"]);

        async Task<JsonNode> FrontierAsync() => Assert.Single((await ResultAsync("selfImproving.curriculum", ("taskType", "repairs"))).AsArray())!;
        async Task<IEnumerable<string>> ExemplarsAsync() =>
            (await ResultAsync("learning.context", ("taskType", "repairs"), ("input", "yamux window")))["exemplars"]!
                .AsArray()
                .Select(run => run!["runId"]!.GetValue<string>());
    }

    private static JsonObject Run(string taskType, string input, double reward, params (string Name, JsonNode Value)[] more)
    {
        var run = new JsonObject
        {
            ["taskType"] = taskType,
            ["input"] = input,
            ["steps"] = new JsonArray(
                new JsonObject
                {
                    ["name"] = "peer/docs-search",
                    ["input"] = new JsonObject { ["query"] = input.Split(' ')[0] },
                    ["ok"] = reward > 0.5,
                }
            ),
            ["reward"] = reward,
        };
        foreach (var (name, value) in more)
        {
            run[name] = value;
        }

        return run;
    }

    private Task<JsonNode> ResultAsync(string method, params (string Name, JsonNode Value)[] parameters) =>
        ResultAsync(method, new JsonObject(parameters.Select(p => KeyValuePair.Create(p.Name, (JsonNode?)p.Value))));

    private async Task<JsonNode> ResultAsync(string method, JsonObject parameters)
    {
        var answer = await peer.CallAsync(method, (JsonObject)parameters.DeepClone());
        return answer["result"] ?? throw new InvalidOperationException(answer.ToJsonString());
    }
}
