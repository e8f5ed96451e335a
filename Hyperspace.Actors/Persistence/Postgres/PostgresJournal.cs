using System.Collections.Immutable;
using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Journal;
using Akka.Serialization;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>
/// The Akka.Persistence journal for PostgreSQL (ADR-0051). When events are deleted, the last one is kept as a tombstone, so that its sequence number is never
/// reused.
/// </summary>
internal sealed class PostgresJournal : AsyncWriteJournal
{
    private const int PageSize = 500;
    private readonly PostgresStore _store;
    private readonly Serialization _serialization = Context.System.Serialization;
    private readonly NewPersistenceIds _unwritten = NewPersistenceIds.For(Context.System);
    private readonly string _highest;
    private readonly string _replay;
    private readonly string _insert;
    private readonly string _insertAgain;
    private readonly string _mark;
    private readonly string _delete;

    public PostgresJournal(Config config)
    {
        _store = JournalStores<PostgresStore>.For(Context.System, config);
        var events = PostgresSchema.GetJournalTable(_store.Journal);
        _highest = $"SELECT max(sequence_number) FROM {events} WHERE persistence_id = $1";
        _replay = $"""
            SELECT sequence_number, message, manifest, identifier, writer_uuid, created FROM {events}
            WHERE persistence_id = $1 AND sequence_number BETWEEN $2 AND $3 AND NOT deleted ORDER BY sequence_number LIMIT $4
            """;
        _insert = $"""
            INSERT INTO {events} AS there (created, deleted, persistence_id, sequence_number, message, manifest, identifier, writer_uuid)
            VALUES ($1, false, $2, $3, $4, $5, $6, $7)
            """;

        // If another writer already used this sequence number, the CASE yields NULL, which violates the column's constraint.
        _insertAgain = $"""
            {_insert} ON CONFLICT (persistence_id, sequence_number)
            DO UPDATE SET sequence_number = CASE WHEN there.writer_uuid = EXCLUDED.writer_uuid THEN there.sequence_number END
            """;
        _mark = $"UPDATE {events} SET deleted = true WHERE persistence_id = $1 AND sequence_number <= $2 AND NOT deleted";
        _delete = $"""
            DELETE FROM {events} WHERE persistence_id = $1 AND deleted
            AND sequence_number < (SELECT max(sequence_number) FROM {events} WHERE persistence_id = $1 AND deleted)
            """;
    }

    public override async Task<long> ReadHighestSequenceNrAsync(string persistenceId, long fromSequenceNr, CancellationToken cancellationToken) =>
        _unwritten.TryRemove(persistenceId)
            ? 0
            : await _store.ReadAsync(async open =>
            {
                await using var command = open.Command(_highest, persistenceId);
                return await command.ExecuteScalarAsync().ConfigureAwait(false) as long? ?? 0;
            });

    public override async Task ReplayMessagesAsync(
        IActorContext context,
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr,
        long max,
        Action<IPersistentRepresentation> recoveryCallback
    )
    {
        // After a database outage only the current page is read again, so no event is replayed twice.
        IReadOnlyList<Persistent> page;
        do
        {
            var (next, limit) = (fromSequenceNr, Math.Min(max, PageSize));
            page = await _store.ReadAsync(open => PageAsync(open, persistenceId, next, toSequenceNr, limit)).ConfigureAwait(false);
            foreach (var e in page)
            {
                recoveryCallback(e);
                (fromSequenceNr, max) = (e.SequenceNr + 1, max - 1);
            }
        } while (page.Count == PageSize && max > 0);
    }

    protected override async Task<IImmutableList<Exception>> WriteMessagesAsync(IEnumerable<AtomicWrite> messages, CancellationToken cancellationToken)
    {
        var (writes, now) = (JournalWriteBatch.Serialize(_serialization, messages), DateTime.UtcNow);
        await _store
            .WriteAsync([
                .. writes.Events.Select(write => Insert(write.Event, write.Payload, now.Ticks)),
                .. writes.Outcomes.SelectMany(outcome => PostgresOutcomes.CreateWrites(outcome, now)),
            ])
            .ConfigureAwait(false);
        return writes.Results;
    }

    protected override Task DeleteMessagesToAsync(string persistenceId, long toSequenceNr, CancellationToken cancellationToken) =>
        _store.WriteAsync([new PostgresWrite(_mark, persistenceId, toSequenceNr), new PostgresWrite(_delete, persistenceId)]);

    private PostgresWrite Insert(IPersistentRepresentation e, JournalPayload payload, long now) =>
        new(_insert, _insertAgain, [now, e.PersistenceId, e.SequenceNr, payload.Bytes, payload.Manifest, payload.SerializerId, e.WriterGuid ?? ""]);

    private async Task<IReadOnlyList<Persistent>> PageAsync(Npgsql.NpgsqlConnection open, string persistenceId, long from, long to, long limit)
    {
        await using var command = open.Command(_replay, persistenceId, from, to, limit);
        await using var rows = await command.ExecuteReaderAsync().ConfigureAwait(false);
        var page = new List<Persistent>();
        while (await rows.ReadAsync().ConfigureAwait(false))
        {
            page.Add(
                new Persistent(
                    JournalPayload.Read(_serialization, rows, 1),
                    rows.GetInt64(0),
                    persistenceId,
                    writerGuid: rows.IsDBNull(4) ? null : rows.GetString(4),
                    timestamp: rows.GetInt64(5)
                )
            );
        }

        return page;
    }
}
