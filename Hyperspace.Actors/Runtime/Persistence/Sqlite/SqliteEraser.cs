using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// Removes residual data of deleted rows from a SQLite file, in the background. The file's writer must set <c>secure_delete</c>, which overwrites a deleted
/// row. Copies can still remain in two places: the write-ahead log holds the row's earlier versions, and about one row in a hundred survives in the unused
/// part of a split page. The eraser therefore rebuilds the file and empties the log. This type is thread-safe.
/// </summary>
internal sealed class SqliteEraser : IDisposable
{
    /// <summary>The maximum size of a file that is rebuilt while in use, in bytes. A rebuild blocks writers, so a larger file waits until it closes.</summary>
    public const long MaxRebuiltBytes = 64 * 1024 * 1024;

    /// <summary>The statement with which a deleting transaction marks the file, so that the erasure resumes after a crash.</summary>
    public const string MarkPending = "PRAGMA application_id = 1";

    // The pause as a multiple of the last pass's duration, so that writers rarely wait.
    private const int PauseFactor = 30;

    private const long CleanMark = 0;
    private const long RebuildingMark = 2;
    private static readonly TimeSpan MinDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan MaxDelay = TimeSpan.FromMinutes(1);

    private readonly string _path;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();
    private readonly Lock _running = new();

    // Other peers control how often a replica deletes notes, so without a limit they could wear out its disk.
    private readonly TokenBucket _budget = new(2 * MaxRebuiltBytes, TimeSpan.FromHours(2));
    private TimeSpan _delay = MinDelay;
    private bool _isScheduled;
    private bool _needsRebuild;
    private bool _isDisposed;

    /// <param name="path">The path of the file. Nothing is done for an in-memory database.</param>
    public SqliteEraser(string path)
    {
        _path = path;
        _timer = RealTime.Clock.CreateTimer(_ => Run(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Rebuilds the copy of a file whose erasure was still pending, so that a new backup holds no residual data.</summary>
    public static void FinishIn(SqliteConnection copy)
    {
        using var mark = copy.Command("PRAGMA application_id");
        if (mark.ExecuteScalar() is not CleanMark)
        {
            Rebuild(copy, isLarge: true);
        }
    }

    /// <summary>Schedules an erasure. Call this method after the deletion is committed.</summary>
    public void Request() => Schedule(needsRebuild: true);

    /// <summary>Runs the scheduled erasure, if any, and stops.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isScheduled |= _needsRebuild;
            _isDisposed = true;
            _timer.Dispose();
        }

        Run();
    }

    private void Schedule(bool needsRebuild)
    {
        lock (_gate)
        {
            _needsRebuild |= needsRebuild;
            if (!_isScheduled && !_isDisposed)
            {
                _isScheduled = true;
                _timer.Change(_delay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    private void Run()
    {
        lock (_running)
        {
            bool isDue;
            bool needsRebuild;
            bool isLast;
            lock (_gate)
            {
                isDue = _isScheduled;
                needsRebuild = _needsRebuild;
                isLast = _isDisposed;
                _isScheduled = false;
                _needsRebuild = false;
            }

            if (!isDue || !File.Exists(_path))
            {
                return;
            }

            var startedAt = RealTime.Clock.GetTimestamp();
            var isDone = TryErase(ref needsRebuild, isLast);
            lock (_gate)
            {
                _needsRebuild |= needsRebuild;
                var pause = isDone ? RealTime.Clock.GetElapsedTime(startedAt) * PauseFactor : _delay * 2;
                _delay = TimeSpan.FromTicks(Math.Clamp(pause.Ticks, MinDelay.Ticks, MaxDelay.Ticks));
            }

            if (!isDone)
            {
                Schedule(needsRebuild);
            }
        }
    }

    private bool TryErase(ref bool needsRebuild, bool isLast)
    {
        try
        {
            DeleteOldCopies();

            using var file = SqliteFile.Open(_path, "PRAGMA secure_delete=ON");
            using var size = file.Command("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size");
            var bytes = (long)size.ExecuteScalar()!;
            var isLarge = bytes > MaxRebuiltBytes;
            if (needsRebuild && (isLast || (!isLarge && _budget.TryTake(RealTime.Clock.GetUtcNow(), bytes))))
            {
                Rebuild(file, isLarge);
                needsRebuild = false;
            }

            // A long read, such as a backup, must not delay writers.
            file.Execute("PRAGMA busy_timeout=20");
            using var checkpoint = file.Command("PRAGMA wal_checkpoint(TRUNCATE)");
            var isLogEmpty = checkpoint.ExecuteScalar() is 0L;
            return isLogEmpty && (isLarge || !needsRebuild);
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException)
        {
            // The pass is retried. The file's writer hits the same error, such as a full disk, and reports it.
            return false;
        }
    }

    private void DeleteOldCopies()
    {
        // The old copy of a mirror may hold rows that PostgreSQL has lost.
        var current = new FileInfo(_path);
        if (current.Directory is not { } folder || folder.GetFiles(DatabaseOptions.MarkerFileName).Length > 0)
        {
            return;
        }

        foreach (var copy in folder.GetFiles($"{current.Name}.*{SqliteFile.AsideSuffix}*"))
        {
            copy.Delete();
        }
    }

    private static void Rebuild(SqliteConnection file, bool isLarge)
    {
        var tempStore = isLarge ? "FILE" : "MEMORY";
        file.Execute($"PRAGMA temp_store={tempStore}; PRAGMA application_id = {RebuildingMark}; VACUUM; BEGIN IMMEDIATE");

        // A deletion after the rebuild marks the file as pending again, and that mark must stay.
        using var mark = file.Command("PRAGMA application_id");
        file.Execute(mark.ExecuteScalar() is RebuildingMark ? $"PRAGMA application_id = {CleanMark}; COMMIT" : "COMMIT");
    }
}
