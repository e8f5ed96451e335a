using System.Collections.Concurrent;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>Copies the changes of a <see cref="SqliteDatabase"/> to PostgreSQL.</summary>
internal interface IDatabaseMirror : IDisposable
{
    /// <summary>Starts tracking the changes that a connection commits.</summary>
    void CaptureChanges(SqliteConnection connection);

    /// <summary>Waits until PostgreSQL has all changes that were committed before this call.</summary>
    Task FlushAsync();
}

/// <summary>
/// A store's SQLite file, which is opened on first use. A single writer batches queued writes into one commit (group commit). Readers see committed data and
/// are never blocked. Deleted rows are overwritten. Damaged files and other versions are handled before the peer starts. This type is thread-safe.
/// </summary>
/// <param name="path">The path of the file, or <see cref="SqliteFile.InMemory"/>.</param>
/// <param name="schema">The SQL that sets a connection's pragmas and creates any missing tables.</param>
/// <param name="time">The time provider that measures commit durations, or null to use the system clock.</param>
internal sealed class SqliteDatabase(string path, string schema, TimeProvider? time = null) : IDisposable
{
    /// <summary>
    /// The maximum commit duration, including the flush to disk, at which later commits still run inline on the caller's thread. Slower commits would block
    /// that thread for too long.
    /// </summary>
    public static readonly TimeSpan MaxInlineCommitDuration = TimeSpan.FromMilliseconds(1);

    private const int MaxWritesPerCommit = 512;

    // Concurrent recoveries beyond this number open temporary connections.
    private const int MaxPooledReaders = 2;
    private readonly ConcurrentBag<SqliteStatements> _readers = [];
    private readonly InFlightCalls _reads = new();
    private readonly SqliteCheckpoints _checkpoints = new(path);
    private readonly SqliteEraser _eraser = new(path);

    // Guarded by its own monitor. A blocking collection spins before it sleeps, which took a thirteenth of a paid call's CPU time.
    private readonly Queue<PendingWrite> _queue = [];
    private readonly Lock _writing = new();
    private readonly TimeProvider _time = time ?? RealTime.Clock;

    // False before the first commit, because the disk's speed is still unknown.
    private volatile bool _wasLastCommitFast;
    private Thread? _writer;
    private SqliteStatements? _file;
    private SqliteLogSync? _logSync;
    private IDatabaseMirror? _mirror;
    private volatile bool _wasOpened;
    private bool _erasesAfterCommit;
    private bool _syncsAfterCommit;
    private bool _isDisposed;
    private bool _isClosed;

    /// <summary>Whether each commit is flushed to disk. If false, a power failure may lose the commits since <see cref="SyncAsync"/>.</summary>
    public bool IsSynced { get; init; }

    /// <summary>The size above which the write-ahead log is emptied when no write is pending, in bytes, or 0 for no limit.</summary>
    public long MaxIdleLogBytes { get; init; }

    /// <summary>Creates the writer that copies the rows to PostgreSQL, or null to use only the file.</summary>
    public Func<IDatabaseMirror>? CreateMirror { get; init; }

    /// <summary>The writing connection, for an owner that runs its own transactions, one at a time, instead of calling the write methods.</summary>
    public SqliteStatements Writer
    {
        get
        {
            lock (_writing)
            {
                ObjectDisposedException.ThrowIf(_isClosed, this);
                return _file ??= OpenWriter();
            }
        }
    }

    /// <summary>Executes statements in a transaction of their own, on the caller's thread. Does not wait for PostgreSQL.</summary>
    public void Write(Action<SqliteStatements> statements)
    {
        lock (_writing)
        {
            Transact(statements);

            // A store without queued writes keeps the checkpoints that its schema sets.
            if (_checkpoints.HasStarted)
            {
                _checkpoints.RecordCommit(Writer.Connection);
            }
        }
    }

    /// <inheritdoc cref="Write"/>
    public T Write<T>(Func<SqliteStatements, T> statements)
    {
        T result = default!;
        Write(file =>
        {
            result = statements(file);
        });
        return result;
    }

    /// <summary>Executes statements like <see cref="WriteAsync"/>, and returns their result.</summary>
    public async Task<T> WriteAsync<T>(Func<SqliteStatements, T> statements)
    {
        T result = default!;
        await WriteAsync(file => result = statements(file), isOnlyWrite: false).ConfigureAwait(false);
        return result;
    }

    /// <summary>Executes statements atomically, and waits until they are committed and mirrored. A failure does not affect other writes.</summary>
    /// <param name="statements">The statements to execute. They usually run on another thread.</param>
    /// <param name="isOnlyWrite">Whether the caller has no other pending write that could share the commit.</param>
    public Task WriteAsync(Action<SqliteStatements> statements, bool isOnlyWrite = false)
    {
        var committed = CommitAsync(statements, isOnlyWrite);
        return CreateMirror is null ? committed : MirrorAsync();

        async Task MirrorAsync()
        {
            await committed.ConfigureAwait(false);
            await FlushAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Executes statements like <see cref="WriteAsync"/>, but does not wait for PostgreSQL, which receives them with the next batch.</summary>
    public Task WriteLocallyAsync(Action<SqliteStatements> statements) => CommitAsync(statements, isOnlyWrite: false);

    /// <inheritdoc cref="SqliteLogSync.SyncAsync"/>
    public Task SyncAsync() => _logSync?.SyncAsync() ?? Task.CompletedTask;

    /// <summary>Flushes the current write to disk before it completes. Call this method inside a write.</summary>
    public void SyncAfterCommit() => _syncsAfterCommit = true;

    /// <inheritdoc cref="IDatabaseMirror.FlushAsync"/>
    public Task FlushAsync() => _mirror?.FlushAsync() ?? Task.CompletedTask;

    /// <summary>Executes a query on the thread pool. The task fails with <see cref="ObjectDisposedException"/> if the store is disposed first.</summary>
    public Task<T> ReadAsync<T>(Func<SqliteStatements, T> query) => Task.Run(() => Read(query));

    /// <summary>Executes a query on the caller's thread.</summary>
    public T Read<T>(Func<SqliteStatements, T> query)
    {
        using var read = _reads.TryBegin() ?? throw new ObjectDisposedException(nameof(SqliteDatabase));
        if (path == SqliteFile.InMemory)
        {
            lock (_writing)
            {
                return query(Writer);
            }
        }

        // The writer creates the tables and loads their rows from PostgreSQL.
        if (!_wasOpened)
        {
            _ = Writer;
        }

        var reader = _readers.TryTake(out var free) ? free : Open();
        try
        {
            var found = query(reader);
            if (_readers.Count < MaxPooledReaders)
            {
                _readers.Add(reader);
                reader = null;
            }

            return found;
        }
        finally
        {
            reader?.Dispose();
        }
    }

    /// <summary>Removes the traces of deleted rows in the background. If called inside a write, also empties the log before that write completes.</summary>
    public void Erase()
    {
        if (_writing.IsHeldByCurrentThread)
        {
            _erasesAfterCommit = true;
            SyncAfterCommit();
            Writer.Connection.Execute(SqliteEraser.MarkPending);
        }
        else
        {
            _eraser.Request();
        }
    }

    /// <summary>Waits for running reads and all queued writes to complete, and closes the file.</summary>
    public void Dispose()
    {
        // A read that outlived the store would reopen the file after the peer has released its data directory.
        _reads.StopAsync(Timeout.InfiniteTimeSpan, _time).GetAwaiter().GetResult();
        lock (_queue)
        {
            _isDisposed = true;
            Monitor.Pulse(_queue);
        }

        _writer?.Join();
        lock (_writing)
        {
            if (_isClosed)
            {
                return;
            }

            _isClosed = true;
            _checkpoints.Dispose();
            _mirror?.Dispose();
            _eraser.Dispose();
            _file?.Dispose();
        }

        while (_readers.TryTake(out var reader))
        {
            reader.Dispose();
        }
    }

    private SqliteStatements Open() => new(SqliteFile.Open(path, $"PRAGMA secure_delete=ON; PRAGMA synchronous={(IsSynced ? "FULL" : "NORMAL")}; {schema}"));

    private void WithReader(Action<SqliteConnection> action) =>
        Read(file =>
        {
            action(file.Connection);
            return true;
        });

    private SqliteStatements OpenWriter()
    {
        _mirror ??= CreateMirror?.Invoke();
        _logSync ??= new(WithReader, _time);
        var file = Open();
        _mirror?.CaptureChanges(file.Connection);

        // SqliteEraser.MarkPending sets this header field, so that an interrupted erasure resumes.
        if (file.Scalar("PRAGMA application_id") is not 0L)
        {
            _eraser.Request();
        }

        _wasOpened = true;
        return file;
    }

    private Task CommitAsync(Action<SqliteStatements> statements, bool isOnlyWrite)
    {
        var write = new PendingWrite(statements);
        lock (_queue)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);

            // Commit inline when possible, because waking the writer thread takes longer than an unsynced or fast commit.
            var canCommitInline = isOnlyWrite && (!IsSynced || _wasLastCommitFast) && _queue.Count == 0;
            if (!canCommitInline || !_writing.TryEnter())
            {
                _writer ??= StartWriter();
                DiskWork.Begin();
                _queue.Enqueue(write);
                Monitor.Pulse(_queue);
                return write.Committed.Task;
            }
        }

        try
        {
            Commit([write]);
        }
        finally
        {
            _writing.Exit();
        }

        return write.Committed.Task;
    }

    private Thread StartWriter()
    {
        var writer = new Thread(WriteAll) { IsBackground = true, Name = Path.GetFileName(path) };
        writer.UnsafeStart();
        return writer;
    }

    private void WriteAll()
    {
        while (WaitForWrites())
        {
            // Dequeue under the lock, so that an inline write cannot overtake the queued writes.
            lock (_writing)
            {
                var writes = TakeWrites();
                Commit(writes);
                DiskWork.End(writes.Count);
            }
        }
    }

    /// <summary>Blocks until a write is queued. Returns false if the store is disposed and the queue is empty.</summary>
    private bool WaitForWrites()
    {
        lock (_queue)
        {
            while (_queue.Count == 0 && !_isDisposed)
            {
                Monitor.Wait(_queue);
            }

            return _queue.Count > 0;
        }
    }

    private List<PendingWrite> TakeWrites()
    {
        var writes = new List<PendingWrite>();
        lock (_queue)
        {
            while (writes.Count < MaxWritesPerCommit && _queue.TryDequeue(out var next))
            {
                writes.Add(next);
            }
        }

        return writes;
    }

    private void Commit(List<PendingWrite> writes)
    {
        try
        {
            var startedAt = _time.GetTimestamp();
            Transact(writes is [var only] ? only.Statements : file => writes.ForEach(write => RunInSavepoint(file, write)));
            _wasLastCommitFast = _time.GetElapsedTime(startedAt) <= MaxInlineCommitDuration;
            writes.ForEach(write => write.Committed.TrySetResult());

            // A log that is synced on every commit checkpoints quickly, so it needs no background checkpoints.
            if (!IsSynced)
            {
                _checkpoints.RecordCommit(Writer.Connection);
            }
        }
        catch (Exception e)
        {
            _wasLastCommitFast = false;
            writes.ForEach(write => write.Committed.TrySetException(e));
        }
    }

    private void Transact(Action<SqliteStatements> statements)
    {
        var file = Writer;
        try
        {
            file.Execute("BEGIN IMMEDIATE");
            statements(file);
            file.Execute("COMMIT");
        }
        catch when (path == SqliteFile.InMemory)
        {
            file.Execute("ROLLBACK");
            throw;
        }
        catch
        {
            // Discard the connection, so that the next commit starts without the failed transaction's state.
            _file = null;
            file.Dispose();
            throw;
        }

        _logSync!.RecordCommit();
        if (_syncsAfterCommit && !IsSynced)
        {
            _syncsAfterCommit = false;
            SqliteLogSync.Flush(file.Connection);
        }

        if (_erasesAfterCommit)
        {
            _eraser.Request();
        }

        if ((_erasesAfterCommit || MaxIdleLogBytes > 0) && _queue.Count == 0)
        {
            file.Connection.TruncateLog(_erasesAfterCommit ? 0 : MaxIdleLogBytes);
        }

        _erasesAfterCommit = false;
    }

    /// <summary>Runs a write in a savepoint, so that its failure does not affect the other writes in the transaction.</summary>
    private static void RunInSavepoint(SqliteStatements file, PendingWrite write)
    {
        file.Execute("SAVEPOINT one");
        try
        {
            write.Statements(file);
        }
        catch (Exception e)
        {
            // This throws if SQLite has rolled back the whole transaction, in which case all writes fail.
            file.Execute("ROLLBACK TO one");
            write.Committed.SetException(e);
        }

        file.Execute("RELEASE one");
    }

    private sealed record PendingWrite(Action<SqliteStatements> Statements)
    {
        public TaskCompletionSource Committed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
