using System.Numerics;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Encodes calls to an ERC-20 token that supports EIP-3009. Signatures are 65 bytes (<c>r ‖ s ‖ v</c>).</summary>
internal static class TokenCalls
{
    /// <summary>The signature of the function that <see cref="TransferWithAuthorization"/> calls.</summary>
    public const string AuthorizedTransferSignature = "transferWithAuthorization(address,address,uint256,uint256,uint256,bytes32,uint8,bytes32,bytes32)";

    public static byte[] BalanceOf(ReadOnlySpan<byte> owner) => Abi.EncodeCall("balanceOf(address)", owner.ToArray());

    public static byte[] Allowance(ReadOnlySpan<byte> owner, ReadOnlySpan<byte> spender) =>
        Abi.EncodeCall("allowance(address,address)", owner.ToArray(), spender.ToArray());

    public static byte[] Approve(ReadOnlySpan<byte> spender, BigInteger value) => Abi.EncodeCall("approve(address,uint256)", spender.ToArray(), value);

    public static byte[] Transfer(ReadOnlySpan<byte> to, BigInteger value) => Abi.EncodeCall("transfer(address,uint256)", to.ToArray(), value);

    /// <summary>Encodes a call that returns whether an authorization has been used or canceled.</summary>
    public static byte[] AuthorizationState(ReadOnlySpan<byte> authorizer, ReadOnlySpan<byte> nonce) =>
        Abi.EncodeCall("authorizationState(address,bytes32)", authorizer.ToArray(), nonce.ToArray());

    /// <summary>Encodes a call that executes an authorized transfer. Any account can send the transaction.</summary>
    public static byte[] TransferWithAuthorization(TransferAuthorization authorization, ReadOnlySpan<byte> signature) =>
        Abi.EncodeCall(
            AuthorizedTransferSignature,
            authorization.From.ToArray(),
            authorization.To.ToArray(),
            authorization.Value,
            authorization.ValidAfter,
            authorization.ValidBefore,
            authorization.Nonce.ToArray(),
            signature[64],
            signature[..32].ToArray(),
            signature[32..64].ToArray()
        );
}
