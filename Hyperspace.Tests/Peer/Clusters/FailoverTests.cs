using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Loop;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests failover between up to three real processes of one peer.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class FailoverTests(PostgresServer server, ITestOutputHelper output)
{
    private const string ClusterName = "shop";

    [ThoroughFact]
    [Partner("PostgreSQL")]
    public async Task Paid_tool_stays_available_when_the_leader_is_killed_or_stopped()
    {
        var url = await server.CreateAsync();
        var shared = new Dictionary<string, string> { ["HYPERSPACE_DATABASE"] = url, ["HYPERSPACE_CLUSTER"] = ClusterName };
        await using var pair = await PaidPair.StartAsync(side => side == "payee" ? shared : new Dictionary<string, string>());
        var peerId = pair.Payee.PeerId;
        var session = await pair.BeginAsync(1);
        Assert.True((await pair.InvokeAsync(session, 0))!["ok"]!.GetValue<bool>());

        var keys = Path.Combine(Path.GetDirectoryName(pair.PayeeData)!, "keys");
        await SucceedsAsync("cluster", "export", keys, "--data", pair.PayeeData);
        UnixFiles.AssertOwnerOnly(keys);
        var standing = new List<Task<ChildPeer>>();
        for (var i = 1; i <= 2; i++)
        {
            var data = $"{pair.PayeeData}-{i}";
            await SucceedsAsync("cluster", "import", keys, "--data", data);

            // A follower is ready only when it takes over, so its wait spans the rest of the test.
            var options = new ChildPeerOptions($"payee {i}", data, Bootstrap: pair.Payer.Listen)
            {
                Environment = shared,
                StartTimeout = TimeSpan.FromMinutes(10),
            };
            standing.Add(ChildPeer.StartAsync(options, CancellationToken.None));
            await Eventually.PollAsync(() => LocalPostgres.ListProcessesAsync(url), followers => followers.Count == i + 1);
        }

        Assert.DoesNotContain(standing, peer => peer.IsCompleted);

        // Followers mirror the stores before they need them.
        await Eventually.TrueAsync(() => Enumerable.Range(1, 2).All(i => File.Exists(Path.Combine($"{pair.PayeeData}-{i}", "memory.db"))));
        var runs = new List<string>();
        foreach (var isKilled in (bool[])[true, false])
        {
            await pair.Payee.Api.CallAsync("memory.store", new JsonObject { ["content"] = $"killed: {isKilled}" });
            var run = JsonNode.Parse("""{ "taskType": "takeover", "steps": [{ "name": "count" }], "reward": 1 }""")!.AsObject();
            runs.Add((await pair.Payee.Api.CallAsync("selfImproving.recordTrajectory", run))!["trajectoryId"]!.GetValue<string>());
            Assert.Equal(runs.Count, await SharedStoresTests.VoteAsync(pair.Payee.Api));
            var gap = Stopwatch.StartNew();
            var served = pair.Tool.Served;
            Task<JsonNode>? repeating = null;
            if (isKilled)
            {
                await pair.KillPayeeBeforeResponseAsync(session, 2, "owed");

                // The payer claims the refund of a call that is not repeated within its retry window, and a takeover can last longer.
                repeating = pair.RepeatAsync(session, 2, "owed");
            }

            await pair.Payee.DisposeAsync();
            var next = await Task.WhenAny(standing);
            standing.Remove(next);
            pair.Payee = await next;
            var ready = gap.Elapsed;
            Assert.Equal(peerId, pair.Payee.PeerId);
            if (repeating is not null)
            {
                var repeated = await repeating;
                Assert.True((bool)repeated["ok"]!, repeated.ToJsonString());
                Assert.Equal($"served {served + 1}", (string?)repeated["content"]);
                Assert.Equal(served + 1, pair.Tool.Served);
            }

            await pair.UntilAsync("the payer is served again", async () => (await pair.InvokeAsync(session, 1))!["ok"]!.GetValue<bool>());
            output.WriteLine(
                $"{(isKilled ? "killed" : "stopped")}: the new leader was ready after {ready.TotalSeconds:0.0} s and served a call after "
                    + $"{gap.Elapsed.TotalSeconds:0.0} s"
            );
        }

        await pair.UntilAsync("both sides agree on the amount", async () =>
            !(await PaidPair.ChannelAsync(pair.Payer, "payer")).InFlight
            && (await PaidPair.ChannelAsync(pair.Payer, "payer")).Accepted == (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent
        );

        // Data that earlier leaders acknowledged and stored in their local files is also available.
        var notes = (await pair.Payee.Api.CallAsync("memory.list"))!.AsArray();
        Assert.Equal(["killed: False", "killed: True"], notes.Select(note => note!["content"]!.GetValue<string>()));
        foreach (var run in runs)
        {
            Assert.Single((await pair.Payee.Api.CallAsync("runs.list", new JsonObject { ["id"] = run }))!.AsArray());
        }

        Assert.Equal(3, await SharedStoresTests.VoteAsync(pair.Payee.Api));
        var audit = (await pair.Payee.Api.CallAsync("ledger.audit"))!;
        Assert.True(audit["ok"]!.GetValue<bool>(), audit.ToJsonString());
        var status = await Cli.RunAsync(shared, "cluster", "status", "--json", "--data", pair.PayeeData);
        var process = Assert.Single(JsonNode.Parse(status.Output)!.AsArray())!;
        Assert.Equal(("leader", pair.Payee.ProcessId), (process["state"]!.GetValue<string>(), process["process"]!.GetValue<int>()));
    }

    [ThoroughFact]
    public async Task Hung_leader_is_replaced_and_becomes_a_follower_when_it_resumes()
    {
        var url = await server.CreateAsync();
        using var directory = new TemporaryDirectories();
        var shared = new Dictionary<string, string> { ["HYPERSPACE_DATABASE"] = url, ["HYPERSPACE_CLUSTER"] = ClusterName };
        var (first, second) = (Path.Combine(directory.Next(), "data"), Path.Combine(directory.Next(), "data"));
        await using var hanging = await ChildPeer.StartAsync(new ChildPeerOptions("first", first) { Environment = shared }, CancellationToken.None);
        Directory.CreateDirectory(second);
        ClusterKeys.Read(first).WriteTo(second);
        var standing = ChildPeer.StartAsync(new ChildPeerOptions("second", second) { Environment = shared }, CancellationToken.None);
        await Eventually.TrueAsync(async () =>
            File.Exists(second + ".log") && (await File.ReadAllTextAsync(second + ".log")).Contains("Running as a follower", StringComparison.Ordinal)
        );
        await PostgresServer.RunAsync("kill", "-STOP", $"{hanging.ProcessId}");
        try
        {
            await using var successor = await standing;
            await PostgresServer.RunAsync("kill", "-CONT", $"{hanging.ProcessId}");
            var followers = await Eventually.PollAsync(
                () => LocalPostgres.ListProcessesAsync(url),
                followers => followers is [{ IsLeader: true }, { IsLeader: false } other] && other.ProcessId == hanging.ProcessId
            );
            Assert.Equal(successor.ProcessId, followers[0].ProcessId);
        }
        finally
        {
            await PostgresServer.RunAsync("kill", "-CONT", $"{hanging.ProcessId}");
        }
    }

    [ThoroughFact]
    public async Task Start_is_rejected_with_wrong_keys_a_wrong_cluster_name_or_no_cluster_name()
    {
        var url = await server.CreateAsync();
        using var directory = new TemporaryDirectories();
        var options = new PeerOptions { DataDirectory = directory.Next(), Database = new DatabaseOptions(PostgresServer.Parse(url), ClusterName) };
        await using var peer = await PeerProcess.StartAsync(options, 0, default);

        async Task<string> RefusalAsync(string data, string? cluster) =>
            (
                await Assert.ThrowsAsync<CommandException>(() =>
                    PeerProcess.StartAsync(options with { DataDirectory = data, Database = options.Database! with { Cluster = cluster } }, 0, default)
                )
            ).Message;

        Assert.Contains("cluster import", await RefusalAsync(directory.Next(), ClusterName), StringComparison.Ordinal);
        var (own, other) = (directory.Next(), directory.Next());
        ClusterKeys.Read(options.DataDirectory).WriteTo(own);
        IdentityStore.LoadOrCreate(other, TimeProvider.System);
        Assert.Contains("contains the keys of peer", await RefusalAsync(other, ClusterName), StringComparison.Ordinal);
        Assert.Contains("Pass --cluster shop", await RefusalAsync(own, "shoe"), StringComparison.Ordinal);
        Assert.Contains("Pass --cluster shop", await RefusalAsync(own, null), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Second_process_of_a_peer_without_a_cluster_is_rejected()
    {
        using var directory = new TemporaryDirectories();
        var options = new PeerOptions { DataDirectory = directory.Next(), Database = new DatabaseOptions(PostgresServer.Parse(await server.CreateAsync())) };
        await using var peer = await PeerProcess.StartAsync(options, 0, default);
        var second = options with { DataDirectory = directory.Next() };
        ClusterKeys.Read(options.DataDirectory).WriteTo(second.DataDirectory);

        var error = await Assert.ThrowsAsync<CommandException>(() => PeerProcess.StartAsync(second, 0, default));

        Assert.Contains($"process {Environment.ProcessId}", error.Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Peer_migrates_its_journals_to_the_database_and_then_requires_the_database()
    {
        using var directory = new TemporaryDirectories();
        var options = new PeerOptions { DataDirectory = directory.Next() };
        string session;
        await using (var peer = await PeerProcess.StartAsync(options, 0, default))
        {
            using var api = ApiClient.ForDataDirectory(options.DataDirectory);
            session = (await api.CallAsync("state.begin", JsonNode.Parse("""{"budget":{"max":3}}""")!.AsObject()))!["id"]!.GetValue<string>();
            await api.CallAsync("ledger.limit", new JsonObject { ["peer"] = GoldenKeys.CreateIdentity(1).PeerId.ToString(), ["limit"] = 1 });
        }

        using (var payments = SqliteFile.Open(Path.Combine(options.DataDirectory, "payments.db")))
        {
            payments.Execute("INSERT INTO outcomes VALUES (7, 1000 * unixepoch(), 1, 'payer', 'request', x'01')");
        }

        var url = await server.CreateAsync();
        var moved = options with { Database = new DatabaseOptions(PostgresServer.Parse(url)) };
        for (var start = 0; start < 2; start++)
        {
            await using var peer = await PeerProcess.StartAsync(moved, 0, default);
            using var api = ApiClient.ForDataDirectory(options.DataDirectory);
            var view = (await api.CallAsync("state.get", new JsonObject { ["sessionId"] = session }))!;
            Assert.Equal(3, view["budget"]!["max"]!.GetValue<decimal>());
            await api.CallAsync("state.begin", JsonNode.Parse("""{"budget":{"max":1}}""")!.AsObject());
            Assert.Equal(2 + start, (await api.CallAsync("state.list"))!.AsArray().Count);
        }

        Assert.Equal(7, await PostgresServer.QueryAsync<long>(url, "SELECT number FROM hyperspace.outcomes"));
        var refused = await Assert.ThrowsAsync<CommandException>(() => PeerProcess.StartAsync(options, 0, default));
        Assert.Contains("--database", refused.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("p@ss", refused.Message, StringComparison.Ordinal);
    }

    private static async Task SucceedsAsync(params IReadOnlyList<string> arguments)
    {
        var result = await Cli.RunAsync(null, arguments);
        Assert.True(result.ExitCode == 0, result.Errors);
    }
}
