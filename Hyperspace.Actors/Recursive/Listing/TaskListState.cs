using System.Collections.Immutable;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Listing;

/// <summary>A task list event that is persisted to the journal.</summary>
internal interface ITaskListEvent;

/// <summary>The events from which the task list is rebuilt.</summary>
internal static class TaskListEvents
{
    /// <summary>A task was added to the list before it began.</summary>
    public sealed record Listed(TaskId Id, string? TaskType, SessionId? SessionId, DateTimeOffset At, Audience? Owner = null, string? Tenant = null)
        : ITaskListEvent
    {
        /// <summary>The ID of the task's tree.</summary>
        public long Tree { get; init; }

        /// <summary>The number of steps that the task adds to its tree.</summary>
        public int Steps { get; init; }
    }

    /// <summary>A task ended and its budget was settled.</summary>
    public sealed record Closed(TaskId Id, WorkStatus Status, DateTimeOffset At) : ITaskListEvent;

    /// <summary>A task was removed from the list after its retention period.</summary>
    public sealed record Removed(TaskId Id) : ITaskListEvent;
}

/// <summary>The immutable, size-limited list of this peer's tasks.</summary>
internal sealed record TaskListState
{
    /// <summary>The tasks, in the order in which they began.</summary>
    public ImmutableSortedDictionary<long, TaskEntry> Tasks { get; init; } = ImmutableSortedDictionary<long, TaskEntry>.Empty;

    /// <summary>The position of each task in <see cref="Tasks"/>.</summary>
    public ImmutableDictionary<TaskId, long> Positions { get; init; } = ImmutableDictionary<TaskId, long>.Empty;

    /// <summary>The tasks that have not ended.</summary>
    public IEnumerable<TaskEntry> Open => Tasks.Values.Where(task => task.EndedAt is null);

    // A list continues after a task that was removed since the previous page.
    private ImmutableList<(TaskId Id, long Position)> RecentlyRemoved { get; init; } = [];

    private long LastPosition { get; init; }

    private ImmutableDictionary<TaskId, (long Tree, int Steps)> Sizes { get; init; } = ImmutableDictionary<TaskId, (long, int)>.Empty;

    private ImmutableDictionary<long, int> TreeSteps { get; init; } = ImmutableDictionary<long, int>.Empty;

    private ImmutableDictionary<SessionId, ImmutableHashSet<TaskId>> OpenBySession { get; init; } =
        ImmutableDictionary<SessionId, ImmutableHashSet<TaskId>>.Empty;

    /// <summary>Returns the tasks of a session that have not ended.</summary>
    public ImmutableHashSet<TaskId> GetOpen(SessionId session) => OpenBySession.GetValueOrDefault(session, []);

    /// <summary>Returns a refusal if a new task would make its tree too large, or null.</summary>
    public Refusal? Validate(TaskListEvents.Listed task) =>
        Positions.ContainsKey(task.Id) ? null : TaskTree.ValidateSize(task.Steps, TaskLimits.MaxSteps - TreeSteps.GetValueOrDefault(task.Tree));

    /// <summary>Returns the event that adds a listed task.</summary>
    public TaskListEvents.Listed ToEvent(TaskEntry task) =>
        new(task.Id, task.TaskType, task.SessionId, task.StartedAt, task.Owner, task.Tenant) { Tree = Sizes[task.Id].Tree, Steps = Sizes[task.Id].Steps };

    /// <summary>Returns the state after applying an event.</summary>
    public TaskListState Apply(ITaskListEvent evt) =>
        evt switch
        {
            TaskListEvents.Listed listed => Positions.ContainsKey(listed.Id) ? this : Add(listed),
            TaskListEvents.Closed closed => Close(closed),
            TaskListEvents.Removed removed => Remove(removed.Id),
            _ => throw new InvalidOperationException($"Unexpected task list event: {evt.GetType().Name}."),
        };

    /// <summary>Returns a page of tasks, newest first.</summary>
    public IReadOnlyList<TaskEntry> GetPage(TaskCommands.List list)
    {
        var before = list.Before is { } id ? GetPosition(id) : long.MaxValue;
        return
        [
            .. Tasks
                .Reverse()
                .Where(pair => pair.Key < before)
                .Select(pair => pair.Value)
                .Where(task => list.Scope.Includes(task.Owner) && list.Scope.Owns(task.Tenant))
                .Where(task => list.SessionId is null || task.SessionId?.GetLeaf() == list.SessionId.Value.GetLeaf())
                .Take(list.Limit),
        ];
    }

    private long GetPosition(TaskId id) => Positions.TryGetValue(id, out var position) ? position : RecentlyRemoved.FindLast(task => task.Id == id).Position;

    private TaskListState Add(TaskListEvents.Listed listed)
    {
        var position = LastPosition + 1;
        var entry = new TaskEntry(listed.Id, WorkStatus.Working, listed.TaskType, listed.SessionId, listed.At, null)
        {
            Owner = listed.Owner ?? Audience.Private,
            Tenant = listed.Tenant,
        };
        var grown = this with
        {
            Tasks = Tasks.Add(position, entry),
            Positions = Positions.Add(listed.Id, position),
            LastPosition = position,
            Sizes = Sizes.Add(listed.Id, (listed.Tree, listed.Steps)),
            TreeSteps = AddSteps(listed.Tree, listed.Steps),
            OpenBySession = UpdateOpen(entry),
        };
        if (grown.Tasks.Count <= TaskLimits.MaxListedTasks)
        {
            return grown;
        }

        var oldestEnded = Tasks.Values.FirstOrDefault(task => task.EndedAt is not null);
        return oldestEnded is null ? grown : grown.Remove(oldestEnded.Id);
    }

    private TaskListState Remove(TaskId id)
    {
        var position = Positions[id];
        var retained = RecentlyRemoved.Count < TaskLimits.MaxListedTasks ? RecentlyRemoved : RecentlyRemoved.RemoveAt(0);
        return this with
        {
            Tasks = Tasks.Remove(position),
            Positions = Positions.Remove(id),
            RecentlyRemoved = retained.Add((id, position)),
            Sizes = Sizes.Remove(id),
            TreeSteps = AddSteps(Sizes[id].Tree, -Sizes[id].Steps),
        };
    }

    private TaskListState Close(TaskListEvents.Closed closed)
    {
        if (!Positions.TryGetValue(closed.Id, out var position))
        {
            return this;
        }

        var ended = Tasks[position] with { Status = closed.Status, EndedAt = closed.At };
        return this with { Tasks = Tasks.SetItem(position, ended), OpenBySession = UpdateOpen(ended) };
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
