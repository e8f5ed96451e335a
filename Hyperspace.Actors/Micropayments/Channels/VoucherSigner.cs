using Google.Protobuf;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Signs vouchers with this peer's wallet.</summary>
internal sealed class VoucherSigner(IWallet wallet)
{
    /// <summary>The signer's 20-byte address.</summary>
    public ReadOnlyMemory<byte> Address => wallet.Address;

    /// <summary>Signs a voucher for a channel, given the channel's terms and the cumulative amount paid.</summary>
    public Voucher Sign(ChannelTerms terms, ulong cumulativeMicro)
    {
        Span<byte> id = stackalloc byte[ChannelIds.Size];
        Span<byte> digest = stackalloc byte[Keccak256.Size];
        ChannelIds.Write(terms, id);
        VoucherDomain.FromTerms(terms).WriteDigest(id, cumulativeMicro, digest);
        return new Voucher
        {
            ChannelId = ByteString.CopyFrom(id),
            CumulativeMicro = cumulativeMicro,
            Signature = ByteString.CopyFrom(wallet.SignDigest(digest)),
        };
    }
}
