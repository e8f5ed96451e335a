using Akka.Actor;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Listing;

/// <summary>The messages exchanged between task actors and the task list.</summary>
internal static class TaskListMessages
{
    /// <summary>A message that adds a task to the list before the task begins. The reply is <see cref="Acknowledged"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Add(TaskListEvents.Listed Task);

    /// <summary>
    /// A message that marks a task in the list as finished, after its final cost has been charged. The reply is <see cref="Acknowledged"/> or a
    /// <see cref="Refusal"/>.
    /// </summary>
    public sealed record Close(TaskListEvents.Closed Task);

    /// <summary>
    /// Reports a task's final status before its cost is charged, so that the list agrees with the status that callers have already received. The status is
    /// not persisted until <see cref="Close"/>. No reply is sent.
    /// </summary>
    public sealed record ReportEnded(TaskId Id, WorkStatus Status, DateTimeOffset At);

    /// <summary>Reports whether a task has an open question. The status is not persisted. No reply is sent.</summary>
    public sealed record ReportQuestions(TaskId Id, bool HasQuestions);

    /// <summary>Removes a closed task before it is deleted. The reply is <see cref="Acknowledged"/>, or a <see cref="Refusal"/> if the task is open.</summary>
    public sealed record Remove(TaskId Id);

    /// <summary>Cancels all open tasks of a session. No reply is sent.</summary>
    public sealed record CancelAll(SessionId SessionId);

    /// <summary>
    /// A message that resumes all tasks that have not ended. After a restart, sending it also starts the actor that manages the task list. No reply is sent.
    /// </summary>
    public sealed record ResumeAll;

    /// <summary>A reply that confirms that a change to the task list was persisted.</summary>
    public sealed record Acknowledged(TaskId Id);
}

/// <summary>The singleton entity that persists this peer's task list. It also resumes tasks that a crash interrupted.</summary>
internal sealed class TaskListActor : JournaledActor
{
    /// <summary>The id of the singleton entity.</summary>
    public const string EntityId = "all";

    private const int SnapshotEvery = 500;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly Dictionary<TaskId, TaskListMessages.ReportEnded> _settling = [];
    private readonly HashSet<TaskId> _asking = [];
    private TaskListState _state = new();

    public TaskListActor(IReadOnlyActorRegistry registry)
        : base("task-list", Journals.Default)
    {
        _registry = registry;
        Recover<SnapshotOffer>(offer => _state = (TaskListState)offer.Snapshot);
        Recover<ITaskListEvent>(evt => _state = _state.Apply(evt));
        Command<TaskListMessages.Add>(add => Add(add.Task));
        Command<TaskListMessages.Close>(close =>
            PersistAndAcknowledge(
                close.Task,
                close.Task.Id,
                isKnown: _state.Positions.TryGetValue(close.Task.Id, out var position) && _state.Tasks[position].EndedAt is not null
            )
        );
        Command<TaskListMessages.Remove>(remove => Remove(remove.Id));
        Command<TaskListMessages.ReportEnded>(ended => _settling[ended.Id] = ended);
        Command<TaskListMessages.ReportQuestions>(report =>
        {
            if (report.HasQuestions)
            {
                _asking.Add(report.Id);
            }
            else
            {
                _asking.Remove(report.Id);
            }
        });
        Command<TaskListMessages.CancelAll>(CancelAll);
        Command<TaskListMessages.ResumeAll>(_ => ResumeAll());
        Command<TaskCommands.List>(list => Sender.Tell(new TaskList([.. _state.GetPage(list).Select(WithReportedStatus)])));
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(ErrorCodes.JournalFailed, "The task could not be persisted, and nothing was done. Check the disk or the database, then retry.");

    private TaskEntry WithReportedStatus(TaskEntry task)
    {
        if (_settling.TryGetValue(task.Id, out var ended))
        {
            return task with { Status = ended.Status, EndedAt = ended.At };
        }

        if (_asking.Contains(task.Id))
        {
            return task with { Status = WorkStatus.InputRequired };
        }

        return task;
    }

    private void PersistAndAcknowledge(ITaskListEvent evt, TaskId id, bool isKnown)
    {
        if (evt is TaskListEvents.Closed)
        {
            _settling.Remove(id);
        }

        if (isKnown)
        {
            Sender.Tell(new TaskListMessages.Acknowledged(id));
            return;
        }

        var replyTo = Sender;
        PersistFor(replyTo, evt, written =>
        {
            _state = _state.Apply(written);
            SaveSnapshotEvery(SnapshotEvery, () => _state);
            replyTo.Tell(new TaskListMessages.Acknowledged(id));
        });
    }

    private void Add(TaskListEvents.Listed task)
    {
        if (_state.Validate(task) is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        PersistAndAcknowledge(task, task.Id, isKnown: _state.Positions.ContainsKey(task.Id));
    }

    private void Remove(TaskId id)
    {
        var isListed = _state.Positions.TryGetValue(id, out var position);
        if (isListed && _state.Tasks[position].EndedAt is null)
        {
            Sender.Tell(new Refusal(ErrorCodes.Conflict, $"Task '{id}' has not ended."));
            return;
        }

        PersistAndAcknowledge(new TaskListEvents.Removed(id), id, isKnown: !isListed);
    }

    private void CancelAll(TaskListMessages.CancelAll cancel)
    {
        foreach (var task in _state.GetOpen(cancel.SessionId))
        {
            _registry.Get<TaskActorKeys.TaskRegion>().Tell(new TaskCommands.Cancel(task), ActorRefs.NoSender);
        }
    }

    private void ResumeAll()
    {
        foreach (var task in _state.Open)
        {
            _registry.Get<TaskActorKeys.TaskRegion>().Tell(new TaskMessages.Resume(task.Id), ActorRefs.NoSender);
        }
    }
}
