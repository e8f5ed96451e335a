using System.Net;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Extension methods that let a peer charge for HTTP requests.</summary>
public static class ChargeExtensions
{
    private static readonly TimeSpan ActivationTimeout = TimeSpan.FromSeconds(20);

    /// <summary>
    /// Registers <see cref="ActorKeys.Charges"/> and <see cref="ActorKeys.ChargedPayers"/>. Unsettled charges are resumed at startup, even if the peer no
    /// longer sells anything. Requires the <see cref="PeerOptions"/> and <see cref="TimeProvider"/> services. Settlement also requires
    /// <see cref="ActorKeys.Chain"/> in the registry.
    /// </summary>
    public static AkkaConfigurationBuilder WithCharges(this AkkaConfigurationBuilder builder, PeerOptions options) =>
        builder.WithCharges(options, new ChargeTimeouts());

    /// <summary>Registers the charge actors with custom timeouts.</summary>
    internal static AkkaConfigurationBuilder WithCharges(this AkkaConfigurationBuilder builder, PeerOptions options, ChargeTimeouts timeouts) =>
        builder
            .WithJournalFormat("hyperspace-charge", SerializerIds.Charge, ChargeJournal.Format)
            .WithEntities<ActorKeys.ChargedPayers>(
                Component.Payments,
                "charged-payers",
                (_, registry, _) => _ => ActorProps.Create(() => new ChargedPayersActor(registry)),
                _ => ChargedPayersActor.EntityId
            )
            .WithEntities<ActorKeys.Charges>(
                Component.Payments,
                "charges",
                (_, registry, resolver) =>
                {
                    var pay = options.Pay ?? new PayOptions { Listen = new IPEndPoint(IPAddress.Loopback, 0) };
                    var time = resolver.GetService<TimeProvider>();
                    var wallet = resolver.GetService<PeerIdentity>()?.Wallet.Address ?? default;
                    var settler = new ChargeSettler(resolver.GetService<IChains>(), resolver.GetService<IEvmNodes>(), wallet, registry, timeouts, time)
                    {
                        Routes = resolver.GetService<PaymentRoutes>(),
                    };
                    return key => ActorProps.Create(() => new ChargeActor(new PayerKey(key), pay, timeouts, time, registry, settler));
                },
                EntityExtensions.CreateIdExtractor<IChargeMessage>(message => message.PayerKey.Value)
            )
            .AddStartup((_, registry) => options.Chains.Count == 0 ? Task.CompletedTask : ActivateAllAsync(registry.Get<ActorKeys.ChargedPayers>()));

    // Startup awaits this task, so the regions are running by the time the peer reports that it is ready.
    private static Task ActivateAllAsync(IActorRef payers) => payers.AskAsync<ChargedPayers>(new ChargedPayerCommands.ActivateAll(), ActivationTimeout);
}
