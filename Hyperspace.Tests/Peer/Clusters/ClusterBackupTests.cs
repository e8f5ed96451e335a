using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Recursive;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests that the backup of a cluster restores to an ordinary peer.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class ClusterBackupTests(PostgresServer server) : IDisposable
{
    private const int Buyers = 4;
    private static readonly string[] Listings = ["memory.list", "lessons.list", "runs.list", "token.list", "recursive.list"];

    private readonly TemporaryDirectories _directories = new();

    public void Dispose() => _directories.Dispose();

    [ThoroughFact]
    public async Task Backup_of_a_cluster_that_is_trading_restores_its_data_and_pays_no_call_twice()
    {
        Skip.If(await LocalChain.GetSkipReasonAsync() is not null, "No local chain is available.");
        await using var chain = await LocalChain.StartAsync(808080);
        await using var cluster = await LocalCluster.StartAsync(server, chain.Options);
        var follower = await cluster.JoinAsync();
        var (leader, other) = (cluster.Leader, await cluster.StartOtherAsync());
        await chain.FundAsync(leader.Wallet, 1_000_000);
        await chain.FundAsync(other.Wallet, 1);
        var open = new JsonObject
        {
            ["payee"] = other.Process.PeerId,
            ["budget"] = 1,
            ["chain"] = 808080,
        };
        var channel = (await leader.CallAsync("micropayments.channel.open", open))["channelId"]!.GetValue<string>();
        var buyer = await cluster.DirectBuyerAtAsync(follower);
        using var api = ApiClient.ForDataDirectory(leader.Process.Services.GetRequiredService<PeerOptions>().DataDirectory);
        var bytes = RandomNumberGenerator.GetBytes(2_500_000);
        var task = await AddDataAsync(api, bytes);
        var before = await ListAsync(api);
        var followerDirectory = follower.Services.GetRequiredService<PeerOptions>().DataDirectory;
        await File.WriteAllTextAsync(Path.Combine(followerDirectory, ChainsFile.Name), chain.ChainsFile);

        // The backup runs on a follower's machine, while calls are bought and sold.
        var (number, isDone) = (0, false);
        var bought = new ConcurrentBag<int>();
        var load = Task.WhenAll(Enumerable.Range(0, 2 * Buyers).Select(i => TradeAsync(isBuying: i < Buyers)));
        await Eventually.TrueAsync(() => bought.Count >= 20);
        var confirmed = bought.ToList();
        var directory = await BackUpAndRestoreAsync(followerDirectory, cluster.Database);
        Volatile.Write(ref isDone, true);
        await load;
        await follower.LeaveAsync();
        await leader.DisposeAsync();

        var bootstrap = new[] { other, buyer }.Select(peer => Multiaddr.Parse(peer.Process.Listen[0]));
        var options = new PeerOptions
        {
            DataDirectory = directory,
            Chains = ChainsFile.Read(file: null, directory),
            Bootstrap = [.. bootstrap],
        };
        await using var restored = new LocalCluster.Peer(await PeerProcess.StartAsync(options, 0, default), ApiClient.ForDataDirectory(directory))
        {
            Session = leader.Session,
        };
        using var restoredApi = ApiClient.ForDataDirectory(directory);
        await Eventually.PollAsync(() => ListAsync(restoredApi), after => after == before);
        Assert.Equal(bytes, await restoredApi.DownloadAsync((await restoredApi.CallAsync(new RecursiveGet(task))).Files[0]));
        Assert.Empty(DataNotices.Read(directory));

        var served = cluster.Tool.Served;
        foreach (var repeated in confirmed)
        {
            Assert.True((await restored.BuyAsync(other, repeated))["ok"]!.GetValue<bool>());
        }

        Assert.Equal(served, cluster.Tool.Served);
        Assert.True((await restored.BuyAsync(other, ++number))["ok"]!.GetValue<bool>());
        Assert.True((await buyer.BuyAsync(restored, ++number))["ok"]!.GetValue<bool>());
        await restored.CallAsync("micropayments.channel.close", new JsonObject { ["channelId"] = channel });
        await Eventually.TrueAsync(async () => await chain.TokensOfAsync(other.Wallet) == 1 + (1000 * (bought.Count + 1)));
        var sales = (await restoredApi.CallAsync("micropayments.channel.list"))!.AsArray().Single(c => (string?)c!["peerId"] == buyer.Process.PeerId)!;
        Assert.Equal(await buyer.SumAsync("payer", "accepted"), sales["accepted"]!.GetValue<decimal>());
        Assert.True((await restored.CallAsync("ledger.audit"))["ok"]!.GetValue<bool>());

        async Task TradeAsync(bool isBuying)
        {
            while (!Volatile.Read(ref isDone) && Volatile.Read(ref number) < 900)
            {
                var next = Interlocked.Increment(ref number);
                Assert.True((await (isBuying ? leader.BuyAsync(other, next) : buyer.BuyAsync(leader, next)))["ok"]!.GetValue<bool>());
                if (isBuying)
                {
                    bought.Add(next);
                }
            }
        }
    }

    [ThoroughFact]
    public async Task Backup_of_a_stopped_cluster_has_its_shared_settings_and_starts_a_new_cluster()
    {
        var (url, second) = (await server.CreateAsync(), _directories.Next());
        var options = new PeerOptions
        {
            DataDirectory = _directories.Next(),
            Database = new(PostgresServer.Parse(url), "shop"),
            DailyLimitMicro = 7,
        };
        var terms = ChainsFile.Parse("""{"chains": [{"chain": "base-sepolia", "rpcUrl": "http://127.0.0.1:1/", "withdrawDelay": "2d"}]}""", "test");
        string before;
        await using (await PeerProcess.StartAsync(options with { Chains = terms }, 0, default))
        {
            using var api = ApiClient.ForDataDirectory(options.DataDirectory);
            await AddDataAsync(api, [1]);
            before = await ListAsync(api);
        }

        await PostgresServer.QueryAsync<object>(url, "SELECT setval('hyperspace.runs_number_seq', 500)");
        new SmallFiles(options.DataDirectory, options.Database).Write("threads/one.json", "{}"u8.ToArray());
        ClusterKeys.Read(options.DataDirectory).WriteTo(second);
        new SmallFiles(second).Write("threads/deleted.json", []);
        await File.WriteAllTextAsync(Path.Combine(second, ChainsFile.Name), """{"chains": [{"chain": "base-sepolia", "rpcUrl": "http://127.0.0.1:2/"}]}""");
        ConfigurationFile.Update(second, file => file.Set(PeerSettings.Cluster, "shop"));
        var directory = await BackUpAndRestoreAsync(second, url);

        var saved = new Settings(directory).Read().Options;
        Assert.Equal((null, 7UL), (saved.Database, saved.DailyLimitMicro));
        Assert.Equal(terms[0] with { RpcUrl = new("http://127.0.0.1:2/") }, Assert.Single(saved.Chains) with { Token = terms[0].Token });
        Assert.Equal(["threads/one.json"], new SmallFiles(directory).List("threads"));
        using (var runs = new SqliteStatements(SqliteFile.OpenExisting(Path.Combine(directory, "runs.db"))))
        {
            Assert.Equal(500L, runs.Scalar("SELECT seq FROM sqlite_sequence WHERE name = 'runs'"));
        }

        File.Delete(Path.Combine(directory, "threads/one.json"));
        var database = new DatabaseOptions(PostgresServer.Parse(await server.CreateAsync()), "new");
        await using var restored = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = directory, Database = database }, 0, default);
        using var restoredApi = ApiClient.ForDataDirectory(directory);
        await Eventually.PollAsync(() => ListAsync(restoredApi), after => after == before);
    }

    [ThoroughFact]
    public async Task Backup_that_would_be_incomplete_is_refused()
    {
        var url = await server.CreateAsync();
        var options = new PeerOptions { DataDirectory = _directories.Next(), Database = new(PostgresServer.Parse(url)) };
        await (await PeerProcess.StartAsync(options, 0, default)).DisposeAsync();

        await AssertRefusedAsync("Pass that database with --database");
        await AssertRefusedAsync("has no data of peer", "--database", await server.CreateAsync());
        await AssertRefusedAsync("Cannot connect", "--database", "postgres://ada@127.0.0.1:1/peer");
        await PostgresServer.QueryAsync<object>(url, "INSERT INTO hyperspace.store_writers VALUES ('later.db', gen_random_uuid(), 1, 0)");
        await AssertRefusedAsync("A newer version", "--database", url);

        async Task AssertRefusedAsync(string message, params string[] arguments)
        {
            var archive = Path.Combine(options.DataDirectory, "peer.zip");
            var result = await Cli.RunAsync(null, ["backup", archive, "--data", options.DataDirectory, .. arguments]);
            Assert.Contains(message, result.Errors, StringComparison.Ordinal);
            Assert.Empty(
                Directory.GetFileSystemEntries(options.DataDirectory, "peer.zip*").Concat(Directory.GetDirectories(options.DataDirectory, ".backup*"))
            );
        }
    }

    /// <summary>Adds a note, a lesson, a rated run, a token and a task that returned a file. Returns the task's ID.</summary>
    private static async Task<string> AddDataAsync(ApiClient api, byte[] bytes)
    {
        await api.CallAsync(new MemoryStore("The harbour opens at six."));
        await api.CallAsync(new LessonsAdd("Refund in cents.", "acme"));
        var run = await api.CallAsync(new AgentStep("acme", Task: "Refund order 7.", Run: new([], "Done.")));
        await api.CallAsync(new LearningFeedback(run.RunId!, JsonElement.Parse("true")));
        await api.CallAsync(new TokenCreate("acme", TaskTypes: ["acme"], Remote: true));
        var made = JsonSerializer.SerializeToNode(await api.UploadAsync(bytes));
        await using var worker = await TaskAgent.ServeAsync(api.Address.Url, api.Address.Token, "make", (_, _) => Task.FromResult(made));
        var task = await api.CallAsync(new RecursiveRun("Make it.", "make", Share: false));
        Assert.Single(task.Files);
        return task.TaskId;
    }

    private static async Task<string> ListAsync(ApiClient api) =>
        string.Join('\n', await Task.WhenAll(Listings.Select(async method => (await api.CallAsync(method))!.ToJsonString())));

    private async Task<string> BackUpAndRestoreAsync(string dataDirectory, string url)
    {
        var (archive, directory) = (Path.Combine(_directories.Next(), "peer.zip"), _directories.Next());
        var written = await Cli.RunAsync(new Dictionary<string, string> { ["HYPERSPACE_DATABASE"] = url }, "backup", archive, "--data", dataDirectory);
        Assert.True(written.ExitCode == 0, written.Errors);
        var restored = await Cli.RunAsync(null, "restore", archive, "--data", directory);
        Assert.Contains("Stop every process of the cluster", restored.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("p%40ss", restored.Errors, StringComparison.Ordinal);
        return directory;
    }
}
