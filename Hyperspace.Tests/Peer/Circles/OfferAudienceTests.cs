using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests that no API method publishes an offer unless the request names the public.</summary>
[ThoroughClass]
public sealed class OfferAudienceTests(McpAccountFixture fixture) : RealTimeTest, IClassFixture<McpAccountFixture>
{
    /// <summary>The methods that have an audience, and a price or a description.</summary>
    public static TheoryData<string> Methods =>
        [
            .. from type in typeof(ToolRegister).Assembly.GetTypes()
            let method = type.GetCustomAttribute<MethodAttribute>()
            where
                method is not null && type.GetProperty("Audience") is not null && type.GetProperties().Any(p => p.Name is "Price" or "PriceIn" or "Description")
            select method.Name,
        ];

    [SkippableTheory]
    [MemberData(nameof(Methods))]
    public async Task Offer_is_public_only_while_the_latest_request_names_the_public(string method)
    {
        await using var models = await ScriptedModelServer.StartAsync("m");
        var peer = await Network.StartAsync("ada", options => options with { Share = ShareMode.Public });
        var sample = method switch
        {
            "tool.register" => """{"name":"t","description":"d","inputSchema":{},"provider":{"type":"builtin","tool":"fetch-page"},"price":1}""",
            "bridge.registerMCPServer" => $$"""{"url":"{{fixture.At("open").Url}}","headers":{"Authorization":"Bearer x"},"tools":["count"],"price":1}""",
            "bridge.announceA2AAgent" => """{"agentCard":{"name":"a","description":"d"},"price":1}""",
            "matrix.register" => """{"type":"agent","name":"s","description":"d"}""",
            "recursive.serve" => """{"taskType":"w","price":1}""",
            "tool.serve" => """{"name":"t","description":"d","inputSchema":{},"price":1}""",
            "models.sell" => $$"""{"backend":"{{models.Url}}","priceIn":1}""",
            _ => throw new ArgumentException($"Add a sample request for {method}.", nameof(method)),
        };
        await using var socket = await TaskAgent.ServeAsync(peer, "idle", (_, task) => Task.FromResult<JsonNode?>(task));
        await peer.CallAsync("tool.unregister", new { name = "task.idle" });

        Assert.Matches("^private Only this peer .*--audience public", await OfferAsync(null));
        if (method == "recursive.serve")
        {
            // A task type cannot be published while its private worker is connected.
            var join = TaskAgent.ServeAsync(peer, "w", (_, task) => Task.FromResult<JsonNode?>(task));
            Assert.Contains("not public", (await Assert.ThrowsAsync<InvalidOperationException>(() => join)).Message, StringComparison.Ordinal);
            sample = JsonSerializer.Serialize(new { taskType = "other", price = 1 });
        }
        else if (method == "tool.serve")
        {
            // The same rule applies to a tool's connected program.
            sample = sample.Replace("\"t\"", "\"other\"", StringComparison.Ordinal);
        }

        await peer.CallAsync("circle.create", new { name = "team" });
        Assert.Matches("^public Anyone", await OfferAsync("public"));
        Assert.Matches("^team Only members of circle 'team' .*--audience public", await OfferAsync(null));

        async Task<string> OfferAsync(string? audience)
        {
            var request = JsonNode.Parse(sample)!.AsObject();
            request["audience"] = audience;
            var result = (await socket.CallAsync(method, request))!;
            var state = peer.Get<Actors.Tools.Registry.ToolCatalog>().State;
            var audiences = state
                .Tools.Values.Select(t => t.Definition.Audience)
                .Concat(state.Described.Values.Select(d => d.Audience))
                .Concat(state.Models.Values.Select(m => m.Offer.Audience));
            Assert.Equal(audience == "public", audiences.Any(offered => offered.IsPublic));
            var offer = result is JsonArray list ? list[0]! : result;
            return $"{offer["audience"]} {offer["access"]}";
        }
    }
}
