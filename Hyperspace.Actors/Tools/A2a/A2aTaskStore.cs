using System.Security.Cryptography;
using System.Text;
using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>A task that is running at an agent.</summary>
/// <param name="Tool">The name of the agent's tool.</param>
/// <param name="Id">The agent's ID of the task.</param>
/// <param name="Question">The hash of the status whose question the call answers, or empty for a new task.</param>
internal sealed record AgentTask(string Tool, string Id, string Question = "");

/// <summary>
/// Remembers the agents' tasks that this peer is following. A restart ends the calls, but not these tasks, so a repeated call follows its task instead of
/// starting another. A call is known only by a hash of its caller, its agent and its parameters. This type is thread-safe.
/// </summary>
internal sealed class A2aTaskStore(PeerOptions options, TimeProvider time, ILoggingAdapter log) : IDisposable
{
    private const string FileName = "a2a-tasks.db";
    private const string Schema = """
        CREATE TABLE IF NOT EXISTS tasks (
            call TEXT NOT NULL, tool TEXT NOT NULL, id TEXT NOT NULL, question TEXT NOT NULL, used_ms INTEGER NOT NULL, PRIMARY KEY (call, id));
        """;

    // A later call with the same parameters is a new request, which must not receive an old result.
    private static readonly TimeSpan RepeatTimeout = TimeSpan.FromMinutes(15);

    private readonly Lock _gate = new();
    private readonly SqliteDatabase _database = new(Path.Combine(options.DataDirectory, FileName), Schema)
    {
        CreateMirror = Shared.GetWriterFactory(options, log),
    };

    // The tasks of earlier processes. They are read before this process adds any.
    private List<(string Call, AgentTask Task)>? _interrupted;
    private ITimer? _expiry;

    public static DataFile File => new(FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Tools, SharedTables = () => Shared };

    private static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["tasks"]);

    private List<(string Call, AgentTask Task)> Interrupted =>
        _interrupted ??= _database.Read(file =>
            file.Query("SELECT call, tool, id, question FROM tasks", row =>
                (row.GetString(0), new AgentTask(row.GetString(1), row.GetString(2), row.GetString(3)))
            )
        );

    public static string Hash(params string[] values) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\0', values))));

    /// <summary>Returns a task that an earlier process started for the same call, or null. Each task is returned once.</summary>
    public AgentTask? TakeInterrupted(string call)
    {
        lock (_gate)
        {
            var found = Interrupted.Find(entry => entry.Call == call);
            Interrupted.Remove(found);
            return found.Task;
        }
    }

    /// <summary>Leaves a task that was taken, but could not be followed, to the next repeat.</summary>
    public void PutBack(string call, AgentTask task)
    {
        lock (_gate)
        {
            Interrupted.Add((call, task));
        }
    }

    /// <summary>Passes the interrupted tasks that nobody repeats in time to a function, because their callers have canceled them or gone elsewhere.</summary>
    public void ExpireInterrupted(Func<AgentTask, Task> abandon)
    {
        var mayHaveTasks = options.Database is not null || System.IO.File.Exists(Path.Combine(options.DataDirectory, FileName));
        _expiry = mayHaveTasks
            ? time.CreateTimer(_ => ExpireAsync().LogFailure(log, "cancel agents' tasks"), null, RepeatTimeout, Timeout.InfiniteTimeSpan)
            : null;

        async Task ExpireAsync()
        {
            List<(string Call, AgentTask Task)> expired;
            lock (_gate)
            {
                (expired, _interrupted) = (Interrupted, []);
            }

            foreach (var (call, task) in expired)
            {
                await abandon(task).ConfigureAwait(false);
                Remove(call, task.Id);
            }
        }
    }

    /// <summary>Records a running task, and waits until it is on disk. A failure is only logged, because it affects only a repeat after a restart.</summary>
    public async Task AddAsync(string call, AgentTask task)
    {
        var now = time.GetUtcNow().ToUnixTimeMilliseconds();
        var writing = _database.WriteAsync(file =>
        {
            file.Execute("INSERT OR REPLACE INTO tasks VALUES ($0, $1, $2, $3, $4)", call, task.Tool, task.Id, task.Question, now);
            file.Execute("DELETE FROM tasks WHERE used_ms < $0", now - (long)ToolLimits.MaxAgentRunDuration.TotalMilliseconds);
            _database.SyncAfterCommit();
        });
        writing.LogFailure(log, "store an agent's task");
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Remove(string call, string id) =>
        _database.WriteAsync(file => file.Execute("DELETE FROM tasks WHERE call = $0 AND id = $1", call, id)).LogFailure(log, "forget an agent's task");

    public void Dispose()
    {
        _expiry?.Dispose();
        _database.Dispose();
    }
}
