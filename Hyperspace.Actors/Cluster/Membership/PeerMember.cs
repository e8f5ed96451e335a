using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Cluster.Membership;

/// <summary>A process that runs a peer, or stands by to.</summary>
/// <param name="Host">Its machine.</param>
/// <param name="ProcessId">Its number there.</param>
/// <param name="IsActive">Whether it runs the peer; the others stand by.</param>
/// <param name="Since">When it started, or took over.</param>
/// <param name="Silence">How long ago it showed itself; it does twice a second.</param>
public sealed record PeerMember(string Host, int ProcessId, bool IsActive, DateTimeOffset Since, TimeSpan Silence)
{
    /// <summary>Calls of MCP servers' tools that ran there when it showed itself last.</summary>
    public int Calls { get; init; }

    /// <summary>Whether it shares the work of the one that runs the peer, as a member of its cluster.</summary>
    public bool IsMember { get; init; }

    /// <inheritdoc cref="ProcessStatus.Served"/>
    public long Served { get; init; }

    /// <summary>Where it takes connections of the others, which then have its API, too; null: nowhere, as while it stands by.</summary>
    public string? Address { get; init; }

    /// <summary>Whether it has not shown itself for so long that it must be gone, or hang.</summary>
    public bool IsSilent => Silence > TimeSpan.FromSeconds(5);

    /// <summary>The processes of the peer of a database, the active one first; none when no peer was ever started on it.</summary>
    /// <exception cref="DatabaseException">The database can't be used.</exception>
    public static async Task<IReadOnlyList<PeerMember>> ReadAsync(DatabaseUrl url, CancellationToken cancellationToken)
    {
        try
        {
            await using var connection = await PostgresConnection
                .OpenAsync(PostgresConnection.Text(url, isPooled: false), cancellationToken)
                .ConfigureAwait(false);
            return await ProcessTable.ReadAsync(connection, cancellationToken).ConfigureAwait(false);
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.UndefinedTable or PostgresErrorCodes.InvalidSchemaName)
        {
            return [];
        }
        catch (NpgsqlException e)
        {
            throw PostgresConnection.Explain(url, e);
        }
    }
}
