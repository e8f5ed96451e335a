using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// Checkpoints a SQLite file's write-ahead log in the background. By default, a commit does this, and after a long read it copies all pages that were written
/// meanwhile, which can take seconds. This type is not thread-safe.
/// </summary>
/// <param name="path">The path of the file.</param>
internal sealed class SqliteCheckpoints(string path) : IDisposable
{
    /// <summary>The number of pages, of 4 KiB each, that are written between two checkpoints.</summary>
    public const int PagesPerCheckpoint = 4096;

    private const string Checkpoint = "PRAGMA wal_checkpoint(PASSIVE)";

    // If the background cannot keep up, commits checkpoint a log of 1 GiB themselves. A log that has grown shrinks to 32 MiB.
    private const string LogLimits = "PRAGMA wal_autocheckpoint=262144; PRAGMA journal_size_limit=33554432";

    private Task<bool>? _running;
    private long _pages;

    /// <summary>Counts a commit's pages, and starts or finishes a checkpoint if that is due. A failure is ignored, because the log keeps all data.</summary>
    public void RecordCommit(SqliteConnection writer)
    {
        raw.sqlite3_db_status(writer.Handle, raw.SQLITE_DBSTATUS_CACHE_WRITE, out var written, out _, resetFlg: 1);
        _pages += written;
        if (_pages >= PagesPerCheckpoint && _running is not { IsCompleted: false })
        {
            _pages = 0;
            raw.sqlite3_exec(writer.Handle, LogLimits);

            // Use a dedicated thread, because a pool thread blocked on the disk would be unavailable for calls.
            _running = Task.Factory.StartNew(TryCatchUp, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        else if (_running is { IsCompletedSuccessfully: true, Result: true })
        {
            // SQLite reuses the log only after all of it is copied. Under continuous writes, only the writer can reach its end.
            _running = null;
            raw.sqlite3_exec(writer.Handle, Checkpoint);
        }
    }

    /// <summary>Waits for a running checkpoint to complete.</summary>
    public void Dispose() => _running?.Wait();

    /// <summary>Runs a checkpoint, and returns whether it left few pages. A reader holds back all pages that are newer than its snapshot.</summary>
    private bool TryCatchUp()
    {
        try
        {
            using var file = new SqliteStatements(SqliteFile.Open(path));
            var (isBusy, logged, copied) = file.Query(Checkpoint, row => (row.GetBoolean(0), row.GetInt64(1), row.GetInt64(2)))[0];
            return !isBusy && logged - copied < PagesPerCheckpoint;
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException)
        {
            // The writer will hit the same error and report it to its callers.
            return false;
        }
    }
}
