using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Options for sessions: timeouts, snapshots, and the policy that determines which operations are allowed.</summary>
public sealed record SessionOptions
{
    /// <summary>The policy that determines which operations are allowed.</summary>
    public GuardPolicy Guard { get; init; } = new();

    /// <summary>
    /// The session idle timeout. A session that has no open reservation and receives no message for this long is passivated. The session does not end, and the
    /// next message reloads it.
    /// </summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The minimum number of events between two snapshots. Long sessions take snapshots less often.</summary>
    public int MinEventsPerSnapshot { get; init; } = 250;

    /// <summary>The initial delay between polls of the paying channel while a payment's outcome is unknown. The delay doubles after each attempt.</summary>
    public TimeSpan InitialResolveDelay { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The maximum delay between polls for a payment's outcome.</summary>
    public TimeSpan MaxResolveDelay { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How long a session waits for a direct payment (one that is not tied to a call) before polling for its outcome. The time starts when the amount is
    /// reserved. This setting applies only in a cluster, where a payment takes this long only if the process running it has failed.
    /// </summary>
    public TimeSpan PaymentTimeout { get; init; } = TimeSpan.FromSeconds(75);
}

/// <summary>Extension methods that add sessions to the actor system.</summary>
public static class StateExtensions
{
    /// <summary>Creates an id for a new session and marks its journal as empty, so that the session starts without a journal read.</summary>
    public static SessionId NewSessionId(this ActorSystem system)
    {
        var id = new SessionId($"ses_{Guid.CreateVersion7():N}");
        NewPersistenceIds.For(system).Add(SessionActor.GetPersistenceId(id.Value));
        return id;
    }

    /// <summary>
    /// Registers the shard region for sessions as <see cref="ActorKeys.Sessions"/>. After a crash, a session asks <see cref="ActorKeys.PayerChannels"/> what
    /// was paid for its open reservations. That actor can be registered after this call. Requires a <see cref="TimeProvider"/> service.
    /// </summary>
    public static AkkaConfigurationBuilder WithSessions(this AkkaConfigurationBuilder builder, SessionOptions? options = null) =>
        builder
            .WithJournalFormat("hyperspace-state", SerializerIds.State, SessionJournal.Format)
            .WithShardedEntities<ActorKeys.Sessions>(
                "sessions",
                (_, registry, services) =>
                {
                    var sessionOptions = options ?? new SessionOptions();
                    var time = services.GetService<TimeProvider>();
                    return id => ActorProps.Create(() => new SessionActor(id, sessionOptions, time, registry));
                },
                // Akka drops messages without an entity id, so the sender would never get a reply. Route them to a placeholder session that never begins and
                // replies "not found".
                EntityExtensions.CreateIdExtractor<ISessionMessage>(message => message.SessionId.Value is { Length: > 0 } id ? id : "-")
            );
}
