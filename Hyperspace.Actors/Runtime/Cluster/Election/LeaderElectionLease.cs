using System.Data.Common;
using System.Globalization;
using System.Text;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Libp2p;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Cluster.Election;

/// <summary>
/// Elects a leader among the processes that run one peer and share its database. The leader holds a PostgreSQL advisory lock, which is released when the
/// leader's connection closes. Each new leader also gets a higher term number, and the database accepts only writes that carry the current number. A former
/// leader therefore cannot write, even if it has not noticed that it lost the lock.
/// </summary>
public sealed class LeaderElectionLease : IAsyncDisposable
{
    // The first connection also compiles the driver, which is slow on a starved machine. A closed port still fails immediately.
    private const int FirstConnectionSeconds = 60;

    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMilliseconds(500);

    // Allows time for the lock of a just-killed process to be released.
    private static readonly TimeSpan InitialLockTimeout = TimeSpan.FromSeconds(3);

    // The leader sends a heartbeat twice a second unless it hangs.
    private static readonly TimeSpan LeaderHeartbeatTimeout = TimeSpan.FromSeconds(10);

    // Ends before a follower can depose the leader.
    private static readonly TimeSpan CertainLeadership = LeaderHeartbeatTimeout - HeartbeatInterval;

    // After a database outage, the previous leader has this long to reacquire the lock.
    private static readonly TimeSpan LeaderReconnectGracePeriod = TimeSpan.FromSeconds(3);

    // A follower that is still warming up waits this long, so that a follower that is ready wins the election.
    private static readonly TimeSpan WarmUpYieldDelay = TimeSpan.FromMilliseconds(250);
    private readonly DatabaseOptions _database;
    private readonly string _connectionString;
    private readonly TimeProvider _time;
    private readonly Guid _instanceId = Guid.NewGuid();
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private NpgsqlConnection? _connection;
    private Task _heartbeatLoop = Task.CompletedTask;

    private LeaderElectionLease(DatabaseOptions database, TimeProvider time)
    {
        _database = database;
        _time = time;
        _connectionString = PostgresConnection.BuildConnectionString(database.Url, isPooled: false);
    }

    /// <summary>The number of the election term in which this process is the leader.</summary>
    public long Term { get; private set; }

    /// <inheritdoc cref="DatabaseOptions.SignedUntilMs"/>
    public ulong SignedUntilMs { get; private set; }

    /// <summary>
    /// A task that completes when another process has become the leader, or when this process can no longer verify its leadership. The process must then stop.
    /// </summary>
    public Task Lost => _lost.Task;

    /// <summary>
    /// Creates the database tables and waits until this process becomes the leader. In a cluster, this wait has no timeout. Once the process is the leader, any
    /// journal files in its data directory are migrated to the database.
    /// </summary>
    /// <param name="database">The database options.</param>
    /// <param name="dataDirectory">The directory that contains the peer's keys. Keys are created for a new peer.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="onFollower">Called once with the current leader when this process starts waiting as a follower.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="DatabaseException">
    /// The database is unusable or belongs to another peer, or another process is the leader and no cluster is configured.
    /// </exception>
    public static async Task<LeaderElectionLease> AcquireAsync(
        DatabaseOptions database,
        string dataDirectory,
        TimeProvider time,
        Action<ProcessInfo?> onFollower,
        CancellationToken cancellationToken
    )
    {
        var lease = new LeaderElectionLease(database, time);
        database.Status.Availability.ClearLeadership();
        try
        {
            var first = PostgresConnection.BuildConnectionString(database.Url, isPooled: false, FirstConnectionSeconds);
            var connection = await lease.ConnectAsync(first, cancellationToken).ConfigureAwait(false);
            await PostgresSchema.EnsureCreatedAsync(connection, cancellationToken).ConfigureAwait(false);
            await PeerFencingTable.RegisterPeerAsync(connection, database, dataDirectory, time, cancellationToken).ConfigureAwait(false);
            await JournalMigration.RegisterPendingAsync(connection, dataDirectory, cancellationToken).ConfigureAwait(false);
            await lease.WaitForLeadershipAsync(dataDirectory, onFollower, cancellationToken).ConfigureAwait(false);

            // Start the heartbeats before the migration, which can take long. Followers treat a leader without heartbeats as hung.
            lease._heartbeatLoop = lease.RunHeartbeatLoopAsync();
            await JournalMigration.RunAsync(database with { Term = lease.Term }, dataDirectory, cancellationToken).ConfigureAwait(false);
            PrivateFiles.Write(Path.Combine(dataDirectory, DatabaseOptions.MarkerFileName), Encoding.UTF8.GetBytes(database.Url.ToString()));
            return lease;
        }
        catch (Exception e)
        {
            await lease.DisposeAsync().ConfigureAwait(false);
            if (e is NpgsqlException)
            {
                throw PostgresConnection.ToDatabaseException(database.Url, e);
            }

            throw;
        }
    }

    /// <summary>Gives up leadership, so that another process can become the leader immediately.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        try
        {
            await _heartbeatLoop.ConfigureAwait(false);
        }
        finally
        {
            await LeaveAsync().ConfigureAwait(false);
            _stop.Dispose();
        }
    }

    /// <summary>Opens this process's dedicated database connection and listens on it for notifications that the leader lock was released.</summary>
    private async Task<NpgsqlConnection> ConnectAsync(string connectionString, CancellationToken cancellationToken)
    {
        _connection = await PostgresConnection.OpenAsync(connectionString, cancellationToken).ConfigureAwait(false);
        await LeaderLockSql.ListenAsync(_connection, cancellationToken).ConfigureAwait(false);
        return _connection;
    }

    private async Task LeaveAsync()
    {
        if (_connection is { } connection)
        {
            try
            {
                await HeartbeatTable.LeaveAsync(connection, _instanceId).ConfigureAwait(false);
                if (Term > 0)
                {
                    await LeaderLockSql.ReleaseAsync(connection).ConfigureAwait(false);
                }
            }
            catch (Exception e) when (e is NpgsqlException or InvalidOperationException)
            {
                // Other processes remove the entry when it expires.
            }

            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task WaitForLeadershipAsync(string dataDirectory, Action<ProcessInfo?> onFollower, CancellationToken cancellationToken)
    {
        var started = RealTime.Clock.GetTimestamp();
        var isFollower = false;
        long? lastOutageAt = null;
        var lastHeartbeatAt = started;
        while (true)
        {
            try
            {
                _connection ??= await ConnectAsync(_connectionString, cancellationToken).ConfigureAwait(false);
                var mayCompete = lastOutageAt is null || HasElapsed(lastOutageAt.Value, LeaderReconnectGracePeriod);
                var hasLock = mayCompete && await LeaderLockSql.TryAcquireAsync(_connection, cancellationToken).ConfigureAwait(false);
                await PeerFencingTable.ValidateFormatsAsync(_connection, _database, cancellationToken).ConfigureAwait(false);
                if (hasLock)
                {
                    await BecomeLeaderAsync(_connection, dataDirectory, cancellationToken).ConfigureAwait(false);
                    return;
                }

                await HeartbeatTable.HeartbeatAsync(_connection, _instanceId, isLeader: false, _database.Status, cancellationToken).ConfigureAwait(false);
                lastHeartbeatAt = RealTime.Clock.GetTimestamp();
                if (isFollower)
                {
                    await HeartbeatTable.TerminateUnresponsiveLeaderAsync(_connection, LeaderHeartbeatTimeout, cancellationToken).ConfigureAwait(false);
                }
                else if (HasElapsed(started, InitialLockTimeout))
                {
                    var processes = await HeartbeatTable.ListAsync(_connection, cancellationToken).ConfigureAwait(false);
                    var leader = processes.FirstOrDefault(process => process.IsLeader);
                    ThrowIfNotClustered(leader);
                    onFollower(leader);
                    isFollower = true;
                }

                // Returns immediately when the leader releases the lock.
                if (await _connection.WaitAsync(HeartbeatInterval, cancellationToken).ConfigureAwait(false) && _database.Status.IsWarmingUp)
                {
                    await Task.Delay(WarmUpYieldDelay, RealTime.Clock, cancellationToken).ConfigureAwait(false);
                }
            }
            catch (Exception e) when (isFollower && PostgresConnection.IsOutage(e))
            {
                ReportFailure(e);
                lastOutageAt = RealTime.Clock.GetTimestamp();
                if (HasElapsed(lastHeartbeatAt, ClusterLimits.HeartbeatTimeout))
                {
                    // This process may be the only one that cannot reach the database. Leave the cluster so that its shards move to processes that can.
                    _database.Status.LeaderEntry = null;
                }

                await CloseAsync().ConfigureAwait(false);
                await Task.Delay(HeartbeatInterval, RealTime.Clock, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private void ThrowIfNotClustered(ProcessInfo? leader)
    {
        if (_database.Cluster is null)
        {
            throw new DatabaseException(
                $"Another process is already running this peer on {_database.Url}{DescribeProcess(leader)}. "
                    + "Stop that process, or start both with --cluster NAME to enable failover."
            );
        }
    }

    /// <summary>Begins a term and sends its first heartbeat. The connection must hold the leader lock.</summary>
    private async Task BecomeLeaderAsync(NpgsqlConnection connection, string dataDirectory, CancellationToken cancellationToken)
    {
        await JournalMigration.ThrowIfPendingElsewhereAsync(connection, _database.Url, dataDirectory, cancellationToken).ConfigureAwait(false);
        while (!await TryBeginTermAsync(connection, cancellationToken).ConfigureAwait(false))
        {
            await HeartbeatTable.TerminateStaleWritersAsync(connection, cancellationToken).ConfigureAwait(false);
        }

        await HeartbeatAsLeaderAsync(connection, cancellationToken).ConfigureAwait(false);
    }

    private async Task HeartbeatAsLeaderAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        var sentAt = RealTime.Clock.GetTimestamp();
        await HeartbeatTable.HeartbeatAsync(connection, _instanceId, isLeader: true, _database.Status, cancellationToken).ConfigureAwait(false);
        ReportLeadership(sentAt, CertainLeadership);
    }

    private void ReportLeadership(long checkedAt, TimeSpan period)
    {
        if (_database.Cluster is not null)
        {
            _database.Status.Availability.ReportLeadership(checkedAt, period);
        }
    }

    /// <summary>
    /// Waits for database writes in progress to finish, then begins a new election term. Returns false if a write does not finish in time, for example because
    /// the writing process hangs.
    /// </summary>
    private async Task<bool> TryBeginTermAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await using var wait = connection.Command($"SET LOCAL lock_timeout = '3s'; SELECT pg_advisory_xact_lock({PostgresSchema.FencingLockId})");
        try
        {
            await wait.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable)
        {
            return false;
        }

        Term = await PeerFencingTable.BeginTermAsync(connection, _database, cancellationToken).ConfigureAwait(false);
        SignedUntilMs = await HybridClockTable.BeginTermAsync(connection, _time, cancellationToken).ConfigureAwait(false);
        await using var removePreviousLeader = connection.Command("DELETE FROM hyperspace.processes WHERE is_active OR id = $1", _instanceId);
        await removePreviousLeader.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
        return true;
    }

    /// <summary>Sends heartbeats until this object is disposed or leadership is lost. Reacquires the leader lock after a connection failure.</summary>
    private async Task RunHeartbeatLoopAsync()
    {
        try
        {
            while (await WaitForNextHeartbeatAsync().ConfigureAwait(false))
            {
                if (!await RenewAsync().ConfigureAwait(false))
                {
                    _lost.TrySetResult();
                    return;
                }
            }
        }
        catch
        {
            // An unexpected exception, which DisposeAsync rethrows. Leadership is no longer monitored, so treat the lease as lost.
            _lost.TrySetResult();
            throw;
        }
    }

    /// <summary>Sends a heartbeat, or reconnects if the connection was lost. Returns false if another process has become the leader.</summary>
    private async Task<bool> RenewAsync()
    {
        try
        {
            if (_connection is not { } connection)
            {
                return await ReacquireAsync(_stop.Token).ConfigureAwait(false);
            }

            await HeartbeatAsLeaderAsync(connection, _stop.Token).ConfigureAwait(false);
            await HybridClockTable.HeartbeatAsync(connection, _time, _stop.Token).ConfigureAwait(false);
            if (_database.Status.OwnLeaderEntry is not null)
            {
                await HeartbeatTable.TerminateStalledFollowersAsync(connection, ClusterLimits.HeartbeatTimeout, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or DbException or InvalidOperationException || PostgresConnection.IsOutage(e))
        {
            ReportFailure(e);

            // The lock ends with the connection. A full disk also keeps every follower from beginning a term.
            var isDiskFull = e is PostgresException { SqlState: PostgresErrorCodes.DiskFull };
            ReportLeadership(RealTime.Clock.GetTimestamp(), isDiskFull ? CertainLeadership : TimeSpan.Zero);

            // The server can return any error during its own restart or failover. Use a new connection for the next heartbeat.
            await CloseAsync().ConfigureAwait(false);
        }

        return true;
    }

    // A full disk needs its operator, so its errors must not look like an outage that passes.
    private void ReportFailure(Exception e) =>
        _database.Status.Availability.Report(isDown: e is not PostgresException { SqlState: PostgresErrorCodes.DiskFull });

    /// <summary>Reconnects and tries to reacquire the lock. Returns false if another process has become the leader.</summary>
    private async Task<bool> ReacquireAsync(CancellationToken cancellationToken)
    {
        _connection = await PostgresConnection.OpenAsync(_connectionString, cancellationToken).ConfigureAwait(false);
        await using var readTerm = _connection.Command("SELECT term FROM hyperspace.peer");
        if ((long)(await readTerm.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))! != Term)
        {
            return false;
        }

        if (!await LeaderLockSql.TryAcquireAsync(_connection, cancellationToken).ConfigureAwait(false))
        {
            // Either the session of the broken connection or a new leader holds the lock. The next attempt checks the term again.
            await CloseAsync().ConfigureAwait(false);
        }

        return true;
    }

    private async Task<bool> WaitForNextHeartbeatAsync()
    {
        try
        {
            await Task.Delay(HeartbeatInterval, RealTime.Clock, _stop.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private async Task CloseAsync()
    {
        if (_connection is { } broken)
        {
            _connection = null;
            await broken.DisposeAsync().ConfigureAwait(false);
        }
    }

    private static bool HasElapsed(long since, TimeSpan span) => RealTime.Clock.GetElapsedTime(since) >= span;

    private static string DescribeProcess(ProcessInfo? process) =>
        process is null ? "" : string.Create(CultureInfo.InvariantCulture, $" (process {process.ProcessId} on {process.Host})");
}
