using Hyperspace.Actors.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Cluster.Election;

/// <summary>The lock of PostgreSQL that a process holds by a connection of its own while it runs the peer.</summary>
internal static class PeerLock
{
    private const string Released = "hyperspace_released";

    /// <summary>Takes it; false when another connection has it.</summary>
    public static async Task<bool> TryTakeAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command($"SELECT pg_try_advisory_lock({PostgresSchema.PeerLock})");
        return (bool)(await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!;
    }

    /// <summary>Gives it back, and tells those that listen.</summary>
    public static async Task ReleaseAsync(NpgsqlConnection connection)
    {
        await using var command = connection.Command($"SELECT pg_advisory_unlock({PostgresSchema.PeerLock}); NOTIFY {Released}");
        await command.ExecuteNonQueryAsync().ConfigureAwait(false);
    }

    /// <summary>Has the connection hear of it: <see cref="NpgsqlConnection.WaitAsync(TimeSpan, CancellationToken)"/> ends then.</summary>
    public static async Task ListenAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command($"LISTEN {Released}");
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }
}
