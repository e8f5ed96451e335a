using System.Buffers;
using System.Numerics;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Nethereum.ABI.FunctionEncoding.Attributes;

namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>Proof that a peer ID and a wallet address belong together. Both keys have signed the proof, and both signatures have been verified.</summary>
/// <param name="Peer">The ID of the bound peer.</param>
/// <param name="Address">The wallet's 20-byte address.</param>
/// <param name="IssuedMs">The creation time, in Unix milliseconds according to the creator's clock.</param>
public sealed record VerifiedBinding(PeerId Peer, ReadOnlyMemory<byte> Address, ulong IssuedMs);

/// <summary>
/// Creates and verifies identity bindings (docs/reference/protocol.md, "Identity binding"). A binding links a peer ID to a wallet address, and is signed by
/// both the peer's key and the wallet's key. The wallet signs EIP-712 typed data, so an external wallet could also produce the signature.
/// </summary>
public static class IdentityBindings
{
    private static readonly byte[] Domain = "hyperspace-identity-binding:1"u8.ToArray();
    private static readonly TypedDataDomain WalletDomain = new("Hyperspace Identity", "1");

    /// <summary>Creates a binding that links the peer ID to the wallet address, and signs it with both keys.</summary>
    public static IdentityBinding Create(KeyPair keys, IWallet wallet, DateTimeOffset now)
    {
        var issuedMs = (ulong)now.ToUnixTimeMilliseconds();
        var publicKey = keys.PublicKey.ToProtobuf();
        return new IdentityBinding
        {
            PeerPublicKey = ByteString.CopyFrom(publicKey),
            WalletAddress = ByteString.CopyFrom(wallet.Address.Span),
            IssuedMs = issuedMs,
            PeerSignature = ByteString.CopyFrom(keys.Sign(PeerSignedBytes(publicKey, wallet.Address.Span, issuedMs))),
            WalletSignature = ByteString.CopyFrom(wallet.SignDigest(WalletDigest(keys.PeerId, wallet.Address.Span, issuedMs))),
        };
    }

    /// <summary>Verifies both signatures of a binding. Returns null and a reason if the binding is invalid.</summary>
    public static VerifiedBinding? Verify(IdentityBinding? binding, out string reason)
    {
        if (binding is null || binding.WalletAddress.Length != Secp256k1.AddressSize)
        {
            reason = "the wallet address is missing or is not 20 bytes";
            return null;
        }

        PublicKey key;
        try
        {
            key = PublicKey.FromProtobuf(binding.PeerPublicKey.Span);
        }
        catch (FormatException e)
        {
            reason = e.Message;
            return null;
        }

        if (!key.Verify(PeerSignedBytes(binding.PeerPublicKey.Span, binding.WalletAddress.Span, binding.IssuedMs), binding.PeerSignature.Span))
        {
            reason = "the peer's signature is invalid";
            return null;
        }

        var signer = Secp256k1.Library.RecoverAddress(WalletDigest(key.PeerId, binding.WalletAddress.Span, binding.IssuedMs), binding.WalletSignature.Span);
        if (!binding.WalletAddress.Span.SequenceEqual(signer))
        {
            reason = "the wallet's signature is invalid";
            return null;
        }

        reason = "";
        return new VerifiedBinding(key.PeerId, binding.WalletAddress.Memory, binding.IssuedMs);
    }

    private static byte[] PeerSignedBytes(ReadOnlySpan<byte> publicKey, ReadOnlySpan<byte> address, ulong issuedMs)
    {
        var writer = new ArrayBufferWriter<byte>(128);
        SignedBytes.Append(writer, Domain);
        SignedBytes.Append(writer, publicKey);
        SignedBytes.Append(writer, address);
        SignedBytes.Append(writer, issuedMs);
        return writer.WrittenSpan.ToArray();
    }

    private static byte[] WalletDigest(PeerId peer, ReadOnlySpan<byte> address, ulong issuedMs) =>
        Eip712.Digest(WalletDomain, new WalletMessage(peer.ToString(), Eip712.Address(address), issuedMs));

    [Struct("IdentityBinding")]
    private sealed record WalletMessage(
        [property: Parameter("string", "peerId", 1)] string PeerId,
        [property: Parameter("address", "wallet", 2)] string Wallet,
        [property: Parameter("uint64", "issuedMs", 3)] BigInteger IssuedMs
    );
}
