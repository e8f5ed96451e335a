using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Checks a chain's settings before they are saved. A running peer is not required, and no transaction is sent.</summary>
public static class ChainCheck
{
    /// <summary>Returns null if at least one of the chain's escrows is verified. Otherwise returns the problem with the preferred escrow.</summary>
    public static async Task<string?> CheckEscrowAsync(ChainOptions chain, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(chain);
        using var chains = new EvmChains(new PeerOptions { DataDirectory = "", Chains = [chain] });
        var readOnly = new EscrowServices(
            new LockedWallet(new byte[20]),
            new ChainSubmitter(new ActorRegistry()),
            (_, _, _, _) => throw new InvalidOperationException("Verifying an escrow must not call a peer."),
            RealTime.Clock,
            new EscrowTimeouts()
        );
        var escrows = new Escrows(chains, chains, readOnly).All;
        var refusals = await Task.WhenAll(escrows.Select(escrow => escrow.VerifyAsync(cancellationToken))).ConfigureAwait(false);
        cancellationToken.ThrowIfCancellationRequested();
        if (refusals.Length == 0)
        {
            return $"Chain {chain.Name} has no escrow. Set batchEscrow to true in chains.json, or run 'hyperspace chain deploy'.";
        }

        if (refusals.Contains(null))
        {
            return null;
        }

        return refusals[0]!.Message;
    }

    /// <summary>Returns the problem with the chain's facilitator, or null if it supports the standard escrow or the chain has no facilitator.</summary>
    public static async Task<string?> CheckFacilitatorAsync(ChainOptions chain, CancellationToken cancellationToken)
    {
        if (chain is not { FacilitatorUrl: not null, UsesBatchEscrow: true })
        {
            return null;
        }

        var supported = await new FacilitatorClient(chain, RealTime.Clock).GetSupportedAsync(cancellationToken).ConfigureAwait(false);
        return supported.Check(BatchContract.Scheme);
    }
}
