using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>
/// Stores the summary of one large session, so that a list need not recover it. A summary is valid until the session's next event. The session's actor saves it
/// when it stops, and at its first read, because a crash or an erasure leaves no summary. This type is not thread-safe.
/// </summary>
internal sealed class SummaryWriter(JournalTables journal, SessionOptions options, TimeProvider time)
{
    private long _savedSequenceNr;

    /// <summary>Whether no summary was saved since the actor's start or the last erasure.</summary>
    public bool IsUnsaved => _savedSequenceNr == 0;

    /// <summary>Whether a write is in flight.</summary>
    public bool IsSaving { get; private set; }

    /// <summary>Returns whether a session that ends with an event needs a new summary.</summary>
    public bool IsDue(long sequenceNr) => !IsSaving && sequenceNr >= options.MinEventsPerSummary && sequenceNr != _savedSequenceNr;

    /// <summary>Saves a summary, and then sends <see cref="Saved"/> to the actor.</summary>
    public void Save(SessionView view, long sequenceNr, IActorRef actor)
    {
        _savedSequenceNr = sequenceNr;
        IsSaving = true;
        journal
            .SaveSummaryAsync(SessionActor.GetPersistenceId(view.Id.Value), sequenceNr, SessionJournal.ToBytes(SessionSummary.From(view)), time.GetUtcNow())
            .PipeTo(actor, success: () => new Saved(null), failure: e => new Saved(e));
    }

    /// <summary>Ends a write.</summary>
    public void OnSaved(Saved saved, ILoggingAdapter log)
    {
        IsSaving = false;
        if (saved.Failure is { } failure)
        {
            log.Info("Failed to save a session's summary, so the next list of sessions will take longer: {0}", failure.Message);
        }
    }

    /// <summary>Notes that an erasure deletes the stored summary.</summary>
    public void OnErased() => _savedSequenceNr = 0;

    /// <summary>The result of a write.</summary>
    public sealed record Saved(Exception? Failure) : INoSerializationVerificationNeeded, IDeadLetterSuppression;
}
