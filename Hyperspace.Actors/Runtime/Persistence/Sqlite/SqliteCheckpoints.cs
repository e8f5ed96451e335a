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

    private const int MaxPasses = 16;

    // If the background cannot keep up, commits checkpoint a log of 1 GiB themselves. A log that has grown shrinks to 32 MiB.
    private const string LogLimits = "PRAGMA wal_autocheckpoint=262144; PRAGMA journal_size_limit=33554432";

    // The result is whether the writer must finish the checkpoint.
    private Task<bool>? _running;
    private long _pages;

    /// <summary>Whether these checkpoints have replaced SQLite's own.</summary>
    public bool HasStarted => _running is not null;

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
            _running = Task.FromResult(Checkpoint(writer) is not { Left: 0 });
        }
    }

    /// <summary>Waits for a running checkpoint to complete.</summary>
    public void Dispose() => _running?.Wait();

    /// <summary>Returns the log's pages and how many of them are not copied yet, or null if the checkpoint failed.</summary>
    private static (int Pages, int Left)? Checkpoint(SqliteConnection file)
    {
        var result = raw.sqlite3_wal_checkpoint_v2(file.Handle, "main", raw.SQLITE_CHECKPOINT_PASSIVE, out var pages, out var copied);
        return result == raw.SQLITE_OK ? (pages, pages - copied) : null;
    }

    /// <summary>Runs a checkpoint, and returns whether it left few pages. A reader holds back all pages that are newer than its snapshot.</summary>
    private bool TryCatchUp()
    {
        try
        {
            using var file = SqliteFile.Open(path);
            var first = Checkpoint(file);
            var last = first;

            // SQLite flushes the file only in a pass that no commit overlaps. The writer must not be left with the flush of a backlog.
            for (var pass = 1; pass < MaxPasses && first?.Pages > 2 * PagesPerCheckpoint && last is { Left: 0 }; pass++)
            {
                last = Checkpoint(file);
            }

            return last?.Left < PagesPerCheckpoint;
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException)
        {
            // The writer will hit the same error and report it to its callers.
            return false;
        }
    }
}
