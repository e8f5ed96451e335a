using System.Data.Common;
using Akka.Serialization;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>The sequence numbers that retention needs for a persistence id with old events.</summary>
/// <param name="PersistenceId">The persistence id.</param>
/// <param name="FirstDeletable">The first old event that can be deleted after a snapshot, or 0 if there is none.</param>
/// <param name="LastOld">The last old event.</param>
/// <param name="Last">The last event.</param>
/// <param name="LastOrdering">The journal position of the last old event.</param>
/// <param name="Snapshot">The last event that a snapshot includes, or 0 if there is no snapshot.</param>
internal sealed record OldEvents(string PersistenceId, long FirstDeletable, long LastOld, long Last, long LastOrdering, long Snapshot);

/// <summary>
/// Reads and deletes the rows of a journal for retention and erasure. The SQL is valid in SQLite and PostgreSQL. Writes are small, so they never hold a lock
/// that makes a payment fail.
/// </summary>
/// <param name="serialization">The serializers of the events and snapshots.</param>
/// <param name="events">The name of the event table.</param>
/// <param name="snapshots">The name of the snapshot table.</param>
/// <param name="emptyBytes">The SQL literal of an empty byte array.</param>
internal abstract class JournalTables(Serialization serialization, string events, string snapshots, string emptyBytes)
{
    /// <summary>The prefix of the id under which the snapshot table holds a persistence id's summary.</summary>
    public const string SummaryPrefix = "summary-";

    private const int MaxRowsPerWrite = 2000;
    private const int MaxRowsPerRead = 200;

    /// <summary>Returns the position of the newest event, or 0 if the journal is empty.</summary>
    public async Task<long> GetPositionAsync() =>
        (await QueryAsync($"SELECT coalesce(max(ordering), 0) FROM {events}", row => row.GetInt64(0)).ConfigureAwait(false))[0];

    /// <summary>Returns whether a persistence id has events.</summary>
    public async Task<bool> ContainsAsync(string id) =>
        await QueryAsync($"SELECT 1 FROM {events} WHERE persistence_id = $1 LIMIT 1", _ => true, id).ConfigureAwait(false) is [_];

    /// <summary>Returns the sequence number of a persistence id's last event, or 0 if it has none.</summary>
    public async Task<long> GetLastSequenceNrAsync(string id) =>
        (
            await QueryAsync($"SELECT coalesce(max(sequence_number), 0) FROM {events} WHERE persistence_id = $1", row => row.GetInt64(0), id)
                .ConfigureAwait(false)
        )[0];

    /// <summary>
    /// Returns up to <paramref name="limit"/> persistence ids that have events at or before a journal position. The ids are ordered by the last of those
    /// events.
    /// </summary>
    public Task<List<OldEvents>> FindOldAsync(long position, long limit) =>
        QueryAsync(
            $"""
            SELECT id, coalesce(deletable, 0), last_old, (SELECT max(sequence_number) FROM {events} WHERE persistence_id = id), last_ordering,
                (SELECT coalesce(max(sequence_number), 0) FROM {snapshots} WHERE persistence_id = id)
            FROM (
                SELECT persistence_id || '' AS id, min(CASE WHEN sequence_number > 1 AND NOT deleted THEN sequence_number END) AS deletable,
                    max(sequence_number) AS last_old, max(ordering) AS last_ordering
                FROM {events} WHERE ordering <= $1 GROUP BY 1 ORDER BY 4 DESC LIMIT $2) AS found
            ORDER BY last_ordering
            """,
            row => new OldEvents(row.GetString(0), row.GetInt64(1), row.GetInt64(2), row.GetInt64(3), row.GetInt64(4), row.GetInt64(5)),
            position,
            limit
        );

    /// <summary>Returns the newest snapshot and the last event that it includes, or (0, null) if there is none.</summary>
    public async Task<(long SequenceNr, object? Snapshot)> LoadSnapshotAsync(string id) =>
        (
            await QueryAsync(
                    $"SELECT sequence_number, snapshot, manifest, serializer_id FROM {snapshots} WHERE persistence_id = $1 ORDER BY 1 DESC LIMIT 1",
                    ReadPayload,
                    id
                )
                .ConfigureAwait(false)
        ).SingleOrDefault();

    /// <summary>Returns the next page of events after a sequence number.</summary>
    public Task<List<(long SequenceNr, object Event)>> ReadEventsAsync(string id, long after) =>
        QueryAsync(
            $"""
            SELECT sequence_number, message, manifest, identifier FROM {events}
            WHERE persistence_id = $1 AND sequence_number > $2 AND NOT deleted ORDER BY 1 LIMIT {MaxRowsPerRead}
            """,
            ReadPayload,
            id,
            after
        );

    /// <summary>Reads all stored events of a persistence id, one page at a time.</summary>
    public async IAsyncEnumerable<List<(long SequenceNr, object Event)>> ReadPagesAsync(string id)
    {
        for (var after = 0L; await ReadEventsAsync(id, after).ConfigureAwait(false) is [.., var last] page; after = last.SequenceNr)
        {
            yield return page;
        }
    }

    /// <summary>Replaces the events and snapshots of a persistence id in place, and deletes its summary. The function must keep each value's type.</summary>
    public async Task RewriteAsync(string id, Func<object, object> rewrite)
    {
        await foreach (var page in ReadPagesAsync(id).ConfigureAwait(false))
        {
            await UpdateAsync($"UPDATE {events} SET message = $3 WHERE persistence_id = $1 AND sequence_number = $2 AND NOT deleted", page)
                .ConfigureAwait(false);
        }

        var select = $"SELECT sequence_number, snapshot, manifest, serializer_id FROM {snapshots} WHERE persistence_id = $1";
        var saved = await QueryAsync(select, ReadPayload, id).ConfigureAwait(false);
        await UpdateAsync($"UPDATE {snapshots} SET snapshot = $3 WHERE persistence_id = $1 AND sequence_number = $2", saved).ConfigureAwait(false);
        await WriteAsync(DeleteSummary(id)).ConfigureAwait(false);

        Task UpdateAsync(string update, List<(long SequenceNr, object Value)> rows)
        {
            var changed =
                from row in rows
                let value = rewrite(row.Value)
                where !value.Equals(row.Value)
                select (update, new object[] { id, row.SequenceNr, JournalPayload.Serialize(serialization, value).Bytes });
            return changed.ToArray() is [_, ..] statements ? WriteAsync(statements) : Task.CompletedTask;
        }
    }

    /// <summary>Puts the earlier writes on disk, and overwrites the remains of deleted and replaced rows as far as the database allows.</summary>
    public virtual Task EraseRemainsAsync() => Task.CompletedTask;

    /// <summary>Saves a snapshot and deletes the earlier ones.</summary>
    public Task SaveSnapshotAsync(string id, long sequenceNr, object snapshot, DateTimeOffset now)
    {
        var payload = JournalPayload.Serialize(serialization, snapshot);
        return WriteAsync(
            ($"DELETE FROM {snapshots} WHERE persistence_id = $1 AND sequence_number <= $2", [id, sequenceNr]),
            (
                $"INSERT INTO {snapshots} (persistence_id, sequence_number, created, snapshot, manifest, serializer_id) VALUES ($1, $2, $3, $4, $5, $6)",
                [id, sequenceNr, now.UtcTicks, payload.Bytes, payload.Manifest, payload.SerializerId]
            )
        );
    }

    /// <summary>Replaces the summary of a persistence id, which describes it up to an event. Saves nothing if that event was deleted.</summary>
    public Task SaveSummaryAsync(string id, long sequenceNr, byte[] summary, DateTimeOffset now)
    {
        var insert = $"""
            INSERT INTO {snapshots} (persistence_id, sequence_number, created, snapshot)
            SELECT '{SummaryPrefix}' || persistence_id, sequence_number, $3, $4 FROM {events} WHERE persistence_id = $1 AND sequence_number = $2
            """;
        return WriteAsync(DeleteSummary(id), (insert, [id, sequenceNr, now.UtcTicks, summary]));
    }

    /// <summary>
    /// Deletes a range of events that a snapshot includes. The first event of the persistence id is kept, because it is needed to list the id. The last
    /// event of the range becomes an empty tombstone, so that its sequence number is never reused.
    /// </summary>
    public async Task DeleteEventsAsync(string id, long first, long last, CancellationToken cancellationToken)
    {
        for (var through = first - 1; through < last; )
        {
            cancellationToken.ThrowIfCancellationRequested();
            through = Math.Min(through + MaxRowsPerWrite, last);
            await WriteAsync(
                    ($"DELETE FROM {events} WHERE persistence_id = $1 AND sequence_number > 1 AND sequence_number < $2", [id, through]),
                    ($"UPDATE {events} SET deleted = true, message = {emptyBytes} WHERE persistence_id = $1 AND sequence_number = $2", [id, through])
                )
                .ConfigureAwait(false);
        }
    }

    /// <summary>Deletes the events, snapshots and summary of a persistence id up to a sequence number, and leaves no tombstone.</summary>
    public Task DeleteEntityAsync(string id, long last) =>
        WriteAsync(
            ($"DELETE FROM {events} WHERE persistence_id = $1 AND sequence_number <= $2", [id, last]),
            ($"DELETE FROM {snapshots} WHERE persistence_id = $1 AND sequence_number <= $2", [id, last]),
            DeleteSummary(id)
        );

    /// <summary>Returns the space of deleted rows to the file system. Returns false if another transaction prevented it.</summary>
    public abstract Task<bool> TryReclaimAsync(CancellationToken cancellationToken);

    /// <summary>Returns the size of the reusable free space inside the journal, in bytes.</summary>
    public abstract Task<long> GetFreeBytesAsync();

    /// <summary>Runs a query with the parameters $1, $2, ….</summary>
    protected abstract Task<List<T>> QueryAsync<T>(string sql, Func<DbDataReader, T> read, params object[] parameters);

    /// <summary>Executes idempotent statements with the parameters $1, $2, … atomically.</summary>
    protected abstract Task WriteAsync(params (string Sql, object[] Parameters)[] statements);

    private (string, object[]) DeleteSummary(string id) => ($"DELETE FROM {snapshots} WHERE persistence_id = $1", [SummaryPrefix + id]);

    private (long, object) ReadPayload(DbDataReader row) => (row.GetInt64(0), JournalPayload.Read(serialization, row, 1));
}
