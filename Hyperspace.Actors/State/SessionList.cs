using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Which sessions there are, out of the journal: a session is an actor of its own, and there is no other list.</summary>
public static class SessionList
{
    /// <summary>The newest sessions, the last one first.</summary>
    /// <param name="options">The peer's.</param>
    /// <param name="limit">Most of them.</param>
    public static IReadOnlyList<SessionId> Newest(PeerOptions options, int limit)
    {
        using var journal = JournalAccess.Read(options, Journals.Default);
        return [.. journal.Newest(SessionActor.Prefix, limit).Select(id => new SessionId(id[SessionActor.Prefix.Length..]))];
    }
}
