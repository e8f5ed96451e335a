using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>
/// Copies a file's write-ahead log into the file beside its writer. SQLite does that within the commit that fills the log, and waits for the disk twice:
/// those commits were the slowest hundredth of all calls. Used by one thread at a time.
/// </summary>
/// <param name="open">Opens the file.</param>
internal sealed class SqliteCheckpoints(Func<SqliteStatements> open) : IDisposable
{
    /// <summary>Commits between two checkpoints: some 1,000 pages, as SQLite has it.</summary>
    public const int Commits = 512;

    /// <summary>
    /// For the writer's connection. A log begins anew only when all of it is copied, which a writer without pauses prevents: at 16 MiB it
    /// copies the rest itself.
    /// </summary>
    public const string OfWriter = "PRAGMA wal_autocheckpoint=4096";

    private Task _running = Task.CompletedTask;
    private int _commits;

    /// <summary>Counts a commit, and begins a checkpoint when one is due.</summary>
    public void Committed()
    {
        if (++_commits >= Commits && _running.IsCompleted)
        {
            _commits = 0;

            // A thread of the pool that waits for the disk would be missing for calls.
            _running = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
    }

    /// <summary>Waits for the one that is under way.</summary>
    public void Dispose() => _running.Wait();

    private void Run()
    {
        try
        {
            using var file = open();
            file.Scalar("PRAGMA wal_checkpoint(PASSIVE)");
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException)
        {
            // As with SQLite's own: the log still has all. The writer meets the same trouble, and its callers are told.
        }
    }
}
