using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Declares the journal format in which sessions are stored, and their retention.</summary>
public static class StateStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("state", () => SessionJournal.Format)], GetRetentionRules = () => [Sessions] };

    // An idle session is deleted. A session that is in use keeps its budget and idempotency keys, and loses the payloads of its old steps.
    private static RetentionRule Sessions =>
        new(Journals.Default, SessionActor.Prefix)
        {
            ExpireAsync = (registry, idle, cancellationToken) =>
                idle.TryDeleteAsync(registry.Get<ActorKeys.Sessions>(), new ExpireSession(new(idle.Id), idle.SequenceNr, idle.IsEarly), cancellationToken),
            Apply = (_, state, evt) => TaskAccounts.Apply((SessionState?)state, (ISessionEvent)evt),
            MinEvents = 1,
            Trim = (
                evt => evt is SessionEvents.Committed or SessionEvents.Released { IsDeferred: false } ? 1 : 0,
                (state, steps) => ((SessionState)state).WithPayloadsOfNewest(steps)
            ),
        };
}

/// <summary>
/// A command for a task's session from before accounts existed. That session forwards each command to the session on which it drew, which adopts it.
/// </summary>
/// <param name="SessionId">The parent session.</param>
/// <param name="Snapshot">The last state of the task's session.</param>
/// <param name="Command">The <see cref="ISessionMessage"/>.</param>
internal sealed record AdoptSession(SessionId SessionId, byte[] Snapshot, object Command) : ISessionMessage, IInternalMessage;

/// <summary>Prepares an idle session for deletion.</summary>
/// <param name="SessionId">The session's id.</param>
/// <param name="SequenceNr">The sequence number of the last event that retention has seen.</param>
/// <param name="OnlyIfEnded">Whether to delete the session only if it has ended.</param>
internal sealed record ExpireSession(SessionId SessionId, long SequenceNr, bool OnlyIfEnded) : ISessionMessage, IExpireCommand, IInternalMessage;
