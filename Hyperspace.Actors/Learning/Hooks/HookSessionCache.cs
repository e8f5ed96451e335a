using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>Holds the state of the recently active contexts in memory. This type is thread-safe.</summary>
internal sealed class HookSessionCache(TimeProvider time)
{
    // The least recently changed context comes first.
    private readonly BoundedDictionary<string, (HookSession Session, DateTimeOffset ChangedAt)> _sessions = new(HookLimits.MaxSessions);
    private readonly Lock _gate = new();

    /// <summary>Returns a context's state, or null if the context is unknown or has been idle for too long.</summary>
    public HookSession? Find(string id)
    {
        lock (_gate)
        {
            if (!_sessions.TryGetValue(id, out var known))
            {
                return null;
            }

            return time.GetUtcNow() - known.ChangedAt < HookLimits.IdleRetention ? known.Session : null;
        }
    }

    /// <summary>Returns the contexts whose latest event announced a call of this peer.</summary>
    public List<HookSession> ListCallingPeer()
    {
        lock (_gate)
        {
            return [.. _sessions.Keys.Select(Find).OfType<HookSession>().Where(session => session.IsCallingPeer)];
        }
    }

    /// <summary>Changes a context's state atomically. The result has the new observations, which are not stored.</summary>
    public HookSession Update(string id, Func<HookSession, HookSession> transition)
    {
        lock (_gate)
        {
            var next = transition(Find(id) ?? new HookSession());
            _sessions.SetNewest(id, (next with { Observations = [] }, time.GetUtcNow()));
            return next;
        }
    }
}
