using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>How sessions are kept.</summary>
public sealed record SessionOptions
{
    /// <summary>What operations the guard lets through.</summary>
    public GuardPolicy Guard { get; init; } = new();

    /// <summary>A session that receives nothing for so long, and has no open reservation, leaves memory.</summary>
    public TimeSpan IdleAfter { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>Fewest events between two snapshots; in a long session there are more.</summary>
    public int SnapshotEvery { get; init; } = 250;

    /// <summary>How long after a payer channel did not know a payment's outcome it is asked again; doubles each time.</summary>
    public TimeSpan FirstResolveDelay { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The longest such delay.</summary>
    public TimeSpan LastResolveDelay { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// In a cluster: how long after its reservation a payment by hand that has not ended is asked for. None takes so long while its process lives.
    /// </summary>
    public TimeSpan PaymentTimeout { get; init; } = TimeSpan.FromSeconds(75);
}

/// <summary>Wires sessions into the system.</summary>
public static class StateExtensions
{
    /// <summary>An id for a new session, which starts without a look into the journal.</summary>
    public static SessionId NewSessionId(this ActorSystem system)
    {
        var id = new SessionId($"ses_{Guid.CreateVersion7():N}");
        UnwrittenJournals.Of(system).Add(SessionActor.JournalOf(id.Value));
        return id;
    }

    /// <summary>
    /// Registers the region of sessions as <see cref="ActorKeys.Sessions"/>. Reservations that a crash left open are
    /// completed through <see cref="ActorKeys.PayerChannels"/>, which may be registered later. Needs a <see cref="TimeProvider"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithSessions(this AkkaConfigurationBuilder builder, SessionOptions? options = null) =>
        builder
            .WithJournalFormat("hyperspace-state", SerializerIds.State, SessionJournal.Format)
            .WithShardedEntities<ActorKeys.Sessions>(
                "sessions",
                (_, registry, services) =>
                {
                    var kept = options ?? new SessionOptions();
                    var time = services.GetService<TimeProvider>();
                    return id => ActorProps.Of(() => new SessionActor(id, kept, time, registry));
                },
                // Akka drops what has no entity id, and its sender would wait in vain: this one never begins, and says that it is not there.
                EntityExtensions.IdOf<ISessionMessage>(message => message.SessionId.Value is { Length: > 0 } id ? id : "-")
            );
}
