using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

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
