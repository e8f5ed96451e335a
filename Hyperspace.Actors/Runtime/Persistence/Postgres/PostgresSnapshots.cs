using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Sql.Snapshot;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>
/// The snapshot store of Akka.Persistence.Sql, with retries during a short database outage. It ignores the lower bounds of selection criteria
/// (Hyperspace.Tests/workarounds/akka-sql-snapshot-deletion-ignores-min-sequence-nr.sh).
/// </summary>
internal sealed class PostgresSnapshots(Config config) : SqlSnapshotStore(config)
{
    protected override Task<SelectedSnapshot?> LoadAsync(string persistenceId, SnapshotSelectionCriteria criteria, CancellationToken cancellationToken) =>
        PostgresConnection.RetryAsync(() => base.LoadAsync(persistenceId, criteria, cancellationToken));

    protected override Task SaveAsync(SnapshotMetadata metadata, object snapshot, CancellationToken cancellationToken) =>
        PostgresConnection.RetryAsync(() => base.SaveAsync(metadata, snapshot, cancellationToken));

    protected override Task DeleteAsync(string persistenceId, SnapshotSelectionCriteria criteria, CancellationToken cancellationToken) =>
        PostgresConnection.RetryAsync(() => base.DeleteAsync(persistenceId, criteria, cancellationToken));
}
