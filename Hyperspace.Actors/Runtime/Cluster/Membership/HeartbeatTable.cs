using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Cluster.Membership;

/// <summary>
/// Accesses the <c>hyperspace.processes</c> table, in which each process of a peer records its heartbeats. Leadership is decided by
/// <see cref="Election.LeaderLockSql"/>, not by this table.
/// </summary>
internal static class HeartbeatTable
{
    /// <summary>Records a heartbeat for a process, reads the leader's addresses, and removes processes that have sent no heartbeat for a minute.</summary>
    public static async Task HeartbeatAsync(NpgsqlConnection connection, Guid process, bool isLeader, ProcessStatus status, CancellationToken cancellationToken)
    {
        var entry = isLeader ? status.OwnLeaderEntry : null;
        await using var command = connection.Command(
            """
            WITH gone AS (DELETE FROM hyperspace.processes WHERE seen < now() - interval '1 minute' AND id <> $1),
            shown AS (
                INSERT INTO hyperspace.processes (id, host, process_id, is_active, calls, address, gateway, term, build, settings, is_member, served, problem)
                VALUES ($1, $2, $3, $4, $5, nullif($6, ''), nullif($7, ''), $8, $9, $10, $11, $12, nullif(left($13, 1000), ''))
                ON CONFLICT (id) DO UPDATE SET seen = now(), backend = pg_backend_pid(), calls = excluded.calls, address = excluded.address,
                gateway = excluded.gateway, term = excluded.term, build = excluded.build, settings = excluded.settings, is_member = excluded.is_member,
                served = excluded.served, problem = excluded.problem)
            SELECT address, gateway, term, build, settings FROM hyperspace.processes WHERE is_active LIMIT 1
            """,
            process,
            Environment.MachineName,
            Environment.ProcessId,
            isLeader,
            status.InFlightCallCount,
            (isLeader ? status.Address : null) ?? "",
            entry?.Address ?? "",
            entry?.Term ?? 0,
            entry?.BuildDigest ?? "",
            entry?.Settings ?? "",
            !isLeader && status.IsMember,
            status.ServedCallCount,
            (status.IsMember ? null : status.JoinProblem) ?? ""
        );
        await using var leader = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
        status.Availability.Report(isDown: false);
        var hasLeader = await leader.ReadAsync(cancellationToken).ConfigureAwait(false);
        status.LeaderAddress = hasLeader ? leader[0] as string : null;
        status.LeaderEntry =
            hasLeader && leader[1] is string address ? new LeaderEntry(address, leader.GetInt64(2), leader.GetString(3), leader.GetString(4)) : null;
    }

    /// <summary>
    /// Terminates the leader's database connection if the leader has sent no heartbeat within the timeout. This releases the leader lock. Otherwise a hung
    /// leader would hold the lock forever, because the operating system keeps the connection open.
    /// </summary>
    public static async Task TerminateUnresponsiveLeaderAsync(NpgsqlConnection connection, TimeSpan timeout, CancellationToken cancellationToken)
    {
        await using var command = connection.Command(
            """
            SELECT pg_terminate_backend(backend) FROM hyperspace.processes
            WHERE is_active AND seen < now() - $1 AND backend IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND granted)
            """,
            timeout
        );
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Terminates the database connections that are still in the middle of a write that began under a previous leader.</summary>
    public static async Task TerminateStaleWritersAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command(
            """
            SELECT pg_terminate_backend(pid) FROM pg_locks
            WHERE locktype = 'advisory' AND granted AND pid <> pg_backend_pid() AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
            AND (classid::bigint << 32) + objid::bigint = $1
            """,
            PostgresSchema.FencingLockId
        );
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Terminates the database connection of any follower whose write has been stalled for longer than the timeout. A stalled write would block readers
    /// and other writers.
    /// </summary>
    public static async Task TerminateStalledFollowersAsync(NpgsqlConnection connection, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // Call the function directly, because the joins of the pg_stat_activity view would be planned on every heartbeat.
        await using var command = connection.Command(
            """
            SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)
            WHERE datid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND application_name = $1
            AND wait_event = 'ClientRead' AND xact_start < now() - $2
            """,
            PostgresConnection.FollowerApplicationName,
            timeout
        );
        await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Removes the entry of a process that is stopping.</summary>
    public static async Task LeaveAsync(NpgsqlConnection connection, Guid process)
    {
        await using var command = connection.Command("DELETE FROM hyperspace.processes WHERE id = $1", process);
        await command.ExecuteNonQueryAsync().ConfigureAwait(false);
    }

    /// <summary>Lists all processes, leader first.</summary>
    public static async Task<IReadOnlyList<ProcessInfo>> ListAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command(
            """
            SELECT host, process_id, is_active, since, now() - seen, calls, address, is_member, served, problem
            FROM hyperspace.processes ORDER BY is_active DESC, since
            """
        );
        await using var row = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
        var processes = new List<ProcessInfo>();
        while (await row.ReadAsync(cancellationToken).ConfigureAwait(false))
        {
            processes.Add(
                new ProcessInfo(row.GetString(0), row.GetInt32(1), row.GetBoolean(2), row.GetFieldValue<DateTimeOffset>(3), row.GetFieldValue<TimeSpan>(4))
                {
                    InFlightCallCount = row.GetInt32(5),
                    Address = row.IsDBNull(6) ? null : row.GetString(6),
                    IsMember = row.GetBoolean(7),
                    ServedCallCount = row.GetInt64(8),
                    JoinProblem = row["problem"] as string,
                }
            );
        }

        return processes;
    }
}
