using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>
/// Cancels the open tasks of a backup, which may have finished since. A restored peer cannot tell a restore from a crash, and would run and pay them again.
/// </summary>
public static class RestoredTasks
{
    /// <summary>The name of the journal that holds the tasks.</summary>
    public const string JournalName = SqliteJournals.DefaultFile;

    private const string SelectOpen = """
        SELECT persistence_id, manifest, message, (SELECT max(sequence_number) FROM journal WHERE persistence_id = begun.persistence_id)
        FROM journal AS begun
        WHERE sequence_number = 1 AND deleted = 0 AND manifest LIKE 'task-begun:%'
        AND NOT EXISTS (SELECT 1 FROM journal WHERE persistence_id = begun.persistence_id AND manifest LIKE 'task-ended:%')
        ORDER BY ordering
        """;

    /// <summary>Ends the open tasks in a journal that no peer uses. The peer settles them when it starts, as after a crash during a cancellation.</summary>
    /// <returns>The canceled tasks without their subtasks, oldest first.</returns>
    /// <exception cref="Microsoft.Data.Sqlite.SqliteException">The journal cannot be read or written.</exception>
    public static IReadOnlyList<TaskId> Cancel(string journalPath, DateTimeOffset now)
    {
        var format = TasksJournal.Format;
        using var file = new SqliteStatements(SqliteFile.OpenExisting(journalPath));
        using var transaction = file.BeginTransaction();
        var open = file.Query(SelectOpen, row =>
        {
            var begun = (TaskEvents.Begun)format.FromBytes(row.GetString(1), (byte[])row[2]);
            return (PersistenceId: row.GetString(0), Last: row.GetInt64(3), begun.Id, begun.At, IsRoot: begun.Request.Lineage.Path.Count == 0);
        });
        foreach (var task in open)
        {
            var ended = new TaskEvents.Ended(WorkStatus.Canceled, null, now > task.At ? now : task.At);
            var (bytes, manifest) = (format.ToBytes(ended), format.GetManifest(ended));
            file.Execute(SqliteJournal.Insert, ended.At.UtcTicks, task.PersistenceId, task.Last + 1, bytes, manifest, SerializerIds.Tasks, "restore");
        }

        transaction.Commit();
        return [.. open.Where(task => task.IsRoot).Select(task => task.Id)];
    }
}
