using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Actors.State;
using Hyperspace.Client;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Npgsql;

namespace Hyperspace.Tests.Retention;

/// <summary>Tests retention on real peers whose clock skips months.</summary>
[ThoroughClass]
public class RetentionTests
{
    [Fact]
    public Task Old_records_are_deleted_and_the_accounts_stay_correct() => RunFourMonthsAsync(null, "journal.db");

    [Fact]
    public async Task Diagnosis_shows_the_disk_use()
    {
        await using var network = TestNetwork.OnRealTime();
        var peer = await network.StartAsync("peer");
        var diagnosis = await peer.CallAsync("node.diagnose");
        Assert.Contains(diagnosis["disk"]!["stores"]!.AsArray(), store => (string?)store!["name"] == "payments.db" && (long)store["bytes"]! > 0);
    }

    [Theory]
    [InlineData(1_000_000, false)]
    [InlineData(1_100_000, true)]
    public void Disk_use_above_the_limit_is_reported_without_a_sweep(long bytes, bool isOver)
    {
        var disk = StorageReport.ToDiskUse([new StoreSize("journal.db", bytes)], new() { MaxDiskBytes = 1_000_000 });
        Assert.Equal(isOver, StorageReport.CheckLimit(disk) is not null);
        Assert.Equal(isOver, StorageReport.Describe(disk).Contains("over the limit", StringComparison.Ordinal));
    }

    [Fact]
    public void Log_above_its_limit_is_rotated_once()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-log-");
        var (log, path) = (new DataFile("log") { MaxLogBytes = 4 }, Path.Combine(directory.FullName, "log"));
        foreach (var text in (string[])["first", "second", "end"])
        {
            File.AppendAllText(path, text);
            log.Rotate(directory.FullName);
        }

        Assert.Equal(("second", "end", 9), (File.ReadAllText(path + ".1"), File.ReadAllText(path), log.Measure(directory.FullName)));
        directory.Delete(recursive: true);
    }

    internal static async Task RunFourMonthsAsync(DatabaseOptions? database, string traceStore)
    {
        await using var network = TestNetwork.OnRealTime();
        var retention = new RetentionOptions { Ledger = TimeSpan.FromDays(90) };
        var (buyer, seller, tool) = await network.StartTradeAsync(
            payer: options => options with { Database = database, Retention = retention },
            payee: options => options with { Retention = retention }
        );
        tool.Padding = 10_000;
        await buyer.CallAsync("memory.store", new { content = "Airships float." });
        await buyer.CallAsync("lessons.add", new { text = "Check the wind first." });
        var exemplar = await buyer.CallAsync(
            "selfImproving.recordTrajectory",
            new
            {
                taskType = "flight",
                steps = new[] { new { name = "launch" } },
                reward = 1,
            }
        );
        var (idle, active) = (await buyer.BeginAsync(seller), await buyer.BeginAsync(seller));
        await idle.BuyAsync(80);
        var task = await buyer.RunPaidTaskAsync(seller);
        await active.InvokeAsync(-1, "once");
        RequestScope.Begin(ApiCaller.Anonymous);
        var run = new AgentRun("run", 1, buyer.Get<IHyperspaceApi>(), buyer.Clock);
        var runSession = await run.GetSessionIdAsync(default);
        await using var client = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = buyer.DataDirectory });
        await CallFirstInDefaultSessionAsync("early");
        await Eventually.TrueAsync(async () => (await GetBalancesAsync(seller)).Contains("income -0.082", StringComparison.Ordinal));
        await Eventually.TrueAsync(() => CountRows(buyer, Journals.Default, "task-list") == 2);
        await PassAsync(TimeSpan.FromHours(1));

        await PassAsync(TimeSpan.FromDays(29));
        await WaitForTextAsync((string)exemplar["trajectoryId"]!, "runs.list", new { taskType = "flight" });
        Assert.Equal(80, (await GetTraceAsync(idle)).Count);
        await active.InvokeAsync(-2);
        var bytes = await GetBytesAsync();

        await using (database is null ? null : await BeginSnapshotAsync(database))
        {
            await PassAsync(TimeSpan.FromDays(2));
        }

        await Assert.ThrowsAsync<CommandException>(() => GetTraceAsync(idle));
        await Assert.ThrowsAsync<CommandException>(() => buyer.CallAsync("recursive.get", new { taskId = task }));
        Assert.DoesNotContain(task, (await buyer.CallAsync("recursive.list")).ToJsonString(), StringComparison.Ordinal);
        Assert.Equal(active.Id, (string?)Assert.Single((await buyer.CallAsync("state.list")).AsArray())!["id"]);
        if (database is not null)
        {
            // The snapshot kept the deleted rows, so a later sweep must reclaim them. Autovacuum can delay that sweep too.
            await Eventually.TrueAsync(SweepAndCheckSizeAsync, what: "the space is reclaimed");
        }

        Assert.InRange(await GetBytesAsync(), 1, bytes - (database is null ? 800_000 : 50_000));
        Assert.NotEqual(runSession, await run.GetSessionIdAsync(default));
        await CallFirstInDefaultSessionAsync("late");

        // The session that is in use has lost its old payload, but not its idempotency key.
        await RestartAsync();
        var trace = await GetTraceAsync(active);
        Assert.Equal(TraceContent.Expired, (string?)trace[0]!["output"]);
        Assert.StartsWith("served", (string?)trace[1]!["output"], StringComparison.Ordinal);
        await Record.ExceptionAsync(() => active.InvokeAsync(-1, "once"));
        Assert.Equal(83, tool.Served);

        var before = (await GetBalancesAsync(buyer), await GetBalancesAsync(seller), (await seller.CallAsync("ledger.income")).ToJsonString());
        await PassAsync(TimeSpan.FromDays(60));
        foreach (var peer in network.Peers)
        {
            // The 82 old calls wrote at least one row each. The rows of the recent call remain.
            Assert.InRange(CountRows(peer, Journals.Payments, "paye"), 2, 20);
            await peer.AuditAsync();
        }

        Assert.Contains(LedgerCompaction.ExpiredSessions, (await buyer.CallAsync("ledger.balances")).ToJsonString(), StringComparison.Ordinal);

        // The channels recover from their snapshots, and the ledgers from their checkpoints.
        await RestartAsync();
        Assert.Equal(before, (await GetBalancesAsync(buyer), await GetBalancesAsync(seller), (await seller.CallAsync("ledger.income")).ToJsonString()));
        await (await buyer.BeginAsync(seller)).BuyAsync(2);
        await buyer.AuditAsync();
        await seller.AuditAsync();
        Assert.Contains("Airships", (await buyer.CallAsync("memory.list")).ToJsonString(), StringComparison.Ordinal);
        await WaitForTextAsync("Check the wind first.", "lessons.list", new { });
        await Eventually.TrueAsync(async () => (await buyer.CallAsync("runs.list", new { taskType = "flight" })).AsArray().Count == 0);

        async Task PassAsync(TimeSpan time)
        {
            await network.AgeAsync(time);
            await buyer.ConnectAsync(seller);
        }

        async Task<bool> SweepAndCheckSizeAsync()
        {
            await buyer.SweepAsync();
            return await GetBytesAsync() < bytes - 50_000;
        }

        Task WaitForTextAsync(string text, string method, object parameters) =>
            Eventually.TrueAsync(async () => (await buyer.CallAsync(method, parameters)).ToJsonString().Contains(text, StringComparison.Ordinal));

        async Task CallFirstInDefaultSessionAsync(string name)
        {
            await using var offer = await client.OfferAsync(name, "Greets.", () => "Hello.", audience: "private");
            Assert.Equal(0, (await client.CallToolAsync(offer.ToolId)).Step!.Index);
        }

        async Task<JsonArray> GetTraceAsync(BuyerSession session) => (await buyer.CallAsync("state.get", new { sessionId = session.Id }))["trace"]!.AsArray();

        async Task<long> GetBytesAsync() =>
            (long)(await buyer.CallAsync("node.disk"))["stores"]!.AsArray().Single(store => (string?)store!["name"] == traceStore)!["bytes"]!;

        async Task RestartAsync()
        {
            await Task.WhenAll(buyer.StopAsync(), seller.StopAsync());
            SqliteFile.Delete(Path.Combine(seller.DataDirectory, LedgerFile.FileName));
            await seller.StartAsync();
            await buyer.StartAsync();

            // Time that is skipped before a process's first sweep counts as downtime.
            await PassAsync(TimeSpan.Zero);
        }
    }

    /// <summary>Opens a transaction that sees the current rows until its connection is disposed, as a backup does.</summary>
    private static async Task<NpgsqlConnection> BeginSnapshotAsync(DatabaseOptions database)
    {
        var connection = await PostgresConnection.OpenAsync(PostgresConnection.BuildConnectionString(database.Url, isPooled: false));
        await using var begin = connection.Command("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
        await begin.ExecuteNonQueryAsync();
        return connection;
    }

    private static async Task<string> GetBalancesAsync(TestPeer peer) =>
        string.Join(
            '\n',
            from balance in (await peer.CallAsync("ledger.balances"))["balances"]!.AsArray()
            where !((string)balance["account"]!).StartsWith("session:", StringComparison.Ordinal)
            select $"{balance["account"]} {balance["balance"]}"
        );

    internal static int CountRows(TestPeer peer, string journal, string prefix)
    {
        using var reader = JournalAccess.OpenReader(peer.Get<PeerOptions>(), journal);
        return reader.Read(0, 10_000).Count(row => row.PersistenceId.StartsWith(prefix, StringComparison.Ordinal));
    }
}

/// <summary>Tests retention with the journals in PostgreSQL.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class PostgresRetentionTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Old_records_are_deleted_and_the_accounts_stay_correct() =>
        await RetentionTests.RunFourMonthsAsync(new DatabaseOptions(PostgresServer.Parse(await server.CreateAsync())), "postgres:journal");
}
