using System.Data.Common;
using System.Globalization;
using System.Text;
using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Cluster.Election;

/// <summary>
/// Leader election for the processes of a peer that share a database. The leader holds a PostgreSQL advisory lock, which is released when its connection
/// closes, and a term number that acts as a fencing token. The database accepts writes only from the current term, so a leader that has unknowingly lost the
/// lock cannot write alongside its successor.
/// </summary>
public sealed class DatabaseLease : IAsyncDisposable
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(500);

    // Allows time for the lock of a just-killed process to be released.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);

    // The leader sends a heartbeat twice a second unless it hangs.
    private static readonly TimeSpan LongestSilence = TimeSpan.FromSeconds(10);

    // After a database outage, the previous leader has this long to reacquire the lock.
    private static readonly TimeSpan Precedence = TimeSpan.FromSeconds(3);

    // A follower that is still warming up waits this long, so that a follower that is ready wins the election.
    private static readonly TimeSpan Courtesy = TimeSpan.FromMilliseconds(250);
    private readonly DatabaseOptions _database;
    private readonly string _text;
    private readonly TimeProvider _time;
    private readonly Guid _process = Guid.NewGuid();
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private NpgsqlConnection? _connection;
    private Task _keeping = Task.CompletedTask;

    private DatabaseLease(DatabaseOptions database, TimeProvider time) =>
        (_database, _time, _text) = (database, time, PostgresConnection.Text(database.Url, isPooled: false));

    /// <summary>The term in which this process is the leader.</summary>
    public long Term { get; private set; }

    /// <inheritdoc cref="DatabaseOptions.SignedUntilMs"/>
    public ulong SignedUntilMs { get; private set; }

    /// <summary>
    /// A task that completes when another process has become the leader, or when this process can no longer verify its leadership. The process must then stop.
    /// </summary>
    public Task Lost => _lost.Task;

    /// <summary>
    /// Creates the tables and waits to become the leader. In a cluster, waits indefinitely while another process is the leader. Then migrates any journal files
    /// in the data directory into the database.
    /// </summary>
    /// <param name="database">The database options.</param>
    /// <param name="dataDirectory">The directory that contains the peer's keys. Keys are created for a new peer.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="standingBy">Called once with the current leader when this process starts waiting as a follower.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="DatabaseException">
    /// The database is unusable or belongs to another peer, or another process is the leader and no cluster is configured.
    /// </exception>
    public static async Task<DatabaseLease> TakeAsync(
        DatabaseOptions database,
        string dataDirectory,
        TimeProvider time,
        Action<PeerMember?> standingBy,
        CancellationToken cancellationToken
    )
    {
        var lease = new DatabaseLease(database, time);
        try
        {
            var connection = await lease.ConnectAsync(cancellationToken).ConfigureAwait(false);
            await PostgresSchema.MakeAsync(connection, time, cancellationToken).ConfigureAwait(false);
            await PeerTable.EnrolAsync(connection, database, dataDirectory, time, cancellationToken).ConfigureAwait(false);
            await JournalMove.AnnounceAsync(connection, dataDirectory, cancellationToken).ConfigureAwait(false);
            await lease.WaitAsync(dataDirectory, standingBy, cancellationToken).ConfigureAwait(false);

            // Start the heartbeats before the migration, which can take long. Followers treat a leader without heartbeats as hung.
            lease._keeping = lease.KeepAsync();
            await JournalMove.RunAsync(database with { Term = lease.Term }, dataDirectory, cancellationToken).ConfigureAwait(false);
            PrivateFiles.Write(Path.Combine(dataDirectory, DatabaseOptions.MarkFile), Encoding.UTF8.GetBytes(database.Url.ToString()));
            return lease;
        }
        catch (Exception e)
        {
            await lease.DisposeAsync().ConfigureAwait(false);
            if (e is NpgsqlException)
            {
                throw PostgresConnection.Explain(database.Url, e);
            }

            throw;
        }
    }

    /// <summary>Releases the lease, so that another process can acquire it immediately.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        try
        {
            await _keeping.ConfigureAwait(false);
        }
        finally
        {
            await LeaveAsync().ConfigureAwait(false);
            _stop.Dispose();
        }
    }

    /// <summary>Opens this process's dedicated connection and subscribes it to lock release notifications.</summary>
    private async Task<NpgsqlConnection> ConnectAsync(CancellationToken cancellationToken)
    {
        _connection = await PostgresConnection.OpenAsync(_text, cancellationToken).ConfigureAwait(false);
        await PeerLock.ListenAsync(_connection, cancellationToken).ConfigureAwait(false);
        return _connection;
    }

    private async Task LeaveAsync()
    {
        if (_connection is { } connection)
        {
            try
            {
                await ProcessTable.LeaveAsync(connection, _process).ConfigureAwait(false);
                if (Term > 0)
                {
                    await PeerLock.ReleaseAsync(connection).ConfigureAwait(false);
                }
            }
            catch (Exception e) when (e is NpgsqlException or InvalidOperationException)
            {
                // Other processes remove the entry when it expires.
            }

            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task WaitAsync(string dataDirectory, Action<PeerMember?> standingBy, CancellationToken cancellationToken)
    {
        var (started, isTold, awayAt) = (Environment.TickCount64, false, (long?)null);
        var shownAt = started;
        while (true)
        {
            try
            {
                _connection ??= await ConnectAsync(cancellationToken).ConfigureAwait(false);
                var isMine =
                    (awayAt is null || IsPast(awayAt.Value, Precedence)) && await PeerLock.TryTakeAsync(_connection, cancellationToken).ConfigureAwait(false);
                await PeerTable.RequireReadableAsync(_connection, _database, cancellationToken).ConfigureAwait(false);
                if (isMine)
                {
                    await JournalMove.RequireHistoryAsync(_connection, _database.Url, dataDirectory, cancellationToken).ConfigureAwait(false);
                    while (!await TryBeginTermAsync(_connection, cancellationToken).ConfigureAwait(false))
                    {
                        await ProcessTable.EndWritersAsync(_connection, cancellationToken).ConfigureAwait(false);
                    }

                    await ProcessTable.ShowAsync(_connection, _process, isActive: true, _database.Status, cancellationToken).ConfigureAwait(false);
                    return;
                }

                await ProcessTable.ShowAsync(_connection, _process, isActive: false, _database.Status, cancellationToken).ConfigureAwait(false);
                shownAt = Environment.TickCount64;
                if (isTold)
                {
                    await ProcessTable.EndSilentAsync(_connection, LongestSilence, cancellationToken).ConfigureAwait(false);
                }

                if (!isTold && IsPast(started, Patience))
                {
                    var other = (await ProcessTable.ReadAsync(_connection, cancellationToken).ConfigureAwait(false)).FirstOrDefault(member => member.IsActive);
                    if (_database.Cluster is null)
                    {
                        throw new DatabaseException(
                            $"Another process is already running this peer on {_database.Url}{Place(other)}. "
                                + $"Stop that process, or start both with --cluster NAME to enable failover."
                        );
                    }

                    standingBy(other);
                    isTold = true;
                }

                // Returns immediately when the leader releases the lock.
                if (await _connection.WaitAsync(Look, cancellationToken).ConfigureAwait(false) && _database.Status.IsWarmingUp)
                {
                    await Task.Delay(Courtesy, cancellationToken).ConfigureAwait(false);
                }
            }
            catch (Exception e) when (isTold && PostgresConnection.IsOutage(e))
            {
                awayAt = Environment.TickCount64;
                if (IsPast(shownAt, ClusterLimits.Silence))
                {
                    // This process may be the only one that cannot reach the database. Leave the cluster so that its shards move to processes that can.
                    _database.Status.ActiveGateway = null;
                }

                await CloseAsync().ConfigureAwait(false);
                await Task.Delay(Look, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Waits for in-flight writes and begins a new term. Returns false if a write does not complete in time, for example because its process hangs.
    /// </summary>
    private async Task<bool> TryBeginTermAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await using var wait = connection.Command($"SET LOCAL lock_timeout = '3s'; SELECT pg_advisory_xact_lock({PostgresSchema.TermLock})");
        try
        {
            await wait.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable)
        {
            return false;
        }

        Term = await PeerTable.BeginTermAsync(connection, _database, cancellationToken).ConfigureAwait(false);
        SignedUntilMs = await ClockTable.TakeOverAsync(connection, _time, cancellationToken).ConfigureAwait(false);
        await using var former = connection.Command("DELETE FROM hyperspace.processes WHERE is_active OR id = $1", _process);
        await former.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
        return true;
    }

    /// <summary>Sends heartbeats until the lease is disposed or lost, and reacquires the lock after a connection failure.</summary>
    private async Task KeepAsync()
    {
        try
        {
            while (await PauseAsync().ConfigureAwait(false))
            {
                if (!await LookAsync().ConfigureAwait(false))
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
    private async Task<bool> LookAsync()
    {
        try
        {
            if (_connection is not { } connection)
            {
                return await TakeAgainAsync(_stop.Token).ConfigureAwait(false);
            }

            await ProcessTable.ShowAsync(connection, _process, isActive: true, _database.Status, _stop.Token).ConfigureAwait(false);
            await ClockTable.ShowAsync(connection, _time, _stop.Token).ConfigureAwait(false);
            if (_database.Status.Gateway is not null)
            {
                await ProcessTable.EndStalledMembersAsync(connection, ClusterLimits.Silence, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or DbException or InvalidOperationException || PostgresConnection.IsOutage(e))
        {
            // The server can return any error during its own restart or failover. Use a new connection for the next heartbeat.
            await CloseAsync().ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>Reconnects and tries to reacquire the lock. Returns false if another process has become the leader.</summary>
    private async Task<bool> TakeAgainAsync(CancellationToken cancellationToken)
    {
        _connection = await PostgresConnection.OpenAsync(_text, cancellationToken).ConfigureAwait(false);
        await using var look = _connection.Command("SELECT term FROM hyperspace.peer");
        if ((long)(await look.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))! != Term)
        {
            return false;
        }

        if (!await PeerLock.TryTakeAsync(_connection, cancellationToken).ConfigureAwait(false))
        {
            // Either the session of the broken connection or a new leader holds the lock. The next attempt checks the term again.
            await CloseAsync().ConfigureAwait(false);
        }

        return true;
    }

    private async Task<bool> PauseAsync()
    {
        try
        {
            await Task.Delay(Look, _stop.Token).ConfigureAwait(false);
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

    private static bool IsPast(long since, TimeSpan span) => Environment.TickCount64 - since >= span.TotalMilliseconds;

    private static string Place(PeerMember? member) =>
        member is null ? "" : string.Create(CultureInfo.InvariantCulture, $" (process {member.ProcessId} on {member.Host})");
}
