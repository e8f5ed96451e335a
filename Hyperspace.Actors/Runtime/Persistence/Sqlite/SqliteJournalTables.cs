using System.Data.Common;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>Reads and deletes the rows of a SQLite journal for retention.</summary>
internal sealed class SqliteJournalTables(ActorSystem system, string journal) : JournalTables(system.Serialization, "journal", "snapshot", "x''")
{
    private readonly SqliteDatabase _store = SqliteJournals.GetStore(system, journal);

    public override async Task<bool> TryReclaimAsync(CancellationToken cancellationToken)
    {
        var before = long.MaxValue;
        var free = await GetFreeBytesAsync().ConfigureAwait(false);
        while (free > 0 && free < before)
        {
            cancellationToken.ThrowIfCancellationRequested();
            await _store
                .WriteAsync(writer =>
                {
                    // The pragma frees one page per row.
                    using var pages = writer.Read("PRAGMA incremental_vacuum(1000)");
                    while (pages.Read()) { }
                })
                .ConfigureAwait(false);
            before = free;
            free = await GetFreeBytesAsync().ConfigureAwait(false);
        }

        // The log cannot be emptied in the writer's transaction.
        return _store.Read(file =>
        {
            file.Connection.TruncateLog(0);
            return true;
        });
    }

    public override Task EraseRemainsAsync() => _store.WriteAsync(_ => _store.Erase());

    public override async Task<long> GetFreeBytesAsync() => (await QueryAsync(SqliteFile.FreeBytesQuery, row => row.GetInt64(0)).ConfigureAwait(false))[0];

    protected override Task<List<T>> QueryAsync<T>(string sql, Func<DbDataReader, T> read, params object[] parameters) =>
        _store.ReadAsync(file => file.Query(NumberFromZero(sql, parameters), read, parameters));

    protected override Task WriteAsync(params (string Sql, object[] Parameters)[] statements) =>
        _store.WriteAsync(file =>
        {
            foreach (var (sql, parameters) in statements)
            {
                file.Execute(NumberFromZero(sql, parameters), parameters);
            }
        });

    public static string NumberFromZero(string sql, object[] parameters)
    {
        for (var i = 0; i < parameters.Length; i++)
        {
            sql = sql.Replace($"${i + 1}", $"${i}", StringComparison.Ordinal);
        }

        return sql;
    }
}
