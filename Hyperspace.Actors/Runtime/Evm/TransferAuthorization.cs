using System.Buffers.Binary;
using System.Numerics;
using Nethereum.ABI.FunctionEncoding.Attributes;

namespace Hyperspace.Actors.Runtime.Evm;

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

    /// <summary>Computes the 32-byte digest that the owner signs.</summary>
    public byte[] Digest(TokenDomain token) => Eip712.Digest(token.Domain, new Transfer(this));

    /// <summary>
    /// Computes the digest to sign for EIP-3009's <c>receiveWithAuthorization</c>, which is used to fund payment channels. Only the recipient
    /// (<see cref="To"/>) can submit that kind of authorization.
    /// </summary>
    public byte[] ReceiveDigest(TokenDomain token) => Eip712.Digest(token.Domain, new Receive(this));

    /// <summary>Returns whether the signature is the owner's canonical signature of this authorization.</summary>
    public bool IsSigned(TokenDomain token, ReadOnlySpan<byte> signature)
    {
        // A seller runs this check for every paid HTTP request, so it avoids Nethereum's slower encoder.
        Span<byte> encoded = stackalloc byte[7 * Word];
        encoded.Clear();
        TransferTypeHash.CopyTo(encoded);
        From.Span.CopyTo(encoded[((2 * Word) - Secp256k1.AddressSize)..(2 * Word)]);
        To.Span.CopyTo(encoded[((3 * Word) - Secp256k1.AddressSize)..(3 * Word)]);
        BinaryPrimitives.WriteUInt128BigEndian(encoded[((4 * Word) - 16)..], Value);
        BinaryPrimitives.WriteUInt64BigEndian(encoded[((5 * Word) - 8)..], ValidAfter);
        BinaryPrimitives.WriteUInt64BigEndian(encoded[((6 * Word) - 8)..], ValidBefore);
        Nonce.Span.CopyTo(encoded[(6 * Word)..]);
        Span<byte> digest = stackalloc byte[Keccak256.Size];
        Eip712.WriteDigest(token.Separator, encoded, digest);
        return To.Length == Secp256k1.AddressSize && Nonce.Length == Word && Secp256k1.Library.IsSignedBy(From.Span, digest, signature);
    }

    [Struct("TransferWithAuthorization")]
    private sealed class Transfer(TransferAuthorization source) : Members(source);

    [Struct("ReceiveWithAuthorization")]
    private sealed class Receive(TransferAuthorization source) : Members(source);

    private abstract class Members(TransferAuthorization source)
    {
        [Parameter("address", "from", 1)]
        public string From { get; } = Eip712.Address(source.From.Span);

        [Parameter("address", "to", 2)]
        public string To { get; } = Eip712.Address(source.To.Span);

        [Parameter("uint256", "value", 3)]
        public BigInteger Value { get; } = source.Value;

        [Parameter("uint256", "validAfter", 4)]
        public BigInteger ValidAfter { get; } = source.ValidAfter;

        [Parameter("uint256", "validBefore", 5)]
        public BigInteger ValidBefore { get; } = source.ValidBefore;

        [Parameter("bytes32", "nonce", 6)]
        public byte[] Nonce { get; } = source.Nonce.Length == Word ? source.Nonce.ToArray() : throw new ArgumentException("The nonce must be 32 bytes.");
    }
}

/// <summary>The EIP-712 domain of a token contract.</summary>
/// <param name="name">The domain name, as defined by the token contract.</param>
/// <param name="version">The domain version, as defined by the token contract.</param>
/// <param name="chainId">The EIP-155 chain ID.</param>
/// <param name="token">The 20-byte address of the token contract.</param>
internal sealed class TokenDomain(string name, string version, ulong chainId, ReadOnlySpan<byte> token)
{
    private byte[]? _separator;

    /// <summary>The members of the domain.</summary>
    public TypedDataDomain Domain { get; } = new(name, version, chainId, token.ToArray());

    /// <summary>The 32-byte domain separator.</summary>
    public ReadOnlySpan<byte> Separator => _separator ??= Domain.ComputeSeparator();
}
