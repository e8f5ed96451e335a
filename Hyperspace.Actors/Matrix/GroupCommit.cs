using Akka.Actor;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Matrix;

/// <summary>Commits the changes of many messages at once, and only then does what depends on them. For one thread at a time.</summary>
/// <param name="store">The file.</param>
/// <param name="schedule">Has <see cref="Commit"/> called behind the messages that wait now.</param>
/// <param name="failure">The answer to those whose changes could not be written.</param>
internal sealed class GroupCommit(MatrixStore store, Action schedule, Refusal failure)
{
    private readonly List<(Action Done, IActorRef? ReplyTo)> _waiting = [];
    private bool _isScheduled;
    private Task _done = Task.CompletedTask;

    /// <summary>Schedules a commit if there is anything to commit or to do.</summary>
    /// <param name="done">Done after the commit, in the order of the calls; on any thread where it waits for the peer's database.</param>
    /// <param name="replyTo">Notified of a failure instead.</param>
    public void Schedule(Action? done = null, IActorRef? replyTo = null)
    {
        if (done is not null)
        {
            _waiting.Add((done, replyTo));
        }

        if (!_isScheduled && (store.IsDirty || done is not null))
        {
            _isScheduled = true;
            schedule();
        }
    }

    /// <summary>Commits all changes.</summary>
    /// <exception cref="SqliteException">Nothing was written: what is in memory is not in the file.</exception>
    public void Commit()
    {
        _isScheduled = false;
        var waiting = _waiting.ToList();
        _waiting.Clear();
        try
        {
            store.Commit();
        }
        catch (SqliteException)
        {
            foreach (var (_, replyTo) in waiting)
            {
                replyTo?.Tell(failure);
            }

            throw;
        }

        if (waiting.Count > 0)
        {
            _done = DoAsync(_done, store.SaveAsync(), waiting);
        }
    }

    private static async Task DoAsync(Task earlier, Task saved, List<(Action Done, IActorRef? ReplyTo)> waiting)
    {
        await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            await saved.ConfigureAwait(false);
        }
        catch (DatabaseException e)
        {
            var refusal = new Refusal(ErrorCodes.JournalFailed, $"It counts here, and is undone if this process ends before its database is back. {e.Message}");
            waiting.ForEach(w => w.ReplyTo?.Tell(refusal, ActorRefs.NoSender));

            // What nobody is to be told of goes on from the file.
            waiting.RemoveAll(w => w.ReplyTo is not null);
        }

        waiting.ForEach(w => w.Done());
    }
}
