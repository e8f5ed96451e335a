using System.Security.Cryptography;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>Wires fetches that may be paid for into a peer.</summary>
public static class FetchExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.Fetches"/>. Call it after the engine. Needs <see cref="PeerOptions"/>,
    /// <see cref="PeerIdentity"/> and <see cref="TimeProvider"/> among the services, and the chains when there are any.
    /// </summary>
    public static AkkaConfigurationBuilder WithFetch(this AkkaConfigurationBuilder builder) => builder.WithFetch(new FetchTimes());

    /// <summary>As above, with other times to wait.</summary>
    internal static AkkaConfigurationBuilder WithFetch(this AkkaConfigurationBuilder builder, FetchTimes times) =>
        builder
            .WithJournalFormat("hyperspace-fetch", SerializerIds.Fetch, FetchJournal.Format)
            .WithEntities<ActorKeys.Fetches>(
                "fetches",
                (system, registry, resolver) =>
                {
                    var client = new FetchClient();
                    system.CloseAtEnd(client.Dispose);
                    var stripe = resolver.GetService<PeerOptions>().Stripe is { } account ? new StripeClient(account) : null;
                    system.CloseAtEnd(() => stripe?.Dispose());
                    var services = new FetchServices(
                        resolver.GetService<PeerIdentity>().Wallet,
                        client,
                        resolver.GetService<PeerOptions>().Chains,
                        stripe,
                        resolver.GetService<TimeProvider>(),
                        static () => RandomNumberGenerator.GetBytes(32),
                        registry
                    );
                    return _ => ActorProps.Of(() => new FetchActor(services, resolver.GetService<IChains>(), times));
                },
                _ => FetchActor.EntityId
            )
            .WithActors(
                (_, registry, resolver) =>
                {
                    // Without a chain or a card nothing is signed, so nothing is open.
                    if (resolver.GetService<PeerOptions>() is { Chains.Count: > 0 } or { Stripe: not null })
                    {
                        registry.Get<ActorKeys.Fetches>().Tell(new CheckAuthorizations());
                    }
                }
            );
}
