using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Bridge;
using Hyperspace.Actors.Micropayments.Watch;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Wires what channels on chain need besides themselves into a peer.</summary>
public static class OnChainExtensions
{
    private static readonly TimeSpan TransferInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Registers <see cref="ActorKeys.ChannelWatch"/>, if <paramref name="options"/> has a chain, and <see cref="ActorKeys.Transfers"/>. Call it
    /// after the channels. Needs <see cref="IChains"/>, <see cref="PeerIdentity"/> and <see cref="TimeProvider"/> among the services.
    /// </summary>
    public static AkkaConfigurationBuilder WithChannelsOnChain(this AkkaConfigurationBuilder builder, PeerOptions options) =>
        builder.WithChannelsOnChain(options, new ChannelWatch { SettleAtMicro = options.SettleChannelAtMicro }, TransferInterval);

    /// <summary>As above, with other times to wait.</summary>
    internal static AkkaConfigurationBuilder WithChannelsOnChain(
        this AkkaConfigurationBuilder builder,
        PeerOptions options,
        ChannelWatch watch,
        TimeSpan transferInterval
    )
    {
        builder
            .WithJournalFormat("hyperspace-bridge", SerializerIds.Bridge, TransferJournal.Format)
            .WithOnly<ActorKeys.Transfers>("channel-transfers", (_, registry, resolver) =>
                Supervision.RestartAfterStop(
                    ActorProps.Of(() =>
                        new TransferActor(
                            registry,
                            resolver.GetService<IChains>(),
                            resolver.GetService<PeerIdentity>().Wallet.Address,
                            transferInterval,
                            resolver.GetService<TimeProvider>()
                        )
                    ),
                    "transfers",
                    JournalRefusals.Payments
                )
            );
        return options.Chains.Count == 0
            ? builder
            : builder.WithOnly<ActorKeys.ChannelWatch>("channel-watch", (_, registry, resolver) =>
                ActorProps.Of(() => new ChannelWatchActor(registry, new PayerId(resolver.GetService<PeerIdentity>().PeerId.ToString()), watch))
            );
    }
}
