using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Cluster.Election;

/// <summary>The PostgreSQL advisory lock that the leader holds on a dedicated connection.</summary>
internal static class LeaderLockSql
{
    private const string ReleasedChannel = "hyperspace_released";

    /// <summary>Tries to acquire the lock. Returns false if another connection holds it.</summary>
    public static async Task<bool> TryAcquireAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command($"SELECT pg_try_advisory_lock({PostgresSchema.LeaderLockId})");
        return (bool)(await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!;
    }

    /// <summary>Releases the lock and notifies the listening followers.</summary>
    public static async Task ReleaseAsync(NpgsqlConnection connection)
    {
        await using var command = connection.Command($"SELECT pg_advisory_unlock({PostgresSchema.LeaderLockId}); NOTIFY {ReleasedChannel}");
        await command.ExecuteNonQueryAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Subscribes a connection to release notifications, so that <see cref="NpgsqlConnection.WaitAsync(TimeSpan, CancellationToken)"/> returns when the lock is
    /// released.
    /// </summary>
    public static async Task ListenAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command($"LISTEN {ReleasedChannel}");
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }
}
