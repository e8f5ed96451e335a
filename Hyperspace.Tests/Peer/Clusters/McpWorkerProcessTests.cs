using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests a peer with two real processes on PostgreSQL that sells a tool of an MCP server. Both processes run the server.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class McpWorkerProcessTests(PostgresServer server, McpServersFixture partner) : IClassFixture<McpServersFixture>
{
    private const string Secret = "do-not-tell-anybody";

    [ThoroughFact]
    public async Task Paid_call_runs_on_a_follower_and_is_refunded_when_the_follower_is_killed()
    {
        var spec = partner.Node("working-server.mjs");
        var url = await server.CreateAsync();
        var shared = new Dictionary<string, string>
        {
            ["HYPERSPACE_DATABASE"] = url,
            ["HYPERSPACE_CLUSTER"] = "shop",
            ["HYPERSPACE_CLUSTER_LISTEN"] = "127.0.0.1:0",

            // Nothing listens on this host, so the buyer falls back to the leader, which spreads the runs.
            ["HYPERSPACE_CLUSTER_SALES"] = $"127.0.0.2:{PaidPair.FreePort()}",
        };
        await using var pair = await PaidPair.StartAsync(side => side == "payee" ? shared : new Dictionary<string, string>());
        var data = Directory.CreateDirectory($"{pair.PayeeData}-2").FullName;
        ClusterKeys.Read(pair.PayeeData).WriteTo(data);
        using var end = new CancellationTokenSource();

        // A follower never reports that it is ready, so a start timeout would kill it in the middle of the test.
        var standing = ChildPeer.StartAsync(
            new ChildPeerOptions("payee 2", data, Bootstrap: pair.Payer.Listen) { Environment = shared, StartTimeout = Timeout.InfiniteTimeSpan },
            end.Token
        );
        try
        {
            var registered = await pair.Payee.Api.CallAsync(
                "bridge.registerMCPServer",
                new JsonObject
                {
                    ["url"] = spec.Url,
                    ["args"] = new JsonArray([.. spec.Args.Select(a => (JsonNode?)a)]),
                    ["env"] = new JsonObject { ["TOKEN"] = Secret },
                    ["tools"] = new JsonArray("*"),
                    ["price"] = PaidPair.Price,
                    ["stateless"] = true,

                    // The test needs the real process IDs.
                    ["noSandbox"] = true,
                    ["audience"] = "public",
                }
            );
            var tools = registered!["toolIds"]!.AsArray().Select(id => id!.GetValue<string>()).ToList();
            var session = await pair.BeginAsync(5);
            var released = Path.Combine(Path.GetDirectoryName(pair.PayeeData)!, "released");

            Task<JsonNode?> CallAsync(string tool) =>
                pair.Payer.Api.CallAsync(
                    "tool.invoke",
                    new JsonObject
                    {
                        ["toolId"] = tools.Single(id => id.EndsWith($".{tool}", StringComparison.Ordinal)),
                        ["params"] = new JsonObject { ["file"] = released },
                        ["sessionId"] = session,
                        ["maxPrice"] = PaidPair.Price,
                    }
                );

            Task<IReadOnlyList<ProcessInfo>> FollowersAsync() => LocalPostgres.ListProcessesAsync(url);

            var other = (await Eventually.PollAsync(FollowersAsync, followers => followers.Any(follower => follower.IsMember), 180))[1].ProcessId;
            await pair.UntilAsync("a call runs on the follower", async () =>
                (await Task.WhenAll(Enumerable.Range(0, 6).Select(_ => CallAsync("where")))).Any(result =>
                    result!["content"]!.GetValue<string>().EndsWith($" {other}", StringComparison.Ordinal)
                )
            );

            // Four calls on one channel occupy both processes, whichever hosts the channel.
            var spent = (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent;
            var calls = Enumerable.Range(0, 4).Select(_ => CallAsync("wait")).ToList();
            await pair.UntilAsync("all calls are paid", async () => (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent == spent + (4 * PaidPair.Price));
            await Eventually.PollAsync(FollowersAsync, followers => followers.Sum(follower => follower.InFlightCallCount) == 4);
            var status = await Cli.RunAsync(shared, "cluster", "status", "--json", "--data", pair.PayeeData);
            var onLeader = JsonNode.Parse(status.Output)![0]!["calls"]!.GetValue<int>();
            Assert.InRange(onLeader, 1, 3);

            await PostgresServer.RunAsync("kill", "-KILL", $"{other}");
            await pair.UntilAsync("the lost calls are refunded", async () =>
                (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent == spent + (onLeader * PaidPair.Price)
            );
            await File.WriteAllTextAsync(released, "");
            await ((Task)Task.WhenAll(calls)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            var results = await Task.WhenAll(calls.Where(call => call.IsCompletedSuccessfully));
            Assert.Equal(onLeader, results.Count(result => result!["ok"]!.GetValue<bool>()));
            Assert.EndsWith($" {pair.Payee.ProcessId}", (await CallAsync("where"))!["content"]!.GetValue<string>(), StringComparison.Ordinal);
            foreach (var log in (string[])[pair.Payee.LogFile, data + ".log"])
            {
                Assert.DoesNotContain(Secret, await File.ReadAllTextAsync(log), StringComparison.Ordinal);
            }
        }
        finally
        {
            await end.CancelAsync();
            await ((Task)standing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
