using System.Security.Cryptography;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>Extension methods that add paid HTTP fetches to a peer.</summary>
public static class FetchExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.Fetches"/>. Requires the engine, the daily quotas, and the <see cref="PeerOptions"/>, <see cref="PeerIdentity"/> and
    /// <see cref="TimeProvider"/> services. If a chain is configured, also requires the chain services.
    /// </summary>
    public static AkkaConfigurationBuilder WithFetch(this AkkaConfigurationBuilder builder) => builder.WithFetch(new FetchTimeouts());

    /// <summary>Registers <see cref="ActorKeys.Fetches"/> with custom timeouts.</summary>
    internal static AkkaConfigurationBuilder WithFetch(this AkkaConfigurationBuilder builder, FetchTimeouts timeouts) =>
        builder
            .WithJournalFormat("hyperspace-fetch", SerializerIds.Fetch, FetchJournal.Format)
            .WithEntities<ActorKeys.Fetches>(
                Component.Payments,
                "fetches",
                (system, registry, resolver) =>
                {
                    var client = new FetchClient(resolver.GetService<FileStore>());
                    system.CloseAfterTermination(client.Dispose);
                    var stripe = resolver.GetService<PeerOptions>().Stripe is { } account ? new StripeClient(account) : null;
                    system.CloseAfterTermination(() => stripe?.Dispose());
                    var services = new FetchServices(
                        resolver.GetService<PeerIdentity>().Wallet,
                        client,
                        resolver.GetService<IChains>(),
                        stripe,
                        resolver.GetService<TimeProvider>(),
                        static () => RandomNumberGenerator.GetBytes(32),
                        registry,
                        resolver.GetService<DailyQuotas>().Spending
                    )
                    {
                        Traffic = resolver.GetService<IHttpTrafficLog>(),
                    };
                    return _ => ActorProps.Create(() => new FetchActor(services, timeouts));
                },
                _ => FetchActor.EntityId
            )
            .WithActors(
                (_, registry, resolver) =>
                {
                    // Without a chain or a card, no authorization can be signed, so there is nothing to check.
                    if (resolver.GetService<PeerOptions>() is { Chains.Count: > 0 } or { Stripe: not null })
                    {
                        registry.Get<ActorKeys.Fetches>().Tell(new CheckAuthorizations());
                    }
                }
            );
}
