using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Bridge;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Watch;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Extension methods that add the supporting actors for on-chain channels to a peer.</summary>
public static class OnChainExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.ChannelWatch"/>. Call this method after registering the channels. Requires the
    /// <see cref="IChains"/>, <see cref="PeerIdentity"/> and <see cref="TimeProvider"/> services.
    /// </summary>
    public static AkkaConfigurationBuilder WithChannelsOnChain(this AkkaConfigurationBuilder builder, PeerOptions options) =>
        builder.WithChannelsOnChain(new ChannelClaimPolicy { SettleThresholdMicro = options.SettleChannelAtMicro });

    /// <summary>Registers the supporting actors for on-chain channels, with a custom policy for watching channels.</summary>
    internal static AkkaConfigurationBuilder WithChannelsOnChain(this AkkaConfigurationBuilder builder, ChannelClaimPolicy watch)
    {
        builder.WithJournalFormat("hyperspace-bridge", SerializerIds.Bridge, TransferJournal.Format);
        return builder.WithLocalSingleton<ActorKeys.ChannelWatch>(Component.Payments, "channel-watch", (_, registry, resolver) =>
        {
            var identity = resolver.GetService<PeerIdentity>();
            var escrows = Escrows.Get(resolver);

            // A host can register its own policy as a service.
            var policy = resolver.GetService<ChannelClaimPolicy>() ?? watch;
            return ActorProps.Create(() =>
                new ChannelWatchActor(registry, escrows, new PayerId(identity.PeerId.ToString()), policy, resolver.GetService<TimeProvider>())
            );
        });
    }
}
