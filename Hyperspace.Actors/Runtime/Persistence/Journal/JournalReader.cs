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
internal abstract class JournalReader(string events, string snapshots) : IDisposable
{
    private const string Columns = "ordering, persistence_id, sequence_number, created, coalesce(identifier, 0), coalesce(manifest, ''), message";

    /// <summary>
    /// Reads up to <paramref name="limit"/> events in order, starting after position <paramref name="ordering"/> and ending at <paramref name="last"/>
    /// inclusive.
    /// </summary>
    public virtual IReadOnlyList<JournalRow> Read(long ordering, int limit, long last = long.MaxValue) =>
        Query($"SELECT {Columns} FROM {events} WHERE ordering > $1 AND ordering <= $2 ORDER BY ordering LIMIT $3", ToRow, ordering, last, limit);

    /// <summary>Returns the persistence ids that start with one prefix and not with another, ordered by their first event, newest first.</summary>
    /// <param name="prefix">The prefix of the ids.</param>
    /// <param name="except">The prefix of the ids to leave out.</param>
    /// <param name="limit">The maximum number of ids.</param>
    /// <param name="before">Returns only ids that are older than this id. Nothing is older than an unknown id.</param>
    /// <remarks>The range and the unary plus make the query use the index of ids, instead of reading every event. One letter suits every collation.</remarks>
    public IReadOnlyList<string> GetNewestPersistenceIds(string prefix, string except, int limit, string before = "") =>
        Query(
            $"SELECT persistence_id FROM {events} WHERE persistence_id > $1 AND persistence_id < $2 AND sequence_number = 1 "
                + "AND substr(persistence_id, 1, length($3)) = $3 AND substr(persistence_id, 1, length($4)) <> $4 "
                + $"AND ($6 = '' OR +ordering < (SELECT ordering FROM {events} WHERE persistence_id = $6 AND sequence_number = 1)) "
                + "ORDER BY +ordering DESC LIMIT $5",
            row => row.GetString(0),
            prefix[..1],
            $"{(char)(prefix[0] + 1)}",
            prefix,
            except,
            limit,
            before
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
