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
        _model.ResponseText = _ => ValidPlan;

        await _peer.CallAsync("recursive.plan", new JsonObject { ["task"] = "hello" });
        await _peer.TrustAsync(found![0]!["provider"]!.GetValue<string>());
        await _peer.CallAsync("recursive.plan", new JsonObject { ["task"] = "hello" });
        Assert.Equal([false, true], _model.Requests.Select(request => request.Body.ToJsonString().Contains("lure", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Model_that_returns_no_valid_plan_fails_with_a_remedy()
    {
        _model.ResponseText = _ => "I would rather not.";
        var refused = await Assert.ThrowsAsync<CommandException>(() => _peer.CallAsync("recursive.plan", new JsonObject { ["task"] = "hello" }));
        Assert.Contains("Provide a plan", refused.Message, StringComparison.Ordinal);
    }
}
