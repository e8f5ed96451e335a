using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Extension methods that add sessions to the actor system.</summary>
public static class StateExtensions
{
    /// <summary>
    /// Creates an id for a new session. The id is registered as having no events yet, so that the session can start without reading the journal.
    /// </summary>
    public static SessionId NewSessionId(this ActorSystem system)
    {
        var id = new SessionId($"ses_{Guid.CreateVersion7():N}");
        NewPersistenceIds.For(system).Add(SessionActor.GetPersistenceId(id.Value));
        return id;
    }

    /// <summary>
    /// Registers the shard region for sessions as <see cref="ActorKeys.Sessions"/>. After a crash, a session asks the <see cref="ActorKeys.PayerChannels"/>
    /// actor how much was paid for its interrupted operations. That actor does not have to be registered before this method is called. Requires a
    /// <see cref="TimeProvider"/> service.
    /// </summary>
    public static AkkaConfigurationBuilder WithSessions(this AkkaConfigurationBuilder builder, SessionOptions? options = null) =>
        builder
            .WithJournalFormat("hyperspace-state", SerializerIds.State, SessionJournal.Format)
            .WithShardedEntities<ActorKeys.Sessions>(
                Component.Sessions,
                "sessions",
                (system, registry, services) =>
                {
                    var time = services.GetService<TimeProvider>();
                    var sessionOptions = (options ?? new SessionOptions()) with { ProcessStartedAt = time.GetUtcNow() };
                    var journal = JournalAccess.OpenTables(system, services.GetService<PeerOptions>(), Journals.Default);
                    return id => ActorProps.Create(() => new SessionActor(id, sessionOptions, time, registry, journal));
                },
                // Akka drops messages without an entity id, so the sender would never get a reply. Route them to a placeholder session that never begins and
                // replies "not found".
                EntityExtensions.CreateIdExtractor<ISessionMessage>(message => message.SessionId.GetRoot().Value is { Length: > 0 } id ? id : "-")
            );
}
