using System.Collections.Immutable;
using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Sql.Journal;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Libp2p;
using Npgsql;
using static Hyperspace.Actors.Runtime.Persistence.Postgres.PostgresConnection;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>
/// The journal of Akka.Persistence.Sql, with retries during a short database outage. The triggers in <see cref="PostgresSchema"/> skip an event that an earlier
/// attempt committed, and reject writes from an earlier term.
/// </summary>
internal sealed class PostgresJournal(Config config) : SqlWriteJournal(config)
{
    private readonly ResultCipher _cipher = ResultCipher.For(Context.System);
    private readonly NewPersistenceIds _unwritten = NewPersistenceIds.For(Context.System);
    private readonly IActorRef _self = Context.Self;
    private readonly SemaphoreSlim _isolation = new(1);

    // Search from 0, because the plugin returns 0 if no event follows the lower bound.
    public override Task<long> ReadHighestSequenceNrAsync(string persistenceId, long fromSequenceNr, CancellationToken cancellationToken) =>
        _unwritten.TryRemove(persistenceId)
            ? Task.FromResult(0L)
            : RetryAsync(() => RunInActorAsync(() => base.ReadHighestSequenceNrAsync(persistenceId, 0, cancellationToken)));

    public override Task ReplayMessagesAsync(
        IActorContext context,
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr,
        long max,
        Action<IPersistentRepresentation> recoveryCallback
    ) => RetryAsync(() => base.ReplayMessagesAsync(context, persistenceId, fromSequenceNr, toSequenceNr, max, replayed =>
            {
                // A retry resumes after this event.
                fromSequenceNr = replayed.SequenceNr + 1;
                max--;
                recoveryCallback(replayed);
            }));

    protected override async Task<IImmutableList<Exception>> WriteMessagesAsync(IEnumerable<AtomicWrite> messages, CancellationToken cancellationToken)
    {
        // All attempts have the same timestamp, by which the trigger recognizes a retry.
        var now = RealTime.Clock.GetUtcNow().UtcDateTime.Ticks;
        var writes = messages
            .Select(write => (IEnumerable<IPersistentRepresentation>)write.Payload)
            .Select(events => new AtomicWrite(events.Select(e => PostgresOutcomes.Attach(e, _cipher).WithTimestamp(now)).ToImmutableList()))
            .ToList();
        try
        {
            return await WriteAsync().ConfigureAwait(false);
        }
        catch (PostgresException e) when (e.SqlState != PostgresSchema.FencedErrorCode && !IsOutage(e))
        {
            // The plugin commits the writes of many actors together, so one invalid write fails them all. Retry them one at a time.
            await _isolation.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                return await WriteAsync().ConfigureAwait(false);
            }
            finally
            {
                _isolation.Release();
            }
        }

        Task<IImmutableList<Exception>> WriteAsync() => RetryAsync(() => RunInActorAsync(() => base.WriteMessagesAsync(writes, cancellationToken)));
    }

    protected override Task DeleteMessagesToAsync(string persistenceId, long toSequenceNr, CancellationToken cancellationToken) =>
        RetryAsync(() => base.DeleteMessagesToAsync(persistenceId, toSequenceNr, cancellationToken));

    protected override bool ReceivePluginInternal(object message)
    {
        (message as Run)?.Action();
        return message is Run || base.ReceivePluginInternal(message);
    }

    // The plugin tracks in-flight writes in the actor's state, so a retry must go through the mailbox.
    private Task<T> RunInActorAsync<T>(Func<Task<T>> operation)
    {
        if (_self.Equals(ActorCell.GetCurrentSelfOrNoSender()))
        {
            return operation();
        }

        var started = new TaskCompletionSource<Task<T>>(TaskCreationOptions.RunContinuationsAsynchronously);
        _self.Tell(new Run(() => started.SetResult(operation())), ActorRefs.NoSender);
        return started.Task.Unwrap();
    }

    private sealed record Run(Action Action) : INoSerializationVerificationNeeded;
}
