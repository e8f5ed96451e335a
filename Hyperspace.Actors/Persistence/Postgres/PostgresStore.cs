using System.Threading.Channels;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>A write statement with positional parameters ($1, $2, …).</summary>
/// <param name="Sql">The SQL for the first attempt.</param>
/// <param name="Again">The SQL for retries, which has no effect if an earlier attempt was committed.</param>
/// <param name="Parameters">The parameter values.</param>
internal sealed record PostgresWrite(string Sql, string Again, IReadOnlyList<object> Parameters)
{
    /// <summary>Creates a write whose statement is already idempotent.</summary>
    public PostgresWrite(string sql, params IReadOnlyList<object> parameters)
        : this(sql, sql, parameters) { }
}

/// <summary>
/// A process's writer for a PostgreSQL journal, which batches queued writes into one commit. During a short outage, such as a database restart, writes are
/// retried without duplicating those that may already have been committed.
/// </summary>
/// <param name="connection">The connection string from <see cref="PostgresConnection.Text"/>.</param>
/// <param name="term">This process's term, from <see cref="DatabaseOptions.Term"/>.</param>
/// <param name="journal">The journal's plugin id from <see cref="Journals"/>.</param>
internal sealed class PostgresStore(string connection, long term, string journal) : IDisposable
{
    private const int MaxWritesPerCommit = 256;

    // Short enough for the failure to arrive before the caller times out.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private readonly Channel<Write> _waiting = Channel.CreateUnbounded<Write>(new UnboundedChannelOptions { SingleReader = true });
    private readonly Lock _starting = new();
    private Task? _writer;
    private long? _awaySince;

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
        return _waiting.Writer.TryWrite(write) ? write.Committed.Task : Task.FromException(new ObjectDisposedException(nameof(PostgresStore)));
    }

    /// <summary>Executes a query. The delegate may be called again after a database outage.</summary>
    public async Task<T> ReadAsync<T>(Func<NpgsqlConnection, Task<T>> query)
    {
        var started = Environment.TickCount64;
        while (true)
        {
            try
            {
                await using var open = await PostgresConnection.OpenAsync(connection).ConfigureAwait(false);
                return await query(open).ConfigureAwait(false);
            }
            catch (Exception e) when (PostgresConnection.IsOutage(e) && IsEarly(started))
            {
                await Task.Delay(Pause).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Waits for all queued writes to complete.</summary>
    public void Dispose()
    {
        _waiting.Writer.TryComplete();
        _writer?.Wait();
    }

    private static bool IsEarly(long since) => Environment.TickCount64 - since < Patience.TotalMilliseconds;

    private async Task WriteAllAsync()
    {
        var writes = new List<Write>();
        while (await _waiting.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            while (writes.Count < MaxWritesPerCommit && _waiting.Reader.TryRead(out var next))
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
            await CommitPatientlyAsync(writes).ConfigureAwait(false);
            foreach (var write in writes)
            {
                write.Committed.SetResult();
            }
        }
        catch (PostgresException e) when (writes.Count > 1 && e.SqlState != PostgresSchema.TakenOver && !PostgresConnection.IsOutage(e))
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

    private async Task CommitPatientlyAsync(IReadOnlyList<Write> writes)
    {
        while (true)
        {
            try
            {
                await CommitAsync(writes).ConfigureAwait(false);
                _awaySince = null;
                return;
            }
            catch (Exception e) when (PostgresConnection.IsOutage(e))
            {
                foreach (var write in writes)
                {
                    write.MayBeThere = true;
                }

                _awaySince ??= Environment.TickCount64;
                if (!IsEarly(_awaySince.Value))
                {
                    throw;
                }
            }

            await Task.Delay(Pause).ConfigureAwait(false);
        }
    }

    private async Task CommitAsync(IReadOnlyList<Write> writes)
    {
        await using var open = await PostgresConnection.OpenAsync(connection).ConfigureAwait(false);

        // A batch runs in an implicit transaction.
        await using var batch = open.CreateBatch();

        // After a failure, take the lock exclusively to wait for any of this peer's writes that the server is still executing.
        Add(batch, "SELECT hyperspace.hold_term($1, $2)", [term, _awaySince is not null]);
        foreach (var write in writes)
        {
            foreach (var statement in write.Statements)
            {
                Add(batch, write.MayBeThere ? statement.Again : statement.Sql, statement.Parameters);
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
        /// <summary>Whether an earlier attempt may have been committed although the server did not confirm it.</summary>
        public bool MayBeThere { get; set; }

        public TaskCompletionSource Committed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
