using System.Threading.Channels;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.Journal;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>A statement that writes; its parameters are named $1, $2, …</summary>
/// <param name="Sql">The statement.</param>
/// <param name="Again">The same where it may have been run already, and then does nothing.</param>
/// <param name="Parameters">Its values.</param>
internal sealed record PostgresWrite(string Sql, string Again, IReadOnlyList<object> Parameters)
{
    /// <summary>One that does nothing the second time.</summary>
    public PostgresWrite(string sql, params IReadOnlyList<object> parameters)
        : this(sql, sql, parameters) { }
}

/// <summary>
/// A process's writer of a journal in PostgreSQL, whose waiting writes share a commit. A database that is away for a moment, as when it restarts, is waited
/// for, and what it may have taken before is not written twice.
/// </summary>
/// <param name="connection">Of <see cref="PostgresConnection.Text"/>.</param>
/// <param name="term">This process's, of <see cref="DatabaseOptions.Term"/>.</param>
/// <param name="journal">One of <see cref="Journals"/>.</param>
internal sealed class PostgresStore(string connection, long term, string journal) : IDisposable
{
    private const int MaxWritesPerCommit = 256;

    // Whoever asked for the write still listens then.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private readonly Channel<Write> _waiting = Channel.CreateUnbounded<Write>(new UnboundedChannelOptions { SingleReader = true });
    private readonly Lock _starting = new();
    private Task? _writer;
    private long? _awaySince;

    /// <summary>The journal that it keeps.</summary>
    public string Journal => journal;

    /// <summary>Runs statements in a transaction. When they fail, they are undone, and nothing else is.</summary>
    public Task WriteAsync(IReadOnlyList<PostgresWrite> statements)
    {
        lock (_starting)
        {
            _writer ??= Task.Run(WriteAllAsync);
        }

        var write = new Write(statements);
        return _waiting.Writer.TryWrite(write) ? write.Committed.Task : Task.FromException(new ObjectDisposedException(nameof(PostgresStore)));
    }

    /// <summary>Runs a query; it may be called again when the database was away.</summary>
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

    /// <summary>Waits until all is committed.</summary>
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
            // One of them is to blame, and the others are not.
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

        // Without a transaction of its own a batch is one.
        await using var batch = open.CreateBatch();

        // After a failure, whatever the server still does for this peer ends first.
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
        /// <summary>The server was asked to commit it, and did not answer.</summary>
        public bool MayBeThere { get; set; }

        public TaskCompletionSource Committed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
