using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Client;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Identity;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests that a process whose data directory contains only the keys recovers the peer's stores from the database.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class SharedStoresTests(PostgresServer server) : IDisposable
{
    private readonly TemporaryDirectories _directories = new();
    private string _url = "";

    public void Dispose() => _directories.Dispose();

    /// <summary>A new table that is not listed as shared would silently be empty after a failover.</summary>
    [Fact]
    public void All_store_tables_except_the_full_text_index_are_shared()
    {
        foreach (var store in new[] { NoteStore.Shared, MatrixStore.Shared, PriceQuotes.Shared })
        {
            using var file = store.Open(Path.Combine(_directories.Next(), store.FileName));
            using var tables = file.Command(
                "SELECT group_concat(name, ' ' ORDER BY name) FROM pragma_table_list WHERE type = 'table' AND name NOT LIKE 'sqlite%'"
            );
            Assert.Equal(string.Join(' ', store.Tables.Order(StringComparer.Ordinal)), tables.ExecuteScalar());
        }
    }

    [ThoroughFact]
    public async Task Full_text_index_of_a_mirror_returns_the_same_results_as_the_original()
    {
        var options = await OptionsAsync();
        await (await PeerProcess.StartAsync(options, 0, default)).DisposeAsync();
        options = options with { Database = options.Database! with { Term = 1 } };
        var second = _directories.Next();
        var replicas = PeerStores.All.CreateStoreMirrors(second, Assert.Fail);
        using var store = new MatrixStore(options.DataDirectory, MatrixStore.Shared.GetWriterFactory(options, Akka.Event.NoLogger.Instance));
        var index = new CapabilityIndex(store);
        await AfterAsync(
            () => Put("a", "helmDeploy", "Deploys charts."),
            () => Put("b", "read_file", "Reads charts of files."),
            () => Put("c", "sum", "Adds.")
        );
        await AfterAsync(() => Put("a", "helmRollback", "Takes a release back."), () => index.Remove("c"), () => Put("d", "other", "Adds charts."));

        void Put(string id, string name, string description) => index.Put(new Capability(id, "tool", name, description, ["ops"], "peer"), long.MaxValue);

        async Task AfterAsync(params Action[] changes)
        {
            Array.ForEach(changes, change => change());
            store.Commit();
            await store.SaveAsync();
            replicas.CatchUp(options.Database, default);
            using var copy = new MatrixStore(second);
            var there = new CapabilityIndex(copy);
            Assert.NotEmpty(there.SearchLexical("charts"));
            Assert.All(["charts", "helm deploy", "rollback", "ops", "adds", "file"], query =>
                Assert.Equal(index.SearchLexical(query), there.SearchLexical(query))
            );
        }
    }

    [ThoroughFact]
    public async Task Data_migrated_from_local_files_is_available_to_the_next_leader()
    {
        var options = await OptionsAsync();
        var run = await RunAsync(options with { Database = null }, RecordAsync);
        await RunAsync(options, api => api.CallAsync("memory.list"));
        await RunAsync(WithNewDataDirectory(options), api => AssertHasAllDataAsync(api, run));
    }

    [ThoroughFact]
    public async Task Migrated_and_new_files_are_available_to_the_next_leader()
    {
        var options = await OptionsAsync();
        var bytes = System.Security.Cryptography.RandomNumberGenerator.GetBytes(2_500_000);
        var migrated = await RunAsync(options with { Database = null }, api => api.UploadAsync(bytes[..100]));
        var added = await RunAsync(options, api => api.UploadAsync(bytes));
        Assert.Empty(Directory.GetFiles(Path.Combine(options.DataDirectory, "files")));
        await using var next = await PeerProcess.StartAsync(WithNewDataDirectory(options), 0, default);
        var store = next.Services.GetRequiredService<Actors.Runtime.Files.FileStore>();
        Contracts.Tasks.FileRef[] files = [new(migrated.Hash, migrated.Size), new(added.Hash, added.Size)];

        Assert.Null(store.Validate(files, Contracts.Circles.ProjectScope.Unrestricted));
        Assert.Equal(bytes[..100], (await store.ReadAsync(files[0])).Value);
        Assert.Equal(bytes, (await store.ReadAsync(files[1])).Value);
        await store.ExpireAsync(TimeSpan.Zero, _ => Task.FromResult(false));
        Assert.Equal(Contracts.ErrorCodes.NotFound, (await store.ReadAsync(files[1])).Refusal?.Code);
    }

    [ThoroughFact]
    public async Task Next_leader_builds_the_lesson_catalog_from_the_database()
    {
        var options = await OptionsAsync();
        await RunAsync(options, api => api.CallAsync("lessons.add", new JsonObject { ["text"] = "Check the tide first." }));
        var page = await RunAsync(WithNewDataDirectory(options), api =>
            Eventually.PollAsync(() => api.CallAsync("lessons.list"), listed => (int)listed!["total"]! > 0)
        );
        Assert.Equal("Check the tide first.", (string)Assert.Single(page!["lessons"]!.AsArray())!["text"]!);
    }

    [ThoroughFact]
    public async Task Storage_grants_and_received_settlements_are_available_to_the_next_leader()
    {
        var options = await OptionsAsync();
        await RunAsync(options, api => api.CallAsync("ledger.audit"));
        var (next, term) = (WithNewDataDirectory(options), options with { Database = options.Database! with { Term = 1 } });
        var grant = new StorageGrant("buyer", 1 << 20, DateTimeOffset.FromUnixTimeSeconds(4_000_000_000));
        using (var notes = new NoteStore(options.DataDirectory, NoteStore.Shared.GetWriterFactory(term, Akka.Event.NoLogger.Instance)))
        {
            await notes.GrantAsync(grant, DateTimeOffset.UnixEpoch);
            PeerStores.All.CreateStoreMirrors(next.DataDirectory, Assert.Fail).CatchUp(term.Database, default);
            using var there = new NoteStore(next.DataDirectory);
            Assert.Equal([grant], there.GetGrants());
        }

        using (var writer = LedgerFile.Shared.GetWriterFactory(term, Akka.Event.NoLogger.Instance)!())
        using (var ledger = LedgerFile.Open(Path.Combine(options.DataDirectory, LedgerFile.FileName), out _))
        {
            writer.CaptureChanges(ledger.Connection);
            ledger.Execute("INSERT INTO heard VALUES ('other', 0, 0, 1, 1, 0, x'')");
        }

        await RunAsync(next, api => api.CallAsync("ledger.audit"));
        using var made = LedgerFile.OpenToRead(Path.Combine(next.DataDirectory, LedgerFile.FileName));
        Assert.Equal(1, made.QueryInt64("SELECT count(*) FROM heard WHERE author = 'other'"));
    }

    [ThoroughTheory]
    [InlineData(RecordStore.FileName)]
    [InlineData(RecordStore.FileName, true)]
    [InlineData(MatrixStore.FileName)]
    public async Task Write_is_not_acknowledged_before_the_database_commits_it(string store, bool isRun = false)
    {
        var options = await OptionsAsync();
        await RunAsync(options, async api =>
        {
            // This opens all stores.
            await RecordAsync(api);
            await using var blocker = PostgresConnection.Open(options.Database!.Url);
            var transaction = await blocker.BeginTransactionAsync();
            await using var block = blocker.Command("SELECT FROM hyperspace.store_writers WHERE store = $1 FOR UPDATE", store);
            await block.ExecuteNonQueryAsync();
            Task recording = store switch
            {
                RecordStore.FileName when !isRun => api.CallAsync("memory.store", new JsonObject { ["content"] = "It closes at ten." }),
                MatrixStore.FileName => VoteAsync(api),
                _ => RecordRunAsync(api),
            };
            await using var waiting = blocker.Command("SELECT count(*) FROM pg_locks WHERE NOT granted");
            await Eventually.TrueAsync(async () => (long)(await waiting.ExecuteScalarAsync())! > 0);
            await Assert.ThrowsAsync<TimeoutException>(() => recording.WaitAsync(TimeSpan.FromSeconds(1)));
            await transaction.RollbackAsync();
            await recording;
            return true;
        });
    }

    [ThoroughFact]
    public async Task Only_a_new_reading_waits_for_a_blocked_database_and_the_wait_ends()
    {
        var options = await OptionsAsync();
        await using var peer = await PeerProcess.StartAsync(options, 0, default);
        var time = new FakeTimeProvider();
        var log = new ExposureLog(peer.Services.GetRequiredService<RecordExchange>(), options.DataDirectory, time, NullLogger<ExposureLog>.Instance);
        var reader = LocalReader.ForCodingAgent("run", null);
        await log.RecordAsync(reader, Contracts.Wire.TextOrigin.Web);
        await using var blocker = PostgresConnection.Open(options.Database!.Url);
        await using var transaction = await blocker.BeginTransactionAsync();
        await using var block = blocker.Command("SELECT FROM hyperspace.store_writers WHERE store = $1 FOR UPDATE", RecordStore.FileName);
        await block.ExecuteNonQueryAsync();

        var saving = log.RecordAsync(reader, Contracts.Wire.TextOrigin.Stranger);
        Assert.False(saving.IsCompleted);
        Assert.True(log.RecordAsync(reader, Contracts.Wire.TextOrigin.Web).IsCompletedSuccessfully);

        time.Advance(TimeSpan.FromSeconds(2));
        await saving.WaitAsync(TimeSpan.FromSeconds(5));
    }

    [ThoroughFact]
    public async Task Storage_grant_rejected_by_the_database_is_not_applied_locally()
    {
        var options = await OptionsAsync();
        await RunAsync(options, api => api.CallAsync("memory.list"));
        var database = options.Database! with { Term = 1 };
        using var notes = new NoteStore(
            options.DataDirectory,
            NoteStore.Shared.GetWriterFactory(options with { Database = database }, Akka.Event.NoLogger.Instance)
        );
        Assert.Empty(notes.GetGrants());
        await using (var connection = PostgresConnection.Open(database.Url))
        await using (var next = connection.Command("UPDATE hyperspace.peer SET term = 2"))
        {
            await next.ExecuteNonQueryAsync();
        }

        await Assert.ThrowsAsync<DatabaseException>(() => notes.GrantAsync(new StorageGrant("buyer", 1, DateTimeOffset.MaxValue), DateTimeOffset.UnixEpoch));
        Assert.Empty(notes.GetGrants());
    }

    [ThoroughFact]
    public async Task Forget_fails_if_the_note_is_deleted_only_locally()
    {
        var options = await OptionsAsync();
        await RunAsync(options, async api =>
        {
            var id = (await api.CallAsync("memory.store", new JsonObject { ["content"] = "secret" }))!["id"]!.GetValue<string>();
            await PostgresServer.QueryAsync<object>(_url, "ALTER TABLE hyperspace.store_rows ADD CHECK (deleted IS NULL) NOT VALID");
            for (var again = 0; again < 2; again++)
            {
                var refused = await Assert.ThrowsAsync<CommandException>(() => api.CallAsync("memory.forget", new JsonObject { ["id"] = id }));
                Assert.Equal("JOURNAL_FAILED", refused.Code);
            }

            return true;
        });
    }

    [ThoroughFact]
    public async Task Late_migration_from_files_does_not_overwrite_acknowledged_data()
    {
        var options = await OptionsAsync();
        await RunAsync(options with { Database = null }, api => api.CallAsync("memory.store", new JsonObject { ["content"] = "from files" }));
        await RunAsync(WithNewDataDirectory(options), api => api.CallAsync("memory.store", new JsonObject { ["content"] = "acknowledged" }));
        var refused = await Assert.ThrowsAsync<CommandException>(() => PeerProcess.StartAsync(options, 0, default));
        Assert.Contains("recreate the database", refused.Message, StringComparison.Ordinal);
        using var kept = new RecordStore(Path.Combine(options.DataDirectory, RecordStore.FileName), "", TimeProvider.System);
        Assert.Single(kept.List([Contracts.EnvelopeTypes.Memory]));
    }

    [ThoroughTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Peer_with_corrupt_store_files_recovers_all_data_from_the_database(int page)
    {
        var options = await OptionsAsync();
        var run = await RunAsync(options, RecordAsync);
        foreach (var name in (string[])[RecordStore.FileName, NoteStore.FileName, RunFile.FileName, MatrixStore.FileName, PriceQuotes.FileName])
        {
            // The first page is the file header. The second page belongs to a table and is not read when the file is opened.
            var path = Path.Combine(options.DataDirectory, name);
            SqliteFile.Open(path, "PRAGMA wal_checkpoint(TRUNCATE)").Dispose();
            using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write);
            RandomAccess.Write(file, Enumerable.Repeat((byte)'-', 4096).ToArray(), page * 4096);
        }

        await RunAsync(options, api => AssertHasAllDataAsync(api, run));
    }

    /// <summary>Records a note, a vote and a run, and returns the run's ID.</summary>
    private static async Task<string> RecordAsync(ApiClient api)
    {
        await api.CallAsync("memory.store", new JsonObject { ["content"] = "The harbour opens at six." });
        Assert.Equal(1, await VoteAsync(api));
        return await RecordRunAsync(api);
    }

    private static async Task<string> RecordRunAsync(ApiClient api)
    {
        var run = JsonNode.Parse("""{ "taskType": "stores", "steps": [{ "name": "count" }], "reward": 1 }""")!.AsObject();
        return (await api.CallAsync("selfImproving.recordTrajectory", run))!["trajectoryId"]!.GetValue<string>();
    }

    /// <summary>Casts a vote and returns the peer's new vote count.</summary>
    internal static async Task<int> VoteAsync(ApiClient api) =>
        (
            await api.CallAsync(
                "matrix.feedback",
                new JsonObject
                {
                    ["id"] = $"{GoldenKeys.CreateIdentity(1).PeerId}/tides",
                    ["query"] = "when is high tide",
                    ["vote"] = 1,
                }
            )
        )!["outcomes"]!.GetValue<int>();

    private static async Task<bool> AssertHasAllDataAsync(ApiClient api, string run)
    {
        Assert.Equal("The harbour opens at six.", Assert.Single((await api.CallAsync("memory.list"))!.AsArray())!["content"]!.GetValue<string>());
        Assert.Single((await api.CallAsync("runs.list", new JsonObject { ["id"] = run }))!.AsArray());
        Assert.Equal(2, await VoteAsync(api));
        return true;
    }

    private static async Task<T> RunAsync<T>(PeerOptions options, Func<ApiClient, Task<T>> work)
    {
        await using var peer = await PeerProcess.StartAsync(options, 0, default);
        using var api = ApiClient.ForDataDirectory(options.DataDirectory);
        return await work(api);
    }

    private PeerOptions WithNewDataDirectory(PeerOptions options)
    {
        var directory = _directories.Next();
        ClusterKeys.Read(options.DataDirectory).WriteTo(directory);
        return options with { DataDirectory = directory };
    }

    private async Task<PeerOptions> OptionsAsync() =>
        new() { DataDirectory = _directories.Next(), Database = new DatabaseOptions(PostgresServer.Parse(_url = await server.CreateAsync())) };
}
