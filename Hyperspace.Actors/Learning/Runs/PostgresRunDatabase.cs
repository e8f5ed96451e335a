using System.Collections.Concurrent;
using System.Data.Common;
using System.Globalization;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The tables of runs in PostgreSQL, which all processes of a peer write. Transactions wait for each other only within a conversation.</summary>
internal sealed partial class PostgresRunDatabase : IRunDatabase, IDisposable
{
    // The other connections of the pool serve reads.
    private const int MaxWriters = PostgresConnection.MaxPoolSize / 2;

    private static readonly ConcurrentDictionary<string, string> Translations = new();

    private readonly DatabaseUrl _url;
    private readonly NpgsqlDataSource _pool;
    private readonly SemaphoreSlim _writers = new(MaxWriters);

    public PostgresRunDatabase(DatabaseUrl url)
    {
        var settings = new NpgsqlConnectionStringBuilder(PostgresConnection.BuildConnectionString(url, applicationName: "hyperspace runs"))
        {
            SearchPath = "hyperspace",
            MaxAutoPrepare = 128,
        };

        // A frozen process must release its locks, and a plan from when a table was empty must not scan it when it is full.
        settings.Options += " -c idle_in_transaction_session_timeout=5s -c enable_seqscan=off -c jit=off";
        _url = url;
        _pool = NpgsqlDataSource.Create(settings);
    }

    /// <inheritdoc/>
    public T Read<T>(Func<ISqlSession, T> queries) => Run(queries);

    /// <inheritdoc/>
    public async Task<T> WriteAsync<T>(Func<ISqlSession, T> statements)
    {
        await _writers.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            return Run(session => session.Transact(statements));
        }
        finally
        {
            _writers.Release();
        }
    }

    /// <inheritdoc/>
    public long? MeasureBytes() => null;

    /// <inheritdoc/>
    public void Dispose() => _pool.Dispose();

    // PostgreSQL numbers parameters from 1, and takes no hints.
    private static string Translate(string sql) =>
        SqliteSyntax().Replace(sql, match => match.Groups[1].Success ? $"${int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture) + 1}" : "");

    [GeneratedRegex(@"\$(\d+)| INDEXED BY \w+")]
    private static partial Regex SqliteSyntax();

    private T Run<T>(Func<Session, T> work, bool mayRepeat = true)
    {
        Session? session = null;
        try
        {
            using var connection = _pool.OpenConnection();
            session = new Session(connection);
            return work(session);
        }
        catch (NpgsqlException e)
        {
            // Pooled connections end when the server restarts, and stay with a server that was demoted.
            if (PostgresConnection.IsOutage(e))
            {
                _pool.Clear();
            }

            var wasRolledBack = e is PostgresException || session is { HasSentCommit: false };
            return mayRepeat && wasRolledBack ? Run(work, mayRepeat: false) : throw PostgresConnection.ToDatabaseException(_url, e);
        }
    }

    /// <summary>Sends statements together with the next query or the commit. A playbook's counters are then locked for no round trip.</summary>
    private sealed class Session(NpgsqlConnection connection) : ISqlSession
    {
        private readonly List<NpgsqlBatchCommand> _pending = [];

        public bool HasSentCommit { get; private set; }

        // After an exception, closing the connection rolls back.
        public T Transact<T>(Func<ISqlSession, T> statements)
        {
            Execute("BEGIN");
            var result = statements(this);
            HasSentCommit = true;
            Execute("COMMIT");
            using var batch = TakeBatch();
            batch.ExecuteNonQuery();
            return result;
        }

        public void Execute(string sql, params ReadOnlySpan<object?> values)
        {
            var command = new NpgsqlBatchCommand(Translations.GetOrAdd(sql, Translate));
            foreach (var value in values)
            {
                // PostgreSQL's text cannot hold the null character.
                command.Parameters.Add(new NpgsqlParameter { Value = (value as string)?.Replace('\0', ' ') ?? value ?? DBNull.Value });
            }

            _pending.Add(command);
        }

        public List<T> Query<T>(string sql, Func<DbDataReader, T> map, params ReadOnlySpan<object?> values)
        {
            Execute(sql, values);
            using var batch = TakeBatch();
            using var reader = batch.ExecuteReader();
            List<T> rows = [];
            while (reader.Read())
            {
                rows.Add(map(reader));
            }

            return rows;
        }

        // Unlike a SELECT, a call has no result that would precede the next query's.
        public void Lock(params IEnumerable<string> locators) => Execute("CALL lock_runs($0)", [locators.Select(Convert.FromHexString).ToArray()]);

        // PostgreSQL reuses the space after a vacuum, and has no way to overwrite it sooner.
        public void EraseTraces() { }

        private NpgsqlBatch TakeBatch()
        {
            var batch = new NpgsqlBatch(connection);
            _pending.ForEach(batch.BatchCommands.Add);
            _pending.Clear();
            return batch;
        }
    }
}
