using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Persistence;

public sealed class SqliteDatabaseTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-test-");
    private readonly SqliteDatabase _store;

    public SqliteDatabaseTests()
    {
        var path = Path.Combine(_directory.FullName, "notes.db");
        _store = new SqliteDatabase(path, "CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT)");
    }

    public void Dispose()
    {
        _store.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Failed_write_is_rolled_back_without_affecting_other_writes_in_its_commit()
    {
        // The later writes queue behind the first write and share the next commit.
        using var isOpen = new ManualResetEventSlim();
        var first = _store.WriteAsync(_ => isOpen.Wait());
        var before = AddAsync(1);
        var failing = _store.WriteAsync(file =>
        {
            Add(file, 2);
            Add(file, 1);
        });
        var after = AddAsync(3);
        isOpen.Set();

        await Task.WhenAll(first, before, after);
        await Assert.ThrowsAsync<SqliteException>(() => failing);
        Assert.Equal([1L, 3L], await IdsAsync());
    }

    [Fact]
    public async Task Read_after_disposal_fails_without_reopening_the_file()
    {
        _store.Dispose();

        await Assert.ThrowsAsync<ObjectDisposedException>(IdsAsync);
        Assert.Empty(_directory.GetFiles());
    }

    [Fact]
    public async Task Disposal_waits_for_a_running_read_and_closes_its_connection()
    {
        var (started, finish) = (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), new TaskCompletionSource());
        var read = _store.ReadAsync(_ => started.TrySetResult() && finish.Task.Wait(HangGuard.Timeout));
        await started.Task;
        var disposal = Task.Run(_store.Dispose);
        await Eventually.TrueAsync(async () => await Record.ExceptionAsync(IdsAsync) is ObjectDisposedException);
        Assert.False(disposal.IsCompleted);

        finish.SetResult();
        await Task.WhenAll(read, disposal);

        // SQLite deletes the write-ahead log when the last connection closes.
        Assert.Equal("notes.db", Assert.Single(_directory.GetFiles()).Name);
    }

    [Fact]
    public async Task Uncontended_write_runs_inline_and_a_contended_write_is_queued()
    {
        var here = Environment.CurrentManagedThreadId;
        var alone = _store.WriteAsync(file => Assert.Equal(here, Environment.CurrentManagedThreadId), isOnlyWrite: true);
        Assert.True(alone.IsCompletedSuccessfully);

        using var isOpen = new ManualResetEventSlim();
        using var isWriting = new ManualResetEventSlim();
        var first = _store.WriteAsync(_ =>
        {
            isWriting.Set();
            isOpen.Wait();
        });
        isWriting.Wait();
        var second = _store.WriteAsync(file => Add(file, 1), isOnlyWrite: true);
        var third = _store.WriteAsync(file => Add(file, 2), isOnlyWrite: true);
        Assert.False(third.IsCompleted);
        isOpen.Set();
        await Task.WhenAll(first, second, third);
        Assert.Equal([1L, 2L], await IdsAsync());
    }

    [Fact]
    public async Task Synced_write_runs_inline_only_while_commits_are_fast()
    {
        var time = new FakeTimeProvider();
        var path = Path.Combine(_directory.FullName, "synced.db");
        using var store = new SqliteDatabase(path, "", time) { IsSynced = true };
        async Task<bool> IsWrittenHereAsync(TimeSpan taking)
        {
            var (here, there) = (Environment.CurrentManagedThreadId, 0);
            await store.WriteAsync(
                _ =>
                {
                    there = Environment.CurrentManagedThreadId;
                    time.Advance(taking);
                },
                isOnlyWrite: true
            );
            return here == there;
        }

        // The writer holds its lock briefly after it completes a write.
        async Task UntilWrittenHereAsync() => await Eventually.TrueAsync(() => IsWrittenHereAsync(SqliteDatabase.MaxInlineCommitDuration));

        Assert.False(await IsWrittenHereAsync(TimeSpan.Zero));
        await UntilWrittenHereAsync();
        Assert.True(await IsWrittenHereAsync(2 * SqliteDatabase.MaxInlineCommitDuration));
        Assert.False(await IsWrittenHereAsync(2 * SqliteDatabase.MaxInlineCommitDuration));
        Assert.False(await IsWrittenHereAsync(TimeSpan.Zero));
        await UntilWrittenHereAsync();
    }

    [Fact]
    public async Task Failed_inline_write_is_rolled_back()
    {
        await Assert.ThrowsAsync<SqliteException>(() => _store.WriteAsync(file => Array.ForEach([1, 1], id => Add(file, id)), isOnlyWrite: true));
        await AddAsync(2);
        Assert.Equal([2L], await IdsAsync());
    }

    [Fact]
    public void Backlog_of_a_long_read_is_checkpointed_in_the_background_and_the_log_is_then_reused()
    {
        const int Large = SqliteCheckpoints.PagesPerCheckpoint * 4096;
        var path = Path.Combine(_directory.FullName, "blobs.db");
        using var writer = SqliteFile.Open(path, "CREATE TABLE blobs (bytes BLOB)");
        var checkpoints = new SqliteCheckpoints(path);
        using (var reader = SqliteFile.OpenReadOnly(path))
        {
            reader.Execute("BEGIN; SELECT count(*) FROM blobs");
            Commit(Large);
        }

        Commit(1);
        Assert.InRange(new FileInfo(path).Length, 0, Large / 100);

        Commit(Large);
        Assert.True(new FileInfo(path).Length > 2 * Large);

        using (var reader = SqliteFile.OpenReadOnly(path))
        {
            reader.Execute("BEGIN; SELECT count(*) FROM blobs");
            Commit(1);
        }

        Commit(1);
        Commit(Large);
        Assert.InRange(new FileInfo($"{path}-wal").Length, 0, 2 * Large);

        void Commit(int bytes)
        {
            writer.Execute($"INSERT INTO blobs VALUES (zeroblob({bytes}))");
            checkpoints.RecordCommit(writer);
            checkpoints.Dispose();
        }
    }

    [Fact]
    public async Task Only_queued_writes_move_checkpoints_to_the_background()
    {
        _store.Write(file => file.Connection.Execute($"CREATE TABLE first AS SELECT zeroblob({SqliteCheckpoints.PagesPerCheckpoint * 4096})"));
        Assert.Equal(1000L, _store.Write(file => file.Scalar("PRAGMA wal_autocheckpoint")));

        await _store.WriteAsync(file => file.Connection.Execute($"CREATE TABLE blobs AS SELECT zeroblob({SqliteCheckpoints.PagesPerCheckpoint * 4096})"));

        Assert.True(_store.Write(file => (long)file.Scalar("PRAGMA wal_autocheckpoint")!) > SqliteCheckpoints.PagesPerCheckpoint);
    }

    [ThoroughFact]
    public async Task Writes_fail_while_the_file_is_locked_and_succeed_after_it_is_unlocked()
    {
        await AddAsync(1);
        using (var other = SqliteFile.Open(Path.Combine(_directory.FullName, "notes.db")))
        {
            other.Execute("BEGIN IMMEDIATE");
            await Assert.ThrowsAsync<SqliteException>(() => AddAsync(2));
        }

        await AddAsync(3);
        Assert.Equal([1L, 3L], await IdsAsync());
    }

    [Fact]
    public async Task Queued_writes_are_flushed_before_the_file_is_closed()
    {
        var writes = Enumerable.Range(1, 100).Select(AddAsync).ToList();
        _store.Dispose();
        await Task.WhenAll(writes);
        using var file = SqliteFile.OpenReadOnly(Path.Combine(_directory.FullName, "notes.db"));
        Assert.Equal(100L, file.Command("SELECT count(*) FROM notes").ExecuteScalar());
    }

    private Task AddAsync(int id) => _store.WriteAsync(file => Add(file, id));

    private static void Add(SqliteStatements file, int id) => file.Execute("INSERT INTO notes (id, text) VALUES ($0, $1)", id, null);

    private Task<List<long>> IdsAsync() =>
        _store.ReadAsync(file =>
        {
            using var rows = file.Read("SELECT id FROM notes ORDER BY id");
            var ids = new List<long>();
            while (rows.Read())
            {
                ids.Add(rows.GetInt64(0));
            }

            return ids;
        });
}
