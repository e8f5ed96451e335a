using System.Data.Common;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>Reads and deletes the rows of a PostgreSQL journal for retention.</summary>
internal sealed class PostgresJournalTables(ActorSystem system, string journal, DatabaseOptions database)
    : JournalTables(system.Serialization, PostgresSchema.GetJournalTable(journal), PostgresSchema.GetSnapshotTable(journal), "''::bytea")
{
    // VACUUM FULL blocks all writers while it copies the live rows. A larger table reuses its free space instead.
    private const long MaxRewrittenBytes = 20_000_000;

    // The approximate size of a row and its index entries, without the payload.
    private const int RowBytes = 350;

    // The size of a table with a single row, including its indexes.
    private const int MinTableBytes = 65_536;

    private readonly string _connection = PostgresConnection.BuildConnectionString(database.Url, term: database.Term);
    private readonly (string Name, string Payload)[] _tables =
    [
        (PostgresSchema.GetJournalTable(journal), "message"),
        (PostgresSchema.GetSnapshotTable(journal), "snapshot"),
    ];

    public override async Task<bool> TryReclaimAsync(CancellationToken cancellationToken)
    {
        await using var connection = await PostgresConnection
            .OpenAsync(PostgresConnection.BuildConnectionString(database.Url, isPooled: false), cancellationToken)
            .ConfigureAwait(false);
        await RunAsync("SET lock_timeout = '500ms'").ConfigureAwait(false);
        var isComplete = true;
        foreach (var table in _tables)
        {
            try
            {
                var rewrites = await NeedsRewriteAsync(table).ConfigureAwait(false);
                await RunAsync($"VACUUM {(rewrites ? "FULL " : "")}{table.Name}").ConfigureAwait(false);

                // VACUUM succeeds without removing the rows that an older transaction can still see.
                isComplete &= !rewrites || !await NeedsRewriteAsync(table).ConfigureAwait(false);
            }
            catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable)
            {
                // A backup or autovacuum holds the table.
                isComplete = false;
            }
        }

        return isComplete;

        async Task<bool> NeedsRewriteAsync((string, string) table) =>
            await MeasureAsync(table).ConfigureAwait(false) is { Live: <= MaxRewrittenBytes } size && size.Total > MinTableBytes + 2 * size.Live;

        async Task RunAsync(string sql)
        {
            await using var command = connection.Command(sql);
            command.CommandTimeout = 0;
            await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public override async Task<long> GetFreeBytesAsync() =>
        (await Task.WhenAll(_tables.Select(MeasureAsync)).ConfigureAwait(false)).Sum(table => Math.Max(0, table.Total - table.Live));

    protected override Task<List<T>> QueryAsync<T>(string sql, Func<DbDataReader, T> read, params object[] parameters) =>
        PostgresConnection.RetryAsync(async () =>
        {
            await using var open = await PostgresConnection.OpenAsync(_connection).ConfigureAwait(false);
            await using var command = open.Command(sql, parameters);

            // The first sweep after an upgrade reads the whole journal.
            command.CommandTimeout = 600;
            await using var rows = await command.ExecuteReaderAsync().ConfigureAwait(false);
            var found = new List<T>();
            while (await rows.ReadAsync().ConfigureAwait(false))
            {
                found.Add(read(rows));
            }

            return found;
        });

    protected override Task WriteAsync(params (string Sql, object[] Parameters)[] statements) =>
        PostgresConnection.RetryAsync(async () =>
        {
            await using var open = await PostgresConnection.OpenAsync(_connection).ConfigureAwait(false);
            await using var transaction = await open.BeginTransactionAsync().ConfigureAwait(false);
            foreach (var (sql, parameters) in statements)
            {
                await using var command = open.Command(sql, parameters);
                await command.ExecuteNonQueryAsync().ConfigureAwait(false);
            }

            await transaction.CommitAsync().ConfigureAwait(false);
        });

    private async Task<(long Total, long Live)> MeasureAsync((string Name, string Payload) table) =>
        (
            await QueryAsync(
                    $"SELECT pg_total_relation_size('{table.Name}'), coalesce(sum(pg_column_size({table.Payload}) + {RowBytes}), 0) FROM {table.Name}",
                    row => (row.GetInt64(0), row.GetInt64(1))
                )
                .ConfigureAwait(false)
        )[0];
}
