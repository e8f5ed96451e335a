using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests the replication of a store's rows between the processes' files and a real database, without a peer.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class SharedTablesTests(PostgresServer server) : IDisposable
{
    // Covers every kind of primary key that the stores use.
    private const string Schema = """
        CREATE TABLE IF NOT EXISTS named (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, value);
        CREATE TABLE IF NOT EXISTS pairs (value, b BLOB NOT NULL, a TEXT NOT NULL, PRIMARY KEY (a, b)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS plain (value);
        """;

    private const string Backup = "CREATE TABLE backup_rows AS TABLE hyperspace.store_rows; CREATE TABLE backup_writers AS TABLE hyperspace.store_writers";
    private const string Restore = """
        TRUNCATE hyperspace.store_rows, hyperspace.store_writers;
        INSERT INTO hyperspace.store_rows TABLE backup_rows; INSERT INTO hyperspace.store_writers TABLE backup_writers
        """;

    private static readonly SharedStore Store = new("test.db", path => SqliteFile.Open(path, Schema), ["named", "pairs", "plain"]);
    private readonly TemporaryDirectories _directories = new();
    private string _url = "";

    public void Dispose() => _directories.Dispose();

    [ThoroughTheory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task New_leader_has_exactly_the_saved_rows(int seed)
    {
        await CreateAsync();
        var random = new Random(seed);
        string[] directories = [_directories.Next(), _directories.Next(), _directories.Next()];
        var saved = "";
        for (var term = 0; term < 12; term++)
        {
            var (directory, database) = (directories[random.Next(directories.Length)], await NextTermAsync());
            using var writer = Begin(database, directory);
            using var file = Open(directory, writer);
            Assert.Equal(saved, ContentOf(directory));
            for (var save = 0; save < 4; save++)
            {
                Change(file, random);
                await writer.FlushAsync();
                saved = ContentOf(directory);
                foreach (var other in directories.Where(other => other != directory && random.Next(3) == 0))
                {
                    Assert.Equal(saved, Follow(database, other));
                }

                if (random.Next(8) == 0)
                {
                    new StoreRowTable(database, Store.FileName).Purge(StoreRowTable.GetLatestPositions(database.Url)[Store.FileName].Writer, TimeSpan.Zero);
                }
            }

            // Simulate changes that exist only in the local file when the process is killed.
            writer.Dispose();
            Change(file, random);
        }

        Assert.Empty(directories.SelectMany(directory => Directory.GetFiles(directory, "*.aside")));
    }

    [ThoroughFact]
    public async Task Writes_are_flushed_in_the_background_and_a_mirror_reads_only_new_rows()
    {
        await CreateAsync();
        var (first, second, database) = (_directories.Next(), _directories.Next(), await NextTermAsync());
        using var writer = Begin(database, first);
        using var file = Open(first, writer);
        file.Execute("INSERT INTO plain VALUES ('old')");
        await Eventually.TrueAsync(() => Follow(database, second).Contains("old", StringComparison.Ordinal));

        // Corrupt the row, so that reading it again would fail.
        await RunAsync(@"UPDATE hyperspace.store_rows SET content = '\xff'");
        file.Execute("INSERT INTO plain VALUES ('new')");
        await writer.FlushAsync();
        Assert.Equal(ContentOf(first), Follow(database, second));
        using var replica = StoreMirror.Open(Store, first);
        await Eventually.TrueAsync(() => replica.OutboxLength == 0);
    }

    [ThoroughFact]
    public async Task Writer_of_an_earlier_term_is_rejected_and_logs_one_warning()
    {
        await CreateAsync();
        var (first, warnings) = (_directories.Next(), new List<string>());
        using var former = StoreOutboxWriter.Start(await NextTermAsync(), Store, first, warnings.Add);
        using var file = Open(first, former);
        var database = await NextTermAsync();
        for (var again = 0; again < 2; again++)
        {
            file.Execute("INSERT INTO plain VALUES ('late')");
            Assert.Contains(
                "another process runs this peer",
                (await Assert.ThrowsAsync<DatabaseException>(former.FlushAsync)).Message,
                StringComparison.Ordinal
            );
        }

        former.Dispose();
        Assert.Single(warnings);
        Assert.Equal("", Follow(database, first));
    }

    [ThoroughTheory]
    [InlineData(StoreLimits.MaxOutboxEntries, false)]
    [InlineData(2, true)]
    public async Task Changes_made_during_a_database_outage_are_saved_after_it(int maxOutbox, bool isEmptied)
    {
        await CreateAsync();
        var (first, second, database) = (_directories.Next(), _directories.Next(), await NextTermAsync());
        using var writer = StoreOutboxWriter.Start(database, Store, first, _ => { }, maxOutbox);
        using var file = Open(first, writer);
        file.Execute("INSERT INTO named VALUES (1, 'goes', 1), (2, 'stays', 2)");
        await writer.FlushAsync();
        Follow(database, second);
        await server.StopAsync();
        try
        {
            file.Execute("DELETE FROM named WHERE name = 'goes'; INSERT INTO plain VALUES (1), (2), (3)");
            await Assert.ThrowsAsync<DatabaseException>(writer.FlushAsync);
            using var replica = StoreMirror.Open(Store, first);
            await Eventually.TrueAsync(() => replica.OutboxLength == 0 == isEmptied);
        }
        finally
        {
            await server.StartAsync();
        }

        await Eventually.TrueAsync(async () => await Record.ExceptionAsync(writer.FlushAsync) is null);
        Assert.Equal(ContentOf(first), Follow(database, second));
    }

    [ThoroughFact]
    public async Task Mirror_ahead_of_a_restored_database_is_rebuilt_even_if_the_positions_have_caught_up()
    {
        await CreateAsync();
        var (first, second) = (_directories.Next(), _directories.Next());
        await WriteAsync(first, "in the backup");
        await RunAsync(Backup);
        await WriteAsync(first, "lost");
        await RunAsync(Restore);
        await WriteAsync(second, "one");
        var database = await WriteAsync(second, "two");
        Assert.Equal(ContentOf(second), Follow(database, first));
        Assert.DoesNotContain("lost", ContentOf(first), StringComparison.Ordinal);

        // The old file is set aside because it may be the only remaining copy of the data.
        var kept = _directories.Next();
        File.Move(Assert.Single(Directory.GetFiles(first, "*.aside")), Path.Combine(kept, Store.FileName));
        Assert.Contains("lost", ContentOf(kept), StringComparison.Ordinal);
    }

    /// <summary>This happens when the database fails over to a lagging replica.</summary>
    [ThoroughTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Running_leader_rewrites_commits_that_the_database_lost(bool comesMore)
    {
        await CreateAsync();
        var (first, database) = (_directories.Next(), await NextTermAsync());
        using var writer = Begin(database, first);
        using var file = Open(first, writer);
        await RunAsync(Backup);
        file.Execute("INSERT INTO plain VALUES ('lost')");
        await writer.FlushAsync();
        await RunAsync(Restore);
        if (comesMore)
        {
            file.Execute("INSERT INTO plain VALUES ('more')");
            await writer.FlushAsync();
        }
        else
        {
            writer.Dispose();
        }

        Assert.Equal(ContentOf(first), Follow(database, _directories.Next()));
    }

    [ThoroughFact]
    public async Task Locked_store_file_does_not_block_saving_committed_rows()
    {
        await CreateAsync();
        var (first, warnings) = (_directories.Next(), new List<string>());
        using var writer = StoreOutboxWriter.Start(await NextTermAsync(), Store, first, warnings.Add);
        using var file = Open(first, writer);
        file.Execute("INSERT INTO plain VALUES (1); BEGIN IMMEDIATE");
        for (var i = 0; i < 3; i++)
        {
            await writer.FlushAsync();
        }

        // Waiting for the lock would have logged a warning.
        writer.Dispose();
        Assert.Empty(warnings);
    }

    [ThoroughFact]
    public async Task Corrupt_file_is_not_migrated_as_an_empty_store()
    {
        await CreateAsync();
        var (first, database) = (_directories.Next(), await NextTermAsync());
        await File.WriteAllTextAsync(Path.Combine(first, Store.FileName), new string('-', 4096));
        var refused = Assert.Throws<DatabaseException>(() => new StoreMirrorSet([Store], first, _ => { }).MigrateToDatabase(database, default));
        Assert.Contains($"{Store.FileName} is corrupt", refused.Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Mirror_that_is_corrupt_or_has_a_different_schema_is_rebuilt()
    {
        await CreateAsync();
        var (first, damaged, older) = (_directories.Next(), _directories.Next(), _directories.Next());
        var database = await WriteAsync(first, "kept");
        await File.WriteAllTextAsync(Path.Combine(damaged, Store.FileName), new string('-', 4096));
        Assert.Equal(ContentOf(first), Follow(database, damaged));

        new StoreMirrorSet([Store with { Tables = ["pairs"] }], older, _ => { }).CatchUp(database, default);
        Assert.Equal("", ContentOf(older));
        Assert.Equal(ContentOf(first), Follow(database, older));
    }

    private static void Change(SqliteConnection file, Random random)
    {
        // Includes values that a PostgreSQL text column or index key cannot hold.
        string[] names = ["a", "b", "", "nul\0in it", "ünï😀", Convert.ToHexString([.. Enumerable.Range(0, 4_000).Select(i => (byte)new Random(i).Next())])];
        object[] values = [DBNull.Value, 0L, long.MinValue, 0.1, "text", "", "nul\0in it", Array.Empty<byte>(), new byte[] { 0, 255 }];
        string[] statements =
        [
            "INSERT OR REPLACE INTO named (name, value) VALUES ($name, $value)",
            "INSERT OR IGNORE INTO named VALUES ($number, $name, $value)",
            "UPDATE OR REPLACE named SET number = $number WHERE name = $name",
            "UPDATE OR REPLACE named SET name = $name WHERE number = $number",
            "DELETE FROM named WHERE name = $name",
            "INSERT INTO pairs VALUES ($value, CAST($number AS BLOB), $name) ON CONFLICT DO UPDATE SET value = excluded.value",
            "DELETE FROM pairs WHERE a = $name",
            "INSERT INTO plain VALUES ($value), ($value)",
            "DELETE FROM plain",
            "BEGIN; INSERT INTO plain VALUES ('rolled back'); ROLLBACK",
        ];
        for (var i = random.Next(1, 12); i > 0; i--)
        {
            file.Execute(Any(statements), ("$name", Any(names)), ("$value", Any(values)), ("$number", random.Next(1, 6)));
        }

        T Any<T>(T[] of) => of[random.Next(of.Length)];
    }

    private static string ContentOf(string directory)
    {
        using var file = Store.Open(Path.Combine(directory, Store.FileName));
        using var all = file.Command(
            """
            SELECT coalesce(group_concat(row, char(10)), '') FROM (
              SELECT concat_ws(' ', 'named', number, hex(name), typeof(value), hex(value)) AS row FROM named
              UNION ALL SELECT concat_ws(' ', 'pairs', hex(a), hex(b), typeof(value), hex(value)) FROM pairs
              UNION ALL SELECT concat_ws(' ', 'plain', rowid, quote(value), hex(value)) FROM plain ORDER BY 1)
            """
        );
        return (string)all.ExecuteScalar()!;
    }

    private static string Follow(DatabaseOptions database, string directory)
    {
        new StoreMirrorSet([Store], directory, _ => { }).CatchUp(database, default);
        return ContentOf(directory);
    }

    private static StoreOutboxWriter Begin(DatabaseOptions database, string directory) => StoreOutboxWriter.Start(database, Store, directory, _ => { });

    private static SqliteConnection Open(string directory, StoreOutboxWriter writer)
    {
        var file = Store.Open(Path.Combine(directory, Store.FileName));
        writer.CaptureChanges(file);
        return file;
    }

    private async Task<DatabaseOptions> WriteAsync(string directory, string value)
    {
        var database = await NextTermAsync();
        using var writer = Begin(database, directory);
        using var file = Open(directory, writer);
        file.Execute("INSERT INTO plain VALUES ($value)", ("$value", value));
        await writer.FlushAsync();
        return database;
    }

    private async Task CreateAsync()
    {
        _url = await server.CreateAsync();
        await using var connection = PostgresConnection.Open(PostgresServer.Parse(_url));
        await PostgresSchema.EnsureCreatedAsync(connection, default);
        await RunAsync("INSERT INTO hyperspace.peer (peer_id) VALUES ('peer')");
    }

    private async Task<DatabaseOptions> NextTermAsync() =>
        new(PostgresServer.Parse(_url)) { Term = await PostgresServer.QueryAsync<long>(_url, "UPDATE hyperspace.peer SET term = term + 1 RETURNING term") };

    private Task RunAsync(string sql) => PostgresServer.QueryAsync<object>(_url, sql);
}
