using System.Globalization;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Persistence.Sqlite;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Tracks which runs are public, and limits the disk space of strangers' runs with one quota that all task types share.</summary>
internal sealed partial class TrajectoryStoreWriter
{
    // A run's rows in the other tables and indexes. Its envelope is counted twice, because a row can leave half of a page empty.
    private const int RowOverheadBytes = 640;

    // A commit appends about one page per table and index to the write-ahead log.
    private const int CommitOverheadBytes = 8 * 4096;

    private readonly Func<string, bool>? _isStranger;

    // An upper bound, or null until the first eviction has measured it.
    private long? _strangerBytes;
    private long _strangerLogBytes;
    private bool _hasAddedStrangerRuns;

    // A fifth of the quota is reserved for the write-ahead log.
    private long MaxStrangerLogBytes => (_limits.MaxStrangerBytes ?? StrangerLimits.MaxLearningBytes) / 5;

    private long MaxStrangerRowBytes => MaxStrangerLogBytes * 4;

    /// <summary>
    /// Empties the write-ahead log if strangers' runs have exceeded the part of their quota that is reserved for the log. Call this method after
    /// <see cref="Commit"/>.
    /// </summary>
    public void TruncateLogIfDue()
    {
        _strangerLogBytes += _hasAddedStrangerRuns ? CommitOverheadBytes : 0;
        _hasAddedStrangerRuns = false;
        if (_strangerLogBytes > MaxStrangerLogBytes)
        {
            _strangerLogBytes = 0;
            _file.Execute("PRAGMA wal_checkpoint(TRUNCATE)");
        }
    }

    private static long GetDiskBytes(long envelopeBytes) => (2 * envelopeBytes) + RowOverheadBytes;

    private void MarkPublic(long taskType, StoredTrajectory run)
    {
        using var insert = Command(
            "INSERT INTO public_runs SELECT place, task_type, id, author, size FROM runs WHERE task_type = $type AND id = $id",
            ("$type", taskType),
            ("$id", Convert.FromHexString(run.Id))
        );
        insert.ExecuteNonQuery();
        if (run.Author == _self || _isStranger?.Invoke(run.Author) != true)
        {
            return;
        }

        _hasAddedStrangerRuns = true;
        _strangerLogBytes += GetDiskBytes(run.Size);
        _strangerBytes += GetDiskBytes(run.Size);

        // Evict within the batch, because the file never shrinks after it has grown.
        if (_strangerBytes is null || _strangerBytes > MaxStrangerRowBytes)
        {
            EvictStrangerRuns();
        }
    }

    /// <summary>
    /// Evicts strangers' runs until an eighth of their quota is free. An author's newest run is evicted only after the older runs of all authors.
    /// </summary>
    private void EvictStrangerRuns()
    {
        var (evicted, total) = (new List<(long TaskType, RunRow Run)>(), 0L);
        using (
            var ranked = Command(
                """
                SELECT id, place, NULL, size, task_type FROM public_runs WHERE author IN (SELECT value FROM json_each($strangers))
                ORDER BY row_number() OVER (PARTITION BY author ORDER BY place DESC), place DESC
                """,
                ("$strangers", GetStrangersJson())
            )
        )
        {
            using var rows = ranked.ExecuteReader();
            while (rows.Read())
            {
                var run = ReadRow(rows);
                if ((total += GetDiskBytes(run.Size)) > MaxStrangerRowBytes - (MaxStrangerRowBytes / 8))
                {
                    evicted.Add((rows.GetInt64(4), run));
                }
            }
        }

        foreach (var runs in evicted.GroupBy(entry => entry.TaskType, entry => entry.Run))
        {
            Delete(runs.Key, isLocal: false, [.. runs]);
        }

        var freed = evicted.Sum(entry => GetDiskBytes(entry.Run.Size));
        _strangerBytes = total - freed;
        _strangerLogBytes += freed;
        if (evicted.Count > 0)
        {
            DeleteUnusedAuthors();
        }
    }

    private string GetStrangersJson()
    {
        var numbers = new List<string>();
        using var authors = Command("SELECT number, name FROM authors WHERE name <> $self", ("$self", _self));
        using var rows = authors.ExecuteReader();
        while (rows.Read())
        {
            if (_isStranger!(rows.GetString(1)))
            {
                numbers.Add(rows.GetInt64(0).ToString(CultureInfo.InvariantCulture));
            }
        }

        return $"[{string.Join(',', numbers)}]";
    }
}
