using System.Security.Cryptography;
using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Extension methods that add payment channels to a peer.</summary>
public static class MicropaymentsExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.PayerChannels"/>, <see cref="ActorKeys.PayeeChannels"/>, <see cref="ActorKeys.Channels"/> and the <c>channel.*</c> RPC
    /// handlers. Call this method after registering the engine. Requires the <see cref="PeerOptions"/>, <see cref="PeerIdentity"/>, <see cref="TimeProvider"/>,
    /// <see cref="DailyQuotas"/> and <see cref="IRpc"/> services. Also registers <see cref="ActorKeys.Quotas"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithMicropayments(this AkkaConfigurationBuilder builder) => builder.WithMicropayments(new PayerTimeouts());

    /// <summary>Registers the payment channel actors and RPC handlers with custom payer timeouts.</summary>
    internal static AkkaConfigurationBuilder WithMicropayments(this AkkaConfigurationBuilder builder, PayerTimeouts timeouts) =>
        builder
            .WithDailyQuotas()
            .WithChannels(timeouts, (_, resolver) =>
            {
                var rpc = resolver.GetService<IRpc>();
                return resolver.GetService<UnaryCall>() ?? ((peer, method, payload, deadline) => rpc.CallUnaryAsync(peer, method, payload, deadline));
            })
            .WithEntities<ActorKeys.Channels>(
                Component.Payments,
                "channel-list",
                (_, registry, resolver) =>
                    _ =>
                        ActorProps.Create(() =>
                            new ChannelListActor(
                                registry,
                                resolver.GetService<PeerOptions>(),
                                resolver.GetService<DailyQuotas>(),
                                resolver.GetService<ISwitch>(),
                                resolver.GetService<TimeProvider>()
                            )
                        ),
                _ => ChannelListActor.EntityId
            )
            .WithActors(AttachHandlers);

    /// <summary>Registers only the shard regions for payer and payee channels. These regions run in every process of a cluster.</summary>
    /// <param name="builder">The actor system builder.</param>
    /// <param name="timeouts">The payer's timeouts and retry delays.</param>
    /// <param name="createCall">A factory for the function that makes RPC calls to payees.</param>
    internal static AkkaConfigurationBuilder WithChannels(
        this AkkaConfigurationBuilder builder,
        PayerTimeouts timeouts,
        Func<ActorSystem, IDependencyResolver, UnaryCall> createCall
    ) =>
        builder
            .WithJournalFormat("hyperspace-micropayments", SerializerIds.Micropayments, ChannelJournal.Format)
            .WithShardedEntities<ActorKeys.PayerChannels>(
                Component.Payments,
                "payer-channels",
                (system, registry, resolver) =>
                {
                    var options = resolver.GetService<PeerOptions>();
                    var quotas = resolver.GetService<DailyQuotas>();
                    var escrows = Escrows.Get(resolver);
                    var payer = new PayerContext(
                        resolver.GetService<PeerIdentity>(),
                        options,
                        timeouts,
                        resolver.GetService<TimeProvider>(),
                        static () => RandomNumberGenerator.GetBytes(32),
                        quotas.Spending,
                        payee => escrows.All.Count > 0 && options.Deposits.PerSellerMicro != 0 && quotas.IsStranger(payee),
                        quotas.IsStranger
                    );
                    var chains = resolver.GetService<IChains>();
                    var nodes = resolver.GetService<IEvmNodes>();
                    var services = new PayerServices(payer, createCall(system, resolver), escrows, chains, nodes, quotas.Spending, registry);
                    return key => ActorProps.Create(() => new PayerChannelActor(ChannelKey.Parse(key), payer, services, registry));
                },
                EntityExtensions.CreateIdExtractor<IPayerChannelMessage>(message => message.ChannelKey.ToString()),
                // Moving a payer's channel would end the streams that it pays for.
                rebalances: false
            )
            .WithShardedEntities<ActorKeys.PayeeChannels>(
                Component.Payments,
                "payee-channels",
                GetPayeeProps,
                EntityExtensions.CreateIdExtractor<IPayeeChannelMessage>(message => message.ChannelId.Value)
            );

    private static void AttachHandlers(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var identity = resolver.GetService<PeerIdentity>();
        var options = resolver.GetService<PeerOptions>();
        var quotas = resolver.GetService<DailyQuotas>();
        var getOffers = resolver.GetService<PublicOffersSource>();
        new ChannelRpc(
            registry.Get<ActorKeys.PayeeChannels>(),
            registry.Get<ActorKeys.Channels>(),
            AcceptedPaymentTerms.GetAllTerms(identity, options),
            Escrows.Get(resolver),
            identity,
            PaidStreams.For(system),
            options.RefundsFailedCalls,
            async (payer, stop) => !quotas.IsStranger(payer.Value) || getOffers is null || (await getOffers(stop).ConfigureAwait(false)).HasPrices,
            PaidOutcomes.For(system),
            payer => resolver.GetService<Libp2pSwitch>()?.LimitedPeers.Contains(PeerId.Parse(payer.Value)) == true,
            resolver.GetService<TimeProvider>()
        ).Register(resolver.GetService<IRpc>());
        if (resolver.GetService<ISwitch>()?.Observe(new ChannelListActor.ConnectionObserver(registry.Get<ActorKeys.Channels>())) is { } observation)
        {
            system.RegisterOnTermination(observation.Dispose);
        }

        system.Scheduler.ScheduleTellOnce(
            ChannelLimits.LostCallCheckDelay,
            registry.Get<ActorKeys.Channels>(),
            new ChannelListActor.WakePayers(),
            ActorRefs.NoSender
        );
        new EscrowRelayRpc(Escrows.Get(resolver), resolver.GetService<DailyQuotas>(), resolver.GetService<TimeProvider>()).Register(
            resolver.GetService<IRpc>()
        );
    }

    private static Func<string, Props> GetPayeeProps(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var identity = resolver.GetService<PeerIdentity>();
        var time = resolver.GetService<TimeProvider>();
        var payee = new PayeeContext(
            new(identity.PeerId.ToString()),
            AcceptedPaymentTerms.GetAllTerms(identity, resolver.GetService<PeerOptions>()),
            Escrows.Get(resolver),
            resolver.GetService<DailyQuotas>(),
            time
        )
        {
            Leases = PeerCluster.For(system) is null ? null : new(process => PeerCluster.IsAlive(system, process), time),
        };
        return id => ActorProps.Create(() => new PayeeChannelActor(new ChannelId(id), payee, registry));
    }
}
