using System.Collections.Immutable;
using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>The task that a worker's handler is running. Declare it as a parameter of the handler.</summary>
public sealed class TaskContext
{
    private const int MaxProgressLength = 2_048;

    private static readonly AsyncLocal<TaskContext?> Ambient = new();

    private ImmutableList<WorkerRun> _runs = [];

    internal TaskContext(HyperspaceClient client, AssignedTask assignment)
    {
        Client = client;
        Assignment = assignment;
    }

    /// <summary>The client that serves the task. The subtasks that the handler awaits through it free the handler's slot.</summary>
    public HyperspaceClient Client { get; }

    /// <summary>The task as the peer sent it, with its parts.</summary>
    public AssignedTask Assignment { get; }

    /// <summary>The task's ID. It stays the same after a lost connection or a restart, and changes with each answer.</summary>
    public string TaskId => Assignment.TaskId;

    /// <inheritdoc cref="AssignedTask.SessionId"/>
    public string SessionId => Assignment.SessionId;

    /// <inheritdoc cref="AssignedTask.ConversationId"/>
    public string? ConversationId => Assignment.ConversationId;

    /// <inheritdoc cref="AssignedTask.Answers"/>
    public IReadOnlyList<AnsweredQuestion> Answers => Assignment.Answers;

    /// <inheritdoc cref="AssignedTask.Metadata"/>
    public JsonElement? Metadata => Assignment.Metadata;

    /// <inheritdoc cref="AssignedTask.Lessons"/>
    public IReadOnlyList<string> Lessons => Assignment.Lessons ?? [];

    /// <summary>All files in the input. Read them with the client's <c>DownloadAsync</c>.</summary>
    public IReadOnlyList<StoredFile> Files => field ??= [.. (Assignment.Files ?? []).Select(StoredFile.From)];

    /// <summary>The task of the calling handler, for all clients and middleware of the process. Null outside a handler, and after it has returned.</summary>
    internal static TaskContext? Current
    {
        get => Ambient.Value is { HasEnded: false } task ? task : null;
        set => Ambient.Value = value;
    }

    /// <summary>The latest runs that middleware began for the task, oldest first, or null if there are none.</summary>
    internal IReadOnlyList<WorkerRun>? Runs => _runs.IsEmpty ? null : _runs;

    /// <summary>Whether the handler has returned. Its timers can outlive it.</summary>
    internal bool HasEnded { get; set; }

    /// <summary>Sends one sentence to the caller. It never fails: a report that cannot be delivered is dropped.</summary>
    public async Task ReportProgressAsync(string progress)
    {
        Task report = Client.CallBrieflyAsync(new RecursiveProgress(TaskId, progress[..Math.Min(progress.Length, MaxProgressLength)]), CancellationToken.None);
        await report.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Creates a question for the handler to return. The handler then receives the task again, with one more of <see cref="Answers"/>.</summary>
    public object Ask(string question, object? data = null) =>
        new
        {
            State = "input-required",
            TaskId,
            Question = question,
            Data = data,
        };

    internal void AddRun(WorkerRun run) => ImmutableInterlocked.Update(ref _runs, runs => [.. runs.Append(run).TakeLast(WorkerRun.MaxCount)]);
}
