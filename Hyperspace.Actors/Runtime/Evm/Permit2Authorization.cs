using System.Numerics;
using Nethereum.ABI.FunctionEncoding.Attributes;

namespace Hyperspace.Actors.Runtime.Evm;

/// <summary>A Permit2 <c>PermitWitnessTransferFrom</c> message for x402's <c>upto</c> scheme. Addresses are 20 bytes.</summary>
/// <param name="Transfer">The owner, the recipient, the maximum amount, the validity period and the nonce.</param>
/// <param name="Token">The token contract.</param>
/// <param name="Spender">The contract that may use the permit. Only <see cref="UptoProxy"/> enforces the recipient and the settler.</param>
/// <param name="Settler">The only account that can submit the permit. This account also chooses the amount. x402 calls it the facilitator.</param>
internal sealed record Permit2Authorization(
    TransferAuthorization Transfer,
    ReadOnlyMemory<byte> Token,
    ReadOnlyMemory<byte> Spender,
    ReadOnlyMemory<byte> Settler
)
{
    /// <summary>The address of Permit2, which is the same on all chains.</summary>
    public static ReadOnlyMemory<byte> Permit2 { get; } = Hex.Parse("0x000000000022D473030F116dDEE9F6B43aC78BA3");

    /// <summary>The address of <c>x402UptoPermit2Proxy</c>, which is the same on all chains.</summary>
    public static ReadOnlyMemory<byte> UptoProxy { get; } = Hex.Parse("0x4020A4f3b7b90ccA423B9fabCc0CE57C6C240002");

    /// <summary>The nonce as a number.</summary>
    public BigInteger Nonce => new(Transfer.Nonce.Span, isUnsigned: true, isBigEndian: true);

    /// <summary>Returns Permit2's EIP-712 domain, which has no version.</summary>
    public static TypedDataDomain GetDomain(ulong chainId) => new("Permit2", null, chainId, Permit2.ToArray());

    /// <summary>Computes the 32-byte digest that the owner signs.</summary>
    public byte[] Digest(ulong chainId) =>
        Eip712.Digest(
            GetDomain(chainId),
            new Message(
                new(Eip712.Address(Token.Span), Transfer.Value),
                Eip712.Address(Spender.Span),
                Nonce,
                Transfer.ValidBefore,
                new(Eip712.Address(Transfer.To.Span), Eip712.Address(Settler.Span), Transfer.ValidAfter)
            )
        );

    [Struct("PermitWitnessTransferFrom")]
    private sealed record Message(
        [property: Parameter("tuple", "permitted", 1, "TokenPermissions")] TokenPermissions Permitted,
        [property: Parameter("address", "spender", 2)] string Spender,
        [property: Parameter("uint256", "nonce", 3)] BigInteger Nonce,
        [property: Parameter("uint256", "deadline", 4)] BigInteger Deadline,
        [property: Parameter("tuple", "witness", 5, "Witness")] Witness Witness
    );

    [Struct("TokenPermissions")]
    private sealed record TokenPermissions(
        [property: Parameter("address", "token", 1)] string Token,
        [property: Parameter("uint256", "amount", 2)] BigInteger Amount
    );

    [Struct("Witness")]
    private sealed record Witness(
        [property: Parameter("address", "to", 1)] string To,
        [property: Parameter("address", "facilitator", 2)] string Facilitator,
        [property: Parameter("uint256", "validAfter", 3)] BigInteger ValidAfter
    );
}
