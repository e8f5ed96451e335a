using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <inheritdoc/>
internal sealed class Escrows(IChains? chains, ChainSubmitter submitter, IWallet wallet) : IEscrows
{
    public IReadOnlyList<IEscrow> All => [.. (chains?.All ?? []).SelectMany(Create)];

    public IEscrow? Find(ChannelTerms terms) =>
        All.FirstOrDefault(escrow =>
            escrow.Chain.ChainId == terms.ChainId
            && (uint)escrow.Domain == terms.Domain
            && escrow.Address.Span.SequenceEqual(terms.Escrow.Span)
            && escrow.Chain.Token.Address.Span.SequenceEqual(terms.Token.Span)
        );

    /// <summary>Returns the result of an operation on a channel whose escrow is not configured.</summary>
    public static EscrowResult NotConfigured(ChannelTerms terms) =>
        new(
            new Refusal(
                ErrorCodes.ChannelRefused,
                $"This peer is not configured for the channel's escrow contract and token on chain {terms.ChainId}. "
                    + $"Restart the peer with that chain configured."
            )
        );

    private IEnumerable<IEscrow> Create(ChainOptions chain)
    {
        var reader = chains!.Find(chain.ChainId)!;
        if (chain.Escrow is { } native)
        {
            yield return new NativeEscrow(reader, ChannelDomain.Native, native, submitter, wallet);
        }

        if (chain.LegacyEscrow is { } legacy)
        {
            yield return new NativeEscrow(reader, ChannelDomain.Legacy, legacy, submitter, wallet);
        }
    }
}
