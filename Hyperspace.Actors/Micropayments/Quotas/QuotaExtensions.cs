using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Quotas;

/// <summary>Extension methods that add the daily quotas to a peer. Both methods require the <see cref="DailyQuotas"/> service.</summary>
internal static class QuotaExtensions
{
    /// <summary>Registers <see cref="ActorKeys.Quotas"/> in the leader.</summary>
    public static AkkaConfigurationBuilder WithDailyQuotas(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-quotas", SerializerIds.Quotas, QuotaState.Format)
            .WithEntities<ActorKeys.Quotas>(
                Component.Payments,
                "quotas",
                (_, _, resolver) =>
                {
                    var quotas = resolver.GetService<DailyQuotas>();
                    var time = resolver.GetService<TimeProvider>();
                    return _ => ActorProps.Create(() => new QuotaActor(quotas, time));
                },
                _ => QuotaActor.EntityId
            )
            .WithQuotaLeases();

    /// <summary>Registers a shutdown task that releases this process's unused quota leases.</summary>
    public static AkkaConfigurationBuilder WithQuotaLeases(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, _, resolver) =>
            {
                var quotas = resolver.GetService<DailyQuotas>();
                CoordinatedShutdown
                    .Get(system)
                    .AddTask(CoordinatedShutdown.PhaseBeforeClusterShutdown, "return-quota-leases", () =>
                    {
                        quotas.ReturnLeases();
                        return Task.FromResult(Akka.Done.Instance);
                    });
            }
        );
}
