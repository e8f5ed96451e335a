using Akka.Actor;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// Commits the changes from many messages in one transaction, and then runs the callbacks that were waiting for the commit. This type is not thread-safe.
/// </summary>
/// <param name="store">The store to commit.</param>
/// <param name="schedule">Schedules a call to <see cref="Commit"/> after the messages that are currently in the mailbox.</param>
/// <param name="failure">The reply to send to callers whose changes could not be written.</param>
internal sealed class GroupCommit(MatrixStore store, Action schedule, Refusal failure)
{
    private readonly List<(Action Done, IActorRef? ReplyTo)> _pending = [];
    private bool _isScheduled;
    private Task _callbacksCompleted = Task.CompletedTask;

    /// <summary>Schedules a commit if there are uncommitted changes or a callback is given.</summary>
    /// <param name="onCommitted">
    /// The callback to run after the commit. Callbacks run in call order, and may run on any thread if the commit waits for the peer's database.
    /// </param>
    /// <param name="replyTo">The actor that receives a refusal if the commit fails, in which case the callback does not run.</param>
    public void Schedule(Action? onCommitted = null, IActorRef? replyTo = null)
    {
        if (onCommitted is not null)
        {
            _pending.Add((onCommitted, replyTo));
        }

        if (!_isScheduled && (store.IsDirty || onCommitted is not null))
        {
            _isScheduled = true;
            schedule();
        }
    }

    /// <summary>Commits all pending changes.</summary>
    /// <exception cref="SqliteException">Nothing was written, so the in-memory state no longer matches the file.</exception>
    public void Commit()
    {
        _isScheduled = false;
        var pending = _pending.ToList();
        _pending.Clear();
        try
        {
            store.Commit();
        }
        catch (SqliteException)
        {
            foreach (var (_, replyTo) in pending)
            {
                replyTo?.Tell(failure);
            }

            throw;
        }

        if (pending.Count > 0)
        {
            _callbacksCompleted = RunCallbacksAsync(_callbacksCompleted, store.SaveAsync(), pending);
        }
    }

    private static async Task RunCallbacksAsync(Task earlier, Task saved, List<(Action Done, IActorRef? ReplyTo)> pending)
    {
        await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            await saved.ConfigureAwait(false);
        }
        catch (DatabaseException e)
        {
            var refusal = new Refusal(
                ErrorCodes.JournalFailed,
                $"The change was applied locally but not saved to the database. "
                    + $"The change will be lost if this process exits before the database is available again. Reason: {e.Message}"
            );
            pending.ForEach(w => w.ReplyTo?.Tell(refusal, ActorRefs.NoSender));

            // Callbacks without a caller to notify still run, because the local file has their changes.
            pending.RemoveAll(w => w.ReplyTo is not null);
        }

        pending.ForEach(w => w.Done());
    }
}
