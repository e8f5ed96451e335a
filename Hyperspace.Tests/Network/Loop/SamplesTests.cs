using System.Text.Json.Nodes;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Loop;

/// <summary>Runs the samples from the project's announcement call by call, checking the method names, parameters and response fields that they use.</summary>
public sealed class SamplesTests : VirtualTimeTest
{
    private TestPeer _payer = null!;
    private TestPeer _payee = null!;
    private CountingTool _tool = null!;

    /// <summary>Forms a circle, because only its members receive whole runs and the queries of votes.</summary>
    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_payer, _payee, _tool) = await Network.StartTradeAsync();
        await Network.CreateCircleAsync(Network.Peers);
    }

    [Fact]
    public async Task Sample_discovers_runs_learns_and_gossips()
    {
        await OfferAsync(_payee, "web-research", "Researches the web.", "web-research", """{"query":{"type":"string"}}""");
        await OfferAsync(_payee, "code-review", "Reviews code.", "code-review", """{"repo":{"type":"string"},"pr":{"type":"integer"}}""");
        await CallAsync(_payee, "learning.follow", """{"taskType":"code-review"}""");

        // const tools = await hyperspace.tool.discover({ query, minReputation })
        var tools = await FoundAsync("tool.discover", """{"query":"web-research","minReputation":0.8}""", found =>
            found.AsArray().Any(t => t!["name"]!.GetValue<string>() == "web-research")
        );
        Assert.Equal("web-research", tools[0]!["name"]!.GetValue<string>());
        var session = await CallAsync("state.begin", """{"budget":{"max":5.0}}""");
        var result = await CallAsync(
            "tool.invoke",
            Json("""{"params":{"query":"AI market trends 2026"}}""", ("toolId", tools[0]!["id"]!), ("sessionId", session["id"]!))
        );
        Assert.True(result["ok"]!.GetValue<bool>(), result.ToJsonString());

        // recordTrajectory({ taskType, steps: session.trace, reward })
        session = await CallAsync("state.get", Json("{}", ("sessionId", session["id"]!)));
        var recorded = await CallAsync("selfImproving.recordTrajectory", Json("""{"taskType":"web-research","reward":0.95}""", ("steps", session["trace"]!)));
        Assert.Equal(64, recorded["trajectoryId"]!.GetValue<string>().Length);
        Assert.Equal("ended", (await CallAsync("state.end", Json("{}", ("sessionId", session["id"]!))))["status"]!.GetValue<string>());

        // record_trajectory(task_type, steps=session.trace, reward=result.score)
        session = await CallAsync("state.begin", """{"budget":{"max":5.0}}""");
        tools = await FoundAsync("tool.discover", """{"query":"code-review"}""", found => found[0]!["name"]!.GetValue<string>() == "code-review");
        result = await CallAsync(
            "tool.invoke",
            Json("""{"params":{"repo":"github.com/my/repo","pr":42}}""", ("toolId", tools[0]!["id"]!), ("sessionId", session["id"]!))
        );
        session = await CallAsync("state.get", Json("{}", ("sessionId", session["id"]!)));
        Assert.Equal(1, result["score"]!.GetValue<double>());
        await CallAsync("selfImproving.recordTrajectory", Json("""{"taskType":"code-review"}""", ("steps", session["trace"]!), ("reward", result["score"]!)));

        // "Trajectory gossips automatically"
        await Network.UntilAsync(async () =>
            (await CallAsync(_payee, "runs.list", """{"taskType":"code-review"}""")).AsArray().Any(run => run!["peerId"]!.GetValue<string>() == _payer.Id)
        );
    }

    [Fact]
    public async Task Sample_records_a_trajectory_and_reflects_on_it()
    {
        await CallAsync("circle.configure", """{"name":"team","shareResults":true}""");

        // steps: executionTrace, input: task, output: result
        var task = JsonNode.Parse("""{"task":"Market research"}""")!;
        var trace = JsonNode.Parse(
            """[{"kind":"tool","name":"web search","input":{"query":"AI agent market"},"output":"bullish","durationMs":12,"cost":0.003,"ok":true}]"""
        )!;
        await CallAsync(
            "selfImproving.recordTrajectory",
            Json("""{"taskType":"market-analysis","output":{"trend":"bullish"},"reward":0.92}""", ("input", task), ("steps", trace))
        );
        var lastRun = (await CallAsync("runs.list", """{"taskType":"market-analysis"}"""))[0]!;
        Assert.Equal((0.92, "bullish"), (lastRun["reward"]!.GetValue<double>(), lastRun["output"]!["trend"]!.GetValue<string>()));

        var reflected = await CallAsync(
            "learning.reflect",
            Json("""{"outcome":"success","insights":["Chain-of-thought improves accuracy"]}""", ("execution", lastRun))
        );
        Assert.Equal("Chain-of-thought improves accuracy", Assert.Single(reflected["bullets"]!.AsArray())!["text"]!.GetValue<string>());
    }

    [Fact]
    public async Task Sample_searches_and_feedback_changes_the_ranking_on_both_peers()
    {
        using var kubernetes = new TestSkill("kubernetes-deployment-patterns", "Patterns to deploy apps to kubernetes.");
        await _payee.CallAsync(kubernetes.Add with { Audience = "public" });
        await OfferAsync(_payee, "helm-deploy", "Deploys an app to kubernetes with helm.", "kubernetes", "{}");
        using var monitoring = new TestSkill("monitoring-setup", "Sets up monitoring of an app.");
        await _payee.CallAsync(monitoring.Add with { Audience = "public" });

        // matrix.search('…') → [{ name, type, score }]
        string[] expected = ["helm-deploy tool", "kubernetes-deployment-patterns skill", "monitoring-setup skill"];
        var results = (
            await FoundAsync("matrix.search", """{"query":"deploy my app to kubernetes with monitoring"}""", found => expected.All(Named(found).Contains))
        ).AsArray();
        Assert.All(results, result => Assert.InRange(result!["score"]!.GetValue<double>(), 0, 1));
        Assert.Equal(results.Select(r => r!["score"]!.GetValue<double>()).OrderDescending(), results.Select(r => r!["score"]!.GetValue<double>()));

        // matrix.feedback(results[0], +1); matrix.feedback(results[2], -1)
        Assert.Equal(1, (await CallAsync("matrix.feedback", Json("""{"vote":1}""", ("result", results[0]!))))["outcomes"]!.GetValue<int>());
        Assert.Equal(1, (await CallAsync("matrix.feedback", Json("""{"vote":-1}""", ("result", results[2]!))))["outcomes"]!.GetValue<int>());

        // "Feedback gossips to all peers → improves the model": opposite votes move the last result to the top on both peers.
        var last = results[^1]!["id"]!.GetValue<string>();
        for (var i = 0; i < 4; i++)
        {
            await CallAsync("matrix.feedback", Json("""{"vote":-1}""", ("result", results[0]!)));
            await CallAsync("matrix.feedback", Json("""{"vote":1}""", ("result", results[^1]!)));
        }

        foreach (var peer in new[] { _payer, _payee })
        {
            await Network.UntilAsync(async () =>
                (await CallAsync(peer, "matrix.search", """{"query":"deploy my app to kubernetes with monitoring"}"""))[0]!["id"]!.GetValue<string>() == last
            );
        }

        static List<string> Named(JsonNode found) => [.. found.AsArray().Select(hit => $"{hit!["name"]} {hit["type"]}")];
    }

    private static JsonObject Json(string text, params (string Name, JsonNode Value)[] more)
    {
        var json = JsonNode.Parse(text)!.AsObject();
        foreach (var (name, value) in more)
        {
            json[name] = value.DeepClone();
        }

        return json;
    }

    private static async Task<JsonNode> CallAsync(TestPeer peer, string method, string parameters) => (await peer.CallAsync(method, Json(parameters)))!;

    private Task<JsonNode> CallAsync(string method, string parameters) => CallAsync(method, Json(parameters));

    private async Task<JsonNode> CallAsync(string method, JsonObject parameters) => (await _payer.CallAsync(method, parameters))!;

    private Task<JsonNode> FoundAsync(string method, string parameters, Func<JsonNode, bool> isThere) =>
        Network.PollAsync(() => CallAsync(method, parameters), found => found.AsArray().Count > 0 && isThere(found));

    private Task OfferAsync(TestPeer peer, string name, string description, string capability, string properties) =>
        peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = description,
                ["capabilities"] = new JsonArray(capability),
                ["inputSchema"] = new JsonObject { ["type"] = "object", ["properties"] = JsonNode.Parse(properties) },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = _tool.Url.ToString() },
                ["audience"] = "public",
            }
        );
}
