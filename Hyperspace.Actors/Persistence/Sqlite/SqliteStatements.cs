using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>A connection whose statements are parsed once. One thread at a time.</summary>
internal sealed class SqliteStatements(SqliteConnection connection) : IDisposable
{
    private readonly Dictionary<string, SqliteCommand> _prepared = new(StringComparer.Ordinal);
    private readonly Dictionary<string, SqliteWrite> _writes = new(StringComparer.Ordinal);
    private SqliteTransaction? _transaction;

    /// <summary>Begins a transaction that these statements are part of. They can't run within one that was begun at the connection itself.</summary>
    /// <param name="isDeferred">True for one that only reads: it holds no writer up.</param>
    public SqliteTransaction BeginTransaction(bool isDeferred = false) => _transaction = connection.BeginTransaction(isDeferred);

    /// <summary>Runs a statement whose parameters are named $0, $1, … Returns how many rows it changed.</summary>
    /// <param name="sql">One statement that gives no rows.</param>
    /// <param name="parameters">Texts, whole and floating-point numbers, bytes and nulls.</param>
    /// <exception cref="SqliteException">It failed.</exception>
    public int Execute(string sql, params ReadOnlySpan<object?> parameters)
    {
        if (!_writes.TryGetValue(sql, out var write))
        {
            _writes.Add(sql, write = new SqliteWrite(connection, sql, parameters.Length));
        }

        return write.Execute(parameters);
    }

    /// <summary>The first column of the first row; null: there is none, or it is null.</summary>
    public object? Scalar(string sql, params ReadOnlySpan<object?> parameters) =>
        Prepared(sql, parameters).ExecuteScalar() is var value and not DBNull ? value : null;

    /// <summary>Its rows, which the caller disposes of before it runs another statement.</summary>
    public SqliteDataReader Read(string sql, params ReadOnlySpan<object?> parameters) => Prepared(sql, parameters).ExecuteReader();

    public void Dispose()
    {
        foreach (var statement in _prepared.Values.Concat<IDisposable>(_writes.Values))
        {
            statement.Dispose();
        }

        connection.Dispose();
    }

    private SqliteCommand Prepared(string sql, ReadOnlySpan<object?> parameters)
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

        // One that has ended has no connection.
        command.Transaction = _transaction?.Connection is null ? null : _transaction;
        return command;
    }
}
