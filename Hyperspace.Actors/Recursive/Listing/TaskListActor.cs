using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Recursive.Listing;

/// <summary>The messages exchanged between task actors and the task list.</summary>
internal static class TaskListMessages
{
    /// <summary>A message that adds a task to the list before the task begins. The reply is <see cref="Acknowledged"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Add(TaskListEvents.Listed Task, bool IsSubtask = false);

    /// <summary>Marks a task as finished, after its final cost has been charged. No reply is sent, because a task that stays open is resumed.</summary>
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

/// <summary>
/// The singleton entity that lists this peer's tasks. Its journal holds the open tasks, which it resumes after a crash. Settled tasks move to the
/// <see cref="TaskArchive"/> in batches.
/// </summary>
internal sealed class TaskListActor : JournaledActor
{
    /// <summary>The id of the singleton entity.</summary>
    public const string EntityId = "all";

    private const int MinEventsPerSnapshot = 500;
    private const int MaxRemovedCursors = 10_000;
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(10);
    private readonly TaskArchive _archive;
    private readonly SnapshotPolicy _snapshots = new(MinEventsPerSnapshot);
    private readonly GroupCommit<TaskListEvent> _commits = new();
    private readonly IReadOnlyActorRegistry _registry;
    private readonly Dictionary<TaskId, TaskListMessages.ReportEnded> _settling = [];
    private readonly HashSet<TaskId> _asking = [];

    // The journal has no reported status, so the first list after a recovery reads it from these open tasks.
    private readonly HashSet<TaskId> _unreported = [];

    // A list continues after a task that was removed since the previous page.
    private readonly Queue<(TaskId Id, long Position)> _removed = new();

    // The tasks whose requests a restart has cut off. They stay after their end, because a task can finish before its caller is back.
    private readonly List<TaskRow> _unclaimed = [];
    private TaskListState _state = new();
    private Task<Reply<TaskView>[]>? _readingStatuses;
    private Task _archiving = Task.CompletedTask;
    private int _nextArchiveCount = TaskLimits.ArchiveBatch;
    private bool _isStopping;

    public TaskListActor(IReadOnlyActorRegistry registry, TaskArchive archive)
        : base("task-list", Journals.Default)
    {
        _registry = registry;
        _archive = archive;
        Recover<SnapshotOffer>(offer => _state = (TaskListState)offer.Snapshot);
        Recover<TaskListEvent>(Apply);
        Recover<RecoveryCompleted>(_ => OnRecovered());
        Command<TaskCommands.Reclaim>(reclaim => Reclaim(reclaim.RepeatKey));
        Command<TaskListMessages.Add>(Add);
        Command<TaskListMessages.Close>(close => Close(close.Task));
        Command<Archived>(OnArchived);
        Command<Unarchived>(OnUnarchived);
        Command<TaskListMessages.Remove>(remove => Remove(remove.Id));
        Command<TaskListMessages.ReportEnded>(OnEndReported);
        Command<TaskListMessages.ReportQuestions>(OnQuestionsReported);
        Command<StatusesRead>(OnStatusesRead);
        Command<TaskListMessages.CancelAll>(CancelAll);
        Command<TaskListMessages.ResumeAll>(_ => ResumeAll());
        Command<TaskCommands.List>(ListWhenReported);
        Command<StopEntity>(_ =>
        {
            _isStopping = true;
            WriteOrStop();
        });
    }

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(ErrorCodes.JournalFailed, "The task could not be persisted, and nothing was done. Check the disk or the database, then retry.");

    protected override void ReplyWriteFailed() => _commits.Fail(WriteFailedReply);

    // The state includes the rejected event, so it must be recovered from the journal.
    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);
        StopAfterJournalFailure();
    }

    private static Refusal ToRefusal(Exception e) =>
        new(ErrorCodes.JournalFailed, $"The list of finished tasks is unavailable. Check the disk or the database, then retry. {e.Message}");

    private void OnRecovered()
    {
        var open = _state.Rows.Values.Where(row => row.Task.EndedAt is null).ToList();
        _unclaimed.AddRange(open.Where(row => row.RepeatKey is not null));
        _unreported.UnionWith(open.Select(row => row.Task.Id));
    }

    private void OnEndReported(TaskListMessages.ReportEnded ended)
    {
        _unreported.Remove(ended.Id);
        _settling[ended.Id] = ended;
    }

    private void OnQuestionsReported(TaskListMessages.ReportQuestions report)
    {
        _unreported.Remove(report.Id);
        if (report.HasQuestions)
        {
            _asking.Add(report.Id);
        }
        else
        {
            _asking.Remove(report.Id);
        }
    }

    private void ListWhenReported(TaskCommands.List list)
    {
        if (_unreported.Count == 0)
        {
            List(list);
            return;
        }

        _readingStatuses ??= Task.WhenAll(_unreported.Select(ReadAsync));
        _readingStatuses.PipeTo(Self, Sender, replies => new StatusesRead(replies, list), e => new StatusesRead([ToUnread(e.Message)], list));

        Task<Reply<TaskView>> ReadAsync(TaskId id) =>
            _registry.Get<TaskActorKeys.TaskRegion>().AskEntityAsync<TaskView>(new TaskCommands.Get(id), StatusTimeout, (_, _) => ToUnread("It is busy."));

        static Refusal ToUnread(string reason) => new(ErrorCodes.Internal, reason);
    }

    // A task's own report is newer than its view. A task that is not found had not begun.
    private void OnStatusesRead(StatusesRead read)
    {
        foreach (var view in read.Replies.Select(reply => reply.Value).OfType<TaskView>().Where(view => _unreported.Contains(view.Id)))
        {
            if (view.EndedAt is { } at)
            {
                OnEndReported(new(view.Id, view.Status, at));
            }
            else
            {
                OnQuestionsReported(new(view.Id, view.Status == WorkStatus.InputRequired));
            }
        }

        if (_unreported.Count > 0 && read.Replies.FirstOrDefault(reply => reply.Refusal is { Code: not ErrorCodes.NotFound }).Refusal is { } refusal)
        {
            Log.Warning("A task could not be read, and is listed as working until it resumes: {0}", refusal.Message);
        }

        _unreported.Clear();
        _readingStatuses = null;
        List(read.List);
    }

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

    private void Apply(TaskListEvent evt)
    {
        _state = _state.Apply(evt);
        _snapshots.RecordEvent(1);
    }

    private void Append(TaskListEvent evt)
    {
        Apply(evt);
        _commits.Add(evt);
        WriteOrStop();
    }

    private void WriteOrStop()
    {
        if (_commits.BeginWrite() is { } events)
        {
            var state = _state;
            PersistAllAsync(events, written =>
            {
                if (ReferenceEquals(written, events[^1]))
                {
                    OnWritten(state);
                }
            });
        }
        else if (_isStopping && _commits.IsIdle)
        {
            Context.Stop(Self);
        }
    }

    private void OnWritten(TaskListState state)
    {
        _commits.EndWrite();
        if (_snapshots.TryBeginSnapshot(state.Rows.Count))
        {
            SaveSnapshot(state);
        }

        WriteOrStop();
    }

    private void Add(TaskListMessages.Add add)
    {
        var isNew = !_state.Rows.ContainsKey(add.Task.Id) || _state.Closed.Contains(add.Task.Id);
        var refusal = isNew && add.IsSubtask ? ValidateSize(add.Task) : null;
        if (isNew && refusal is null)
        {
            Append(add.Task);
        }

        _commits.Reply(Sender, refusal ?? (object)new TaskListMessages.Acknowledged(add.Task.Id));
    }

    private Refusal? ValidateSize(TaskListEvents.Listed task)
    {
        try
        {
            var archived = _archive.GetSizes(task.Tree).Where(other => !_state.Rows.ContainsKey(other.Id)).Sum(other => other.Steps);
            return TaskTree.ValidateSize(task.Steps, TaskLimits.MaxSteps - archived - _state.TreeSteps.GetValueOrDefault(task.Tree));
        }
        catch (Exception e) when (e is SqliteException or DatabaseException)
        {
            return ToRefusal(e);
        }
    }

    private void Close(TaskListEvents.Closed closed)
    {
        _settling.Remove(closed.Id);
        _unreported.Remove(closed.Id);
        if (_state.Rows.GetValueOrDefault(closed.Id) is { Task.EndedAt: null })
        {
            Append(closed);
        }

        if (_state.Closed.Count >= _nextArchiveCount)
        {
            _nextArchiveCount = int.MaxValue;
            var rows = _state.Closed.Select(id => _state.Rows[id]).ToList();
            _archiving = ArchiveAsync(rows, Context.System);
            _archiving.PipeTo(Self, success: () => new Archived(rows, null), failure: e => new Archived([], e));
        }
    }

    // The archive must not list a task that a power failure can still remove from the journal.
    private async Task ArchiveAsync(List<TaskRow> rows, ActorSystem system)
    {
        if (await JournalSync.RunAsync(system).ConfigureAwait(false) is { } failure)
        {
            throw new IOException(failure.Message);
        }

        await _archive.AddAsync(rows).ConfigureAwait(false);
    }

    // The move needs no event: after a crash, the rows are written again.
    private void OnArchived(Archived archived)
    {
        if (archived.Error is { } error)
        {
            Log.Warning("Finished tasks stay in memory until {0} can be written: {1}", TaskArchive.FileName, error.Message);
        }

        _state = archived.Rows.Where(row => _state.Rows.GetValueOrDefault(row.Task.Id) == row).Aggregate(_state, (state, row) => state.Remove(row.Task.Id));
        _nextArchiveCount = _state.Closed.Count + TaskLimits.ArchiveBatch;
    }

    private void Remove(TaskId id)
    {
        var row = _state.Rows.GetValueOrDefault(id);
        if (row is { Task.EndedAt: null })
        {
            Sender.Tell(new Refusal(ErrorCodes.Conflict, $"Task '{id}' has not ended."));
            return;
        }

        // The last snapshot can still hold an archived task.
        Append(new TaskListEvents.Removed(id));
        DeleteAsync().PipeTo(Self, Sender, position => new Unarchived(id, position ?? row?.Position, null), e => new Unarchived(id, null, ToRefusal(e)));

        async Task<long?> DeleteAsync()
        {
            await _archiving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return await _archive.RemoveAsync(id).ConfigureAwait(false);
        }
    }

    private void OnUnarchived(Unarchived removed)
    {
        _removed.Enqueue((removed.Id, removed.Position ?? 0));
        if (_removed.Count > MaxRemovedCursors)
        {
            _removed.Dequeue();
        }

        _commits.Reply(Sender, removed.Refusal ?? (object)new TaskListMessages.Acknowledged(removed.Id));
    }

    private void List(TaskCommands.List list)
    {
        var rows = _state.Rows;
        var recent = rows.Values.Select(row => row with { Task = WithReportedStatus(row.Task) }).Where(Matches).ToList();
        var removedCursor = _removed.Where(task => task.Id == list.Before).Select(task => (long?)task.Position).LastOrDefault();
        Task.Run(ReadPage).PipeTo(Sender, Self, failure: ToRefusal);

        object ReadPage()
        {
            if ((list.Before is { } id ? FindPosition(id) ?? removedCursor : long.MaxValue) is not { } before)
            {
                return Cursors.Unknown("task");
            }

            var archived = _archive.Read(list, before).Where(row => !rows.ContainsKey(row.Task.Id) && Matches(row) && !IsOmitted(row)).Take(list.Limit);
            var page = recent.Where(row => row.Position < before && !IsOmitted(row)).Concat(archived).OrderByDescending(row => row.Position).Take(list.Limit);
            return new TaskList([.. page.Select(row => row.Task)]);
        }

        // An older successor belongs to a deleted task with the same ID.
        bool IsOmitted(TaskRow row) =>
            list.OmitsReplaced && row.Task.Status is WorkStatus.Failed or WorkStatus.Canceled && FindPosition(TaskIds.GetSuccessor(row.Task.Id)) > row.Position;

        long? FindPosition(TaskId id) => rows.GetValueOrDefault(id)?.Position ?? _archive.FindPosition(id);

        bool Matches(TaskRow row) =>
            list.Scope.Includes(row.Task.Owner)
            && list.Scope.Owns(row.Task.Tenant)
            && row.Task.Id.Value.StartsWith(list.IdPrefix, StringComparison.Ordinal)
            && list.Answered?.Includes(row.Task) != false
            && (list.Status is null || row.Task.Status == list.Status)
            && (list.SessionId is not { } session || row.Task.SessionId?.GetLeaf() == session.GetLeaf());
    }

    private void Reclaim(string key)
    {
        var row = _unclaimed.Find(row => key.StartsWith(row.RepeatKey!, StringComparison.Ordinal) || row.RepeatKey!.StartsWith(key, StringComparison.Ordinal));
        _unclaimed.RemoveAll(other => other == row);
        Sender.Tell(new TaskList(row is null ? [] : [row.Task]));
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
        foreach (var task in _state.Rows.Values.Where(row => row.Task.EndedAt is null).OrderBy(row => row.Position).Select(row => row.Task))
        {
            _registry.Get<TaskActorKeys.TaskRegion>().Tell(new TaskMessages.Resume(task.Id), ActorRefs.NoSender);
        }
    }

    private sealed record StatusesRead(Reply<TaskView>[] Replies, TaskCommands.List List) : INoSerializationVerificationNeeded;

    private sealed record Archived(List<TaskRow> Rows, Exception? Error);

    private sealed record Unarchived(TaskId Id, long? Position, Refusal? Refusal);
}
