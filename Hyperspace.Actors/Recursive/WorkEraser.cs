using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive;

/// <inheritdoc/>
internal sealed class WorkEraser(ActorSystem system, IReadOnlyActorRegistry registry, FileStore files, PeerOptions options, ISharedListEraser? shared = null)
    : IWorkEraser,
        IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    // Two rewrites of one snapshot would each restore the other's text.
    private readonly SemaphoreSlim _turn = new(1);

    private JournalTables Journal => field ??= JournalAccess.OpenTables(system, options, Journals.Default);

    /// <inheritdoc/>
    public Task<ErasedWork> EraseStepsAsync(SessionId session, StepSelector select, bool includesContext)
    {
        // The context of a task's or a worker's session holds limits instead of a user's text.
        var isUsersSession = TaskCommands.FindOwner(session) is null && !WorkSessions.IsDedicated(session);
        return EraseInTurnAsync(new ErasureScope(session, select, task: null), includesContext && isUsersSession);
    }

    /// <inheritdoc/>
    public async Task<ErasedWork> EraseTaskAsync(TaskId task)
    {
        var account = await GetAccountAsync(task).ConfigureAwait(false);
        return await EraseInTurnAsync(new ErasureScope(account.Id, trace => trace, task), includesContext: false).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Dispose() => _turn.Dispose();

    private async Task<ErasedWork> EraseInTurnAsync(ErasureScope scope, bool includesContext)
    {
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            var erased = await EraseAsync(scope, includesContext, visited: []).ConfigureAwait(false);
            await Journal.EraseRemainsAsync().ConfigureAwait(false);
            return erased;
        }
        finally
        {
            _turn.Release();
        }
    }

    private async Task<ErasedWork> EraseAsync(ErasureScope scope, bool includesContext, HashSet<TaskId> visited)
    {
        await foreach (var page in Journal.ReadPagesAsync(SessionActor.GetPersistenceId(scope.Session.Value)).ConfigureAwait(false))
        {
            page.ForEach(row => scope.Add((ISessionEvent)row.Event));
        }

        var (steps, reservations, tasks) = scope.Resolve();
        await EraseTextAsync(new EraseSteps(scope.Session, steps, includesContext)).ConfigureAwait(false);
        await AskAsync<ActorKeys.CallHistory, object>(new EraseResults(reservations.ConvertAll(ResultTags.ForReservation))).ConfigureAwait(false);
        shared?.EraseRecords(reservations);
        var chains = await EraseChainsAsync(tasks, scope.Session, visited).ConfigureAwait(false);
        if (!chains.IsComplete)
        {
            return chains;
        }

        var deleted = await DeleteAsync(tasks, scope.Session).ConfigureAwait(false);
        return deleted with { Tasks = [.. chains.Tasks.Union(deleted.Tasks)] };
    }

    // A resumed task copies the text of its predecessor, possibly into another session. A chain is deleted from its ends, so that a repeat finds the rest.
    private async Task<ErasedWork> EraseChainsAsync(List<TaskId> tasks, SessionId session, HashSet<TaskId> visited)
    {
        List<TaskId> covered = [];
        visited.UnionWith(tasks);
        foreach (var task in tasks)
        {
            var neighbors = await ListNeighborsAsync(task, session).ConfigureAwait(false);
            foreach (var neighbor in neighbors.Where(visited.Add))
            {
                var account = await GetAccountAsync(neighbor).ConfigureAwait(false);
                var erased =
                    account.Handlers == HandlerStatus.Running
                        ? new([], IsComplete: false)
                        : await EraseAsync(new ErasureScope(account.Id, trace => trace, neighbor), includesContext: false, visited).ConfigureAwait(false);
                covered.AddRange(erased.Tasks);
                if (!erased.IsComplete)
                {
                    return new(covered, IsComplete: false);
                }
            }
        }

        return new(covered, IsComplete: true);
    }

    // The successor comes first, because only it can be running. The ID of a deleted task can belong to an unrelated, later task.
    private async Task<List<TaskId>> ListNeighborsAsync(TaskId task, SessionId session)
    {
        var begun = await FindBegunAsync(task).ConfigureAwait(false);
        if (begun is not null && begun.SessionId.GetRoot() != session)
        {
            return [];
        }

        var later = await FindBegunAsync(TaskIds.GetSuccessor(task)).ConfigureAwait(false);
        var earlier = begun?.Request.ResumedFrom is { } resumed ? await FindBegunAsync(resumed).ConfigureAwait(false) : null;
        TaskEvents.Begun?[] neighbors = [later?.At < begun?.At ? null : later, earlier?.At > begun?.At ? null : earlier];
        return [.. neighbors.OfType<TaskEvents.Begun>().Select(neighbor => neighbor.Id)];
    }

    private async Task<TaskEvents.Begun?> FindBegunAsync(TaskId task)
    {
        var events = await Journal.ReadEventsAsync(TaskActor.GetPersistenceId(task.Value), after: 0).ConfigureAwait(false);
        return events.Select(row => row.Event).OfType<TaskEvents.Begun>().FirstOrDefault();
    }

    // The first rewrite keeps a recovering actor from reading the text. The second reaches the snapshots that a running actor saved meanwhile.
    private async Task EraseTextAsync(EraseSteps command)
    {
        var id = SessionActor.GetPersistenceId(command.SessionId.Value);
        await Journal.RewriteAsync(id, new TraceErasure(command).Apply).ConfigureAwait(false);
        await AskAsync<ActorKeys.Sessions, object>(command).ConfigureAwait(false);
        await Journal.RewriteAsync(id, new TraceErasure(command).Apply).ConfigureAwait(false);
    }

    // A parent goes last, because a repeated erasure finds the subtasks through it.
    private async Task<ErasedWork> DeleteAsync(List<TaskId> tasks, SessionId session)
    {
        List<TaskId> covered = [];
        foreach (var task in Enumerable.Reverse(tasks))
        {
            var id = TaskActor.GetPersistenceId(task.Value);
            if (await Journal.GetLastSequenceNrAsync(id).ConfigureAwait(false) is > 0 and var last)
            {
                // The ID of a deleted task can belong to another session's task by now.
                if ((await GetAccountAsync(task).ConfigureAwait(false)).Id.GetRoot() != session)
                {
                    continue;
                }

                var stored = new IdleEntity(task.Value, last, IsEarly: true, () => DeleteStoredAsync(task, id, last));
                await TasksStores.ExpireAsync(registry, stored, CancellationToken.None).ConfigureAwait(false);
                if (await Journal.ContainsAsync(id).ConfigureAwait(false))
                {
                    return new(covered, IsComplete: false);
                }
            }

            covered.Add(task);
        }

        return new(covered, IsComplete: true);
    }

    private async Task DeleteStoredAsync(TaskId task, string id, long last)
    {
        await files.EraseAsync([TaskFiles.GetHolder(task)]).ConfigureAwait(false);
        await Journal.DeleteEntityAsync(id, last).ConfigureAwait(false);
    }

    private Task<TaskMessages.Account> GetAccountAsync(TaskId task) => AskAsync<ActorKeys.Tasks, TaskMessages.Account>(new TaskMessages.GetAccount(task));

    private async Task<TReply> AskAsync<TKey, TReply>(object command)
        where TReply : class
    {
        var actor = await registry.GetAsync<TKey>().ConfigureAwait(false);
        var reply = await actor.AskEntityAsync<TReply>(command, Timeout, (_, _) => new(ErrorCodes.Timeout, "The request timed out.")).ConfigureAwait(false);
        return reply.Value ?? throw new IOException($"A run's trace steps or its task may remain. {reply.Refusal!.Message}");
    }
}
