using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Evicts data that exceeds the storage limits.</summary>
internal sealed partial class TrajectoryStoreWriter
{
    // The effective limit per task type, which is lowered when all task types together exceed the global limit.
    private int _perTaskTypeLimit;

    /// <summary>
    /// Evicts runs to keep a task type within its limits. Every author's best run takes priority over any author's second-best. An author that floods the store
    /// therefore displaces only its own runs. Half of the capacity is reserved for trusted authors. As long as trust does not change, the timing of evictions
    /// does not affect which runs are kept.
    /// </summary>
    private void Evict(long taskType, bool isLocal)
    {
        List<RunRow> evicted;
        using (
            var ranked = Command(
                $"""
                SELECT id, place, body, size FROM (
                  SELECT id, place, body, size, turn, row_number() OVER kept AS position, sum(size) OVER kept AS bytes FROM (
                    SELECT *, row_number() OVER standing AS at, sum(size) OVER standing AS standing_bytes FROM (
                      SELECT *, row_number() OVER (PARTITION BY author ORDER BY {ExperienceFile.BestFirstOrderBy}) AS turn,
                        author IN (SELECT value FROM json_each($proven)) AS proven
                      FROM runs WHERE task_type = $type AND own = $own)
                    WINDOW standing AS (PARTITION BY proven ORDER BY turn, {ExperienceFile.BestFirstOrderBy} ROWS UNBOUNDED PRECEDING))
                  WINDOW kept AS (
                    ORDER BY (proven AND at <= $records / 2 AND standing_bytes <= $bytes / 2) DESC, turn, {ExperienceFile.BestFirstOrderBy}
                    ROWS UNBOUNDED PRECEDING))
                WHERE (turn > $perAuthor OR position > $records OR bytes > $bytes) AND id NOT IN (SELECT id FROM unfinished WHERE task_type = $type)
                """,
                ("$type", taskType),
                ("$own", isLocal ? 1 : 0),
                ("$proven", isLocal ? "[]" : ExperienceFile.GetTrustedAuthorsJson(_file, _transaction, taskType, _isTrusted)),
                ("$perAuthor", isLocal ? _limits.MaxRecordsPerTaskType : _limits.MaxRecordsPerAuthor),
                ("$records", isLocal ? _limits.MaxRecordsPerTaskType : _perTaskTypeLimit),
                ("$bytes", _limits.MaxBytesPerTaskType)
            )
        )
        {
            evicted = ReadRows(ranked);
        }

        Delete(taskType, isLocal, evicted);
        if (isLocal)
        {
            EvictAttempts(taskType);
        }

        _usage[(taskType, isLocal)] = _usage[(taskType, isLocal)] with { AddedSinceEviction = 0 };
    }

    private sealed record RunRow(byte[] Id, long Place, byte[]? Body, long Size);

    private static RunRow ReadRow(SqliteDataReader row) =>
        new((byte[])row.GetValue(0), row.GetInt64(1), row.IsDBNull(2) ? null : (byte[])row.GetValue(2), row.GetInt64(3));

    private static List<RunRow> ReadRows(SqliteCommand command)
    {
        var found = new List<RunRow>();
        using var rows = command.ExecuteReader();
        while (rows.Read())
        {
            found.Add(ReadRow(rows));
        }

        return found;
    }

    private void Delete(long taskType, bool isLocal, List<RunRow> runs)
    {
        foreach (var (id, place, body, _) in runs)
        {
            using var delete = Command(
                """
                DELETE FROM runs WHERE task_type = $type AND id = $id;
                DELETE FROM unfinished WHERE task_type = $type AND id = $id;
                DELETE FROM envelopes WHERE place = $place;
                DELETE FROM public_runs WHERE place = $place;
                DELETE FROM bodies WHERE hash = $body AND NOT EXISTS (SELECT 1 FROM runs WHERE body = $body)
                """,
                ("$type", taskType),
                ("$id", id),
                ("$place", place),
                ("$body", (object?)body ?? DBNull.Value)
            );
            delete.ExecuteNonQuery();
        }

        var usage = _usage[(taskType, isLocal)];
        _usage[(taskType, isLocal)] = usage with { Records = usage.Records - runs.Count, Bytes = usage.Bytes - runs.Sum(run => run.Size) };
    }

    /// <summary>
    /// Enforces the limit on the total number of runs from other peers. The task types that have the most runs are all trimmed to the same number of runs.
    /// </summary>
    private void EnforceGlobalLimit()
    {
        var shares = _usage.Where(share => !share.Key.Own).ToList();
        if (shares.Sum(share => share.Value.Records) <= _limits.MaxRecords + (_limits.MaxRecords / 16))
        {
            return;
        }

        var remainingRecords = (long)_limits.MaxRecords;
        var remainingTaskTypes = shares.Count;
        foreach (var records in shares.Select(share => share.Value.Records).Order())
        {
            if (records * remainingTaskTypes > remainingRecords)
            {
                break;
            }

            remainingRecords -= records;
            remainingTaskTypes--;
        }

        _perTaskTypeLimit = (int)Math.Clamp(remainingRecords / Math.Max(1, remainingTaskTypes), 1, _limits.MaxRecordsPerTaskType);
        foreach (var share in shares.Where(share => share.Value.Records > _perTaskTypeLimit))
        {
            Evict(share.Key.TaskType, isLocal: false);
        }
    }

    /// <summary>
    /// Deletes authors that have no runs. Anyone can create identities for free, so the authors table would otherwise grow without limit. The cleanup runs at
    /// startup and again after every N new authors, where N is the maximum number of runs per task type.
    /// </summary>
    private void DeleteUnusedAuthors()
    {
        using var delete = Command("DELETE FROM authors WHERE number NOT IN (SELECT author FROM runs)");
        delete.ExecuteNonQuery();
        _authors.Clear();
        _newAuthors = 0;
    }

    /// <summary>Evicts the full versions of other peers' large runs, oldest first. The truncated copy of each run is kept.</summary>
    private void EvictBodies()
    {
        if (!_addedBodies)
        {
            return;
        }

        using var delete = Command(
            """
            DELETE FROM bodies WHERE number IN (
              SELECT number FROM (SELECT number, sum(length(bytes)) OVER (ORDER BY number DESC) AS total FROM bodies WHERE own = 0) WHERE total > $most)
            """,
            ("$most", _limits.MaxBodyBytes)
        );
        delete.ExecuteNonQuery();
    }
}
