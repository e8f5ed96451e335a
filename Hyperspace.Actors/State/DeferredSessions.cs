using Akka.Actor;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The sessions that begin with their first command, because most are never used. This type is thread-safe.</summary>
/// <param name="hostsAllSessions">False in a cluster, where another process may receive that command.</param>
internal sealed class DeferredSessions(bool hostsAllSessions) : IExtension
{
    private readonly Lock _gate = new();
    private readonly Dictionary<SessionId, (SessionCommands.Begin Begin, bool IsUsed, bool HasEnded)> _sessions = [];
    private readonly Queue<SessionId> _ended = new();

    public static DeferredSessions For(ActorSystem system) => system.WithExtension<DeferredSessions, Provider>();

    /// <summary>Defers a session until its first use. Returns false if the caller must begin it. Call <see cref="TryEnd"/> in any case.</summary>
    public bool TryAdd(SessionCommands.Begin begin)
    {
        lock (_gate)
        {
            return hostsAllSessions && _sessions.TryAdd(begin.SessionId, (begin, false, false));
        }
    }

    /// <summary>Marks a session as used, and returns the commands that were deferred.</summary>
    public ISessionMessage[] Use(SessionId id)
    {
        lock (_gate)
        {
            if (!_sessions.TryGetValue(id, out var session))
            {
                return [];
            }

            _sessions[id] = session with { IsUsed = true };
            return session.HasEnded ? [session.Begin, new SessionCommands.End(id, null) { Scope = session.Begin.Scope }] : [session.Begin];
        }
    }

    /// <summary>Ends a session that was never used. Returns false if the caller must end it.</summary>
    public bool TryEnd(SessionId id)
    {
        lock (_gate)
        {
            if (!_sessions.TryGetValue(id, out var session))
            {
                return false;
            }

            _sessions[id] = session with { HasEnded = true, Begin = session.Begin with { Context = null } };
            _ended.Enqueue(id);
            if (_ended.Count > SessionLimits.MaxUnusedSessions)
            {
                _sessions.Remove(_ended.Dequeue());
            }

            return !session.IsUsed;
        }
    }

    private sealed class Provider : ExtensionIdProvider<DeferredSessions>
    {
        public override DeferredSessions CreateExtension(ExtendedActorSystem system) => new(!system.Settings.HasCluster);
    }
}
