using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Lists sessions by reading the journal. The journal is the only index of sessions, because each session is a separate actor.</summary>
public static class SessionList
{
    /// <summary>Returns the ids of the most recent sessions, newest first, without those of tasks that have no payer.</summary>
    /// <param name="options">The peer's options.</param>
    /// <param name="limit">The maximum number of sessions to return.</param>
    /// <param name="before">Returns only sessions that began before the session with this id.</param>
    public static IReadOnlyList<SessionId> GetNewest(PeerOptions options, int limit, string? before = null)
    {
        var cursor = before is null ? "" : SessionActor.Prefix + before;
        using var journal = JournalAccess.OpenReader(options, Journals.Default);
        return
        [
            .. journal
                .GetNewestPersistenceIds(SessionActor.Prefix, SessionActor.GetPersistenceId("ses_task_"), limit, cursor)
                .Select(id => new SessionId(id[SessionActor.Prefix.Length..])),
        ];
    }
}
