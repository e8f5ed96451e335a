using System.Text;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// A prepared statement that returns no rows and runs through SQLite's native API. It avoids the overhead of <see cref="SqliteCommand"/>, which looks up each
/// parameter by name and creates a reader on every execution. That overhead takes longer than inserting a journal row.
/// </summary>
internal sealed class SqliteWriteStatement : IDisposable
{
    private readonly sqlite3 _database;
    private readonly sqlite3_stmt _statement;
    private readonly int[] _parameterIndexes;

    /// <summary>Prepares the statement.</summary>
    /// <param name="connection">An open connection that has <c>busy_timeout</c> set.</param>
    /// <param name="sql">A single statement with parameters named $0, $1, …</param>
    /// <param name="parameters">The number of parameters.</param>
    /// <exception cref="SqliteException">The statement is not valid for this database.</exception>
    public SqliteWriteStatement(SqliteConnection connection, string sql, int parameters)
    {
        _database = connection.Handle!;
        ThrowIfError(raw.sqlite3_prepare_v2(_database, sql, out _statement, out string rest));
        _parameterIndexes = [.. Enumerable.Range(0, parameters).Select(i => raw.sqlite3_bind_parameter_index(_statement, $"${i}"))];

        // SQLite would silently ignore additional statements and bind missing parameters as NULL.
        if (!string.IsNullOrWhiteSpace(rest) || _parameterIndexes.Contains(0) || raw.sqlite3_bind_parameter_count(_statement) != parameters)
        {
            _statement.Dispose();
            throw new ArgumentException($"Expected a single SQL statement with {parameters} parameters: {sql}", nameof(sql));
        }
    }

    /// <summary>Executes the statement and returns the number of changed rows.</summary>
    /// <exception cref="SqliteException">The statement failed.</exception>
    public int Execute(ReadOnlySpan<object?> parameters)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(parameters.Length, _parameterIndexes.Length);
        try
        {
            for (var i = 0; i < parameters.Length; i++)
            {
                ThrowIfError(Bind(_parameterIndexes[i], parameters[i]));
            }

            ThrowIfError(raw.sqlite3_step(_statement));
            return raw.sqlite3_changes(_database);
        }
        finally
        {
            // Clear the bindings, or SQLite would retain its copies of large values until the next execution.
            raw.sqlite3_reset(_statement);
            raw.sqlite3_clear_bindings(_statement);
        }
    }

    public void Dispose() => _statement.Dispose();

    private int Bind(int index, object? value) =>
        value switch
        {
            null or DBNull => raw.sqlite3_bind_null(_statement, index),
            // The string overload truncates a value longer than 512 bytes at its first NUL.
            string text when text.Contains('\0', StringComparison.Ordinal) => raw.sqlite3_bind_text(_statement, index, Encoding.UTF8.GetBytes(text)),
            string text => raw.sqlite3_bind_text(_statement, index, text),
            long number => raw.sqlite3_bind_int64(_statement, index, number),
            int number => raw.sqlite3_bind_int64(_statement, index, number),
            double number => raw.sqlite3_bind_double(_statement, index, number),
            byte[] bytes => raw.sqlite3_bind_blob(_statement, index, bytes),
            _ => throw new ArgumentException($"Unsupported SQLite parameter type: {value.GetType().Name}.", nameof(value)),
        };

    private void ThrowIfError(int result) => SqliteException.ThrowExceptionForRC(result, _database);
}
