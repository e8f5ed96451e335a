using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Tools.Common;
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
        CREATE TABLE IF NOT EXISTS claims (id TEXT PRIMARY KEY, used_ms INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS claims_by_use ON claims (used_ms);
        """;

    // The time in which a restarted peer resumes its tasks, whose attempts then claim their conversations again.
    private static readonly TimeSpan ResumeTimeout = TimeSpan.FromSeconds(30);

    private readonly DateTimeOffset _startedAt = time.GetUtcNow();

    // The running attempts of conversations that have no worker yet.
    private readonly Dictionary<CancellationToken, Claim> _claims = [];
    private readonly Lock _gate = new();
    private readonly SqliteDatabase _database = new(Path.Combine(options.DataDirectory, FileName), Schema)
    {
        IsSynced = true,
        CreateMirror = Shared.GetWriterFactory(options, log),
    };

    public static DataFile File => new(FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Tasks, SharedTables = () => Shared };

    private static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["workers", "claims"]);

    /// <summary>Returns the ID that workers receive, or null outside a conversation.</summary>
    public string? GetId(TaskRequest task) => task.ConversationId is { } id ? identity.DeriveConversationId(task.Owner, task.Tenant, id) : null;

    /// <summary>Returns the worker that has served a task type in a task's conversation, or null.</summary>
    public ToolId? FindWorker(TaskRequest task, string kind) => GetId(task) is { } id ? FindWorker(id, kind) : null;

    /// <summary>Returns how long a step must wait for an unanswered turn from before a restart, whose task may not have resumed yet.</summary>
    public TimeSpan GetResumeDelay(TaskRequest task)
    {
        const string Select = "SELECT 1 FROM claims WHERE id = $0 AND used_ms < $1";
        var left = _startedAt + ResumeTimeout - time.GetUtcNow();
        var mustWait =
            left > TimeSpan.Zero && GetId(task) is { } id && _database.Read(file => file.Scalar(Select, id, _startedAt.ToUnixTimeMilliseconds())) is not null;
        return mustWait ? left : TimeSpan.Zero;
    }

    /// <summary>Reserves a conversation for a worker until an attempt ends. Only an answer binds it, so a failed first turn can go elsewhere.</summary>
    /// <param name="task">The task, which may have no conversation.</param>
    /// <param name="kind">The step's task type or tool.</param>
    /// <param name="worker">The selected worker.</param>
    /// <param name="lost">The unreachable worker that the attempt replaces, or null.</param>
    /// <param name="attempt">Canceled when the attempt ends.</param>
    /// <returns>Null on success. If another worker has the conversation, a task that completes when the step can select its worker again.</returns>
    public Task? TryClaim(TaskRequest task, string kind, ToolId worker, ToolId? lost, CancellationToken attempt)
    {
        if (GetId(task) is not { } id)
        {
            return null;
        }

        lock (_gate)
        {
            if (FindWorker(id, kind) is { } bound)
            {
                return bound == worker ? null : Task.CompletedTask;
            }

            var rival = _claims.Values.FirstOrDefault(claim => claim.Id == id && claim.Kinds.Contains(kind) && claim.Worker != worker && claim.Worker != lost);
            if (rival is null && _claims.TryAdd(attempt, new(id, GetKinds(kind, worker), worker)))
            {
                attempt.Register(() => Release(attempt));
                _database.WriteAsync(file => RecordClaim(file, id)).LogFailure(log, "store a conversation's claim");
            }

            return rival?.Ended.Task;
        }
    }

    /// <summary>Records a worker's answer. The worker then also receives the turns that name its own task type, or none.</summary>
    public Task BindAsync(TaskRequest task, string kind, ToolId worker)
    {
        if (GetId(task) is not { } id)
        {
            return Task.CompletedTask;
        }

        var now = time.GetUtcNow().ToUnixTimeMilliseconds();
        var kinds = GetKinds(kind, worker);
        var isSettled = !HasOtherClaim(id, worker);
        return _database.WriteAsync(file =>
        {
            Array.ForEach(kinds, known => file.Execute("INSERT OR IGNORE INTO workers VALUES ($0, $1, $2, $3)", id, known, worker.Value, now));
            file.Execute("DELETE FROM claims WHERE id = $0 AND $1", id, isSettled ? 1 : 0);
            file.Execute("UPDATE workers SET used_ms = $1 WHERE id = $0", id, now);
            file.Execute("DELETE FROM workers WHERE used_ms < $0", now - (long)options.Retention.Traces.TotalMilliseconds);
        });
    }

    public void Dispose() => _database.Dispose();

    private static string[] GetKinds(string kind, ToolId worker)
    {
        var queue = WorkerQueues.ForTool(worker.GetName());
        return WorkerQueues.HoldsCalls(queue) ? [kind] : [kind, queue, ""];
    }

    private ToolId? FindWorker(string id, string kind) =>
        _database.Read(file => file.Scalar("SELECT worker FROM workers WHERE id = $0 AND kind = $1", id, kind)) is string worker ? new ToolId(worker) : null;

    private bool HasOtherClaim(string id, ToolId worker)
    {
        lock (_gate)
        {
            return _claims.Values.Any(claim => claim.Id == id && claim.Worker != worker);
        }
    }

    private void RecordClaim(SqliteStatements file, string id)
    {
        var now = time.GetUtcNow().ToUnixTimeMilliseconds();
        file.Execute("INSERT OR REPLACE INTO claims VALUES ($0, $1)", id, now);
        file.Execute("DELETE FROM claims WHERE used_ms < $0", now - (long)options.Retention.Traces.TotalMilliseconds);
    }

    private void Release(CancellationToken attempt)
    {
        lock (_gate)
        {
            _claims.Remove(attempt, out var claim);
            claim!.Ended.SetResult();
        }
    }

    private sealed record Claim(string Id, string[] Kinds, ToolId Worker)
    {
        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
