using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Reputation;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>Extension methods that add reputation tracking to a peer.</summary>
public static class ReputationExtensions
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(4);

    /// <summary>Registers <see cref="ITrust"/> as a service that any component can read.</summary>
    public static IServiceCollection AddTrust(this IServiceCollection services) =>
        services
            .AddSingleton(s => new CurrentTrust(s.GetRequiredService<PeerIdentity>().PeerId.ToString(), s.GetService<IPeerDirectory>()))
            .AddSingleton<ITrust>(s => s.GetRequiredService<CurrentTrust>());

    /// <summary>
    /// Registers the reputation actor under <see cref="ActorKeys.Reputation"/>. Call this method after the engine is configured.
    /// Requires <see cref="AddTrust"/> and the services in the constructor of <see cref="ReputationActor"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithReputation(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-reputation", SerializerIds.Reputation, ReputationJournal.Format)
            .WithActors(
                (system, registry, resolver) =>
                {
                    var trust = resolver.GetService<CurrentTrust>();
                    trust.Changed = PeerCluster.For(system)?.Reputation.Publish(system, () => trust.Table.ToEntries());
                    var actor = resolver.Props<ReputationActor>();
                    registry.Register<ActorKeys.Reputation>(
                        system.StartChild(
                            Component.Reputation,
                            Supervision.RestartAfterStop(system, actor, "peers", ReputationActor.JournalFailed),
                            "reputation"
                        )
                    );

                    CoordinatedShutdown
                        .Get(system)
                        .AddTask(CoordinatedShutdown.PhaseBeforeClusterShutdown, "write-reputation", async () =>
                        {
                            await registry.Get<ActorKeys.Reputation>().AskAsync<object>(new ReputationActor.Flush(), StopTimeout).ConfigureAwait(false);
                            return Akka.Done.Instance;
                        });
                }
            )
            .WaitForRecovery<ActorKeys.Reputation>(new ReputationCommands.Get(""), "no peer is trusted");

    /// <summary>
    /// Keeps a follower's <see cref="ITrust"/> service up to date with the trust values that the leader process computes. Updates arrive after about one
    /// second. Call <see cref="AddTrust"/> as well.
    /// </summary>
    internal static AkkaConfigurationBuilder WithTrustCopy(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, _, resolver) =>
                PeerCluster.For(system)!.Reputation.Subscribe(system, values => resolver.GetService<CurrentTrust>().Update(TrustTable.From(values)))
        );
}
