using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// The base class of this peer's persistent actors. If a write fails, the waiting caller receives <see cref="WriteFailedReply"/>. Saving a snapshot deletes
/// earlier snapshots. It also deletes the events that the snapshot covers, unless <see cref="RetainsEvents"/> is true.
/// </summary>
internal abstract class JournaledActor : PersistentActor
{
    private readonly MessageHandlers _commands = new();
    private readonly MessageHandlers _recovery = new();

    // The caller that is waiting for PersistFor, and the number of events not yet written.
    private IActorRef? _replyTo;
    private int _pendingEvents;

    // Returns the reply to a command while the entity is being deleted, or null for other messages.
    private Func<object, Refusal?>? _refuseExpired;

    /// <summary>Initializes a persistent actor that uses the given journal.</summary>
    /// <param name="persistenceId">The actor's persistence id. It is stored in the journal and must never change.</param>
    /// <param name="journal">The journal's plugin id from <see cref="Journals"/>. Snapshots go to the matching snapshot store.</param>
    protected JournaledActor(string persistenceId, string journal)
    {
        PersistenceId = persistenceId;
        JournalPluginId = journal;
        SnapshotPluginId = Journals.GetSnapshotPluginId(journal);
        Recovery = NewPersistenceIds.For(Context.System).Contains(persistenceId) ? Recovery.None : Recovery.Default;
        Command<HealthProbe>(_ => Sender.Tell(new HealthProbeResult(HealthProblem)));
        Command<SaveSnapshotSuccess>(OnSnapshotSaved);
        Command<SaveSnapshotFailure>(failed =>
        {
            Log.Warning(failed.Cause, "Failed to save a snapshot of {0}. Its events are persisted, but recovery will take longer.", PersistenceId);
            OnSnapshotFinished();
        });
        Command<DeleteMessagesSuccess>(deleted => OnHistoryDeleted(deleted.ToSequenceNr));
        Command<DeleteMessagesFailure>(failed => Log.Warning(failed.Cause, "Failed to delete old events of {0}.", PersistenceId));
        Command<DeleteSnapshotsSuccess>(deleted => OnHistoryDeleted(deleted.Criteria.MaxSequenceNr));
        Command<DeleteSnapshotsFailure>(failed => Log.Warning(failed.Cause, "Failed to delete old snapshots of {0}.", PersistenceId));
    }

    public sealed override string PersistenceId { get; }

    public override Recovery Recovery { get; }

    /// <summary>
    /// Whether events stay in the journal after a snapshot that includes them is saved. Return false only if the events are needed solely for recovery.
    /// </summary>
    protected virtual bool RetainsEvents => true;

    /// <summary>The reply sent to a caller whose write failed, usually a <see cref="Refusal"/>.</summary>
    protected abstract object WriteFailedReply { get; }

    /// <summary>The problem to report in <see cref="HealthProbeResult"/>, or null if the actor is healthy.</summary>
    protected virtual string? HealthProblem => null;

    /// <summary>Registers <paramref name="handler"/> for commands of a type.</summary>
    protected void Command<T>(Action<T> handler) => _commands.Add(handler);

    /// <summary>Registers <paramref name="handler"/> for events or snapshots of a type during recovery.</summary>
    protected void Recover<T>(Action<T> handler) => _recovery.Add(handler);

    protected sealed override bool ReceiveCommand(object message)
    {
        if (_refuseExpired?.Invoke(message) is not { } refusal)
        {
            return _commands.Handle(message);
        }

        Sender.Tell(refusal);
        return true;
    }

    protected sealed override bool ReceiveRecover(object message) => _recovery.Handle(message);

    /// <summary>Persists an event. If the write fails, the failure reply goes to <paramref name="replyTo"/> instead of the sender.</summary>
    protected void PersistFor<TEvent>(IActorRef replyTo, TEvent evt, Action<TEvent> onPersisted) => PersistAllFor(replyTo, [evt], onPersisted, () => { });

    /// <summary>
    /// Persists events atomically and then calls <paramref name="onAllPersisted"/> once. If the write fails, the failure reply goes to
    /// <paramref name="replyTo"/> instead of the sender.
    /// </summary>
    protected void PersistAllFor<TEvent>(IActorRef replyTo, IReadOnlyCollection<TEvent> events, Action<TEvent> onEachPersisted, Action onAllPersisted)
    {
        var remaining = events.Count;
        _replyTo = replyTo;
        _pendingEvents += remaining;
        PersistAll(events, written =>
        {
            CompletePendingEvent();
            onEachPersisted(written);
            if (--remaining == 0)
            {
                onAllPersisted();
            }
        });
    }

    /// <summary>
    /// Saves a snapshot periodically. <paramref name="events"/> is the number of events between snapshots. Call this method after applying each event.
    /// </summary>
    protected void SaveSnapshotEvery(long events, Func<object> snapshot)
    {
        if (LastSequenceNr % events == 0)
        {
            SaveSnapshot(snapshot());
        }
    }

    /// <summary>
    /// Handles an <see cref="IExpireCommand"/>. If the entity can expire, it refuses every later <typeparamref name="TCommand"/> with
    /// <paramref name="notFound"/>. A second <see cref="IExpireCommand"/> then passivates the entity.
    /// </summary>
    protected void Expire<TCommand>(IExpireCommand command, bool canExpire, Refusal notFound)
    {
        var expires = _refuseExpired is null && canExpire && LastSequenceNr == command.SequenceNr;
        if (expires)
        {
            _refuseExpired = message => message is TCommand and not IExpireCommand ? notFound : null;
        }
        else if (_refuseExpired is not null)
        {
            Context.Parent.Tell(new Passivate(StopEntity.Instance));
        }

        Sender.Tell(new ExpiryDecision(expires));
    }

    /// <summary>Called after a snapshot was saved or could not be saved.</summary>
    protected virtual void OnSnapshotFinished() { }

    /// <summary>Called after history up to a sequence number was deleted: once for the events and once for the snapshots.</summary>
    protected virtual void OnHistoryDeleted(long sequenceNr) { }

    /// <summary>Sends <see cref="WriteFailedReply"/> to the caller that is waiting for the failed write.</summary>
    protected virtual void ReplyWriteFailed()
    {
        (_replyTo ?? Sender).Tell(WriteFailedReply);
        if (_replyTo is not null)
        {
            // Akka rejects each event of an atomic write separately. Reply only once.
            _replyTo = ActorRefs.Nobody;
            CompletePendingEvent();
        }
    }

    /// <summary>Handles an event that the journal rejected. The journal still works, so the actor keeps running.</summary>
    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);
        ReplyWriteFailed();
    }

    /// <summary>Handles a journal write failure. Akka stops the actor afterward.</summary>
    protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistFailure(cause, @event, sequenceNr);
        ReplyWriteFailed();
        PublishStopped();
    }

    /// <summary>Handles a failure to read the journal. Akka stops the actor afterward.</summary>
    protected override void OnRecoveryFailure(Exception reason, object? message = null)
    {
        base.OnRecoveryFailure(reason, message);
        PublishStopped();
    }

    /// <summary>Stops an actor that cannot continue after a failed write.</summary>
    protected void StopAfterJournalFailure()
    {
        PublishStopped();
        Context.Stop(Self);
    }

    private void PublishStopped() => Context.System.EventStream.Publish(new StoppedByJournal(Self, WriteFailedReply));

    private void CompletePendingEvent()
    {
        if (--_pendingEvents == 0)
        {
            _replyTo = null;
        }
    }

    private void OnSnapshotSaved(SaveSnapshotSuccess saved)
    {
        if (!RetainsEvents)
        {
            DeleteMessages(saved.Metadata.SequenceNr);
        }

        DeleteSnapshots(new SnapshotSelectionCriteria(saved.Metadata.SequenceNr - 1));
        OnSnapshotFinished();
    }
}
