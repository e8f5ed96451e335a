using System.Data.Common;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The database of a <see cref="SqlRunStore"/>: a SQLite file, or PostgreSQL. A failure is thrown. Implementations are thread-safe.</summary>
internal interface IRunDatabase
{
    /// <summary>Runs queries on the caller's thread. They block no writer.</summary>
    T Read<T>(Func<ISqlSession, T> queries);

    /// <summary>Runs statements in one transaction, and waits for its commit. The function may run again after a rollback.</summary>
    Task<T> WriteAsync<T>(Func<ISqlSession, T> statements);

    /// <inheritdoc cref="WriteAsync{T}"/>
    Task WriteAsync(Action<ISqlSession> statements) =>
        WriteAsync(session =>
        {
            statements(session);
            return true;
        });

    /// <summary>Returns the disk space of all runs in bytes, or null if the database cannot tell it from that of deleted rows.</summary>
    long? MeasureBytes();
}

/// <summary>A connection of an <see cref="IRunDatabase"/>. Statements use the SQL that both databases accept, with the parameters $0, $1, …</summary>
internal interface ISqlSession
{
    /// <summary>Executes a statement, at the latest with the next query or the commit.</summary>
    void Execute(string sql, params ReadOnlySpan<object?> values);

    /// <summary>Executes a query, and maps its rows.</summary>
    List<T> Query<T>(string sql, Func<DbDataReader, T> map, params ReadOnlySpan<object?> values);

    /// <summary>Returns a query's first value, or null.</summary>
    object? Scalar(string sql, params ReadOnlySpan<object?> values) => Query(sql, row => row.IsDBNull(0) ? null : row[0], values).FirstOrDefault();

    /// <summary>Keeps other transactions from the conversations of stored runs until this one ends. Lock a run before reading it for a change.</summary>
    void Lock(params IEnumerable<string> locators);

    /// <summary>Has the traces of this transaction's deleted rows overwritten, as far as the database allows.</summary>
    void EraseTraces();
}
