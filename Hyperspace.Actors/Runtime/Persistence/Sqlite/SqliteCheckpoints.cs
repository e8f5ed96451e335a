using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// Checkpoints a SQLite file's write-ahead log in the background. By default, SQLite runs a checkpoint as part of the commit that fills the log, and a
/// checkpoint syncs to disk twice. Without background checkpoints, those commits caused the slowest 1% of all calls. This type is not thread-safe.
/// </summary>
/// <param name="path">The path of the file.</param>
internal sealed class SqliteCheckpoints(string path) : IDisposable
{
    /// <summary>
    /// The number of commits between two checkpoints. That many commits write about 1,000 pages, which is SQLite's default checkpoint threshold.
    /// </summary>
    public const int CommitsPerCheckpoint = 512;

    /// <summary>
    /// The pragma that makes the writing connection run a checkpoint itself when the write-ahead log reaches 16 MiB. SQLite resets the log only after the whole
    /// log has been checkpointed. Under continuous writes, background checkpoints never reach the end of the log, so the writing connection must finish the
    /// job.
    /// </summary>
    private const string WriterPragma = "PRAGMA wal_autocheckpoint=4096";

    private Task _running = Task.CompletedTask;
    private int _commits;

    /// <summary>Counts a commit and starts a checkpoint if one is due.</summary>
    public void RecordCommit(SqliteStatements writer)
    {
        if (++_commits >= CommitsPerCheckpoint && _running.IsCompleted)
        {
            _commits = 0;
            writer.Connection.Execute(WriterPragma);

            // Use a dedicated thread, because a pool thread blocked on the disk would be unavailable for calls.
            _running = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
    }

    /// <summary>Waits for a running checkpoint to complete.</summary>
    public void Dispose() => _running.Wait();

    private void Run()
    {
        try
        {
            using var file = SqliteFile.Open(path);
            file.Execute("PRAGMA wal_checkpoint(PASSIVE)");
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException)
        {
            // Ignored, as for SQLite's own checkpoints: the log still has all data. The writer will hit the same error and report it to its callers.
        }
    }
}
