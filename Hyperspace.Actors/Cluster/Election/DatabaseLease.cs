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
/// The right to run a peer on its database. One process has it: it holds a lock of PostgreSQL, which ends with its connection, and the number of its term,
/// without which the database takes no write. So whoever lost the lock unawares can't write beside its successor.
/// </summary>
public sealed class DatabaseLease : IAsyncDisposable
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(500);

    // For the lock of a process that was killed a moment ago.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);

    // The process that runs the peer shows itself twice a second, unless it hangs.
    private static readonly TimeSpan LongestSilence = TimeSpan.FromSeconds(10);

    // After the database was away, who ran the peer has this long to go on.
    private static readonly TimeSpan Precedence = TimeSpan.FromSeconds(3);

    // Where another process is ready to go on at once, it should.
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

    /// <summary>The number of this process's term.</summary>
    public long Term { get; private set; }

    /// <inheritdoc cref="DatabaseOptions.SignedUntilMs"/>
    public ulong SignedUntilMs { get; private set; }

    /// <summary>Ends when another process runs the peer, or when this one can't tell: it must stop.</summary>
    public Task Lost => _lost.Task;

    /// <summary>
    /// Makes the tables, and waits for the lease: while another process has it, for ever in a cluster. The history of journal files in the data directory is
    /// taken over into the database.
    /// </summary>
    /// <param name="database">Where.</param>
    /// <param name="dataDirectory">Has the peer's keys, which are made for a new one.</param>
    /// <param name="time">The clock.</param>
    /// <param name="standingBy">Told once who runs the peer, before it waits for long.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="DatabaseException">It can't be used, or is another peer's, or another process runs the peer and there is no cluster.</exception>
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

            // The others take a process for hung that does not show itself, however long its history is.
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

    /// <summary>Gives the lease back; another process may have it at once.</summary>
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

    /// <summary>Opens the connection of this process, which hears when the lease is given back.</summary>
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
                // The entry is removed by others when it is old.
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
                            $"Another process runs this peer on {_database.Url}{Place(other)}. "
                                + "Stop it, or start both with --cluster NAME to have one take over from the other."
                        );
                    }

                    standingBy(other);
                    isTold = true;
                }

                // Ends at once when who runs the peer gives it back.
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
                    // Perhaps only this process can't reach it: as a member it would keep its shards from those that can.
                    _database.Status.ActiveGateway = null;
                }

                await CloseAsync().ConfigureAwait(false);
                await Task.Delay(Look, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Waits for writes under way; false when one of them does not end, as of a process that hangs.</summary>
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

    /// <summary>Shows that this process is there, and takes the lock again when the connection broke.</summary>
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
            // A defect, which DisposeAsync throws: nobody looks any more who runs the peer.
            _lost.TrySetResult();
            throw;
        }
    }

    /// <summary>False when another process has taken the peer over.</summary>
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
            // Whatever the server says while it restarts or another one takes its place: the next look is on a new connection.
            await CloseAsync().ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>Connects again; false when another process has taken the peer over.</summary>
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
            // What is left of the broken connection has it, or a successor, which the next look tells.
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
