using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>Extension methods that add token transfers and debt payments to a peer.</summary>
internal static class WalletExtensions
{
    /// <summary>Registers <see cref="ActorKeys.TokenTransfers"/> and the <c>debt.*</c> RPC handlers. Register the chains and channels first.</summary>
    public static AkkaConfigurationBuilder WithTokenTransfers(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-wallet", SerializerIds.Wallet, TokenTransferState.Format)
            .WithLocalSingleton<ActorKeys.TokenTransfers>(Component.Payments, TokenTransferActor.Id, (system, registry, resolver) =>
            {
                var chains = resolver.GetService<IChains>();
                var nodes = resolver.GetService<IEvmNodes>();
                var time = resolver.GetService<TimeProvider>();
                var identity = resolver.GetService<PeerIdentity>();
                var directory = resolver.GetService<IPeerDirectory>();
                var rpc = resolver.GetService<IRpc>();
                var accounts = new CreditAccounts(registry);
                new DebtRpc(chains, nodes, identity, directory, accounts, time).Register(rpc);
                var sender = new TokenSender(chains, nodes, identity, new ChainSubmitter(registry), time);
                var debts = new DebtPayer(chains, accounts, rpc);
                return Supervision.RestartAfterStop(system, ActorProps.Create(() => new TokenTransferActor(sender, debts)), "wallet", JournalRefusals.Payments);
            });
}
