using Akka.Actor;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tasks;

/// <summary>Messages between tasks and their list.</summary>
internal static class TaskListMessages
{
    /// <summary>Remembers a task before it begins. Answered with <see cref="Noted"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Add(TaskListEvents.Listed Task);

    /// <summary>A task is settled. Answered with <see cref="Noted"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Close(TaskListEvents.Closed Task);

    /// <summary>What is known of workers of a task type. Answered with <see cref="Workers"/>.</summary>
    public sealed record GetWorkers(string TaskType);

    /// <summary>Calls off what is open of a session. No answer.</summary>
    public sealed record CancelAll(SessionId SessionId);

    /// <summary>Starts the tasks that have not ended, and the list itself after a restart. No answer.</summary>
    public sealed record ResumeAll;

    /// <summary>It is journalled.</summary>
    public sealed record Noted(TaskId Id);

    /// <summary>What came of workers.</summary>
    public sealed record Workers(IReadOnlyDictionary<ToolId, WorkerRecord> Records);
}

/// <summary>Remembers this peer's tasks and how their workers did, and resumes what a crash interrupted (an entity, a single one).</summary>
internal sealed class TaskListActor : JournaledActor
{
    /// <summary>The entity's id.</summary>
    public const string EntityId = "all";

    private const int SnapshotEvery = 500;
    private readonly IReadOnlyActorRegistry _registry;
    private TaskListState _state = new();

    public TaskListActor(IReadOnlyActorRegistry registry)
        : base("task-list", Journals.Default)
    {
        _registry = registry;
        Recover<SnapshotOffer>(offer => _state = (TaskListState)offer.Snapshot);
        Recover<ITaskListEvent>(happened => _state = _state.Apply(happened));
        Command<TaskListMessages.Add>(add => Note(add.Task, add.Task.Id, isKnown: _state.Places.ContainsKey(add.Task.Id)));
        Command<TaskListMessages.Close>(close =>
            Note(close.Task, close.Task.Id, isKnown: _state.Places.TryGetValue(close.Task.Id, out var place) && _state.Tasks[place].EndedAt is not null)
        );
        Command<TaskListMessages.GetWorkers>(get => Sender.Tell(new TaskListMessages.Workers(_state.RecordsOf(get.TaskType))));
        Command<TaskListMessages.CancelAll>(CancelAll);
        Command<TaskListMessages.ResumeAll>(_ => ResumeAll());
        Command<TaskCommands.List>(list => Sender.Tell(new TaskList(_state.Page(list))));
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override bool KeepsEvents => false;

    protected override object Unwritten =>
        new Refusal(ErrorCodes.JournalFailed, "The task could not be journalled, and nothing was done; check the disk, or the database, and try again.");

    private void Note(ITaskListEvent happened, TaskId id, bool isKnown)
    {
        if (isKnown)
        {
            Sender.Tell(new TaskListMessages.Noted(id));
            return;
        }

        var replyTo = Sender;
        PersistFor(replyTo, happened, written =>
        {
            _state = _state.Apply(written);
            SaveSnapshotEvery(SnapshotEvery, () => _state);
            replyTo.Tell(new TaskListMessages.Noted(id));
        });
    }

    private void CancelAll(TaskListMessages.CancelAll cancel)
    {
        foreach (var task in _state.Open.Where(task => task.SessionId == cancel.SessionId))
        {
            _registry.Get<TasksExtensions.TaskRegion>().Tell(new TaskCommands.Cancel(task.Id), ActorRefs.NoSender);
        }
    }

    private void ResumeAll()
    {
        foreach (var task in _state.Open)
        {
            _registry.Get<TasksExtensions.TaskRegion>().Tell(new TaskMessages.Resume(task.Id), ActorRefs.NoSender);
        }
    }
}
