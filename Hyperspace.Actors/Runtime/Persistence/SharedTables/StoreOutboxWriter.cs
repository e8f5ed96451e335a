using System.Data.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.SharedTables;

/// <summary>
/// Copies changes from the local SQLite file of a <see cref="SharedStore"/> to PostgreSQL. Changes are written immediately if a caller is waiting, and
/// otherwise five times a second. Each batch is read from a consistent snapshot of the file, so PostgreSQL never receives only part of a local transaction.
/// This type is thread-safe.
/// </summary>
internal sealed class StoreOutboxWriter : IDatabaseMirror
{
    private static readonly TimeSpan FlushInterval = TimeSpan.FromMilliseconds(200);

    // The same time that the journal waits for a restarting database.
    private static readonly TimeSpan OutageTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    // Trimming the outbox blocks the store's own writes to the file, so it is done infrequently.
    private static readonly TimeSpan TrimInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PurgeInterval = TimeSpan.FromMinutes(10);

    // Without this check, a database that lost its latest commits would not get them again until the next change.
    private static readonly TimeSpan CompareInterval = TimeSpan.FromSeconds(5);

    private readonly DatabaseUrl _url;
    private readonly string _name;
    private readonly StoreRowTable _table;
    private readonly StoreMirror _mirror;
    private readonly Action<string> _warn;
    private readonly int _maxOutbox;
    private readonly string _captureSql;
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _wake = new(0);
    private Task _writing = Task.CompletedTask;
    private TaskCompletionSource? _nextFlush;
    private bool _isStopping;

    // Null if all rows must be rewritten.
    private StorePosition? _position;
    private long _sent;
    private long _trimmed;
    private long _trimmedAt;
    private long _comparedAt = RealTime.Clock.GetTimestamp();
    private long _purgedAt = RealTime.Clock.GetTimestamp();
    private long? _failingSince;
    private string? _lastWarning;

    private StoreOutboxWriter(DatabaseOptions database, string name, StoreMirror mirror, Action<string> warn, int maxOutbox)
    {
        _url = database.Url;
        _name = name;
        _table = new StoreRowTable(database, name);
        _mirror = mirror;
        _warn = warn;
        _maxOutbox = maxOutbox;
        _captureSql = mirror.GetCaptureSql();
    }

    /// <summary>
    /// Updates the store's local copy from PostgreSQL and starts the writer. If the store is not in PostgreSQL yet, the local copy is uploaded instead. This
    /// method blocks while it accesses PostgreSQL.
    /// </summary>
    /// <exception cref="DatabaseException">The database is unavailable, or another process is the leader.</exception>
    /// <exception cref="SqliteException">The mirror file cannot be used.</exception>
    public static StoreOutboxWriter Start(
        DatabaseOptions database,
        SharedStore store,
        string dataDirectory,
        Action<string> warn,
        int maxOutbox = StoreLimits.MaxOutboxEntries
    )
    {
        var writer = new StoreOutboxWriter(database, store.FileName, StoreMirror.Open(store, dataDirectory), warn, maxOutbox);
        try
        {
            writer.RunWithRetry(() =>
            {
                var isInDatabase = writer._table.BecomeWriter() is not null;
                writer._position = isInDatabase ? writer._table.SyncMirror(writer._mirror, () => { }) : null;
                writer.Send();
            });
            writer._failingSince = null;
            writer._mirror.TryCommitPosition(writer._position, writer._sent);
        }
        catch
        {
            writer.Dispose();
            throw;
        }

        writer._writing = Task.Factory.StartNew(writer.WriteAll, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        return writer;
    }

    /// <summary>
    /// Starts tracking the changes that a connection commits to the local SQLite file, so that they are copied to PostgreSQL. Call this method on every
    /// connection before the connection writes.
    /// </summary>
    public void CaptureChanges(SqliteConnection connection) => connection.Execute(_captureSql);

    /// <summary>Returns a task that completes when all local changes committed before this call have been written to PostgreSQL.</summary>
    /// <exception cref="DatabaseException">
    /// The write failed or its outcome is unknown. The changes are written again when the database is available, unless this process stops first.
    /// </exception>
    public Task FlushAsync()
    {
        lock (_gate)
        {
            if (_isStopping)
            {
                return Task.FromException(new DatabaseException($"{_name} is closed because the peer is stopping."));
            }

            if (_nextFlush is null)
            {
                _nextFlush = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                _wake.Release();
            }

            return _nextFlush.Task;
        }
    }

    /// <summary>Flushes the remaining changes if the database is available, and stops the writer.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            if (_isStopping)
            {
                return;
            }

            _isStopping = true;
            _wake.Release();
        }

        _writing.GetAwaiter().GetResult();
        _mirror.Dispose();
        _wake.Dispose();
    }

    private void WriteAll()
    {
        var isLast = false;
        while (!isLast)
        {
            _wake.Wait(FlushInterval);
            TaskCompletionSource? waiting;
            lock (_gate)
            {
                waiting = _nextFlush;
                _nextFlush = null;
                isLast = _isStopping;
            }

            try
            {
                RunWithRetry(Send);
                waiting?.SetResult();
            }
            catch (Exception e)
            {
                // On any failure, notify the waiting callers and leave the rows in the outbox for the next attempt.
                waiting?.SetException(e as DatabaseException ?? new DatabaseException($"Failed to write {_name} to {_url}: {e.Message}", e));
                WarnOnce($"Changes to {_name} are not in the database yet and will be lost if this process stops before they are written: {e.Message}");
            }

            try
            {
                RunMaintenance(isLast);
            }
            catch (Exception e) when (PostgresConnection.IsOutage(e))
            {
                // The journals already report the outage, and so will the next write.
            }
            catch (Exception e)
            {
                // This thread must survive any failure, because callers are waiting for it.
                WarnOnce($"Failed to run maintenance on {_name} (cleanup, or verification against the database); retrying later: {e.Message}");
            }
        }
    }

    private void Send()
    {
        if (_position is not null && _mirror.LastOutboxEntry <= _sent)
        {
            return;
        }

        using (_mirror.BeginRead())
        {
            var last = _mirror.LastOutboxEntry;
            var written = _position is { } at ? _table.Write(at, _mirror.ReadChangesAfter(_sent)) : null;
            _position = written ?? _table.Replace(_mirror.ReadAllRows());
            _sent = last;
        }

        _failingSince = null;
        _lastWarning = null;
    }

    /// <summary>
    /// Checks that PostgreSQL still contains the last write. Also removes sent changes from the outbox, and purges old tombstones of deleted rows. The work is
    /// done in small steps, because it delays any caller that is waiting for a write.
    /// </summary>
    private void RunMaintenance(bool isLast)
    {
        if (_failingSince is not null && _mirror.OutboxLength > _maxOutbox)
        {
            _position = null;
            _mirror.CommitPosition(null);
        }

        if (_failingSince is null && _position is { } written && (isLast || HasElapsed(_comparedAt, CompareInterval)))
        {
            _comparedAt = RealTime.Clock.GetTimestamp();
            if (!_table.IsInHistory(written))
            {
                _position = null;
                Send();
            }
        }

        var isDue = (isLast || HasElapsed(_trimmedAt, TrimInterval)) && (_trimmed != _sent || _mirror.Position != _position);
        if (isDue && _mirror.TryCommitPosition(_position, _sent))
        {
            _trimmed = _sent;
            _trimmedAt = RealTime.Clock.GetTimestamp();
        }

        if (!isLast)
        {
            PurgeTombstonesIfDue();
        }
    }

    private void PurgeTombstonesIfDue()
    {
        if (_failingSince is null && _position is { } at && HasElapsed(_purgedAt, PurgeInterval))
        {
            var due = _purgedAt;
            _purgedAt = RealTime.Clock.GetTimestamp();
            if (_table.Purge(at.Writer, StoreLimits.TombstoneRetention))
            {
                _purgedAt = due;
            }
        }
    }

    /// <summary>Runs a write and retries it during a short database outage.</summary>
    private void RunWithRetry(Action write)
    {
        while (true)
        {
            try
            {
                write();
                return;
            }
            catch (Exception e) when (e is not SqliteException && (e is DbException || PostgresConnection.IsOutage(e)))
            {
                _failingSince ??= RealTime.Clock.GetTimestamp();
                if (!PostgresConnection.IsOutage(e) || HasElapsed(_failingSince.Value, OutageTimeout) || Volatile.Read(ref _isStopping))
                {
                    throw PostgresConnection.ToDatabaseException(_url, e);
                }
            }

            RealTime.Sleep(RetryDelay);
        }
    }

    /// <summary>Logs a warning. The same warning is not logged again until a different warning occurs or a write succeeds.</summary>
    private void WarnOnce(string warning)
    {
        if (warning != _lastWarning)
        {
            _lastWarning = warning;
            _warn(warning);
        }
    }

    private static bool HasElapsed(long since, TimeSpan span) => RealTime.Clock.GetElapsedTime(since) >= span;
}
