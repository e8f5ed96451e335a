using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Selects the runs that exceed the <see cref="ExperienceLimits"/>. Each limit is checked at its first use, and whenever a sixteenth of it was added. Circle
/// runs are left to the record store, because all members must retain the same ones. This type is not thread-safe.
/// </summary>
internal sealed class RunRetention(ExperienceLimits limits, Func<string, bool> isTrusted)
{
    // A run's rows in the tables and indexes. Its envelope is counted twice, because a row can leave half of a page empty.
    private const int RowOverheadBytes = 640;

    // The first page of each table and index.
    private const int FileOverheadBytes = 64 * 1024;
    private const int MaxCounters = 4096;
    private const string IsCached = "audience IS NULL";
    private const string IsOwn = "(audience = '' OR audience LIKE 'private%')";

    private readonly Dictionary<string, double> _addedShares = [];

    /// <summary>The notice that this peer's own runs are being discarded.</summary>
    public string Notice =>
        $"A task type has more than {limits.MaxRecordsPerTaskType} runs or {limits.MaxBytesPerTaskType >> 20} MiB, so its lowest-rated runs are being deleted. "
        + "Lessons, notes and circle runs are kept. To keep the current runs, run 'hyperspace backup'.";

    /// <summary>Returns the part of the strangers' quota that is reserved for the write-ahead log, in bytes.</summary>
    public static long GetMaxLogBytes(ExperienceLimits limits) => (limits.MaxStrangerBytes ?? StrangerLimits.MaxLearningBytes) / 5;

    /// <summary>Returns the IDs to discard after one of this peer's runs was added.</summary>
    public List<string> SelectOwn(SqliteStatements file, StoredTrajectory run)
    {
        if (!TryBeginCheck("own/" + run.TaskType, GetShare(run)))
        {
            return [];
        }

        const string Oldest = "SELECT goal FROM attempts WHERE task_type = $0 ORDER BY latest DESC LIMIT -1 OFFSET $1";
        file.Execute($"DELETE FROM attempts WHERE task_type = $0 AND goal IN ({Oldest})", run.TaskType, GoalAttempts.MaxGoals);
        return Select(file, run.TaskType, IsOwn, limits.MaxRecordsPerTaskType, limits.MaxRecordsPerTaskType);
    }

    /// <summary>Evicts cached runs after one was added.</summary>
    public void EvictCached(SqliteStatements file, StoredTrajectory run, bool isStranger, Action<string> delete)
    {
        var quota = GetMaxLogBytes(limits) * 4;
        if (isStranger && TryBeginCheck("strangers", ((2.0 * run.Size) + RowOverheadBytes) / quota))
        {
            // An author's newest run is evicted only after the older runs of all authors.
            const string Strangers = """
                SELECT id, author, size FROM runs WHERE is_stranger ORDER BY row_number() OVER (PARTITION BY author ORDER BY place DESC), place DESC
                """;
            var left = quota - (quota / 8) - FileOverheadBytes;
            var runs = file.Query(Strangers, row => (Id: ExperienceFile.ToId(row), Author: row.GetString(1), Bytes: (2 * row.GetInt64(2)) + RowOverheadBytes));
            var evicted = new List<string>();
            foreach (var cached in runs.Where(row => !isTrusted(row.Author)))
            {
                left -= cached.Bytes;
                if (left < 0)
                {
                    evicted.Add(cached.Id);
                }
            }

            evicted.ForEach(delete);
        }

        if (TryBeginCheck("cached/" + run.TaskType, GetShare(run)))
        {
            Select(file, run.TaskType, IsCached, limits.MaxRecordsPerTaskType, limits.MaxRecordsPerAuthor).ForEach(delete);
        }

        if (TryBeginCheck("all", 1.0 / limits.MaxRecords))
        {
            ShrinkLargestTaskTypes(file, delete);
        }
    }

    private void ShrinkLargestTaskTypes(SqliteStatements file, Action<string> delete)
    {
        const string Largest = $"SELECT task_type, count(*), sum(count(*)) OVER () - $0 FROM runs WHERE {IsCached} GROUP BY 1 ORDER BY 2 DESC LIMIT 1";
        while (true)
        {
            var largest = file.Query(Largest, row => (row.GetString(0), row.GetInt32(1), row.GetInt32(2)), limits.MaxRecords);
            if (largest is not [var (taskType, count, excess)] || excess <= 0)
            {
                return;
            }

            Select(file, taskType, IsCached, Math.Max(count - excess, count / 2), limits.MaxRecordsPerAuthor).ForEach(delete);
        }
    }

    // Every author's best run ranks above any author's second best, so an author that floods displaces only its own runs. Outlines go first, retractions last.
    private List<string> Select(SqliteStatements file, string taskType, string source, int maxRuns, int maxPerAuthor)
    {
        var runs = $"FROM runs WHERE task_type = $0 AND {source}";
        var excess = $"""
            SELECT id FROM (
                SELECT id, turn, row_number() OVER kept AS position, sum(size) OVER kept AS bytes FROM (
                    SELECT *, row_number() OVER (PARTITION BY author ORDER BY pool <> 4, pool = 3, {ExperienceFile.BestFirst}) AS turn {runs})
                WINDOW kept AS (ORDER BY is_stranger, turn, {ExperienceFile.BestFirst} ROWS UNBOUNDED PRECEDING))
            WHERE position > $1 OR turn > $2 OR bytes > $3
            """;
        object[] values = [taskType, maxRuns, maxPerAuthor, limits.MaxBytesPerTaskType];
        var isOverLimit = file.Scalar($"SELECT count(*) > min($1, $2) OR sum(size) > $3 {runs}", values) is 1L;
        return isOverLimit ? file.Query(excess, ExperienceFile.ToId, values) : [];
    }

    private double GetShare(StoredTrajectory run) =>
        Math.Max(1.0 / Math.Min(limits.MaxRecordsPerTaskType, limits.MaxRecordsPerAuthor), (double)run.Size / limits.MaxBytesPerTaskType);

    private bool TryBeginCheck(string limit, double addedShare)
    {
        if (_addedShares.Count >= MaxCounters)
        {
            _addedShares.Clear();
        }

        var share = _addedShares.GetValueOrDefault(limit, 1) + addedShare;
        var isDue = share >= 1.0 / 16;
        _addedShares[limit] = isDue ? 0 : share;
        return isDue;
    }
}
