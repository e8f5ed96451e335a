using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Snapshot;
using Akka.Serialization;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>The Akka.Persistence snapshot store for PostgreSQL, which uses the same database as its journal.</summary>
internal sealed class PostgresSnapshots : SnapshotStore
{
    private const string Matching = "persistence_id = $1 AND sequence_number BETWEEN $2 AND $3 AND created BETWEEN $4 AND $5";
    private readonly PostgresStore _store;
    private readonly Serialization _serialization = Context.System.Serialization;
    private readonly string _table;

    public PostgresSnapshots(Config config)
    {
        _store = JournalStores<PostgresStore>.For(Context.System, config);
        _table = PostgresSchema.GetSnapshotTable(_store.Journal);
    }

    protected override Task<SelectedSnapshot?> LoadAsync(string persistenceId, SnapshotSelectionCriteria criteria, CancellationToken cancellationToken) =>
        _store.ReadAsync(async open =>
        {
            await using var command = open.Command(
                $"SELECT sequence_number, created, snapshot, manifest, serializer_id FROM {_table} WHERE {Matching} ORDER BY sequence_number DESC LIMIT 1",
                [persistenceId, .. Bounds(criteria)]
            );
            await using var row = await command.ExecuteReaderAsync().ConfigureAwait(false);
            return await row.ReadAsync().ConfigureAwait(false)
                ? new SelectedSnapshot(
                    new SnapshotMetadata(persistenceId, row.GetInt64(0), new DateTime(row.GetInt64(1), DateTimeKind.Utc)),
                    JournalPayload.Read(_serialization, row, 2)
                )
                : null;
        });

    protected override Task SaveAsync(SnapshotMetadata metadata, object snapshot, CancellationToken cancellationToken)
    {
        var payload = JournalPayload.Serialize(_serialization, snapshot);
        return WriteAsync(
            $"""
            INSERT INTO {_table} (persistence_id, sequence_number, created, snapshot, manifest, serializer_id) VALUES ($1, $2, $3, $4, $5, $6)
            ON CONFLICT (persistence_id, sequence_number) DO UPDATE SET
            created = EXCLUDED.created, snapshot = EXCLUDED.snapshot, manifest = EXCLUDED.manifest, serializer_id = EXCLUDED.serializer_id
            """,
            metadata.PersistenceId,
            metadata.SequenceNr,
            metadata.Timestamp.Ticks,
            payload.Bytes,
            payload.Manifest,
            payload.SerializerId
        );
    }

    protected override Task DeleteAsync(SnapshotMetadata metadata, CancellationToken cancellationToken) =>
        WriteAsync($"DELETE FROM {_table} WHERE persistence_id = $1 AND sequence_number = $2", metadata.PersistenceId, metadata.SequenceNr);

    protected override Task DeleteAsync(string persistenceId, SnapshotSelectionCriteria criteria, CancellationToken cancellationToken) =>
        WriteAsync($"DELETE FROM {_table} WHERE {Matching}", [persistenceId, .. Bounds(criteria)]);

    private Task WriteAsync(string sql, params IReadOnlyList<object> parameters) => _store.WriteAsync([new PostgresWrite(sql, parameters)]);

    private static object[] Bounds(SnapshotSelectionCriteria criteria) =>
        [criteria.MinSequenceNr, criteria.MaxSequenceNr, criteria.MinTimestamp?.Ticks ?? 0, criteria.MaxTimeStamp.Ticks];
}
