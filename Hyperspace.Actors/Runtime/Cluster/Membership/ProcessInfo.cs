using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Cluster.Membership;

/// <summary>Information about a leader or follower process of a peer.</summary>
/// <param name="Host">The name of the machine that the process runs on.</param>
/// <param name="ProcessId">The operating system's id of the process.</param>
/// <param name="IsLeader">Whether the process is the leader.</param>
/// <param name="Since">The time at which the process started or became the leader.</param>
/// <param name="HeartbeatAge">The time since the process's last heartbeat. Heartbeats are sent twice a second.</param>
public sealed record ProcessInfo(string Host, int ProcessId, bool IsLeader, DateTimeOffset Since, TimeSpan HeartbeatAge)
{
    /// <summary>The number of MCP tool calls that were running in the process at its last heartbeat.</summary>
    public int InFlightCallCount { get; init; }

    /// <summary>Whether the process is a member of the leader's cluster and shares its work.</summary>
    public bool IsMember { get; init; }

    /// <inheritdoc cref="ProcessStatus.JoinProblem"/>
    public string? JoinProblem { get; init; }

    /// <inheritdoc cref="ProcessStatus.ServedCallCount"/>
    public long ServedCallCount { get; init; }

    /// <summary>
    /// The address on which the process accepts connections from followers, for example for forwarded API requests. Null if the process accepts no such
    /// connections, as is the case for a follower.
    /// </summary>
    public string? Address { get; init; }

    /// <summary>Whether the last heartbeat is so old that the process has presumably crashed or hung.</summary>
    public bool IsUnresponsive => HeartbeatAge > TimeSpan.FromSeconds(5);

    /// <summary>
    /// Lists the peer's processes that are recorded in a database, leader first. Returns an empty list if no peer has ever been started on the database.
    /// </summary>
    /// <exception cref="DatabaseException">The database cannot be used.</exception>
    public static async Task<IReadOnlyList<ProcessInfo>> ListAsync(DatabaseUrl url, CancellationToken cancellationToken)
    {
        try
        {
            await using var connection = await PostgresConnection
                .OpenAsync(PostgresConnection.BuildConnectionString(url, isPooled: false), cancellationToken)
                .ConfigureAwait(false);
            return await HeartbeatTable.ListAsync(connection, cancellationToken).ConfigureAwait(false);
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.UndefinedTable or PostgresErrorCodes.InvalidSchemaName)
        {
            return [];
        }
        catch (NpgsqlException e)
        {
            throw PostgresConnection.ToDatabaseException(url, e);
        }
    }
}
