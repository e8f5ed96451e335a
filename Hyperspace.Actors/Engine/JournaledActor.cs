using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Engine;

/// <summary>
/// The base of this peer's persistent actors. Callers that wait for a failed write are answered with <see cref="Unwritten"/>. A snapshot replaces
/// earlier ones, and the events that it includes unless they are kept.
/// </summary>
internal abstract class JournaledActor : PersistentActor
{
    private readonly MessageHandlers _commands = new();
    private readonly MessageHandlers _recovery = new();

    // The caller that waits for PersistFor, and how many events are not written yet.
    private IActorRef? _replyTo;
    private int _left;

    /// <summary>Makes an actor of a journal.</summary>
    /// <param name="persistenceId">Whose events they are; written into the journal, so never changed.</param>
    /// <param name="journal">One of <see cref="Journals"/>; its snapshots lie beside it.</param>
    protected JournaledActor(string persistenceId, string journal)
    {
        PersistenceId = persistenceId;
        JournalPluginId = journal;
        SnapshotPluginId = Journals.SnapshotsOf(journal);
        Recovery = UnwrittenJournals.Of(Context.System).Contains(persistenceId) ? Recovery.None : Recovery.Default;
        Command<CheckPart>(_ => Sender.Tell(new PartChecked(Problem)));
        Command<SaveSnapshotSuccess>(OnSnapshotSaved);
        Command<SaveSnapshotFailure>(failed =>
            Log.Warning(failed.Cause, "The snapshot of {0} was not saved; its events are, and recovery takes longer.", PersistenceId)
        );
        Command<DeleteMessagesSuccess>(_ => { });
        Command<DeleteMessagesFailure>(failed => Log.Warning(failed.Cause, "Old events of {0} were not deleted.", PersistenceId));
        Command<DeleteSnapshotsSuccess>(_ => { });
        Command<DeleteSnapshotsFailure>(failed => Log.Warning(failed.Cause, "Old snapshots of {0} were not deleted.", PersistenceId));
    }

    public sealed override string PersistenceId { get; }

    public override Recovery Recovery { get; }

    /// <summary>False deletes the events that a snapshot includes: only where nothing but recovery reads them.</summary>
    protected virtual bool KeepsEvents => true;

    /// <summary>The answer to a caller whose write failed, as a rule a <see cref="Refusal"/>.</summary>
    protected abstract object Unwritten { get; }

    /// <summary>What does not work, for <see cref="PartChecked"/>; null: all does.</summary>
    protected virtual string? Problem => null;

    /// <summary>Has <paramref name="handler"/> take messages of a type.</summary>
    protected void Command<T>(Action<T> handler) => _commands.Add(handler);

    /// <summary>Has <paramref name="handler"/> take events and snapshots of a type when the journal is read.</summary>
    protected void Recover<T>(Action<T> handler) => _recovery.Add(handler);

    protected sealed override bool ReceiveCommand(object message) => _commands.Handle(message);

    protected sealed override bool ReceiveRecover(object message) => _recovery.Handle(message);

    /// <summary>Persists, and answers <paramref name="replyTo"/> instead of the sender when that fails.</summary>
    protected void PersistFor<TEvent>(IActorRef replyTo, TEvent happened, Action<TEvent> then) => PersistAllFor(replyTo, [happened], then, () => { });

    /// <summary>As above, all of the events or none; then, once, <paramref name="last"/>.</summary>
    protected void PersistAllFor<TEvent>(IActorRef replyTo, IReadOnlyCollection<TEvent> events, Action<TEvent> each, Action last)
    {
        var left = events.Count;
        (_replyTo, _left) = (replyTo, _left + left);
        PersistAll(events, written =>
        {
            Ended();
            each(written);
            if (--left == 0)
            {
                last();
            }
        });
    }

    /// <summary>Saves a snapshot when as many events have been written since the last one. Call it when an event is applied.</summary>
    protected void SaveSnapshotEvery(long events, Func<object> snapshot)
    {
        if (LastSequenceNr % events == 0)
        {
            SaveSnapshot(snapshot());
        }
    }

    /// <summary>Answers the caller that waits for the failed write.</summary>
    protected virtual void Refuse()
    {
        (_replyTo ?? Sender).Tell(Unwritten);
        if (_replyTo is not null)
        {
            // All events of one write are refused, one by one.
            _replyTo = ActorRefs.Nobody;
            Ended();
        }
    }

    /// <summary>The journal rejected an event and still works, so the actor goes on.</summary>
    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);
        Refuse();
    }

    /// <summary>The journal failed; the actor is stopped after this.</summary>
    protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistFailure(cause, @event, sequenceNr);
        Refuse();
        PublishStopped();
    }

    /// <summary>The journal could not be read; the actor is stopped after this.</summary>
    protected override void OnRecoveryFailure(Exception reason, object? message = null)
    {
        base.OnRecoveryFailure(reason, message);
        PublishStopped();
    }

    /// <summary>Stops an actor that cannot continue after a failed write.</summary>
    protected void StopForJournal()
    {
        PublishStopped();
        Context.Stop(Self);
    }

    private void PublishStopped() => Context.System.EventStream.Publish(new StoppedByJournal(Self, Unwritten));

    private void Ended()
    {
        if (--_left == 0)
        {
            _replyTo = null;
        }
    }

    private void OnSnapshotSaved(SaveSnapshotSuccess saved)
    {
        if (!KeepsEvents)
        {
            DeleteMessages(saved.Metadata.SequenceNr);
        }

        DeleteSnapshots(new SnapshotSelectionCriteria(saved.Metadata.SequenceNr - 1));
    }
}
