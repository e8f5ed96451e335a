using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Snapshot;
using Akka.Serialization;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// The Akka.Persistence snapshot store for SQLite. Snapshots are stored in the same file as the journal, in the same table that Akka.Persistence.Sql uses.
/// </summary>
internal sealed class SqliteSnapshots(Config config) : SnapshotStore
{
    /// <summary>The SQL that creates the snapshot table.</summary>
    public const string Schema = """
        CREATE TABLE IF NOT EXISTS snapshot (
            persistence_id NVARCHAR(255) NOT NULL,
            sequence_number INTEGER NOT NULL,
            created INTEGER NOT NULL,
            snapshot VARBINARY NULL,
            manifest NVARCHAR(500) NULL,
            serializer_id INTEGER NULL,
            CONSTRAINT PK_snapshot PRIMARY KEY (persistence_id, sequence_number)
        );
        """;

    private const string Matching = "persistence_id = $0 AND sequence_number BETWEEN $1 AND $2 AND created BETWEEN $3 AND $4";

    private const string Latest = $"""
        SELECT sequence_number, created, snapshot, manifest, serializer_id FROM snapshot WHERE {Matching} ORDER BY sequence_number DESC LIMIT 1
        """;

    private const string Save = """
        INSERT OR REPLACE INTO snapshot (persistence_id, sequence_number, created, snapshot, manifest, serializer_id) VALUES ($0, $1, $2, $3, $4, $5)
        """;

    private readonly SqliteDatabase _file = SqliteJournals.GetStore(Context.System, config.GetString("plugin-id"));
    private readonly Serialization _serialization = Context.System.Serialization;

    protected override Task<SelectedSnapshot?> LoadAsync(string persistenceId, SnapshotSelectionCriteria criteria, CancellationToken cancellationToken) =>
        _file.ReadAsync(file =>
        {
            using var row = file.Read(Latest, [persistenceId, .. Bounds(criteria)]);
            return row.Read()
                ? new SelectedSnapshot(
                    new SnapshotMetadata(persistenceId, row.GetInt64(0), new DateTime(row.GetInt64(1), DateTimeKind.Utc)),
                    JournalPayload.Read(_serialization, row, 2)
                )
                : null;
        });

    protected override Task SaveAsync(SnapshotMetadata metadata, object snapshot, CancellationToken cancellationToken)
    {
        var payload = JournalPayload.Serialize(_serialization, snapshot);
        return _file.WriteAsync(file =>
            file.Execute(Save, metadata.PersistenceId, metadata.SequenceNr, metadata.Timestamp.Ticks, payload.Bytes, payload.Manifest, payload.SerializerId)
        );
    }

    protected override Task DeleteAsync(SnapshotMetadata metadata, CancellationToken cancellationToken) =>
        _file.WriteAsync(file =>
            file.Execute("DELETE FROM snapshot WHERE persistence_id = $0 AND sequence_number = $1", metadata.PersistenceId, metadata.SequenceNr)
        );

    protected override Task DeleteAsync(string persistenceId, SnapshotSelectionCriteria criteria, CancellationToken cancellationToken) =>
        _file.WriteAsync(file => file.Execute($"DELETE FROM snapshot WHERE {Matching}", [persistenceId, .. Bounds(criteria)]));

    private static object[] Bounds(SnapshotSelectionCriteria criteria) =>
        [criteria.MinSequenceNr, criteria.MaxSequenceNr, criteria.MinTimestamp?.Ticks ?? 0, criteria.MaxTimeStamp.Ticks];
}
