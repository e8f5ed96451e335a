using System.Data.Common;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>A serialized event as stored in a journal.</summary>
/// <param name="Ordering">The position of the event among all events in the journal. Positions increase but may have gaps.</param>
/// <param name="PersistenceId">The persistence id of the actor that wrote the event.</param>
/// <param name="SequenceNr">The event's sequence number within its persistence id, starting at 1.</param>
/// <param name="Time">The time at which the event was written.</param>
/// <param name="SerializerId">The serializer's id from <see cref="SerializerIds"/>.</param>
/// <param name="Manifest">The manifest that identifies the event's type and version.</param>
/// <param name="Payload">The serialized event.</param>
internal sealed record JournalRow(long Ordering, string PersistenceId, long SequenceNr, DateTimeOffset Time, int SerializerId, string Manifest, byte[] Payload);

/// <summary>Reads all events of a journal in the order they were written. Implementations are not thread-safe.</summary>
/// <param name="events">The name of the event table.</param>
/// <param name="snapshots">The name of the snapshot table.</param>
/// <param name="sessionsHint">The SQL that selects the index of sessions, if the database takes hints.</param>
internal abstract class JournalReader(string events, string snapshots, string sessionsHint = "") : IDisposable
{
    /// <summary>The condition of the index <c>journal_sessions</c>: the first event of a session, except for the session of a task without a payer.</summary>
    public const string BeginsSession = "sequence_number = 1 AND substr(persistence_id, 1, 8) = 'session-' AND substr(persistence_id, 9, 9) <> 'ses_task_'";

    private const string Columns = "ordering, persistence_id, sequence_number, created, coalesce(identifier, 0), coalesce(manifest, ''), message";

    /// <summary>
    /// Reads up to <paramref name="limit"/> events in order, starting after position <paramref name="ordering"/> and ending at <paramref name="last"/>
    /// inclusive.
    /// </summary>
    public virtual IReadOnlyList<JournalRow> Read(long ordering, int limit, long last = long.MaxValue) =>
        Query($"SELECT {Columns} FROM {events} WHERE ordering > $1 AND ordering <= $2 ORDER BY ordering LIMIT $3", ToRow, ordering, last, limit);

    /// <summary>Returns the position of a persistence id's first event, or 0 if it has none.</summary>
    public long FindFirstPosition(string persistenceId) =>
        Query($"SELECT ordering FROM {events} WHERE persistence_id = $1 AND sequence_number = 1", row => row.GetInt64(0), persistenceId).SingleOrDefault();

    /// <summary>Returns the first events of the sessions that began before a position, newest first, each with its summary if that is current.</summary>
    public IReadOnlyList<(JournalRow First, byte[]? Summary)> ReadSessionsBefore(long ordering, int limit) =>
        Query(
            $"""
            SELECT {Columns}, (
                SELECT snapshot FROM {snapshots} AS saved WHERE saved.persistence_id = '{JournalTables.SummaryPrefix}' || begun.persistence_id
                AND saved.sequence_number = (SELECT max(later.sequence_number) FROM {events} AS later WHERE later.persistence_id = begun.persistence_id))
            FROM {events} AS begun {sessionsHint} WHERE {BeginsSession} AND ordering < $1 ORDER BY ordering DESC LIMIT $2
            """,
            row => (ToRow(row), row[7] as byte[]),
            ordering,
            limit
        );

    /// <summary>Returns the event at the given position, or null if there is none.</summary>
    public JournalRow? Find(long ordering) => Query($"SELECT {Columns} FROM {events} WHERE ordering = $1", ToRow, ordering).SingleOrDefault();

    /// <summary>Returns the newest snapshot of a persistence id in serialized form, or null if there is none.</summary>
    public (string Manifest, byte[] Payload)? ReadSnapshot(string persistenceId)
    {
        var sql = $"SELECT manifest, snapshot FROM {snapshots} WHERE persistence_id = $1 ORDER BY sequence_number DESC LIMIT 1";
        return Query(sql, row => (row.GetString(0), row.GetFieldValue<byte[]>(1)), persistenceId) is [var snapshot] ? snapshot : null;
    }

    public virtual void Dispose() { }

    /// <summary>Runs a query with the parameters $1, $2, and so on.</summary>
    protected abstract List<T> Query<T>(string sql, Func<DbDataReader, T> read, params object[] parameters);

    private static JournalRow ToRow(DbDataReader row) =>
        new(row.GetInt64(0), row.GetString(1), row.GetInt64(2), new(row.GetInt64(3), TimeSpan.Zero), row.GetInt32(4), row.GetString(5), (byte[])row[6]);
}
