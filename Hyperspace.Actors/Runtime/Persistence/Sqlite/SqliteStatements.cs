using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>A SQLite connection that caches its prepared statements. This type is not thread-safe.</summary>
internal sealed class SqliteStatements(SqliteConnection connection) : IDisposable
{
    private readonly Dictionary<string, SqliteCommand> _prepared = new(StringComparer.Ordinal);
    private readonly Dictionary<string, SqliteWriteStatement> _writes = new(StringComparer.Ordinal);
    private SqliteTransaction? _transaction;

    /// <summary>The connection, for statements that are not cached.</summary>
    public SqliteConnection Connection => connection;

    /// <summary>
    /// Begins a transaction for the cached statements. Always use this method, because cached statements cannot run in a transaction that was started directly
    /// on the connection.
    /// </summary>
    /// <param name="isDeferred">True for a read-only transaction, which does not block writers.</param>
    public SqliteTransaction BeginTransaction(bool isDeferred = false) => _transaction = connection.BeginTransaction(isDeferred);

    /// <summary>Executes a statement with parameters named $0, $1, … and returns the number of changed rows.</summary>
    /// <param name="sql">A single statement that returns no rows.</param>
    /// <param name="parameters">The parameter values: strings, integers, floating-point numbers, byte arrays or nulls.</param>
    /// <exception cref="SqliteException">The statement failed.</exception>
    public int Execute(string sql, params ReadOnlySpan<object?> parameters)
    {
        if (!_writes.TryGetValue(sql, out var write))
        {
            _writes.Add(sql, write = new SqliteWriteStatement(connection, sql, parameters.Length));
        }

        return write.Execute(parameters);
    }

    /// <summary>Executes a query and returns the first column of the first row, or null if there is no row or the value is NULL.</summary>
    public object? Scalar(string sql, params ReadOnlySpan<object?> parameters) =>
        GetPreparedCommand(sql, parameters).ExecuteScalar() is var value and not DBNull ? value : null;

    /// <summary>Executes a query and returns its reader. Dispose the reader before executing another statement.</summary>
    public SqliteDataReader Read(string sql, params ReadOnlySpan<object?> parameters) => GetPreparedCommand(sql, parameters).ExecuteReader();

    /// <summary>Executes a query and maps all its rows.</summary>
    public List<T> Query<T>(string sql, Func<SqliteDataReader, T> map, params ReadOnlySpan<object?> parameters)
    {
        using var reader = Read(sql, parameters);
        var rows = new List<T>();
        while (reader.Read())
        {
            rows.Add(map(reader));
        }

        return rows;
    }

    public void Dispose()
    {
        foreach (var statement in _prepared.Values.Concat<IDisposable>(_writes.Values))
        {
            statement.Dispose();
        }

        connection.Dispose();
    }

    private SqliteCommand GetPreparedCommand(string sql, ReadOnlySpan<object?> parameters)
    {
        if (!_prepared.TryGetValue(sql, out var command))
        {
            command = connection.CreateCommand();
            command.CommandText = sql;
            for (var i = 0; i < parameters.Length; i++)
            {
                command.Parameters.Add(new SqliteParameter($"${i}", null));
            }

            _prepared.Add(sql, command);
        }

        for (var i = 0; i < parameters.Length; i++)
        {
            command.Parameters[i].Value = parameters[i] ?? DBNull.Value;
        }

        // A completed transaction has no connection.
        command.Transaction = _transaction?.Connection is null ? null : _transaction;
        return command;
    }
}
