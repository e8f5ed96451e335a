using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Client;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Embedding;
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
    public async Task Migrated_and_new_calls_shared_entries_and_vectors_are_available_to_the_next_leader()
    {
        var embedded = new ConcurrentQueue<string>();
        await using var model = await StubEmbedder.StartAsync(text =>
        {
            embedded.Enqueue(text);
            return [1, 0];
        });
        var options = await OptionsAsync() with { Learning = new() { Embedder = new ModelEndpoint(ModelWire.Ollama, model.Url, "stub", null) } };
        await AddHistoryAsync(options with { Database = null }, "migrated");
        await AddHistoryAsync(options, "new");

        var next = WithNewDataDirectory(options);
        await AssertHistoryAsync(next, "new", "migrated");
        await RunAsync(next, api => IndexAsync(api, notes: 2));
        Assert.Equal(2, embedded.Count(text => text.Contains("harbour", StringComparison.Ordinal)));

        // Without a model, nothing would erase the vectors of a deleted note.
        await RunAsync(next with { Learning = new() }, api => api.CallAsync("memory.list"));
        Assert.Equal(
            0,
            await PostgresServer.QueryAsync<long>(_url, "SELECT count(*) FROM hyperspace.store_rows WHERE store = 'vectors.db' AND deleted IS NULL")
        );
    }

    [ThoroughFact]
    public async Task Rows_that_an_earlier_build_kept_on_a_former_leader_are_added_when_it_leads_again()
    {
        var first = await OptionsAsync();
        await RunAsync(first, api => api.CallAsync("memory.list"));
        var (second, earlier) = (WithNewDataDirectory(first), new PeerOptions { DataDirectory = _directories.Next() });
        await AddHistoryAsync(earlier, "earlier");
        await AddHistoryAsync(second, "later");
        foreach (var name in (string[])[CallHistoryStore.FileName, SharedLogStore.FileName])
        {
            SqliteFile.Move(Path.Combine(earlier.DataDirectory, name), Path.Combine(first.DataDirectory, name));
        }

        await AssertHistoryAsync(first, "later", "earlier");
        await AssertHistoryAsync(first, "later", "earlier");
        await AssertHistoryAsync(second, "later", "earlier");
    }

    [ThoroughFact]
    public async Task Leader_writes_its_pending_shared_entries_before_it_ends_its_term()
    {
        var options = await OptionsAsync();
        Task<PeerProcess>? next = null;
        var successor = new Successor(() => next = PeerProcess.StartAsync(WithNewDataDirectory(options), 0, default));
        await using (
            var peer = await PeerProcess.StartAsync(options, 0, LogSettings.FromEnvironment(), default, configureServices: s => s.AddSingleton(_ => successor))
        )
        {
            peer.Services.GetRequiredService<SharedLog>().RecordLessons("seller", "harbour", ["last"]);
            peer.Services.GetRequiredService<Successor>();
        }

        await using var leader = await next!;
        Assert.Single(leader.Services.GetRequiredService<SharedLog>().List(new(SharedKinds.Lesson)));
    }

    // An erasure rebuilds the file, which must not renumber the rows that the database knows by number.
    [ThoroughFact]
    public async Task Erased_text_of_the_shared_list_leaves_the_database_before_the_erasure_returns()
    {
        var options = await OptionsAsync();
        await (await PeerProcess.StartAsync(options, 0, default)).DisposeAsync();
        options = options with { Database = options.Database! with { Term = 1 } };
        foreach (var id in (string[])["b", "c"])
        {
            using var store = new SharedLogStore(
                Path.Combine(options.DataDirectory, SharedLogStore.FileName),
                2,
                SharedLogStore.Shared.GetWriterFactory(options, NullLogger.Instance)
            );
            store.Add(id == "b" ? [CreateEntry("a"), CreateEntry("b"), CreateEntry("c")] : []);
            store.Erase([id], []);

            var other = _directories.Next();
            PeerStores.All.CreateStoreMirrors(other, Assert.Fail).CatchUp(options.Database, default);
            using var copy = new SharedLogStore(Path.Combine(other, SharedLogStore.FileName));
            Assert.Equal([id == "b" ? "Note c" : "(deleted)", "(deleted)"], copy.List(new() { Kind = SharedKinds.Note }).Select(entry => entry.Summary));
        }

        static SharedEntry CreateEntry(string id) =>
            new(SharedKinds.Note, Recipient.Public, id, $"Note {id}", DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch, 1);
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

    private static async Task AddHistoryAsync(PeerOptions options, string label)
    {
        await using var peer = await PeerProcess.StartAsync(options, 0, default);
        using var api = ApiClient.ForDataDirectory(options.DataDirectory);
        var call = new CallServed("tides", new(label), Amount.MicroUsdc(1), true, TimeSpan.Zero, null) { At = DateTimeOffset.UtcNow };
        peer.Services.GetRequiredService<ActorSystem>().EventStream.Publish(call);
        await api.CallAsync(new Client.Api.ToolCalls());
        peer.Services.GetRequiredService<SharedLog>().RecordLessons("seller", "harbour", [label]);
        if (options.Learning.Embedder is not null)
        {
            await api.CallAsync(new Client.Api.MemoryStore($"The {label} harbour opens at six."));
            await IndexAsync(api, (await api.CallAsync("memory.list"))!.AsArray().Count);
        }
    }

    private static Task<JsonNode?> IndexAsync(ApiClient api, int notes) =>
        Eventually.PollAsync(
            async () =>
            {
                await api.CallAsync(new Client.Api.MemoryRecall("ships"));
                return await api.CallAsync("memory.status");
            },
            status => (int)status!["indexed"]! == notes
        );

    private static Task AssertHistoryAsync(PeerOptions options, params string[] labels) => RunAsync(options, async api =>
        {
            Assert.Equal(labels, (await api.CallAsync(new Client.Api.ToolCalls())).Select(call => call.Caller));
            var shared = (await api.CallAsync(new Client.Api.SharedList("lesson"))).Select(item => (item.Summary.Split(' ')[^1], item.Count));
            Assert.Equal(labels.Select(label => (label, 1L)), shared);
            return true;
        });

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

    /// <summary>Starts the next leader between the end of a peer's term and the disposal of its other services.</summary>
    private sealed class Successor(Func<Task> start) : IAsyncDisposable
    {
        public ValueTask DisposeAsync() => new(start());
    }
}
