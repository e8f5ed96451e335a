using System.Text;
using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>Remembers the worker that serves each task type of a conversation. This type is thread-safe.</summary>
internal sealed class ConversationStore(PeerOptions options, PeerIdentity identity, TimeProvider time, ILoggingAdapter log) : IDisposable
{
    private const string FileName = "conversations.db";
    private const string Schema = """
        CREATE TABLE IF NOT EXISTS workers (id TEXT NOT NULL, kind TEXT NOT NULL, worker TEXT NOT NULL, used_ms INTEGER NOT NULL, PRIMARY KEY (id, kind));
        CREATE INDEX IF NOT EXISTS workers_by_use ON workers (used_ms);
        """;

    private readonly SqliteDatabase _database = new(Path.Combine(options.DataDirectory, FileName), Schema)
    {
        CreateMirror = Shared.GetWriterFactory(options, log),
    };

    public static DataFile File => new(FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Tasks, SharedTables = () => Shared };

    private static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["workers"]);

    /// <summary>Returns the ID that workers receive, or null outside a conversation. It needs this peer's key, so no other tenant can derive it.</summary>
    public string? GetId(TaskRequest task) =>
        task.ConversationId is { } id
            ? TaskMessage.ToUuid(identity.Keys.Sign(Encoding.UTF8.GetBytes($"hyperspace conversation\n{task.Owner.Value}\n{task.Tenant}\n{id}")))
            : null;

    /// <summary>Returns the worker that has served a task type in a task's conversation, or null.</summary>
    public ToolId? FindWorker(TaskRequest task, string kind) =>
        GetId(task) is { } id && _database.Read(file => file.Scalar("SELECT worker FROM workers WHERE id = $0 AND kind = $1", id, kind)) is string worker
            ? new ToolId(worker)
            : null;

    /// <summary>Records a worker's answer. The worker then also receives the turns that name its own task type, or none.</summary>
    public Task BindAsync(TaskRequest task, string kind, ToolId worker)
    {
        if (GetId(task) is not { } id)
        {
            return Task.CompletedTask;
        }

        var now = time.GetUtcNow().ToUnixTimeMilliseconds();
        var queue = WorkerQueues.ForTool(worker.Value.Split('/')[^1]);
        string[] kinds = WorkerQueues.HoldsCalls(queue) ? [kind] : [kind, queue, ""];
        return _database.WriteAsync(file =>
        {
            Array.ForEach(kinds, known => file.Execute("INSERT OR IGNORE INTO workers VALUES ($0, $1, $2, $3)", id, known, worker.Value, now));
            file.Execute("UPDATE workers SET used_ms = $1 WHERE id = $0", id, now);
            file.Execute("DELETE FROM workers WHERE used_ms < $0", now - (long)options.Retention.Traces.TotalMilliseconds);
        });
    }

    public void Dispose() => _database.Dispose();
}
