using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Extension methods that add the configured chains to a peer.</summary>
public static class ChainExtensions
{
    /// <summary>Registers the <see cref="IChains"/> service for <see cref="PeerOptions.Chains"/>.</summary>
    public static IServiceCollection AddChains(this IServiceCollection services)
    {
        services.TryAddSingleton<EvmChains>();
        services.TryAddSingleton<IChains>(s => s.GetRequiredService<EvmChains>());
        services.TryAddSingleton<IChainSettings>(s => s.GetRequiredService<EvmChains>());
        services.TryAddSingleton<IEvmNodes>(s => s.GetRequiredService<EvmChains>());
        return services;
    }

    /// <summary>
    /// Registers the actor that submits blockchain transactions, under <see cref="ActorKeys.Chain"/>. The actor resumes any pending transactions that it finds
    /// in the journal. Call this method after the actor system is configured. Requires <see cref="AddChains"/> and the <see cref="PeerIdentity"/> and
    /// <see cref="TimeProvider"/> services.
    /// </summary>
    public static AkkaConfigurationBuilder WithChains(this AkkaConfigurationBuilder builder) => builder.WithChains(new ChainPollingOptions());

    /// <summary>
    /// Registers the actor that submits blockchain transactions, under <see cref="ActorKeys.Chain"/>, with custom polling and retry intervals.
    /// </summary>
    internal static AkkaConfigurationBuilder WithChains(this AkkaConfigurationBuilder builder, ChainPollingOptions times) =>
        builder
            .WithJournalFormat("hyperspace-chain", SerializerIds.Chain, ChainJournal.Format)
            .WithLocalSingleton<ActorKeys.Chain>(Component.Payments, "chain", (system, _, resolver) =>
                Supervision.RestartAfterStop(
                    system,
                    ActorProps.Create(() =>
                        new ChainActor(
                            resolver.GetService<IChains>(),
                            resolver.GetService<IEvmNodes>(),
                            resolver.GetService<PeerIdentity>().Wallet,
                            times,
                            resolver.GetService<TimeProvider>()
                        )
                    ),
                    "transactions",
                    JournalRefusals.Payments
                )
            );
}
