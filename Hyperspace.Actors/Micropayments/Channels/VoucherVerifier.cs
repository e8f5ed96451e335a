using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Verifies the vouchers of one channel by recovering the signer from the signature. Verification needs no network access.</summary>
/// <param name="channelId">The 32-byte channel ID.</param>
/// <param name="terms">The channel's terms.</param>
/// <param name="library">The secp256k1 implementation, or null to use the default.</param>
internal sealed class VoucherVerifier(ReadOnlyMemory<byte> channelId, ChannelTerms terms, ISecp256k1? library = null)
{
    private readonly VoucherDomain _domain = VoucherDomain.FromTerms(terms);
    private readonly byte[] _signer = ChannelIds.GetSigner(terms).ToArray();
    private readonly ISecp256k1 _library = library ?? Secp256k1.Library;

    /// <summary>Returns whether a voucher belongs to the channel with the specified terms and was signed by that channel's authorized signer.</summary>
    public static bool IsSigned(ChannelTerms terms, Voucher voucher, ISecp256k1? library = null) =>
        new VoucherVerifier(ChannelIds.Compute(terms), terms, library).IsSigned(voucher);

    /// <summary>Returns whether a voucher belongs to this channel and was signed by the channel's authorized signer.</summary>
    public bool IsSigned(Voucher voucher)
    {
        if (!voucher.ChannelId.Span.SequenceEqual(channelId.Span))
        {
            return false;
        }

        Span<byte> digest = stackalloc byte[Keccak256.Size];
        _domain.WriteDigest(channelId.Span, voucher.CumulativeMicro, digest);
        return _library.IsSignedBy(_signer, digest, voucher.Signature.Span);
    }
}
