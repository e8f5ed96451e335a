using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Cluster.Membership;

/// <summary>Accesses the <c>hyperspace.settings</c> table, which holds the settings that all processes of a cluster share.</summary>
public static class SettingsTable
{
    /// <summary>Stores the given settings and returns all stored settings. Existing values are kept unless <paramref name="overwrite"/> is true.</summary>
    /// <exception cref="DatabaseException">The database cannot be used, or has no such table yet.</exception>
    public static async Task<IReadOnlyDictionary<string, string>> MergeAsync(
        DatabaseUrl url,
        IReadOnlyDictionary<string, string> values,
        bool overwrite,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await using var connection = await PostgresConnection
                .OpenAsync(PostgresConnection.BuildConnectionString(url, isPooled: false), cancellationToken)
                .ConfigureAwait(false);
            await using var write = connection.Command(
                "INSERT INTO hyperspace.settings SELECT * FROM unnest($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value WHERE $3",
                values.Keys.ToArray(),
                values.Values.ToArray(),
                overwrite
            );
            await write.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
            await using var read = connection.Command("SELECT name, value FROM hyperspace.settings");
            await using var row = await read.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
            var stored = new SortedDictionary<string, string>(StringComparer.Ordinal);
            while (await row.ReadAsync(cancellationToken).ConfigureAwait(false))
            {
                stored[row.GetString(0)] = row.GetString(1);
            }

            return stored;
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.UndefinedTable or PostgresErrorCodes.InvalidSchemaName)
        {
            throw new DatabaseException($"{url} has no cluster settings yet. Start the peer with --cluster first.");
        }
        catch (NpgsqlException e)
        {
            throw PostgresConnection.ToDatabaseException(url, e);
        }
    }
}
