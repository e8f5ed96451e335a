using System.Data.Common;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// Reads all events of a SQLite journal in the order they were written, one page at a time. SQLite allows only one write transaction at a time, so a new event
/// always has a higher position than those already read. The persistence plugin's own query API is not used, for three reasons. First, it polls the file every
/// second even when idle. Second, it serves only one journal per configuration. Third, it fails on events written by a later version of Hyperspace. This type
/// is not thread-safe.
/// </summary>
internal sealed class SqliteJournalReader(string path) : JournalReader("journal", "snapshot", "INDEXED BY journal_sessions")
{
    private readonly SqliteStatements _file = new(SqliteFile.OpenReadOnly(path));

    public override void Dispose()
    {
        _file.Dispose();
        base.Dispose();
    }

    protected override List<T> Query<T>(string sql, Func<DbDataReader, T> read, params object[] parameters) =>
        _file.Query(SqliteJournalTables.NumberFromZero(sql, parameters), read, parameters);
}
