using System.Runtime.InteropServices;
using Hyperspace.Actors.Runtime.Common;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// Flushes a database's write-ahead log to disk on request, which makes all earlier commits durable. Unlike <c>synchronous=FULL</c>, this does not block the
/// writer, and concurrent requests share one flush. This type is thread-safe.
/// </summary>
/// <param name="withConnection">Runs an action on any open connection to the database.</param>
/// <param name="time">The time provider that measures the disk's speed.</param>
internal sealed partial class SqliteLogSync(Action<Action<SqliteConnection>> withConnection, TimeProvider time)
{
    // SQLITE_FCNTL_JOURNAL_POINTER, SQLITE_SYNC_FULL, and the position of xSync in sqlite3_io_methods (sqlite.org/c3ref/io_methods.html).
    private const int JournalPointer = 28;
    private const int FullSync = 3;
    private const int SyncMethod = 5;

    private readonly SemaphoreSlim _turn = new(1);
    private long _commits;
    private long _syncedCommits;
    private bool _wasFast;
    private bool _hasFailed;

    /// <summary>Flushes the log of a connection's database, on the caller's thread.</summary>
    /// <exception cref="SqliteException">The disk reported an error.</exception>
    public static unsafe void Flush(SqliteConnection connection)
    {
        // An in-memory database has no log.
        var result = ControlFile(connection.Handle!, 0, JournalPointer, out var log);
        if (result == raw.SQLITE_OK && *log is not null)
        {
            result = ((delegate* unmanaged[Cdecl]<nint**, int, int>)(*log)[SyncMethod])(log, FullSync);
        }

        if (result != raw.SQLITE_OK)
        {
            throw new SqliteException($"Failed to flush {connection.DataSource} to disk: SQLite error {result}.", raw.SQLITE_IOERR, result);
        }
    }

    /// <summary>Counts a commit. Call this method before reporting the commit.</summary>
    public void RecordCommit() => Interlocked.Increment(ref _commits);

    /// <summary>Completes when the commits so far are on disk. If they already are, the call costs nothing.</summary>
    /// <exception cref="SqliteException">The disk reported an error.</exception>
    public async Task SyncAsync()
    {
        var needed = Volatile.Read(ref _commits);
        if (Volatile.Read(ref _syncedCommits) >= needed)
        {
            return;
        }

        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            if (_syncedCommits >= needed)
            {
                return;
            }

            if (_wasFast)
            {
                withConnection(Sync);
            }
            else
            {
                await DiskWork.RunAsync(() => withConnection(Sync)).ConfigureAwait(false);
            }
        }
        finally
        {
            _turn.Release();
        }
    }

    [LibraryImport("e_sqlite3", EntryPoint = "sqlite3_file_control")]
    private static unsafe partial int ControlFile(sqlite3 database, nint schema, int operation, out nint** file);

    // After a failed flush, Linux treats the pages as written, so another flush would succeed without them. A checkpoint writes them again.
    private static void RewriteLog(SqliteConnection connection) =>
        SqliteException.ThrowExceptionForRC(
            raw.sqlite3_wal_checkpoint_v2(connection.Handle, "main", raw.SQLITE_CHECKPOINT_TRUNCATE, out _, out _),
            connection.Handle
        );

    private void Sync(SqliteConnection connection)
    {
        var commits = Volatile.Read(ref _commits);
        var startedAt = time.GetTimestamp();
        try
        {
            if (_hasFailed)
            {
                RewriteLog(connection);
            }

            Flush(connection);
        }
        catch (SqliteException)
        {
            _hasFailed = true;
            _wasFast = false;
            throw;
        }

        _hasFailed = false;
        _wasFast = time.GetElapsedTime(startedAt) <= SqliteDatabase.MaxInlineCommitDuration;
        Volatile.Write(ref _syncedCommits, commits);
    }
}
