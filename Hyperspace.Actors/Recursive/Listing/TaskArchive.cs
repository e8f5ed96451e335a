using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Recursive.Listing;

/// <summary>The table of settled tasks. A row is deleted with its task, and the file is created with the first row. This type is thread-safe.</summary>
internal sealed class TaskArchive(string directory, Func<StoreOutboxWriter>? share = null) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "tasks.db";

    private const int PageRows = 200;

    private const string Columns = "id, position, status, type, session, started, ended, owner, tenant, tree, steps";
    private const string IsPlan = "steps > 1";
    private const string IsTyped = $"type <> '{TaskTypes.Default}'";

    private const string Schema = $"""
        PRAGMA cache_size = -512;
        PRAGMA wal_autocheckpoint = 128;
        CREATE TABLE IF NOT EXISTS tasks (
          id TEXT PRIMARY KEY, position INTEGER, status INTEGER, type TEXT, session TEXT, payer TEXT, started INTEGER, ended INTEGER, owner TEXT, tenant TEXT,
          tree INTEGER, steps INTEGER);
        CREATE INDEX IF NOT EXISTS tasks_by_position ON tasks (position);
        CREATE INDEX IF NOT EXISTS tasks_by_status ON tasks (status, position);
        CREATE INDEX IF NOT EXISTS tasks_by_payer ON tasks (payer, position);
        CREATE INDEX IF NOT EXISTS tasks_by_tree ON tasks (tree);
        CREATE INDEX IF NOT EXISTS tasks_by_type ON tasks (type, position) WHERE {IsTyped};
        CREATE INDEX IF NOT EXISTS typed_tasks ON tasks (position) WHERE {IsTyped};
        CREATE INDEX IF NOT EXISTS plans ON tasks (position) WHERE {IsPlan};
        """;

    private readonly SqliteDatabase _database = new(Path.Combine(directory, FileName), Schema) { IsSynced = true, CreateMirror = share };

    /// <summary>Declares that the rows are also copied to the peer's shared database, if one is configured.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["tasks"]);

    private bool Exists => share is not null || File.Exists(Path.Combine(directory, FileName));

    /// <summary>Adds or replaces the rows of ended tasks.</summary>
    public Task AddAsync(IReadOnlyList<TaskRow> rows) =>
        _database.WriteAsync(file =>
        {
            foreach (var (task, position, tree, steps) in rows)
            {
                file.Execute(
                    "INSERT OR REPLACE INTO tasks VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)",
                    task.Id.Value,
                    position,
                    (int)task.Status,
                    task.TaskType,
                    task.SessionId?.Value,
                    task.SessionId?.GetLeaf().Value,
                    task.StartedAt.UtcTicks,
                    task.EndedAt!.Value.UtcTicks,
                    task.Owner.Value,
                    task.Tenant,
                    tree,
                    steps
                );
            }
        });

    /// <summary>Deletes a task's row, and returns its position, or null if there was none.</summary>
    public async Task<long?> RemoveAsync(TaskId id)
    {
        if (!Exists)
        {
            return null;
        }

        return await _database
            .WriteAsync(file => file.Query("DELETE FROM tasks WHERE id = $0 RETURNING position", row => (long?)row.GetInt64(0), id.Value).FirstOrDefault())
            .ConfigureAwait(false);
    }

    /// <summary>Returns a task's position, or null.</summary>
    public long? FindPosition(TaskId id) => Query("id = $0", id.Value).FirstOrDefault()?.Position;

    /// <summary>Returns the settled tasks of a tree, each with its number of steps.</summary>
    public List<(TaskId Id, int Steps)> GetSizes(long tree) =>
        Exists
            ? _database.Read(file => file.Query("SELECT id, steps FROM tasks WHERE tree = $0", row => (new TaskId(row.GetString(0)), row.GetInt32(1)), tree))
            : [];

    /// <summary>Reads the rows before a position that may match a request, newest first, as they are enumerated.</summary>
    public IEnumerable<TaskRow> Read(TaskCommands.List list, long before)
    {
        var status = list.Status is null ? "$1 IS NULL" : "status = $1";
        var payer = list.SessionId is null ? "$2 IS NULL" : "payer = $2";
        var prefix = list.IdPrefix.Length == 0 ? "$3 = ''" : "id BETWEEN $3 AND $3 || '~'";
        IEnumerable<IEnumerable<TaskRow>> sources = list.Answered switch
        {
            null => [ReadPages("$4 IS NULL")],
            { Types: null } => [ReadPages($"$4 IS NULL AND {IsPlan}"), ReadPages($"$4 IS NULL AND {IsTyped} AND NOT {IsPlan}")],
            { Types: var types } => [ReadPages($"$4 IS NULL AND {IsPlan}"), .. types.Distinct().Select(ReadType)],
        };
        return sources.Aggregate(MergeNewestFirst);

        IEnumerable<TaskRow> ReadType(string type) => ReadPages($"type = $4 AND {IsTyped} AND NOT {IsPlan}", type);

        IEnumerable<TaskRow> ReadPages(string kind, string? type = null)
        {
            var filter = $"position < $0 AND {status} AND {payer} AND {prefix} AND {kind} ORDER BY position DESC LIMIT {PageRows}";
            var position = before;
            while (Query(filter, position, (int?)list.Status, list.SessionId?.GetLeaf().Value, list.IdPrefix, type) is [.., var last] page)
            {
                position = last.Position;
                foreach (var row in page)
                {
                    yield return row;
                }
            }
        }
    }

    public void Dispose() => _database.Dispose();

    private static IEnumerable<TaskRow> MergeNewestFirst(IEnumerable<TaskRow> first, IEnumerable<TaskRow> second)
    {
        using var other = second.GetEnumerator();
        var hasOther = other.MoveNext();
        foreach (var row in first)
        {
            for (; hasOther && other.Current.Position > row.Position; hasOther = other.MoveNext())
            {
                yield return other.Current;
            }

            yield return row;
        }

        for (; hasOther; hasOther = other.MoveNext())
        {
            yield return other.Current;
        }
    }

    private static TaskRow ToRow(SqliteDataReader row)
    {
        var session = SessionId.FromNullable(row[4] as string);
        var task = new TaskEntry(new(row.GetString(0)), (WorkStatus)row.GetInt32(2), row[3] as string, session, GetTime(5), GetTime(6))
        {
            Owner = new Audience(row.GetString(7)),
            Tenant = row[8] as string,
            StepCount = row.GetInt32(10),
        };
        return new(task, row.GetInt64(1), row.GetInt64(9), task.StepCount);

        DateTimeOffset GetTime(int column) => new(row.GetInt64(column), TimeSpan.Zero);
    }

    private List<TaskRow> Query(string filter, params object?[] parameters) =>
        Exists ? _database.Read(file => file.Query($"SELECT {Columns} FROM tasks WHERE {filter}", ToRow, parameters)) : [];
}
