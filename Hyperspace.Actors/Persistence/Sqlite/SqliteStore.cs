using System.Collections.Concurrent;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>
/// A SQLite file with one writer, whose waiting writes share a commit: a task ends when its write is committed. Readers see what was committed and wait for
/// nobody.
/// </summary>
/// <param name="open">Opens the file.</param>
/// <param name="isSynced">Whether a commit waits for the disk.</param>
/// <param name="time">Tells how long commits take; null: the system's.</param>
internal sealed class SqliteStore(Func<SqliteStatements> open, bool isSynced = true, TimeProvider? time = null) : IDisposable
{
    /// <summary>A commit that waits for the disk and takes longer would keep its caller's thread from other work.</summary>
    public static readonly TimeSpan QuickCommit = TimeSpan.FromMilliseconds(1);

    private const int MaxWritesPerCommit = 512;

    // Recoveries at the same time beyond these open a connection of their own.
    private const int KeptReaders = 2;
    private readonly ConcurrentBag<SqliteStatements> _readers = [];

    // A log that each commit puts on the disk is copied quickly.
    private readonly SqliteCheckpoints? _checkpoints = isSynced ? null : new(open);

    // Under its own monitor: a blocking collection spins before it sleeps, which took a thirteenth of a paid call's processor time.
    private readonly Queue<Write> _waiting = [];
    private readonly Lock _writing = new();
    private readonly TimeProvider _time = time ?? TimeProvider.System;

    // Of the last commit; before the first one nothing is known of the disk.
    private volatile bool _wasQuick;
    private Thread? _writer;
    private SqliteStatements? _file;
    private bool _isDisposed;

    private bool IsSynced { get; } = isSynced;

    /// <summary>Runs statements in a transaction. When they fail, they are undone, and nothing else is.</summary>
    /// <param name="statements">What to run; on another thread, as a rule.</param>
    /// <param name="isAlone">The caller knows of no other write that could share the commit.</param>
    public Task WriteAsync(Action<SqliteStatements> statements, bool isAlone = false)
    {
        var write = new Write(statements);
        lock (_waiting)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);

            // To wake the writer takes longer than a commit that waits for no disk, or for a quick one.
            if (!isAlone || (IsSynced && !_wasQuick) || _waiting.Count > 0 || !_writing.TryEnter())
            {
                _writer ??= StartWriter();
                _waiting.Enqueue(write);
                Monitor.Pulse(_waiting);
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

    /// <summary>Runs a query.</summary>
    public Task<T> ReadAsync<T>(Func<SqliteStatements, T> query) =>
        Task.Run(() =>
        {
            var reader = _readers.TryTake(out var free) ? free : open();
            try
            {
                var found = query(reader);
                if (_readers.Count < KeptReaders)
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

    /// <summary>Waits until all is committed, and closes the file.</summary>
    public void Dispose()
    {
        lock (_waiting)
        {
            _isDisposed = true;
            Monitor.Pulse(_waiting);
        }

        _writer?.Join();
        lock (_writing)
        {
            _checkpoints?.Dispose();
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
            // Taken under this lock, so that no write that is alone overtakes them.
            lock (_writing)
            {
                Commit(TakeWrites());
            }
        }
    }

    /// <summary>False when none will come any more.</summary>
    private bool WaitForWrites()
    {
        lock (_waiting)
        {
            while (_waiting.Count == 0 && !_isDisposed)
            {
                Monitor.Wait(_waiting);
            }

            return _waiting.Count > 0;
        }
    }

    private List<Write> TakeWrites()
    {
        var writes = new List<Write>();
        lock (_waiting)
        {
            while (writes.Count < MaxWritesPerCommit && _waiting.TryDequeue(out var next))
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
                    _file.Scalar(SqliteCheckpoints.OfWriter);
                }
            }

            var began = _time.GetTimestamp();
            Commit(_file, writes);
            _wasQuick = _time.GetElapsedTime(began) <= QuickCommit;
            writes.ForEach(write => write.Committed.TrySetResult());
            _checkpoints?.Committed();
        }
        catch (Exception e)
        {
            // Whatever the transaction was about to do, a new connection knows nothing of it.
            _file?.Dispose();
            (_file, _wasQuick) = (null, false);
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
            writes.ForEach(write => RunApart(file, write));
        }

        file.Execute("COMMIT");
    }

    /// <summary>Runs a write so that its failure leaves the others of its transaction alone.</summary>
    private static void RunApart(SqliteStatements file, Write write)
    {
        file.Execute("SAVEPOINT one");
        try
        {
            write.Statements(file);
        }
        catch (Exception e)
        {
            // Fails when SQLite has given up the whole transaction; then all writes fail.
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
