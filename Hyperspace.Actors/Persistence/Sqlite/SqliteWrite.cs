using System.Text;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>
/// A statement that gives no rows, run by SQLite's own calls. A <see cref="SqliteCommand"/> looks up each parameter's name and makes a reader every time,
/// which takes longer than SQLite needs for a row of the journal.
/// </summary>
internal sealed class SqliteWrite : IDisposable
{
    private readonly sqlite3 _database;
    private readonly sqlite3_stmt _statement;
    private readonly int[] _places;

    /// <summary>Parses it.</summary>
    /// <param name="connection">Open, and waiting for locks by <c>busy_timeout</c>.</param>
    /// <param name="sql">One statement, whose parameters are named $0, $1, …</param>
    /// <param name="parameters">How many there are.</param>
    /// <exception cref="SqliteException">It is no statement of this database.</exception>
    public SqliteWrite(SqliteConnection connection, string sql, int parameters)
    {
        _database = connection.Handle!;
        Check(raw.sqlite3_prepare_v2(_database, sql, out _statement, out string rest));
        _places = [.. Enumerable.Range(0, parameters).Select(i => raw.sqlite3_bind_parameter_index(_statement, $"${i}"))];

        // SQLite would leave the rest out, and take what is missing for null.
        if (!string.IsNullOrWhiteSpace(rest) || _places.Contains(0) || raw.sqlite3_bind_parameter_count(_statement) != parameters)
        {
            _statement.Dispose();
            throw new ArgumentException($"This is not one statement with {parameters} parameters: {sql}", nameof(sql));
        }
    }

    /// <summary>Runs it, and returns how many rows it changed.</summary>
    /// <exception cref="SqliteException">It failed.</exception>
    public int Execute(ReadOnlySpan<object?> parameters)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(parameters.Length, _places.Length);
        try
        {
            for (var i = 0; i < parameters.Length; i++)
            {
                Check(Bind(_places[i], parameters[i]));
            }

            Check(raw.sqlite3_step(_statement));
            return raw.sqlite3_changes(_database);
        }
        finally
        {
            // Its copies of large values would stay until the next run.
            raw.sqlite3_reset(_statement);
            raw.sqlite3_clear_bindings(_statement);
        }
    }

    public void Dispose() => _statement.Dispose();

    private int Bind(int place, object? value) =>
        value switch
        {
            null or DBNull => raw.sqlite3_bind_null(_statement, place),
            // Given as a string, a text of over 512 bytes ends at its first NUL.
            string text when text.Contains('\0', StringComparison.Ordinal) => raw.sqlite3_bind_text(_statement, place, Encoding.UTF8.GetBytes(text)),
            string text => raw.sqlite3_bind_text(_statement, place, text),
            long number => raw.sqlite3_bind_int64(_statement, place, number),
            int number => raw.sqlite3_bind_int64(_statement, place, number),
            double number => raw.sqlite3_bind_double(_statement, place, number),
            byte[] bytes => raw.sqlite3_bind_blob(_statement, place, bytes),
            _ => throw new ArgumentException($"SQLite has no type for a {value.GetType().Name}.", nameof(value)),
        };

    private void Check(int result) => SqliteException.ThrowExceptionForRC(result, _database);
}
