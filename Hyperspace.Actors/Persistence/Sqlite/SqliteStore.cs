using System.Collections.Concurrent;
using Hyperspace.Actors.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>
/// A SQLite file with a single writer that batches queued writes into one commit (group commit). A write's task completes when the write is committed. Readers
/// see committed data and are never blocked.
/// </summary>
/// <param name="open">Opens a connection to the file.</param>
/// <param name="isSynced">Whether each commit is flushed to disk.</param>
/// <param name="time">The time provider that measures commit durations, or null to use the system clock.</param>
internal sealed class SqliteStore(Func<SqliteStatements> open, bool isSynced = true, TimeProvider? time = null) : IDisposable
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

    // A log that is synced on every commit checkpoints quickly, so it needs no background checkpoints.
    private readonly SqliteCheckpoints? _checkpoints = isSynced ? null : new(open);

    // Guarded by its own monitor. A blocking collection spins before it sleeps, which took a thirteenth of a paid call's CPU time.
    private readonly Queue<Write> _queue = [];
    private readonly Lock _writing = new();
    private readonly TimeProvider _time = time ?? RealTime.Clock;

    // False before the first commit, because the disk's speed is still unknown.
    private volatile bool _wasLastCommitFast;
    private Thread? _writer;
    private SqliteStatements? _file;
    private bool _isDisposed;

    /// <summary>
    /// The eraser that removes residual data of deleted rows on request, or null if the file does not need one. The store disposes the eraser.
    /// </summary>
    public SqliteEraser? Eraser { get; init; }

    private bool IsSynced { get; } = isSynced;

    /// <summary>Executes statements atomically. If they fail, they are rolled back without affecting other writes.</summary>
    /// <param name="statements">The statements to execute. They usually run on another thread.</param>
    /// <param name="isOnlyWrite">Whether the caller has no other pending write that could share the commit.</param>
    public Task WriteAsync(Action<SqliteStatements> statements, bool isOnlyWrite = false)
    {
        var write = new Write(statements);
        lock (_queue)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);

            // Commit inline when possible, because waking the writer thread takes longer than an unsynced or fast commit.
            if (!isOnlyWrite || (IsSynced && !_wasLastCommitFast) || _queue.Count > 0 || !_writing.TryEnter())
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

    /// <summary>Executes a query on the thread pool. The task fails with <see cref="ObjectDisposedException"/> if the store is disposed first.</summary>
    public Task<T> ReadAsync<T>(Func<SqliteStatements, T> query) =>
        Task.Run(() =>
        {
            using var read = _reads.TryBegin() ?? throw new ObjectDisposedException(nameof(SqliteStore));
            var reader = _readers.TryTake(out var free) ? free : open();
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
        });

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
            _checkpoints?.Dispose();
            Eraser?.Dispose();
            _file?.Dispose();
        }

        while (_readers.TryTake(out var reader))
        {
            reader.Dispose();
        }
    }

    private Thread StartWriter()
    {
        var writer = new Thread(WriteAll) { IsBackground = true, Name = "journal" };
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

    private List<Write> TakeWrites()
    {
        var writes = new List<Write>();
        lock (_queue)
        {
            while (writes.Count < MaxWritesPerCommit && _queue.TryDequeue(out var next))
            {
                writes.Add(next);
            }
        }

        return writes;
    }

    private void Commit(List<Write> writes)
    {
        try
        {
            if (_file is null)
            {
                _file = open();
                if (_checkpoints is not null)
                {
                    _file.Scalar(SqliteCheckpoints.WriterPragma);
                }
            }

            var startedAt = _time.GetTimestamp();
            Commit(_file, writes);
            _wasLastCommitFast = _time.GetElapsedTime(startedAt) <= MaxInlineCommitDuration;
            writes.ForEach(write => write.Committed.TrySetResult());
            _checkpoints?.RecordCommit();
        }
        catch (Exception e)
        {
            // Discard the connection, so that the next commit starts without the failed transaction's state.
            _file?.Dispose();
            (_file, _wasLastCommitFast) = (null, false);
            writes.ForEach(write => write.Committed.TrySetException(e));
        }
    }

    private static void Commit(SqliteStatements file, List<Write> writes)
    {
        file.Execute("BEGIN IMMEDIATE");
        if (writes is [var only])
        {
            only.Statements(file);
        }
        else
        {
            writes.ForEach(write => RunInSavepoint(file, write));
        }

        file.Execute("COMMIT");
    }

    /// <summary>Runs a write in a savepoint, so that its failure does not affect the other writes in the transaction.</summary>
    private static void RunInSavepoint(SqliteStatements file, Write write)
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

    private sealed record Write(Action<SqliteStatements> Statements)
    {
        public TaskCompletionSource Committed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
