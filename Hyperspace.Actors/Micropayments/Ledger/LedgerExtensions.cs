using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Extension methods that add the ledger to a peer.</summary>
public static class LedgerExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.Ledger"/>. Call this method after registering the engine and the payment channels. Requires the
    /// services in <see cref="LedgerServices"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithLedger(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-ledger", SerializerIds.Ledger, LedgerJournal.Format)
            .WithEntities<ActorKeys.Ledger>(
                Component.Payments,
                "ledger",
                (_, registry, resolver) =>
                {
                    var services = CreateServices(resolver);
                    return _ => ActorProps.Create(() => new LedgerActor(services, registry));
                },
                _ => LedgerActor.EntityId
            )
            .WithActors(
                (system, registry, resolver) =>
                {
                    var ledger = registry.Get<ActorKeys.Ledger>();
                    var services = CreateServices(resolver);
                    services.Rpc.Handle(RpcMethods.SettlementPut, new SettlementReceiver(services, ledger).ServeAsync);
                    system.StartChild(Component.Payments, ActorProps.Create(() => new LedgerTimer(ledger)), "ledger-waker");
                }
            );

    private static LedgerServices CreateServices(IDependencyResolver resolver) =>
        new(
            resolver.GetService<PeerOptions>(),
            resolver.GetService<PeerIdentity>(),
            resolver.GetService<HybridClock>(),
            resolver.GetService<TimeProvider>(),
            resolver.GetService<IPeerDirectory>(),
            resolver.GetService<PublicExchange>(),
            resolver.GetService<ISwitch>(),
            resolver.GetService<IRpc>()
        );

    /// <summary>
    /// Starts the ledger actor, and forwards the channels' notices of new payments. A cluster polls, because other processes also write payments.
    /// </summary>
    private sealed class LedgerTimer : HandlerActor, IWithTimers
    {
        private static readonly TimeSpan StartInterval = TimeSpan.FromMinutes(1);

        // Wait for cluster sharding to stabilize. A message that is still buffered when the peer stops early would only cause a warning.
        private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(3);

        public LedgerTimer(IActorRef ledger) => Receive<LedgerCommands.Start>(ledger.Tell);

        public ITimerScheduler Timers { get; set; } = null!;

        protected override void PreStart()
        {
            Context.System.EventStream.Subscribe(Self, typeof(LedgerCommands.Start));
            Timers.StartSingleTimer(nameof(InitialDelay), new LedgerCommands.Start(), InitialDelay);
            if (PeerCluster.For(Context.System) is not null)
            {
                Timers.StartPeriodicTimer(nameof(StartInterval), new LedgerCommands.Start(), StartInterval);
            }
        }
    }
}
