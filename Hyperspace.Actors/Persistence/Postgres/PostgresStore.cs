using System.Threading.Channels;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>A write statement with positional parameters ($1, $2, …).</summary>
/// <param name="Sql">The SQL for the first attempt.</param>
/// <param name="RetrySql">The SQL for retries, which has no effect if an earlier attempt was committed.</param>
/// <param name="Parameters">The parameter values.</param>
internal sealed record PostgresWrite(string Sql, string RetrySql, IReadOnlyList<object> Parameters)
{
    /// <summary>Creates a write from an idempotent SQL statement. Because the statement is idempotent, a retry uses it unchanged.</summary>
    public PostgresWrite(string sql, params IReadOnlyList<object> parameters)
        : this(sql, sql, parameters) { }
}

/// <summary>
/// Writes to a PostgreSQL journal on behalf of one process, and batches queued writes into one commit. During a short outage, such as a database restart,
/// writes are retried. A retry never duplicates a write that was already committed.
/// </summary>
/// <param name="connectionString">The connection string from <see cref="PostgresConnection.BuildConnectionString"/>.</param>
/// <param name="term">This process's term, from <see cref="DatabaseOptions.Term"/>.</param>
/// <param name="journal">The journal's plugin id from <see cref="Journals"/>.</param>
internal sealed class PostgresStore(string connectionString, long term, string journal) : IDisposable
{
    private const int MaxWritesPerCommit = 256;

    // Short enough for the failure to arrive before the caller times out.
    private static readonly TimeSpan OutageTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);
    private readonly Channel<Write> _queue = Channel.CreateUnbounded<Write>(new UnboundedChannelOptions { SingleReader = true });
    private readonly Lock _starting = new();
    private Task? _writer;
    private long? _outageStartedAt;

    /// <summary>The plugin id of the journal that this store writes.</summary>
    public string Journal => journal;

    /// <summary>Executes statements atomically. If they fail, they are rolled back without affecting other writes.</summary>
    public Task WriteAsync(IReadOnlyList<PostgresWrite> statements)
    {
        lock (_starting)
        {
            _writer ??= Task.Run(WriteAllAsync);
        }

        var write = new Write(statements);
        return _queue.Writer.TryWrite(write) ? write.Committed.Task : Task.FromException(new ObjectDisposedException(nameof(PostgresStore)));
    }

    /// <summary>Executes a query. The delegate may be called again after a database outage.</summary>
    public async Task<T> ReadAsync<T>(Func<NpgsqlConnection, Task<T>> query)
    {
        var started = Environment.TickCount64;
        while (true)
        {
            try
            {
                await using var connection = await PostgresConnection.OpenAsync(connectionString).ConfigureAwait(false);
                return await query(connection).ConfigureAwait(false);
            }
            catch (Exception e) when (PostgresConnection.IsOutage(e) && IsWithinOutageTimeout(started))
            {
                await Task.Delay(RetryDelay).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Waits for all queued writes to complete.</summary>
    public void Dispose()
    {
        _queue.Writer.TryComplete();
        _writer?.Wait();
    }

    private static bool IsWithinOutageTimeout(long since) => Environment.TickCount64 - since < OutageTimeout.TotalMilliseconds;

    private async Task WriteAllAsync()
    {
        var writes = new List<Write>();
        while (await _queue.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            while (writes.Count < MaxWritesPerCommit && _queue.Reader.TryRead(out var next))
            {
                writes.Add(next);
            }

            await WriteAsync(writes).ConfigureAwait(false);
            writes.Clear();
        }
    }

    private async Task WriteAsync(IReadOnlyList<Write> writes)
    {
        try
        {
            await CommitWithRetryAsync(writes).ConfigureAwait(false);
            foreach (var write in writes)
            {
                write.Committed.SetResult();
            }
        }
        catch (PostgresException e) when (writes.Count > 1 && e.SqlState != PostgresSchema.FencedErrorCode && !PostgresConnection.IsOutage(e))
        {
            // One write caused the failure. Retry each write separately so that the rest succeed.
            foreach (var write in writes)
            {
                await WriteAsync([write]).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            foreach (var write in writes)
            {
                write.Committed.SetException(e);
            }
        }
    }

    private async Task CommitWithRetryAsync(IReadOnlyList<Write> writes)
    {
        while (true)
        {
            try
            {
                await CommitAsync(writes).ConfigureAwait(false);
                _outageStartedAt = null;
                return;
            }
            catch (Exception e) when (PostgresConnection.IsOutage(e))
            {
                foreach (var write in writes)
                {
                    write.MayBeCommitted = true;
                }

                _outageStartedAt ??= Environment.TickCount64;
                if (!IsWithinOutageTimeout(_outageStartedAt.Value))
                {
                    throw;
                }
            }

            await Task.Delay(RetryDelay).ConfigureAwait(false);
        }
    }

    private async Task CommitAsync(IReadOnlyList<Write> writes)
    {
        await using var connection = await PostgresConnection.OpenAsync(connectionString).ConfigureAwait(false);

        // A batch runs in an implicit transaction.
        await using var batch = connection.CreateBatch();

        // After a failure, take the lock exclusively to wait for any of this peer's writes that the server is still executing.
        Add(batch, "SELECT hyperspace.hold_term($1, $2)", [term, _outageStartedAt is not null]);
        foreach (var write in writes)
        {
            foreach (var statement in write.Statements)
            {
                Add(batch, write.MayBeCommitted ? statement.RetrySql : statement.Sql, statement.Parameters);
            }
        }

        await batch.ExecuteNonQueryAsync().ConfigureAwait(false);
    }

    private static void Add(NpgsqlBatch batch, string sql, IReadOnlyList<object> parameters)
    {
        var command = new NpgsqlBatchCommand(sql);
        foreach (var value in parameters)
        {
            command.Parameters.Add(new NpgsqlParameter { Value = value });
        }

        batch.BatchCommands.Add(command);
    }

    private sealed record Write(IReadOnlyList<PostgresWrite> Statements)
    {
        /// <summary>Whether an earlier attempt at this write may have been committed, even though no confirmation arrived from the server.</summary>
        public bool MayBeCommitted { get; set; }

        public TaskCompletionSource Committed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
