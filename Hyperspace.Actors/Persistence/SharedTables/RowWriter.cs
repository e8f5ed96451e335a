using System.Data.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Postgres;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>
/// Writes what is committed in the file of a <see cref="SharedStore"/> into the peer's database: at once when somebody waits for it, otherwise five times a
/// second. Each write is all that the file got up to one moment, so the database never has half of one of its transactions. Safe for concurrent use.
/// </summary>
internal sealed class RowWriter : IDisposable
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(200);

    // As long as a journal waits for a database that restarts.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    // Emptying the outbox takes the file's lock from the store.
    private static readonly TimeSpan TrimEvery = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PurgeEvery = TimeSpan.FromMinutes(10);

    // A database that has lost its last commits would get them again with the next change only.
    private static readonly TimeSpan CompareEvery = TimeSpan.FromSeconds(5);

    private readonly DatabaseUrl _url;
    private readonly string _name;
    private readonly RowTable _table;
    private readonly Replica _replica;
    private readonly Action<string> _warn;
    private readonly int _maxOutbox;
    private readonly string _capture;
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _wake = new(0);
    private Task _writing = Task.CompletedTask;
    private TaskCompletionSource? _next;
    private bool _isEnding;
    private volatile bool _hasLateRecords;

    // Null: all rows are to be written.
    private StorePosition? _position;
    private long _sent;
    private long _trimmed;
    private long _trimmedAt;
    private long _comparedAt = Environment.TickCount64;
    private long _purgedAt = Environment.TickCount64;
    private long? _failingSince;
    private string? _lastWarning;

    private RowWriter(DatabaseOptions database, string name, Replica replica, Action<string> warn, int maxOutbox) =>
        (_url, _name, _table, _replica, _warn, _maxOutbox, _capture) = (
            database.Url,
            name,
            new RowTable(database, name),
            replica,
            warn,
            maxOutbox,
            replica.CaptureStatements()
        );

    /// <summary>Makes the file equal to the store, or the store of the file where the database has none yet, and begins. It waits for the database.</summary>
    /// <exception cref="DatabaseException">The database is away, or another process runs the peer.</exception>
    /// <exception cref="SqliteException">The file can't be used.</exception>
    public static RowWriter Begin(
        DatabaseOptions database,
        SharedStore store,
        string dataDirectory,
        Action<string> warn,
        int maxOutbox = StoreLimits.OutboxEntries
    )
    {
        var writer = new RowWriter(database, store.FileName, Replica.Open(store, dataDirectory), warn, maxOutbox);
        try
        {
            writer.Patiently(() =>
            {
                writer._position = writer._table.TakeOver() is null ? null : writer._table.Read(writer._replica, () => { });
                writer.Send();
            });
            writer._failingSince = null;
            writer._replica.TryMoveNow(writer._position, writer._sent);
        }
        catch
        {
            writer.Dispose();
            throw;
        }

        writer._writing = Task.Factory.StartNew(writer.WriteAll, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        return writer;
    }

    /// <summary>Has the changes written that a connection to the file commits from now on. Each one that writes must come here first.</summary>
    public void Capture(SqliteConnection connection) => connection.Execute(_capture);

    /// <summary>Has the store commit what a process of an older version acknowledged and had not in its copy of the file.</summary>
    /// <exception cref="DbException">The database is away.</exception>
    public void ReplayLateRecords(Action<IReadOnlyList<byte[]>> commit)
    {
        if (_table.LateRecords() is { Count: > 0 } late)
        {
            commit(late);
            _hasLateRecords = true;
        }
    }

    /// <summary>Ends when the database has all that was committed in the file before this call.</summary>
    /// <exception cref="DatabaseException">It has not, or nobody knows. It gets it when it is back, unless this process ends before.</exception>
    public Task SaveAsync()
    {
        lock (_gate)
        {
            if (_isEnding)
            {
                return Task.FromException(new DatabaseException($"{_name} is closed, since the peer stops."));
            }

            if (_next is null)
            {
                _next = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                _wake.Release();
            }

            return _next.Task;
        }
    }

    /// <summary>Writes what is left, if the database is there.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            if (_isEnding)
            {
                return;
            }

            _isEnding = true;
            _wake.Release();
        }

        _writing.GetAwaiter().GetResult();
        _replica.Dispose();
        _wake.Dispose();
    }

    private void WriteAll()
    {
        for (var isLast = false; !isLast; )
        {
            _wake.Wait(Look);
            TaskCompletionSource? waiting;
            lock (_gate)
            {
                (waiting, _next, isLast) = (_next, null, _isEnding);
            }

            try
            {
                Patiently(Send);
                waiting?.SetResult();
            }
            catch (Exception e)
            {
                // Whatever it was: who waits is told, and the rows stay in the outbox for the next turn.
                waiting?.SetException(e as DatabaseException ?? new DatabaseException($"{_name} can't be written into {_url}: {e.Message}", e));
                Warn($"What {_name} got is not in the database yet, and is lost if this process ends before: {e.Message}");
            }

            try
            {
                Tidy(isLast);
            }
            catch (Exception e) when (PostgresConnection.IsOutage(e))
            {
                // The journals say that the database is away, and so does the next write.
            }
            catch (Exception e)
            {
                // Whatever it was, this thread must go on: others wait for it.
                Warn($"{_name} could not be compared with the database, or tidied; that is tried again: {e.Message}");
            }
        }
    }

    private void Send()
    {
        if (_position is not null && !_hasLateRecords && _replica.LastChanged <= _sent)
        {
            return;
        }

        var withLateRecords = _hasLateRecords;
        using (_replica.BeginRead())
        {
            var last = _replica.LastChanged;
            var written = _position is { } at ? _table.Write(at, _replica.ChangedAfter(_sent), withLateRecords) : null;
            if (withLateRecords && written is not null)
            {
                _hasLateRecords = false;
            }

            (_position, _sent) = (written ?? _table.Replace(_replica.All()), last);
        }

        (_failingSince, _lastWarning) = (null, null);
    }

    /// <summary>In short steps, since those wait meanwhile who are to be acknowledged.</summary>
    private void Tidy(bool isLast)
    {
        if (_failingSince is not null && _replica.OutboxLength > _maxOutbox)
        {
            _position = null;
            _replica.MoveNow(null);
        }

        if (_failingSince is null && _position is { } written && (isLast || IsPast(_comparedAt, CompareEvery)))
        {
            _comparedAt = Environment.TickCount64;
            if (!_table.HasPassed(written))
            {
                _position = null;
                Send();
            }
        }

        var isDue = (isLast || IsPast(_trimmedAt, TrimEvery)) && (_trimmed != _sent || _replica.Position != _position);
        if (isDue && _replica.TryMoveNow(_position, _sent))
        {
            (_trimmed, _trimmedAt) = (_sent, Environment.TickCount64);
        }

        if (!isLast && _failingSince is null && _position is { } at && IsPast(_purgedAt, PurgeEvery))
        {
            var due = _purgedAt;
            _purgedAt = Environment.TickCount64;
            _purgedAt = _table.Purge(at.Writer, StoreLimits.DeletionsKept) ? due : _purgedAt;
        }
    }

    /// <summary>Tries again while the database has been away for a moment only.</summary>
    private void Patiently(Action write)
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
                _failingSince ??= Environment.TickCount64;
                if (!PostgresConnection.IsOutage(e) || IsPast(_failingSince.Value, Patience) || Volatile.Read(ref _isEnding))
                {
                    throw PostgresConnection.Explain(_url, e);
                }
            }

            Thread.Sleep(Pause);
        }
    }

    /// <summary>Once, until something else is wrong or a write has succeeded.</summary>
    private void Warn(string warning)
    {
        if (warning != _lastWarning)
        {
            _lastWarning = warning;
            _warn(warning);
        }
    }

    private static bool IsPast(long since, TimeSpan span) => Environment.TickCount64 - since >= span.TotalMilliseconds;
}
