using Google.Protobuf;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Validates the terms that a payee offers, and derives a channel's terms from them.</summary>
internal static class OfferedTerms
{
    public static Refusal? ValidateTerms(PaymentTerms terms)
    {
        if (!Enum.IsDefined((ChannelDomain)terms.Domain))
        {
            return new Refusal(
                ErrorCodes.ChannelRefused,
                $"The payee's terms use the unknown voucher domain {terms.Domain}. Nothing was signed. Update Hyperspace, or use another provider."
            );
        }

        return terms.Payee.Length != Secp256k1.AddressSize || terms.Token.Length != Secp256k1.AddressSize || terms.Escrow.Length != Secp256k1.AddressSize
            ? new Refusal(ErrorCodes.ChannelRefused, "The payee's terms are invalid: each address must be 20 bytes. Discover the peer again.")
            : null;
    }

    /// <summary>Returns a refusal unless the binding proves that the payee owns the wallet in the terms.</summary>
    public static Refusal? ValidateBinding(string payeePeerId, PaymentTerms terms, IdentityBinding binding)
    {
        if (
            IdentityBindings.Verify(binding, out var reason) is { } bound
            && bound.Peer.ToString() == payeePeerId
            && bound.Address.Span.SequenceEqual(terms.Payee.Span)
        )
        {
            return null;
        }

        return new Refusal(
            ErrorCodes.ChannelRefused,
            $"Could not verify that the payee owns the wallet named in its payment terms{(reason.Length > 0 ? ": " + reason : "")}. "
                + $"Nothing was signed. Discover the peer again."
        );
    }

    public static ChannelTerms CreateTerms(ChannelKey key, PaymentTerms terms, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> random, ulong depositMicro) =>
        new()
        {
            Payer = ByteString.CopyFrom(payer),
            Payee = terms.Payee,
            Token = terms.Token,
            Salt = ByteString.CopyFrom(ChannelIds.CreateSalt(key, random)),
            AuthorizedSigner = ByteString.CopyFrom(new byte[Secp256k1.AddressSize]),
            Escrow = terms.Escrow,
            ChainId = terms.ChainId,
            DepositMicro = depositMicro,
            Currency = terms.Currency,
        };
}
