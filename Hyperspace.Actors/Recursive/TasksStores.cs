using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <summary>Declares the journal format and the file in which tasks are stored, and their retention.</summary>
public static class TasksStores
{
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(30);

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            ConversationStore.File,
            new DataFile(TaskArchive.FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Tasks, SharedTables = () => TaskArchive.Shared }
        )
        {
            JournalFormats = [("tasks", () => TasksJournal.Format)],
            GetRetentionRules = () =>
                [
                    new(Journals.Default, "task-list"),
                    new(Journals.Default, TaskActor.GetPersistenceId("")) { ExpireAsync = ExpireAsync, GetOwner = GetOwningTask },
                ],
        };

    // A task can wait for an answer for longer than the retention period, and then still needs its session.
    private static string? GetOwningTask(string persistenceId) =>
        persistenceId.StartsWith(SessionActor.Prefix, StringComparison.Ordinal)
        && TaskCommands.FindOwner(new(persistenceId[SessionActor.Prefix.Length..])) is { } task
            ? TaskActor.GetPersistenceId(task.Value)
            : null;

    internal static Task<bool> ExpireAsync(IReadOnlyActorRegistry registry, IdleEntity idle, CancellationToken cancellationToken)
    {
        var id = new TaskId(idle.Id);
        var listed = idle with { DeleteAsync = UnlistAndDeleteAsync };
        return listed.TryDeleteAsync(registry.Get<TaskActorKeys.TaskRegion>(), new ExpireTask(id, idle.SequenceNr), cancellationToken);

        // The list is first, so that it never shows a deleted task.
        async Task UnlistAndDeleteAsync()
        {
            var list = registry.Get<TaskActorKeys.TaskLists>();
            if (
                await list.AskAsync<object>(new TaskListMessages.Remove(id), ListTimeout, cancellationToken).ConfigureAwait(false)
                is TaskListMessages.Acknowledged
            )
            {
                await idle.DeleteAsync().ConfigureAwait(false);
            }
        }
    }
}

/// <summary>Prepares a settled task for deletion.</summary>
internal sealed record ExpireTask(TaskId TaskId, long SequenceNr) : ITaskMessage, IExpireCommand;
