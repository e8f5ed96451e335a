using System.Buffers.Binary;

namespace Hyperspace.Actors.Evm;

/// <summary>
/// A token transfer that the token owner signs off chain and that any account can submit. It corresponds to this EIP-3009 type:
/// <c>TransferWithAuthorization(address from,address to,uint256 value,uint256 validAfter,uint256 validBefore,bytes32 nonce)</c>.
/// </summary>
/// <param name="From">The 20-byte address of the token owner.</param>
/// <param name="To">The 20-byte address of the recipient.</param>
/// <param name="Value">The amount, in token units.</param>
/// <param name="ValidAfter">The time after which the authorization is valid, in Unix seconds (exclusive).</param>
/// <param name="ValidBefore">The time before which the authorization is valid, in Unix seconds (exclusive).</param>
/// <param name="Nonce">A 32-byte nonce that the owner uses only once.</param>
internal sealed record TransferAuthorization(
    ReadOnlyMemory<byte> From,
    ReadOnlyMemory<byte> To,
    UInt128 Value,
    ulong ValidAfter,
    ulong ValidBefore,
    ReadOnlyMemory<byte> Nonce
)
{
    private const int Word = 32;
    private static readonly byte[] TransferTypeHash = Keccak256.Hash(
        "TransferWithAuthorization(address from,address to,uint256 value,uint256 validAfter,uint256 validBefore,bytes32 nonce)"u8
    );

    private static readonly byte[] ReceiveTypeHash = Keccak256.Hash(
        "ReceiveWithAuthorization(address from,address to,uint256 value,uint256 validAfter,uint256 validBefore,bytes32 nonce)"u8
    );

    /// <summary>Computes the 32-byte digest that the owner signs.</summary>
    public byte[] Digest(TokenDomain token) => Digest(token, TransferTypeHash);

    /// <summary>
    /// Computes the digest to sign for EIP-3009's <c>receiveWithAuthorization</c>, which is used to fund payment channels. Only the recipient
    /// (<see cref="To"/>) can submit that kind of authorization.
    /// </summary>
    public byte[] ReceiveDigest(TokenDomain token) => Digest(token, ReceiveTypeHash);

    /// <summary>Returns whether the signature is the owner's canonical signature of this authorization.</summary>
    public bool IsSigned(TokenDomain token, ReadOnlySpan<byte> signature) => Secp256k1.Library.IsSignedBy(From.Span, Digest(token), signature);

    private byte[] Digest(TokenDomain token, ReadOnlySpan<byte> typeHash)
    {
        Span<byte> encoded = stackalloc byte[7 * Word];
        encoded.Clear();
        typeHash.CopyTo(encoded);
        WriteAddress(From.Span, encoded[Word..(2 * Word)]);
        WriteAddress(To.Span, encoded[(2 * Word)..(3 * Word)]);
        BinaryPrimitives.WriteUInt128BigEndian(encoded[((4 * Word) - 16)..], Value);
        BinaryPrimitives.WriteUInt64BigEndian(encoded[((5 * Word) - 8)..], ValidAfter);
        BinaryPrimitives.WriteUInt64BigEndian(encoded[((6 * Word) - 8)..], ValidBefore);
        (Nonce.Length == Word ? Nonce.Span : throw new ArgumentException("The nonce must be 32 bytes.")).CopyTo(encoded[(6 * Word)..]);
        var digest = new byte[Keccak256.Size];
        TypedData.WriteDigest(token.Separator, encoded, digest);
        return digest;
    }

    private static void WriteAddress(ReadOnlySpan<byte> address, Span<byte> word) =>
        (address.Length == Secp256k1.AddressSize ? address : throw new ArgumentException("The address must be 20 bytes.")).CopyTo(
            word[(Word - Secp256k1.AddressSize)..]
        );
}

/// <summary>The EIP-712 domain of a token contract.</summary>
/// <param name="name">The domain name, as defined by the token contract.</param>
/// <param name="version">The domain version, as defined by the token contract.</param>
/// <param name="chainId">The EIP-155 chain ID.</param>
/// <param name="token">The 20-byte address of the token contract.</param>
internal sealed class TokenDomain(string name, string version, ulong chainId, ReadOnlySpan<byte> token)
{
    private readonly byte[] _separator = new TypedDataDomain(name, version, chainId, token.ToArray()).ComputeSeparator();

    /// <summary>The 32-byte domain separator.</summary>
    public ReadOnlySpan<byte> Separator => _separator;
}
