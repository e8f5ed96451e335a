using System.Collections.Immutable;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Listing;

/// <summary>A task list event that is persisted to the journal.</summary>
internal closed record TaskListEvent : ISyncedOnDemand;

/// <summary>The events from which the task list is rebuilt.</summary>
internal static class TaskListEvents
{
    /// <summary>A task was added to the list before it began.</summary>
    public sealed record Listed(TaskId Id, string? TaskType, SessionId? SessionId, DateTimeOffset At, Audience? Owner = null, string? Tenant = null)
        : TaskListEvent
    {
        /// <summary>The ID of the task's tree.</summary>
        public long Tree { get; init; }

        /// <summary>The number of steps that the task adds to its tree.</summary>
        public int Steps { get; init; }

        /// <inheritdoc cref="TaskRequest.RepeatKey"/>
        public string? RepeatKey { get; init; }

        /// <summary>The task's position in a snapshot, or null for the next one.</summary>
        public long? Position { get; init; }
    }

    /// <summary>A task ended and its budget was settled.</summary>
    public sealed record Closed(TaskId Id, WorkStatus Status, DateTimeOffset At) : TaskListEvent;

    /// <summary>A task was removed from the list after its retention period.</summary>
    public sealed record Removed(TaskId Id) : TaskListEvent;
}

/// <summary>A listed task, with its position in the order in which tasks began, its tree, and the number of steps that it adds to that tree.</summary>
internal sealed record TaskRow(TaskEntry Task, long Position, long Tree, int Steps)
{
    /// <summary>The task's <see cref="TaskRequest.RepeatKey"/>. The archive does not store it.</summary>
    public string? RepeatKey { get; init; }

    /// <summary>Returns the event that adds the row.</summary>
    public TaskListEvents.Listed ToEvent() =>
        new(Task.Id, Task.TaskType, Task.SessionId, Task.StartedAt, Task.Owner, Task.Tenant)
        {
            Tree = Tree,
            Steps = Steps,
            RepeatKey = RepeatKey,
            Position = Position,
        };
}

/// <summary>The immutable list of the open tasks, and of the settled ones that have not yet moved to the <see cref="TaskArchive"/>.</summary>
internal sealed record TaskListState
{
    /// <summary>The tasks, by ID.</summary>
    public ImmutableDictionary<TaskId, TaskRow> Rows { get; private init; } = ImmutableDictionary<TaskId, TaskRow>.Empty;

    /// <summary>The settled tasks among <see cref="Rows"/>.</summary>
    public ImmutableHashSet<TaskId> Closed { get; private init; } = [];

    /// <summary>The number of steps that <see cref="Rows"/> has of each tree.</summary>
    public ImmutableDictionary<long, int> TreeSteps { get; private init; } = ImmutableDictionary<long, int>.Empty;

    private long LastPosition { get; init; }

    private ImmutableDictionary<SessionId, ImmutableHashSet<TaskId>> OpenBySession { get; init; } =
        ImmutableDictionary<SessionId, ImmutableHashSet<TaskId>>.Empty;

    /// <summary>Returns the tasks of a session that have not ended.</summary>
    public ImmutableHashSet<TaskId> GetOpen(SessionId session) => OpenBySession.GetValueOrDefault(session, []);

    /// <summary>Returns the state after applying an event.</summary>
    public TaskListState Apply(TaskListEvent evt) =>
        evt switch
        {
            TaskListEvents.Listed listed => Remove(listed.Id).Add(listed),
            TaskListEvents.Closed closed => Close(closed),
            TaskListEvents.Removed removed => Remove(removed.Id),
        };

    /// <summary>Returns the state without a settled task.</summary>
    public TaskListState Remove(TaskId id) =>
        Rows.TryGetValue(id, out var row) ? this with { Rows = Rows.Remove(id), Closed = Closed.Remove(id), TreeSteps = AddSteps(row.Tree, -row.Steps) } : this;

    private TaskListState Add(TaskListEvents.Listed listed)
    {
        // Positions follow the clock, so that they continue after those in the archive.
        var position = listed.Position ?? Math.Max(LastPosition + 1, listed.At.UtcTicks);
        var entry = new TaskEntry(listed.Id, WorkStatus.Working, listed.TaskType, listed.SessionId, listed.At, null)
        {
            Owner = listed.Owner ?? Audience.Private,
            Tenant = listed.Tenant,
            StepCount = listed.Steps,
        };
        return this with
        {
            Rows = Rows.Add(listed.Id, new(entry, position, listed.Tree, listed.Steps) { RepeatKey = listed.RepeatKey }),
            LastPosition = Math.Max(LastPosition, position),
            TreeSteps = AddSteps(listed.Tree, listed.Steps),
            OpenBySession = UpdateOpen(entry),
        };
    }

    private TaskListState Close(TaskListEvents.Closed closed)
    {
        if (!Rows.TryGetValue(closed.Id, out var row))
        {
            return this;
        }

        var ended = row.Task with { Status = closed.Status, EndedAt = closed.At };
        return this with { Rows = Rows.SetItem(closed.Id, row with { Task = ended }), Closed = Closed.Add(closed.Id), OpenBySession = UpdateOpen(ended) };
    }

    private ImmutableDictionary<long, int> AddSteps(long tree, int steps)
    {
        var total = TreeSteps.GetValueOrDefault(tree) + steps;
        return total == 0 ? TreeSteps.Remove(tree) : TreeSteps.SetItem(tree, total);
    }

    private ImmutableDictionary<SessionId, ImmutableHashSet<TaskId>> UpdateOpen(TaskEntry task)
    {
        if (task.SessionId is not { } session)
        {
            return OpenBySession;
        }

        var open = task.EndedAt is null ? GetOpen(session).Add(task.Id) : GetOpen(session).Remove(task.Id);
        return open.IsEmpty ? OpenBySession.Remove(session) : OpenBySession.SetItem(session, open);
    }
}
