using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>
/// Evicts the copies that exceed the <see cref="ExperienceLimits"/>. Each limit is checked at its first use, and whenever a sixteenth of it was added. Circle
/// runs are left to the record store, because all members must retain the same ones. This type is not thread-safe.
/// </summary>
internal sealed class CopyRetention(ExperienceLimits limits, Func<string, bool> isTrusted)
{
    // A copy's signature, and its rows in the tables and indexes.
    private const int RowOverheadBytes = 1024;

    // The first page of each table and index.
    private const int FileOverheadBytes = 128 * 1024;
    private const int MaxCounters = 4096;
    private const string IsCached = "audience IS NULL";
    private readonly BoundedDictionary<string, double> _addedShares = new(MaxCounters);

    /// <summary>Evicts cached runs after one was added.</summary>
    public void Evict(SqliteStatements file, string taskType, int size, bool isStranger, Action<string> delete)
    {
        var quota = limits.MaxStrangerBytes ?? StrangerLimits.MaxLearningBytes;
        if (isStranger && TryBeginCheck("strangers", ((2.0 * size) + RowOverheadBytes) / quota))
        {
            // An author's newest run is evicted only after the older runs of all authors.
            const string Strangers = $"""
                SELECT id, author, {RunFile.CopyBytes}
                FROM copies WHERE is_stranger ORDER BY row_number() OVER (PARTITION BY author ORDER BY place DESC), place DESC
                """;
            var left = quota - (quota / 8) - FileOverheadBytes;
            var runs = file.Query(Strangers, row => (Id: RunCopies.ToId(row), Author: row.GetString(1), Bytes: row.GetInt64(2)));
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

        if (TryBeginCheck("cached/" + taskType, GetShare(size)))
        {
            Select(file, taskType, limits.MaxRecordsPerTaskType, limits.MaxRecordsPerAuthor).ForEach(delete);
        }

        if (TryBeginCheck("all", 1.0 / limits.MaxRecords))
        {
            ShrinkLargestTaskTypes(file, delete);
        }
    }

    private void ShrinkLargestTaskTypes(SqliteStatements file, Action<string> delete)
    {
        const string Largest = $"SELECT task_type, count(*), sum(count(*)) OVER () - $0 FROM copies WHERE {IsCached} GROUP BY 1 ORDER BY 2 DESC LIMIT 1";
        while (true)
        {
            var largest = file.Query(Largest, row => (row.GetString(0), row.GetInt32(1), row.GetInt32(2)), limits.MaxRecords);
            if (largest is not [var (taskType, count, excess)] || excess <= 0)
            {
                return;
            }

            Select(file, taskType, Math.Max(count - excess, count / 2), limits.MaxRecordsPerAuthor).ForEach(delete);
        }
    }

    // Every author's best run ranks above any author's second best, so an author that floods displaces only its own runs. Outlines go first, corrections last.
    private List<string> Select(SqliteStatements file, string taskType, int maxRuns, int maxPerAuthor)
    {
        var runs = $"FROM copies WHERE task_type = $0 AND {IsCached}";
        var excess = $"""
            SELECT id FROM (
                SELECT id, turn, row_number() OVER kept AS position, sum(size) OVER kept AS bytes FROM (
                    SELECT *, row_number() OVER (PARTITION BY author ORDER BY pool < 4, pool = 3, {ExampleSelection.BestFirst}) AS turn {runs})
                WINDOW kept AS (ORDER BY is_stranger, turn, {ExampleSelection.BestFirst} ROWS UNBOUNDED PRECEDING))
            WHERE position > $1 OR turn > $2 OR bytes > $3
            """;
        object[] values = [taskType, maxRuns, maxPerAuthor, limits.MaxBytesPerTaskType];
        var isOverLimit = file.Scalar($"SELECT count(*) > min($1, $2) OR sum(size) > $3 {runs}", values) is 1L;
        return isOverLimit ? file.Query(excess, RunCopies.ToId, values) : [];
    }

    private double GetShare(int size) =>
        Math.Max(1.0 / Math.Min(limits.MaxRecordsPerTaskType, limits.MaxRecordsPerAuthor), (double)size / limits.MaxBytesPerTaskType);

    private bool TryBeginCheck(string limit, double addedShare)
    {
        var share = _addedShares.GetValueOrDefault(limit, 1) + addedShare;
        var isDue = share >= 1.0 / 16;
        _addedShares[limit] = isDue ? 0 : share;
        return isDue;
    }
}
