using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Builds the payment terms that this peer accepts. A payer can either deposit funds in an escrow or pay on credit, up to its credit limit. If a blockchain is
/// configured, the terms name it, so that debts can be settled on that chain.
/// </summary>
internal static class AcceptedPaymentTerms
{
    // These placeholder addresses only distinguish credit vouchers from vouchers for a real escrow.
    private static readonly ByteString Token = ByteString.CopyFrom(new byte[20]);
    private static readonly ByteString Escrow = ByteString.CopyFrom(SHA256.HashData("hyperspace mutual credit"u8)[..20]);

    /// <summary>
    /// Returns this peer's preferred payment terms, which use the first configured chain that has an escrow. If there is no such chain, returns the terms for
    /// paying on credit, off chain.
    /// </summary>
    public static PaymentTerms GetTerms(PeerIdentity identity, PeerOptions options) => GetAllTerms(identity, options)[0];

    /// <summary>Returns all payment terms that this peer accepts, in order of preference.</summary>
    public static IReadOnlyList<PaymentTerms> GetAllTerms(PeerIdentity identity, PeerOptions options)
    {
        var credit = new PaymentTerms
        {
            Payee = ByteString.CopyFrom(identity.Wallet.Address.Span),
            Token = Token,
            Escrow = Escrow,
            ChainId = options.ChainId,
            MaxCreditMicro = options.MaxCreditMicro,
            Currency = Currency.Usdc.Code,
        };
        return [.. options.Chains.Where(chain => chain.Escrow is not null).Select(chain => GetTerms(credit, chain, chain.Escrow!.Value)), credit];
    }

    /// <summary>Returns the terms on which this peer accepts channels in an escrow.</summary>
    /// <param name="escrow">The escrow.</param>
    /// <param name="wallet">The 20-byte address of this peer's wallet.</param>
    public static PaymentTerms GetOffer(IEscrow escrow, ReadOnlyMemory<byte> wallet)
    {
        var offer = GetTerms(new PaymentTerms { Payee = ByteString.CopyFrom(wallet.Span), Domain = (uint)escrow.Domain }, escrow.Chain, escrow.Address);
        if (escrow.Domain == ChannelDomain.Batch)
        {
            offer.Receiver = ByteString.CopyFrom((escrow.Chain.PayoutAddress ?? wallet).Span);
            offer.WithdrawDelaySeconds = (uint)escrow.Chain.WithdrawDelay.TotalSeconds;
        }

        return offer;
    }

    /// <summary>Returns the terms of the funded channels that this peer offers, batch escrows first. An escrow that cannot be verified is omitted.</summary>
    /// <param name="escrows">The configured escrows.</param>
    /// <param name="wallet">The 20-byte address of this peer's wallet.</param>
    /// <param name="cancellationToken">A token that cancels the verification.</param>
    public static async Task<IReadOnlyList<PaymentTerms>> GetOffersAsync(IEscrows escrows, ReadOnlyMemory<byte> wallet, CancellationToken cancellationToken)
    {
        var offered = escrows.All.Where(escrow => escrow.Domain != ChannelDomain.Legacy).OrderBy(escrow => escrow.Domain != ChannelDomain.Batch).ToList();
        if (offered.Count == 0)
        {
            return [];
        }

        using var deadline = new TimedCancellation(ChannelLimits.OfferTimeout, RealTime.Clock, cancellationToken);
        var refusals = await Task.WhenAll(offered.Select(escrow => escrow.VerifyAsync(deadline.Token))).ConfigureAwait(false);
        return [.. offered.Where((_, i) => refusals[i] is null).Select(escrow => GetOffer(escrow, wallet))];
    }

    /// <summary>Returns a copy of the payment terms, changed to use the token and escrow of the specified chain.</summary>
    public static PaymentTerms GetTerms(PaymentTerms baseTerms, ChainOptions chain, ReadOnlyMemory<byte> escrow) =>
        new(baseTerms)
        {
            Token = ByteString.CopyFrom(chain.Token.Address.Span),
            Escrow = ByteString.CopyFrom(escrow.Span),
            ChainId = chain.ChainId,
            Currency = chain.Token.Currency,
        };
}
