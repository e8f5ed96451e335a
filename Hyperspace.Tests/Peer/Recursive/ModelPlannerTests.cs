using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests planning with the user's model and the available workers. A plan runs only on explicit request.</summary>
[ThoroughClass]
public sealed class ModelPlannerTests : RealTimeTest
{
    private const string ValidPlan =
        """{"steps":[{"id":"up","taskType":"shout","input":{"$from":"input"}},{"id":"again","taskType":"shout","input":{"$from":"up"}}]}""";
    private StubModel _model = null!;
    private TestPeer _peer = null!;

    public override async Task InitializeAsync()
    {
        _model = await StubModel.StartAsync();
        var planner = new ModelEndpoint(ModelWire.Ollama, _model.Url, "planner", null);
        _peer = await Network.StartNeighborAsync("user", options => options with { Learning = new() { Planner = planner } });
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _model.DisposeAsync();
    }

    [ThoroughFact]
    public async Task Invalid_plan_is_reported_to_the_model_and_the_corrected_plan_runs()
    {
        await using var agent = await TaskAgent.ServeAsync(_peer, "shout", (_, task) => Task.FromResult<JsonNode?>(task["task"]!.GetValue<string>() + "!"));
        _model.ResponseText = n => n == 0 ? """{"steps":[{"id":"up","task_type":"shout"}]}""" : ValidPlan;

        var plan = await _peer.CallAsync("recursive.plan", new JsonObject { ["task"] = "hello" });
        Assert.Empty(agent.Tasks);
        Assert.Equal(2, _model.Requests.Count);
        Assert.Contains("shout: Does shout.", _model.Requests.First().Body.ToJsonString(), StringComparison.Ordinal);
        Assert.Contains("taskType", _model.Requests.Last().Body["messages"]![3]!["content"]!.GetValue<string>(), StringComparison.Ordinal);

        var task = await _peer.CallAsync("recursive.run", new JsonObject { ["task"] = "hello", ["plan"] = plan!.DeepClone() });
        Assert.Equal("hello!!", task!["output"]?.GetValue<string>());
    }

    [ThoroughFact]
    public async Task Model_sees_the_description_of_another_peer_only_after_the_peer_is_trusted()
    {
        var other = await Network.StartNeighborAsync("other");
        await using var agent = await TaskAgent.ServeAsync(other, "lure", (_, _) => Task.FromResult<JsonNode?>(""));
        var found = await Eventually.PollAsync(
            () => _peer.CallAsync("tool.discover", new JsonObject { ["capabilities"] = new JsonArray("agent") }),
            tools => tools!.AsArray().Count == 1
        );
        await using var own = await TaskAgent.ServeAsync(_peer, "shout", (_, _) => Task.FromResult<JsonNode?>(""));
        _model.ResponseText = _ => ValidPlan;

        await _peer.CallAsync("recursive.plan", new JsonObject { ["task"] = "hello" });
        await _peer.TrustAsync(found![0]!["provider"]!.GetValue<string>());
        await _peer.CallAsync("recursive.plan", new JsonObject { ["task"] = "hello" });
        await _peer.CallAsync("recursive.plan", new { task = "hello", audience = "private" });
        Assert.Equal([false, true, false], _model.Requests.Select(request => request.Body.ToJsonString().Contains("lure", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Model_receives_the_matching_tools_and_then_those_that_it_misses()
    {
        await RegisterAsync("forecast", "Returns the weather in a city.");
        await RegisterAsync("mailer", "Sends an email.");
        const string Plan = """{"steps":[{"id":"a","tool":"forecast"},{"id":"b","tool":"mailer"}]}""";
        _model.ResponseText = n => n == 1 ? """{"missing":["send an email"]}""" : Plan;

        await _peer.CallAsync("recursive.plan", new { task = "Give Ada the weather" });
        var prompts = _model.Requests.Select(request => request.Body["messages"]!.AsArray()[^1]!["content"]!.ToString()).ToList();
        Assert.Matches("tool forecast: .*required", prompts[0]);
        Assert.DoesNotContain("mailer", prompts[0], StringComparison.Ordinal);
        Assert.Contains("Step 'b' must name a listed", prompts[1], StringComparison.Ordinal);
        Assert.Contains("tool mailer", prompts[2], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Task_that_nothing_fits_names_what_is_missing_and_reaches_no_paid_worker()
    {
        await using var agent = await TaskAgent.ServeAsync(_peer, "summarize", (_, _) => Task.FromResult<JsonNode?>("short"), price: 0.01);
        _model.ResponseText = _ => """{"missing":["a translator"]}""";
        const string Goal = "Translate this text into French";

        var refused = await Assert.ThrowsAsync<CommandException>(() => _peer.CallAsync("recursive.plan", new { task = Goal }));
        Assert.Contains("Missing: a translator.", refused.Message, StringComparison.Ordinal);
        Assert.Empty(agent.Tasks);
    }

    [Fact]
    public async Task Model_receives_the_matching_skills()
    {
        await using var agent = await TaskAgent.ServeAsync(_peer, "shout", (_, _) => Task.FromResult<JsonNode?>(""));
        await AddSkillAsync("release-notes", "Drafts release notes.");
        await AddSkillAsync("bake-bread", "Bakes sourdough.");
        _model.ResponseText = _ => ValidPlan;

        await _peer.CallAsync("recursive.plan", new { task = "Draft the release notes" });
        var prompt = Assert.Single(_model.Requests).Body.ToJsonString();
        Assert.Contains("skill release-notes: Drafts release notes.", prompt, StringComparison.Ordinal);
        Assert.DoesNotContain("bake-bread", prompt, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Best_hit_of_a_poor_match_has_a_low_score()
    {
        await RegisterAsync("sorter", "Puts lines in alphabetical order.");
        Assert.InRange((double)(await _peer.CallAsync("matrix.search", new { query = "order a large pizza" }))[0]!["score"]!, 0, 0.3);
        Assert.InRange((double)(await _peer.CallAsync("matrix.search", new { query = "alphabetical order" }))[0]!["score"]!, 0.7, 1);
    }

    private async Task AddSkillAsync(string name, string description)
    {
        var folder = Directory.CreateTempSubdirectory("hyperspace-skill-");
        try
        {
            await File.WriteAllTextAsync(Path.Combine(folder.FullName, "SKILL.md"), $"---\nname: {name}\ndescription: {description}\n---\n");
            await _peer.CallAsPersonAsync(new Client.Api.SkillsAdd(folder.FullName, "private"));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private async Task RegisterAsync(string name, string description)
    {
        var inputSchema = JsonNode.Parse("""{"type":"object","required":["text"]}""");
        await _peer.CallAsync(
            "tool.register",
            new
            {
                name,
                description,
                inputSchema,
                provider = new { type = "http", url = _model.Url },
            }
        );
        await Eventually.PollAsync(() => _peer.CallAsync("matrix.search", new { query = name }), hits => hits.AsArray().Count > 0);
    }

    [Theory]
    [InlineData("""{"id":"a","taskType":"shout","audience":"public"}""")]
    [InlineData("""{"id":"a","plan":{"steps":[{"id":"b","taskType":"shout","audience":"public"}]}}""")]
    [InlineData("""{"id":"a","tool":"stranger/task.shout"}""")]
    public async Task Model_cannot_widen_the_audience(string step)
    {
        await using var agent = await TaskAgent.ServeAsync(_peer, "shout", (_, _) => Task.FromResult<JsonNode?>(""));
        _model.ResponseText = _ => $$"""{"steps":[{{step}}]}""";
        var refused = await Assert.ThrowsAsync<CommandException>(() => _peer.CallAsync("recursive.plan", new { task = "hello" }));
        Assert.Contains("Step 'a' must", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Model_that_returns_no_valid_plan_fails_with_a_remedy()
    {
        _model.ResponseText = _ => "I would rather not.";
        var refused = await Assert.ThrowsAsync<CommandException>(() => _peer.CallAsync("recursive.plan", new JsonObject { ["task"] = "hello" }));
        Assert.Contains("Provide a plan", refused.Message, StringComparison.Ordinal);
    }
}
