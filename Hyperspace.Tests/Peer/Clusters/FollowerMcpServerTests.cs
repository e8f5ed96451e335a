using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Hyperspace.Tests.Interop;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests a local agent's calls to a real, stateless MCP server that runs on a follower.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class FollowerMcpServerTests(PostgresServer server, McpServersFixture partner) : IClassFixture<McpServersFixture>
{
    [ThoroughFact]
    public async Task Follower_runs_calls_in_a_sandbox_until_it_leaves_and_the_leader_runs_them_otherwise()
    {
        var spec = partner.Node("working-server.mjs");
        await using var cluster = await LocalCluster.StartAsync(server);
        var (leader, number) = (cluster.Leader, 0);
        var registration = new JsonObject
        {
            ["url"] = spec.Url,
            ["args"] = new JsonArray([.. spec.Args.Select(argument => (JsonNode?)argument)]),
            ["tools"] = new JsonArray("*"),
            ["stateless"] = true,
            ["audience"] = "public",
            ["noSandbox"] = SandboxNetwork.UnavailableReason is not null,
        };
        await leader.CallAsync("bridge.registerMCPServer", registration);

        // Each instance of the server counts its own calls, so the follower's first result is 1 again.
        Assert.Equal("1", await CountAsync());
        var follower = await cluster.JoinAsync();
        await Eventually.PollAsync(CountAsync, count => count == "1");
        var homes = Path.Combine(follower.Services.GetRequiredService<PeerOptions>().DataDirectory, McpSandbox.HomesFolder);
        Assert.Equal(SandboxStatus.UnavailableReason is null, Directory.Exists(homes));

        var running = CallAsync("wait");
        await Eventually.TrueAsync(() => follower.Status.InFlightCallCount == 1);
        await follower.LeaveAsync();
        Assert.StartsWith(ErrorCodes.BridgeFailed, (await running)["error"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.NotEqual("1", await CountAsync());

        Task<JsonNode> CallAsync(string tool) => leader.BuyAsync(leader, ++number, tool: $"working.{tool}");

        async Task<string> CountAsync()
        {
            var result = await CallAsync("count");
            Assert.True(result["ok"]!.GetValue<bool>(), result.ToJsonString());
            return result["content"]!.GetValue<string>();
        }
    }
}
