using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests agents that call the local API of a follower process.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class FollowerApiTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Agents_call_tools_through_followers_and_continue_after_the_leader_is_killed()
    {
        var shared = new Dictionary<string, string> { ["HYPERSPACE_DATABASE"] = await server.CreateAsync(), ["HYPERSPACE_CLUSTER"] = "shop" };
        var directory = Directory.CreateTempSubdirectory("hyperspace-standby-api-");
        await using var tool = await CountingTool.StartAsync();
        using var end = new CancellationTokenSource();
        var standing = new List<Task<ChildPeer>>();
        Task<ChildPeer> StartAsync(string name) =>
            ChildPeer.StartAsync(
                new ChildPeerOptions(name, Path.Combine(directory.FullName, name)) { Environment = shared, StartTimeout = Timeout.InfiniteTimeSpan },
                end.Token
            );
        try
        {
            await using var first = await StartAsync("first");
            var toolId = await RegisterAsync(first, tool);
            var agents = new List<ApiClient>();
            foreach (var name in (string[])["second", "third"])
            {
                var data = directory.CreateSubdirectory(name).FullName;
                ClusterKeys.Read(Path.Combine(directory.FullName, "first")).WriteTo(data);

                // The leader legitimately uses this port, so the doctor must not suggest stopping it.
                var doctor = await Cli.RunAsync(shared, "doctor", "--data", data, "--listen", first.Listen.Split("/p2p/")[0]);
                Assert.Contains("No peer is running", doctor.Output, StringComparison.Ordinal);
                Assert.DoesNotContain("Stop that program", doctor.Output, StringComparison.Ordinal);
                standing.Add(StartAsync(name));
                await Eventually.TrueAsync(() => File.Exists(Path.Combine(data, PeerLocation.UrlFileName)));
                agents.Add(ApiClient.ForDataDirectory(data));
            }

            // A session that one agent begins is visible to the other, because both use the same peer.
            var session = (await agents[0].CallAsync("state.begin", JsonNode.Parse("""{ "budget": { "max": 1 } }""")!.AsObject()))!["id"]!.GetValue<string>();
            async Task<bool> CallsAsync(ApiClient agent, int number) =>
                (await agent.CallAsync("tool.invoke", Call(toolId, session, number)))!["ok"]!.GetValue<bool>();
            Assert.All(await Task.WhenAll(agents.Select(CallsAsync)), Assert.True);
            Assert.Equal(first.PeerId, await OverSocketAsync(agents[0]));
            var second = Path.Combine(directory.FullName, "second");
            Assert.Contains(first.PeerId, (await Cli.RunAsync(null, "status", "--data", second)).Output, StringComparison.Ordinal);

            // A new shell has no HYPERSPACE_DATABASE.
            var leader = Path.Combine(directory.FullName, "first");
            Assert.Matches($"{first.ProcessId} +leader", (await Cli.RunAsync(null, "cluster", "status", "--data", leader)).Output);
            Assert.Contains("not stopped", (await Cli.RunAsync(null, "restart", "--data", leader)).Errors, StringComparison.Ordinal);
            var link = (await Cli.RunAsync(null, "dashboard", "--no-open", "--data", second)).Output;
            Assert.StartsWith($"{agents[0].Address.Url}", link, StringComparison.Ordinal);
            Assert.Contains("is a follower", (await Cli.RunAsync(null, "stop", "--data", second)).Errors, StringComparison.Ordinal);

            first.Kill();
            foreach (var (number, agent) in agents.Index())
            {
                // A call that was in flight when the connection broke may fail.
                await ChildPeers.UntilAsync("the agent's next call succeeds", () => CallsAsync(agent, 10 + number), (first.Name, first));
                using var http = new HttpClient { BaseAddress = agent.Address.Url };
                await Eventually.TrueAsync(async () => (await http.GetAsync("readyz")).IsSuccessStatusCode);
                agent.Dispose();
            }
        }
        finally
        {
            await end.CancelAsync();
            foreach (var process in standing)
            {
                await ((Task)process).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                await (process.IsCompletedSuccessfully ? (await process).DisposeAsync() : ValueTask.CompletedTask);
            }

            directory.Delete(recursive: true);
        }
    }

    private static JsonObject Call(string toolId, string session, int number) =>
        new()
        {
            ["toolId"] = toolId,
            ["sessionId"] = session,
            ["params"] = new JsonObject { ["number"] = number },
            ["idempotencyKey"] = $"{number}",
        };

    private static async Task<string> RegisterAsync(ChildPeer peer, CountingTool tool)
    {
        var registered = await peer.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "count",
                ["description"] = "Counts how often it served.",
                ["capabilities"] = new JsonArray("count"),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = tool.Url.ToString() },
                ["audience"] = "public",
            }
        );
        return registered!["toolId"]!.GetValue<string>();
    }

    private static async Task<string> OverSocketAsync(ApiClient agent)
    {
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{agent.Address.Url.Authority}/ws?token={agent.Address.Token}"), default);
        await socket.SendAsync("""{ "jsonrpc": "2.0", "id": 1, "method": "node.info" }"""u8.ToArray(), WebSocketMessageType.Text, true, default);
        var answer = new byte[64 * 1024];
        var received = await socket.ReceiveAsync(answer, default);
        return JsonNode.Parse(Encoding.UTF8.GetString(answer, 0, received.Count))!["result"]!["peerId"]!.GetValue<string>();
    }
}
