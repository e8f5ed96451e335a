using System.Net;
using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Cluster.Election;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Npgsql;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests which process may become the leader, and with which data, without starting a full peer.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class LeaderElectionLeaseTests(PostgresServer server) : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-lease-");

    private string First => Path.Combine(_directory.FullName, "first");

    private string Second => Path.Combine(_directory.FullName, "second");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Imported_keys_are_complete_and_cannot_start_a_peer_without_the_database()
    {
        CreateTwoDataDirectories();
        foreach (var name in (string[])["memory.key", "api-token", "challenge-key", "cluster.pfx", "wallet.key", "identity.key"])
        {
            Assert.Equal(await File.ReadAllBytesAsync(Path.Combine(First, name)), await File.ReadAllBytesAsync(Path.Combine(Second, name)));
        }

        var refused = await Assert.ThrowsAsync<CommandException>(() => PeerProcess.StartAsync(new PeerOptions { DataDirectory = Second }, 0, default));
        Assert.Contains("--database", refused.Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Leader_sends_heartbeats_during_a_long_journal_migration()
    {
        var url = await server.CreateAsync();
        CreateTwoDataDirectories();
        WriteHistory(First);
        await using var blocker = new NpgsqlConnection(PostgresConnection.BuildConnectionString(PostgresServer.Parse(url), isPooled: false));
        await blocker.OpenAsync();
        await PostgresSchema.EnsureCreatedAsync(blocker, default);
        var transaction = await blocker.BeginTransactionAsync();
        await using (var block = blocker.Command("LOCK TABLE hyperspace.journal IN SHARE MODE"))
        {
            await block.ExecuteNonQueryAsync();
        }

        var taking = TakeAsync(url, First);
        await Eventually.TrueAsync(async () =>
            await PostgresServer.QueryAsync<long>(url, "SELECT count(*) FROM hyperspace.processes WHERE is_active AND seen > since + interval '1 second'") == 1
        );
        Assert.False(taking.IsCompleted);
        await transaction.RollbackAsync();
        await using var lease = await taking;
        Assert.Equal(1, await PostgresServer.QueryAsync<long>(url, "SELECT count(*) FROM hyperspace.journal"));
    }

    [ThoroughFact]
    public async Task Database_rejects_writes_without_a_term_and_builds_of_another_data_version()
    {
        const string Insert = "INSERT INTO hyperspace.journal (created, deleted, persistence_id, sequence_number, message) VALUES (0, false, 'old', 1, '')";
        var url = await server.CreateAsync();
        await (await TakeAsync(url, First)).DisposeAsync();
        var fenced = await Assert.ThrowsAsync<PostgresException>(() => PostgresServer.QueryAsync<object>(url, Insert));
        Assert.Equal(PostgresSchema.FencedErrorCode, fenced.SqlState);

        Assert.Contains("newer version", await RefusalAsync("UPDATE hyperspace.peer SET schema_version = 99"), StringComparison.Ordinal);
        Assert.Contains("earlier development version", await RefusalAsync("ALTER TABLE hyperspace.peer DROP COLUMN schema_version"), StringComparison.Ordinal);

        async Task<string> RefusalAsync(string change)
        {
            await PostgresServer.QueryAsync<object>(url, change);
            return (await Assert.ThrowsAsync<DatabaseException>(() => TakeAsync(url, First))).Message;
        }
    }

    [ThoroughFact]
    public async Task Lease_on_an_empty_database_is_denied_while_the_journals_are_elsewhere()
    {
        var url = await server.CreateAsync();
        CreateTwoDataDirectories();
        WriteHistory(First);
        var payments = Path.Combine(First, SqliteJournals.PaymentsFile);
        await File.WriteAllTextAsync(payments, new string('-', 4096));
        await Assert.ThrowsAnyAsync<System.Data.Common.DbException>(() => TakeAsync(url, First));
        var refused = await Assert.ThrowsAsync<DatabaseException>(() => TakeAsync(url, Second));
        Assert.Contains(First, refused.Message, StringComparison.Ordinal);

        File.Delete(payments);
        await (await TakeAsync(url, First)).DisposeAsync();
        await (await TakeAsync(url, Second)).DisposeAsync();
        Assert.Equal(1, await PostgresServer.QueryAsync<long>(url, "SELECT count(*) FROM hyperspace.journal"));
    }

    [ThoroughFact]
    public async Task Hung_write_does_not_block_the_next_leader()
    {
        var url = await server.CreateAsync();
        CreateTwoDataDirectories();
        await (await TakeAsync(url, First)).DisposeAsync();
        await using var hanging = new NpgsqlConnection(PostgresConnection.BuildConnectionString(PostgresServer.Parse(url), isPooled: false));
        await hanging.OpenAsync();
        await using var transaction = await hanging.BeginTransactionAsync();
        await using var hold = hanging.Command("SELECT hyperspace.hold_term(1, false)");
        await hold.ExecuteNonQueryAsync();
        await using var successor = await TakeAsync(url, Second);
        Assert.Equal(2, successor.Term);
    }

    [ThoroughFact]
    public async Task Older_build_cannot_become_leader_after_a_build_with_newer_formats()
    {
        var url = await server.CreateAsync();
        var database = new DatabaseOptions(PostgresServer.Parse(url), "shop");
        CreateTwoDataDirectories();
        var (older, newer) = (database with { Formats = ["state/begun:1"] }, database with { Formats = ["state/begun:1", "state/begun:2"] });

        // Rolling back is possible only until the newer build has been the leader.
        await (await TakeAsync(older, First)).DisposeAsync();
        var lease = await TakeAsync(newer, Second);
        var standing = TakeAsync(older, First);
        var refused = await Assert.ThrowsAsync<DatabaseException>(() => standing);
        Assert.Contains("newer version", refused.Message, StringComparison.Ordinal);
        Assert.Contains("state/begun:2", refused.Message, StringComparison.Ordinal);
        await lease.DisposeAsync();
        await Assert.ThrowsAsync<DatabaseException>(() => TakeAsync(older, First));
        await (await TakeAsync(newer, First)).DisposeAsync();
        Assert.Equal(3, await PostgresServer.QueryAsync<long>(url, "SELECT term FROM hyperspace.peer"));
    }

    [ThoroughFact]
    public async Task Leader_detects_a_lost_lease_after_the_database_was_read_only()
    {
        const string Holder =
            "SELECT coalesce(max(l.pid), 0) FROM pg_locks l JOIN pg_database d ON d.oid = l.database "
            + "WHERE datname = current_database() AND locktype = 'advisory' AND granted";
        var url = await server.CreateAsync();
        CreateTwoDataDirectories();
        await using var lease = await TakeAsync(url, First);
        var name = PostgresServer.Parse(url).Name;
        var elsewhere = url.Replace(name, "postgres", StringComparison.Ordinal);
        await PostgresServer.QueryAsync<long>(elsewhere, $"ALTER DATABASE {name} SET default_transaction_read_only = on; SELECT 1::bigint");
        var holders = new HashSet<int> { 0, await PostgresServer.QueryAsync<int>(url, Holder) };
        await PostgresServer.QueryAsync<bool>(url, $"SELECT pg_terminate_backend({holders.Max()})");

        // The leader reconnects, its write is rejected, and it reconnects again.
        await Eventually.TrueAsync(async () => holders.Add(await PostgresServer.QueryAsync<int>(url, Holder)) && holders.Count >= 4);
        Assert.False(lease.Lost.IsCompleted);
        await PostgresServer.QueryAsync<long>(elsewhere, $"ALTER DATABASE {name} SET default_transaction_read_only = off; SELECT 1::bigint");
        await PostgresServer.QueryAsync<long>(url, "UPDATE hyperspace.peer SET term = term + 1 RETURNING term");
        await PostgresServer.QueryAsync<long>(
            url,
            "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
        );
        await lease.Lost.WaitAsync(HangGuard.Timeout);
    }

    [ThoroughFact]
    public async Task Threads_deleted_by_another_process_are_not_restored()
    {
        var url = await server.CreateAsync();
        CreateTwoDataDirectories();
        Directory.CreateDirectory(Path.Combine(First, "threads"));
        await File.WriteAllTextAsync(Path.Combine(First, "threads", "kept.json"), "1");
        await File.WriteAllTextAsync(Path.Combine(First, "threads", "deleted.json"), "2");
        var (former, second) = (await LeadAsync(First), await LeadAsync(Second));
        second.Delete("threads/deleted.json");
        Assert.Throws<IOException>(() => former.Write("threads/deleted.json", [2]));
        Assert.Throws<IOException>(() => former.Delete("threads/kept.json"));
        Assert.Equal(["threads/kept.json"], (await LeadAsync(First)).List("threads"));

        async Task<SmallFiles> LeadAsync(string data)
        {
            await using var lease = await TakeAsync(url, data);
            return new SmallFiles(data, CreateOptions(url) with { Term = lease.Term });
        }
    }

    [ThoroughFact]
    public async Task Interrupted_first_start_loses_no_threads()
    {
        var url = await server.CreateAsync();
        CreateTwoDataDirectories();
        WriteHistory(First);
        var payments = Path.Combine(First, SqliteJournals.PaymentsFile);
        await File.WriteAllTextAsync(payments, new string('-', 4096));
        var threads = Directory.CreateDirectory(Path.Combine(First, "threads")).FullName;
        await File.WriteAllTextAsync(Path.Combine(threads, "earlier.json"), "1");
        await Assert.ThrowsAnyAsync<System.Data.Common.DbException>(() => TakeAsync(url, First));

        // Simulate another run on the local files before the migration is retried.
        File.Delete(payments);
        var conversation = Path.Combine(threads, "later.json");
        await File.WriteAllTextAsync(conversation, "1");
        await using var lease = await TakeAsync(url, First);
        Assert.Equal(["threads/earlier.json", "threads/later.json"], new SmallFiles(Second, CreateOptions(url)).List("threads").Order());
    }

    [ThoroughFact]
    public async Task Doctor_reports_a_port_in_use_only_if_the_local_leader_is_dead()
    {
        var url = await server.CreateAsync();
        CreateTwoDataDirectories();
        await (await TakeAsync(url, First)).DisposeAsync();
        using var taken = new TcpListener(IPAddress.Loopback, 0);
        taken.Start();
        var options = new PeerOptions { DataDirectory = Second, Database = new DatabaseOptions(PostgresServer.Parse(url), "shop") };
        foreach (var (seen, isNamed) in new[] { ("now() + interval '1 minute'", false), ("now() - interval '10 seconds'", true) })
        {
            await PostgresServer.QueryAsync<object>(
                url,
                $"""
                DELETE FROM hyperspace.processes;
                INSERT INTO hyperspace.processes (id, host, process_id, is_active, seen)
                VALUES (gen_random_uuid(), '{Environment.MachineName}', 1, true, {seen})
                """
            );
            var diagnosis = await new StoppedPeerDiagnosis(
                Second,
                PeerStores.All,
                () => (options, ((IPEndPoint)taken.LocalEndpoint).Port),
                _ => 1L << 40
            ).DiagnoseAsync(default);
            Assert.Equal(isNamed, diagnosis.Findings.Any(finding => finding.Part == "ports"));
        }
    }

    private static DatabaseOptions CreateOptions(string url) =>
        new(PostgresServer.Parse(url))
        {
            FailoverFiles = PeerStores.All.GetNames(DataFileUses.Failover, DataFileKind.File),
            FailoverFolders = PeerStores.All.GetNames(DataFileUses.Failover, DataFileKind.Folder),
        };

    private static Task<LeaderElectionLease> TakeAsync(string url, string data) => TakeAsync(CreateOptions(url), data);

    private static Task<LeaderElectionLease> TakeAsync(DatabaseOptions database, string data) =>
        LeaderElectionLease.AcquireAsync(database, data, TimeProvider.System, _ => { }, CancellationToken.None);

    /// <summary>Creates two data directories with the same keys. The keys are copied from the first directory, whose peer has never been started.</summary>
    private void CreateTwoDataDirectories()
    {
        IdentityStore.LoadOrCreate(First, TimeProvider.System);
        Directory.CreateDirectory(Second);
        ClusterKeys.Read(First).WriteTo(Second);
    }

    private static void WriteHistory(string data)
    {
        using var file = SqliteJournals.Open(data, Journals.Default);
        file.Execute(
            SqliteJournal.Schema + "INSERT INTO journal (created, deleted, persistence_id, sequence_number, message) VALUES (1, 0, 'session', 1, x'00')"
        );
    }
}
