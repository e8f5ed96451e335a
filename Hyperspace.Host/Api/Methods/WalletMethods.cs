using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>wallet.*</c> methods for balances and chains. Chain settings come only from the file, never from a request.</summary>
internal sealed class WalletMethods(PeerActors actors, IChainSettings chains, PeerOptions options, PeerIdentity identity, ActorSystem system) : IApiMethods
{
    private readonly Lock _reloading = new();

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.WalletGet _, CancellationToken ct) => GetAsync(ct)),
            ApiMethod.Create((Dto.WalletReloadChains _, CancellationToken _) => Task.FromResult(Reload())),
            ApiMethod.Create<Dto.WalletDeployEscrow, Dto.DeployedEscrow>(DeployEscrowAsync),
        ];

    private async Task<Dto.WalletSummary> GetAsync(CancellationToken cancellationToken)
    {
        var totals = await actors.AskAsync<ActorKeys.Channels, ChannelTotals>(new GetChannelTotals(), cancellationToken: cancellationToken);
        return await WalletReport.CreateAsync(options with { Chains = chains.All }, identity.Wallet.Address, totals, cancellationToken, chains);
    }

    private async Task<Dto.DeployedEscrow> DeployEscrowAsync(Dto.WalletDeployEscrow request, CancellationToken cancellationToken)
    {
        var chain = chains.All.FirstOrDefault(c => c.ChainId == (ulong)request.ChainId)
            ?? throw JsonRpcException.BadParams($"Chain {request.ChainId} is not configured. Add it to {ChainsFile.Name} and restart the peer.");
        var (hash, refusal) = await EscrowDeployment.DeployAsync(chain, identity.Wallet.Address, ActorRegistry.For(system), cancellationToken);
        if (refusal is not null)
        {
            throw JsonRpcException.FromRefusal(refusal);
        }

        return new(EvmAddress.Checksummed(EscrowDeployment.Address.Span), hash);
    }

    private Dto.ReloadedChains Reload()
    {
        // Cluster processes must offer equal terms, so the terms change only with a new leader.
        if (options.Database?.Cluster is not null)
        {
            return new Dto.ReloadedChains(RestartRequired: true);
        }

        lock (_reloading)
        {
            IReadOnlyList<ChainOptions> next;
            try
            {
                next = ChainsFile.Read(options.ChainsFile, options.DataDirectory);
            }
            catch (CommandException e)
            {
                throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.InvalidParams, $"The peer keeps its current chain settings. {e.Message}"));
            }

            if (chains.Update(next) is { } refusal)
            {
                throw JsonRpcException.FromRefusal(refusal);
            }

            system.EventStream.Publish(new ChainsChanged());
            ChainMode.Record(next, options.DataDirectory);
            return new Dto.ReloadedChains(RestartRequired: false);
        }
    }
}
