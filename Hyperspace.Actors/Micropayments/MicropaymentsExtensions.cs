using System.Security.Cryptography;
using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Wires payment channels into a peer.</summary>
public static class MicropaymentsExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.PayerChannels"/>, <see cref="ActorKeys.PayeeChannels"/> and <see cref="ActorKeys.Channels"/>,
    /// and serves <c>channel.*</c>. Call it after the engine. Needs <see cref="PeerOptions"/>,
    /// <see cref="PeerIdentity"/>, <see cref="TimeProvider"/> and <see cref="IRpc"/> among the services.
    /// </summary>
    public static AkkaConfigurationBuilder WithMicropayments(this AkkaConfigurationBuilder builder) => builder.WithMicropayments(new PayerTimes());

    /// <summary>As above, with other times to wait.</summary>
    internal static AkkaConfigurationBuilder WithMicropayments(this AkkaConfigurationBuilder builder, PayerTimes times) =>
        builder
            .WithChannels(times, (_, resolver) =>
            {
                var rpc = resolver.GetService<IRpc>();
                return (peer, method, payload, deadline) => rpc.CallUnaryAsync(peer, method, payload, deadline);
            })
            .WithEntities<ActorKeys.Channels>(
                "channel-list",
                (_, registry, resolver) =>
                    _ => ActorProps.Of(() => new ChannelListActor(registry, resolver.GetService<PeerOptions>(), resolver.GetService<TimeProvider>())),
                _ => ChannelListActor.EntityId
            )
            .WithActors(
                (_, registry, resolver) =>
                {
                    var (identity, options) = (resolver.GetService<PeerIdentity>(), resolver.GetService<PeerOptions>());
                    new ChannelRpc(
                        registry.Get<ActorKeys.PayeeChannels>(),
                        registry.Get<ActorKeys.Channels>(),
                        MutualCredit.AllTermsOf(identity, options),
                        identity,
                        options.RefundsFailedCalls,
                        resolver.GetService<TimeProvider>()
                    ).Register(resolver.GetService<IRpc>());
                }
            );

    /// <summary>The channels alone, as every process of a cluster has them.</summary>
    /// <param name="builder">The system.</param>
    /// <param name="times">How long payers wait for what.</param>
    /// <param name="calls">Makes what calls payees.</param>
    internal static AkkaConfigurationBuilder WithChannels(
        this AkkaConfigurationBuilder builder,
        PayerTimes times,
        Func<ActorSystem, IDependencyResolver, UnaryCall> calls
    ) =>
        builder
            .WithJournalFormat("hyperspace-micropayments", SerializerIds.Micropayments, ChannelJournal.Format)
            .WithShardedEntities<ActorKeys.PayerChannels>(
                "payer-channels",
                (system, registry, resolver) =>
                {
                    var payer = new Payer(
                        resolver.GetService<PeerIdentity>(),
                        new PayeeClient(calls(system, resolver), times.CallDeadline),
                        new EscrowTransactions(registry, resolver.GetService<IChains>(), resolver.GetService<PeerIdentity>().Wallet),
                        resolver.GetService<PeerOptions>().ChannelDepositMicro,
                        resolver.GetService<PeerOptions>().VoucherWindow,
                        resolver.GetService<TimeProvider>(),
                        times,
                        static () => RandomNumberGenerator.GetBytes(32)
                    );
                    return key => ActorProps.Of(() => new PayerChannelActor(ChannelKey.Parse(key), payer, registry));
                },
                EntityExtensions.IdOf<IPayerChannelMessage>(message => message.ChannelKey.ToString())
            )
            .WithShardedEntities<ActorKeys.PayeeChannels>(
                "payee-channels",
                (_, registry, resolver) =>
                {
                    var identity = resolver.GetService<PeerIdentity>();
                    var payee = new Payee(
                        new(identity.PeerId.ToString()),
                        MutualCredit.AllTermsOf(identity, resolver.GetService<PeerOptions>()),
                        resolver.GetService<IChains>(),
                        new EscrowTransactions(registry, resolver.GetService<IChains>(), identity.Wallet)
                    );
                    return id => ActorProps.Of(() => new PayeeChannelActor(new ChannelId(id), payee, registry));
                },
                message => message is ICallCommand call && ChannelIds.IsText(call.EntityId) ? call.EntityId : (message as IPayeeChannelMessage)?.ChannelId.Value
            );
}
